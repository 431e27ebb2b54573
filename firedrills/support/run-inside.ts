import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Scratch } from './processes.ts';
import type { Reporter, SummaryRow } from './reporter.ts';
import { pause } from './wait.ts';

const runFile = fileURLToPath(new URL('../run.ts', import.meta.url));

/**
 * Runs a drill to completion in a child process, in the network namespace that `via` enters.
 * @throws if it fails.
 */
export async function runInside(
  scratch: Scratch,
  reporter: Reporter,
  via: readonly string[],
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<void> {
  const [command = '', ...first] = via;
  const child = spawn(command, [...first, process.execPath, runFile, ...argv], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const ended = new Promise<number | null>((resolve) => child.once('exit', resolve));
  scratch.atEnd(async () => {
    child.kill('SIGTERM');
    await Promise.race([ended, pause(5000)]);
    child.kill('SIGKILL');
  });
  child.on('message', (row: SummaryRow) => {
    reporter.row = row;
  });
  const status = await ended;
  if (status !== 0) throw new Error(`the inner drill exited with ${status}; see above`);
}

/** Terminates the inner process when the outer one exits, so that nothing is left running. */
export function exitWithParent(): void {
  process.once('disconnect', () => process.kill(process.pid, 'SIGTERM'));
}
