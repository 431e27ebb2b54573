import { fitHeapToHiddenLimit, runCopier } from '../../server/daemon/index.ts';
import { nameProcess } from '../kit/process/process-name.ts';
import { formatFatalError } from './fatal-error.ts';

/** Runs `doozerd copier`, an internal command that a node starts to write its backup. */
export async function runCopierCommand(
  _argv: readonly string[],
  onStarted = (): void => {},
): Promise<void> {
  runCopier();
  nameProcess('doozerd');
  process.on('uncaughtException', (error) => {
    process.stderr.write(`${formatFatalError(error)}\n`);
    process.exit(1);
  });
  fitHeapToHiddenLimit(onStarted);
}
