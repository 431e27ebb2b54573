import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { maskSecrets } from '../../../core/secrets/index.ts';
import { originalEnvironment, prepareShellLine } from '../environment.ts';
import { readProcess, terminateRun } from '../processes.ts';
import type { RunDirectory } from '../run-directory.ts';
import { supervisorVariables } from '../watchdog.ts';

/** A shell command that the user passed in an option. */
export type ShellCommand = {
  readonly optionName: string;
  readonly line: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The command is killed after this long. */
  readonly timeoutMs: number;
};

/** Runs a command with the variables of the lock that `token` identifies. */
export type CommandRunner = (
  command: Omit<ShellCommand, 'env'>,
  request: { readonly token: number; readonly signal: AbortSignal },
) => Promise<void>;

/** The number of trailing characters of standard error to retain. */
const stderrCharactersMax = 2000;
/** The last output may arrive after the exit event. */
const stderrDrainMs = 200;

/**
 * Runs a command, and resolves when it exits with status 0. Kills it and its descendants if
 * `signal` aborts. First kills any command that a previous supervisor left running.
 *
 * @throws Error with the last line of its standard error, in which likely secrets are masked.
 */
export async function runCommand(
  run: RunDirectory,
  { cwd, env, line, timeoutMs, optionName }: ShellCommand,
  over: AbortSignal,
): Promise<void> {
  over.throwIfAborted();
  // Give the command a different environment marker from the program's, so that killing the
  // command's processes does not kill the program.
  const processMarker = run.processMarker().replace('run', 'command');
  const kill = (leader: number | undefined) =>
    terminateRun(
      {
        sessionLeader: leader === undefined ? null : readProcess(leader),
        processMarker,
        lockSocketName: processMarker,
      },
      0,
    );
  await kill(undefined);
  over.throwIfAborted();
  const given: Record<string, string | undefined> = { ...originalEnvironment(), ...env };
  for (const name of supervisorVariables) delete given[name];
  const shell = prepareShellLine(given, line);
  const child = spawn('/bin/sh', ['-c', shell.script], {
    cwd,
    env: { ...shell.env, DOOZER_COMMAND_ID: processMarker },
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let stderr = '';
  child.stderr.on('data', (bytes: Buffer) => {
    stderr = (stderr + bytes.toString()).slice(-stderrCharactersMax);
  });
  const closed = once(child, 'close').catch(() => undefined);
  let killReason = '';
  const stop = (reason: string) => () => {
    killReason = reason;
    void kill(child.pid);
  };
  const stopNow = stop('it was killed because the program must stop or move to another machine');
  over.addEventListener('abort', stopNow, { once: true });
  const timer = setTimeout(stop(`it took longer than ${timeoutMs / 60_000} minutes`), timeoutMs);
  try {
    const [status, signal] = (await once(child, 'exit')) as [number | null, string | null];
    if (status === 0 && killReason === '') return;
    await Promise.race([closed, sleep(stderrDrainMs)]);
    const last = maskSecrets('/', stderr).trim().split('\n').at(-1);
    const exitText = signal === null ? `status ${status}` : signal;
    throw new Error(
      `${optionName} failed: ${killReason || `${last || 'no error output'} (${exitText})`}`,
    );
  } finally {
    clearTimeout(timer);
    over.removeEventListener('abort', stopNow);
    child.stderr.destroy();
  }
}
