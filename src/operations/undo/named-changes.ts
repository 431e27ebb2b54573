// Reads the changes that have an id, among which `--last` chooses.
import type { Client } from '../../client/index.ts';
import {
  ChangeLog,
  type Intent,
  isUndoable,
  type LoggedChange,
  readIntent,
  type WriteRecord,
} from '../../core/undo/index.ts';
import { type MissingWrite, readHistory } from '../history/retained-history.ts';
import type { Selection } from './selection.ts';

export type NamedChange = Intent & {
  readonly id: string;
  readonly by: NonNullable<WriteRecord['by']>;
  readonly firstRevision: number;
  /** `null` if it failed, or changed only /ctl, files with a lease or the records of `doozer run`. */
  logged: LoggedChange | null;
  /** The one change that it undoes, if that has an id and is in the list. */
  undoes: NamedChange | null;
};

/** Returns the latest change first, and the writes that the history has dropped. */
export async function listNamedChanges(
  source: Client,
  selection: Selection,
): Promise<{ changes: NamedChange[]; missingWrites: MissingWrite[] }> {
  const changeById = new Map<string | null, NamedChange>();
  const log = new ChangeLog();
  const { changes, missingWrites } = await readHistory(
    source,
    selection.enclosingGlob,
    null,
    false,
    {
      allowsGaps: true,
    },
  );
  for await (const record of changes) {
    const { by, path, revision, source: sender } = record;
    const id = sender?.tag;
    const isSelected = selection.matches(path) || selection.words.includes('/');
    if (typeof id !== 'string' || by === null || !isSelected) continue;
    if (isUndoable(record) && selection.isListed(path) && !selection.omits(record)) log.add(record);
    if (changeById.has(id)) continue;
    const facts = { id, by, firstRevision: revision };
    changeById.set(id, { ...readIntent(sender), ...facts, logged: null, undoes: null });
  }
  for (const logged of log.finish()) {
    const change = changeById.get(logged.id);
    if (change !== undefined) change.logged = logged;
  }
  for (const change of changeById.values()) {
    const { client, logged, target } = change;
    if (target?.kind === 'id') change.undoes = changeById.get(target.id) ?? null;
    // The web view's Revert names revisions. So does --to, which counts as a command of its own.
    else if (client === 'web')
      change.undoes = changeById.get(logged?.undoneChange?.id ?? null) ?? null;
  }
  return {
    changes: [...changeById.values()].reverse(),
    missingWrites: missingWrites.filter(({ path }) => selection.matches(path)),
  };
}
