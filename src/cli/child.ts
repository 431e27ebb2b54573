import { type StdioOptions, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants } from 'node:os';
import { CliError, status } from './cli-error.ts';

/** A child program and its descendants. */
export type Child = {
  /**
   * The process group and the id in the environment, by which other processes can find it. `null`
   * for a fake in tests.
   */
  readonly identity: { readonly group: number; readonly id: string } | null;
  /**
   * Resolves with the exit status, which as in a shell is 128 plus the signal number if it was
   * killed.
   */
  readonly ended: Promise<number>;
  /** Sends a signal to the program and all its descendants. */
  readonly signal: (name: NodeJS.Signals) => void;
  /** The ids of its running processes, including descendants that outlived it. */
  readonly running: () => readonly number[];
};

/** The text in `DOOZER_HOLD_ID` that identifies the descendants of one program. */
export const holdMark = (id: string): string => `doozer-hold-${id}`;

export const statusOfSignal = (name: NodeJS.Signals): number => 128 + constants.signals[name];

/**
 * Starts a program in its own session, so that signals reach all its processes: killing only a
 * shell would leave its children running. The program has no controlling terminal, though its
 * streams may be a terminal.
 *
 * @throws CliError with status 127 if the program does not exist, or 126 if it cannot be run.
 */
export async function startChild(
  words: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  stdio: StdioOptions,
): Promise<Child> {
  const [program = '', ...args] = words;
  const { Descendants } = await import('../agent/supervisor/index.ts');
  const id = randomUUID();
  // Append to the inherited value, so that a program under nested locks is found as a descendant of
  // each.
  const marks = [env['DOOZER_HOLD_ID'], holdMark(id)].filter(Boolean).join(' ');
  return new Promise((started, failed) => {
    const options = { env: { ...env, DOOZER_HOLD_ID: marks }, stdio, detached: true };
    const child = spawn(program, args, options);
    child.once('error', (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === 'ENOENT';
      const reason = isMissing ? 'no such program' : (error.code ?? error.message);
      const line = `doozer: cannot start "${program}": ${reason}`;
      failed(new CliError(line, isMissing ? status.notFound : status.cannotRun));
    });
    const ended = new Promise<number>((resolveEnded) => {
      child.once('exit', (code, signal) => {
        resolveEnded(signal === null ? (code ?? status.failed) : statusOfSignal(signal));
      });
    });
    child.once('spawn', () => {
      const { pid: group = 0 } = child;
      const descendants = new Descendants(group, holdMark(id));
      started({
        identity: { group, id },
        ended,
        signal: (name) => descendants.signal(name),
        running: () => descendants.running(),
      });
    });
  });
}
