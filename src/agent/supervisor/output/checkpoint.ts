import type { RunDirectory } from '../run-directory.ts';
import type { Offsets } from './line-reader.ts';

/**
 * The offsets up to which a supervisor has printed and logged the program's output. They are stored
 * as the last field of the state file `keeper`.
 */
export type Checkpoint = { readonly printed: Offsets; readonly logged: Offsets };

export const formatCheckpoint = ({ logged, printed }: Checkpoint): string =>
  [printed.stdout, printed.stderr, logged.stdout, logged.stderr].join(',');

/** Returns the previous supervisor's checkpoint, or null if there is none or it ended normally. */
export function readCheckpoint(runDirectory: RunDirectory): Checkpoint | null {
  const [, , beat, word = ''] = runDirectory.readFirstLine('keeper')?.split(' ') ?? [];
  if (beat === 'end') return null;
  if (!/^\d+(,\d+){3}$/.test(word)) return null;
  const [a = 0, b = 0, c = 0, d = 0] = word.split(',').map(Number);
  return { printed: { stdout: a, stderr: b }, logged: { stdout: c, stderr: d } };
}
