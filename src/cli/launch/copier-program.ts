// The entry point of the bundle of `doozerd copier`, which a node starts to write its backup. Every member has one,
// so it loads no more than it needs. launch.ts describes its exports.
import { fitHeapToHiddenLimit, runCopier } from '../../server/daemon/index.ts';
import { formatFatalError } from '../doozerd/fatal-error.ts';
import { nameProcess } from '../kit/process/process-name.ts';

export const nameCommand = (): string => 'copier';

export async function run(_argv: readonly string[], onStarted = (): void => {}): Promise<void> {
  runCopier();
  nameProcess('doozerd');
  process.on('uncaughtException', (error) => {
    process.stderr.write(`${formatFatalError(error)}\n`);
    process.exit(1);
  });
  fitHeapToHiddenLimit(onStarted);
}
