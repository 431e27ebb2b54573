// The state of a run's kept directories, as the supervisor publishes it for `doozer run NAME`.
import { basename, dirname } from 'node:path';
import { formatShellCommand } from '../../../base/index.ts';
import { type RunDirectory, stateDirectory } from '../run-directory.ts';
import type { Question } from './choices.ts';

export type KeptView = {
  readonly folder: string;
  readonly store: string;
  /** True for a `--from` directory, which is loaded but never saved. */
  readonly isCopy: boolean;
  /**
   * True if a command saves the data. `store` is then the command, and `folder` its working
   * directory.
   */
  readonly isCommand?: boolean;
  /** When the store was last up to date, or `null` before the first save. */
  readonly savedAt: string | null;
  /** False if the files of that save may be from different points in time. */
  readonly isConsistent: boolean;
  /** The time of the latest consistent save; `null` if the store has none. */
  readonly consistentAt?: string | null;
  /** Why loading or saving currently fails. */
  readonly problem: string | null;
  /** Set if the operator has to decide how to resolve `problem`. */
  readonly question?: Question | null;
};

const file = 'kept';

export function readKeptViews(run: RunDirectory): readonly KeptView[] {
  try {
    return JSON.parse(run.readFirstLine(file) || '[]') as readonly KeptView[];
  } catch {
    // The file is being written.
    return [];
  }
}

export function writeKeptViews(run: RunDirectory, views: readonly KeptView[]): void {
  run.writeFirstLine(file, JSON.stringify(views));
}

/** Returns the commands that answer the view's question. `runPath` is the run's state directory. */
export function choiceCommands(
  runPath: string,
  { question }: KeptView,
): readonly { readonly command: string; readonly effect: string }[] {
  const state = dirname(dirname(runPath));
  const flags = state === stateDirectory(process.env) ? [] : ['--state', state];
  return (question?.options ?? []).map(({ choice, effect }) => ({
    effect,
    command: formatShellCommand(['doozer', 'run', ...flags, '--choose', choice, basename(runPath)]),
  }));
}

/** Returns a log line if a save has made the state better or worse. */
export function describeChange(before: KeptView, now: KeptView): string | null {
  const { consistentAt, folder, isConsistent, problem } = now;
  if (problem !== null) return problem === before.problem ? null : `NOT SAVED: ${problem}`;
  if (isConsistent) {
    if (!before.isConsistent) return `the save of "${folder}" is consistent again`;
    return before.problem === null ? null : `"${folder}" is saved again`;
  }
  if (!before.isConsistent && before.problem === null) return null;
  const fallback = consistentAt
    ? `the consistent save of ${consistentAt} is retained`
    : 'there is no consistent save';
  return `the save of "${folder}" is NOT CONSISTENT, because too much changes at once (see --before-save); ${fallback}`;
}
