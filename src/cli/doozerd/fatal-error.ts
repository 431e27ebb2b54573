import { AssertionError, ClusterError } from '../../base/index.ts';
import { oneLine } from '../kit/output/errors.ts';

const portOwnerCommand =
  process.platform === 'linux'
    ? 'ss -ltnp'
    : process.platform === 'win32'
      ? 'netstat -ano'
      : 'lsof -nP -iTCP -sTCP:LISTEN';

/** Formats a fatal error, with its stack trace if the error is unexpected. */
export function formatFatalError(error: unknown): string {
  if (error instanceof AssertionError)
    return oneLine(`doozerd: assertion failed: ${error.message}`);
  if (!(error instanceof Error)) return oneLine(`doozerd: ${String(error)}`);
  if (error instanceof ClusterError && error.code === 'ERR_ADDRESS_IN_USE')
    return oneLine(
      `doozerd: ${error.message}; "${portOwnerCommand}" shows which process is using it`,
    );
  // System call errors are expected, for example for a busy port, a missing directory or a denied
  // permission.
  if (error instanceof ClusterError || 'syscall' in error)
    return oneLine(`doozerd: ${error.message}`);
  return `doozerd: ${error.stack ?? error.message}`;
}
