import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { lineThroughShell, originalEnvironment } from '../environment.ts';
import type { RunFolder } from '../folder.ts';
import { endRun, processAt } from '../processes.ts';
import { keeperVariables } from '../second.ts';

/** A shell command that the user passed in an option. */
export type Command = {
  readonly option: string;
  readonly line: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The command is killed after this long. */
  readonly msMax: number;
};

/** The number of trailing characters of standard error to retain. */
const saidMax = 2000;
/** The last output may arrive after the exit event. */
const lastWordsMs = 200;

/**
 * Runs a command, and resolves when it exits with status 0. Kills it and its descendants if
 * `signal` aborts. First kills any command that a previous supervisor left running.
 *
 * @throws Error with the last line of its standard error.
 */
export async function runCommand(
  run: RunFolder,
  { cwd, env, line, msMax, option }: Command,
  over: AbortSignal,
): Promise<void> {
  over.throwIfAborted();
  // Use a different mark than the program's, so that killing the command does not kill the program.
  const mark = run.mark().replace('run', 'command');
  const end = (leader: number | undefined) =>
    endRun({ leader: leader === undefined ? null : processAt(leader), mark, name: mark }, 0);
  await end(undefined);
  const given: Record<string, string | undefined> = { ...originalEnvironment(), ...env };
  for (const name of keeperVariables) delete given[name];
  const shell = lineThroughShell(given, line);
  const child = spawn('/bin/sh', ['-c', shell.script], {
    cwd,
    env: { ...shell.env, DOOZER_COMMAND_ID: mark },
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let said = '';
  child.stderr.on('data', (bytes: Buffer) => {
    said = (said + bytes.toString()).slice(-saidMax);
  });
  const closed = once(child, 'close').catch(() => undefined);
  let why = '';
  const stop = (reason: string) => () => {
    why = reason;
    void end(child.pid);
  };
  const stopNow = stop('it was killed because the program must stop or move to another machine');
  over.addEventListener('abort', stopNow, { once: true });
  const timer = setTimeout(stop(`it took longer than ${msMax / 60_000} minutes`), msMax);
  try {
    const [status, signal] = (await once(child, 'exit')) as [number | null, string | null];
    if (status === 0 && why === '') return;
    await Promise.race([closed, sleep(lastWordsMs)]);
    const last = said.trim().split('\n').at(-1);
    const how = signal === null ? `status ${status}` : signal;
    throw new Error(`${option} failed: ${why || `${last || 'no error output'} (${how})`}`);
  } finally {
    clearTimeout(timer);
    over.removeEventListener('abort', stopNow);
    child.stderr.destroy();
  }
}
