import { type StdioOptions, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants } from 'node:os';
import { Complaint, status } from './complaint.ts';

/** A program that was started. */
export type Child = {
  /** Its process group and the id in its environment, by which other processes find it; `null`: it is no process. */
  readonly identity: { readonly group: number; readonly id: string } | null;
  /** Its exit status as shells give it: 128 and the signal's number when it died of one. */
  readonly ended: Promise<number>;
  /** Sends a signal to it and to everything it has started. */
  readonly signal: (name: NodeJS.Signals) => void;
  /** The ids of its running processes, including descendants that outlived it. */
  readonly running: () => readonly number[];
};

/** The text in `DOOZER_HOLD_ID` that identifies the descendants of one program. */
export const holdMark = (id: string): string => `doozer-hold-${id}`;

export const statusOfSignal = (name: NodeJS.Signals): number => 128 + constants.signals[name];

/**
 * Starts a program in a session of its own, so that signals reach all of its processes and not only the
 * first: a shell that is killed leaves its children behind. It has no controlling terminal; its streams may
 * be one.
 *
 * @throws Complaint, with status 127 when there is no such program, 126 when it cannot be run.
 */
export async function startChild(
  words: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  stdio: StdioOptions,
): Promise<Child> {
  const [program = '', ...args] = words;
  const { Descendants } = await import('../agent/supervisor/index.ts');
  const id = randomUUID();
  // A program under nested locks belongs to all of them.
  const marks = [env['DOOZER_HOLD_ID'], holdMark(id)].filter(Boolean).join(' ');
  return new Promise((started, failed) => {
    const options = { env: { ...env, DOOZER_HOLD_ID: marks }, stdio, detached: true };
    const child = spawn(program, args, options);
    child.once('error', (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === 'ENOENT';
      const reason = isMissing ? 'no such program' : (error.code ?? error.message);
      const line = `doozer: cannot start "${program}": ${reason}`;
      failed(new Complaint(line, isMissing ? status.notFound : status.cannotRun));
    });
    const ended = new Promise<number>((over) => {
      child.once('exit', (code, signal) => {
        over(signal === null ? (code ?? status.failed) : statusOfSignal(signal));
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
