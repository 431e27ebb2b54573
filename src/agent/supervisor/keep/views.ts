// The state of a run's kept directories, as the supervisor publishes it for `doozer run NAME`.
import { basename, dirname } from 'node:path';
import { formatShellCommand } from '../../../base/index.ts';
import type { KeptView } from '../../run-state/index.ts';
import { type RunDirectory, stateDirectory } from '../run-directory.ts';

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
