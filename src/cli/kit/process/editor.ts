import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { statusOfSignal } from './child.ts';
import type { Signals } from './signals.ts';

/**
 * Runs the shell command `editor` on `file`, and resolves with its exit status. Unlike other child
 * programs, it stays in this process's group, because it needs the controlling terminal.
 */
export async function runEditor(
  editor: string,
  file: string,
  take: Signals['interceptSignals'],
): Promise<number> {
  const child =
    process.platform === 'win32'
      ? spawn(`${editor} "${file}"`, { stdio: 'inherit', shell: true })
      : spawn('/bin/sh', ['-c', `exec ${editor} "$1"`, 'doozer edit', file], { stdio: 'inherit' });
  // The terminal sends Ctrl-C and Ctrl-\ to the editor too, and the editor decides what they mean.
  const release = take(
    (signal) => void (signal === 'SIGINT' || signal === 'SIGQUIT' || child.kill(signal)),
  );
  // `take` ignores Ctrl-Z, but the shell only regains control once this process has stopped.
  const suspend = (): void => void process.kill(process.pid, 'SIGSTOP');
  process.on('SIGTSTP', suspend);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
    return code ?? statusOfSignal(signal);
  } finally {
    process.off('SIGTSTP', suspend);
    release();
  }
}
