// Groups the writes of a history into changes, and finds the one that a write belongs to.
import { getRevisionBeforeChange, limits, sameBytes } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { etcdDirectory, isAtOrBelow, type Path, rootPath } from '../../core/paths/index.ts';
import {
  type Change,
  ChangeGrouper,
  ChangeLog,
  countFiles,
  formatChangeName,
  isGuess,
  isOmittedQueueWrite,
  isSupervisorRecord,
  isUndoable,
  type LoggedChange,
  mayPredate,
  narrateIntent,
  readIntent,
  toSenderKey,
  type WriteRecord,
} from '../../core/undo/index.ts';
import { isClusterPath } from '../files/listing.ts';
import { type RevisionRange, readVersions, toPrefixGlob, visitWrites } from './pages.ts';

/** Visits the writes at or below `path` that an undo could revert, until `visit` returns false. Returns the first revision that it has seen in full. */
async function visitSelected(
  client: Client,
  path: Path,
  range: RevisionRange,
  visit: (record: WriteRecord) => boolean,
): Promise<number> {
  const isSelected = ({ path: own, source }: WriteRecord): boolean =>
    !isOmittedQueueWrite({ path: own, source }, path) &&
    isAtOrBelow(own as Path, path) &&
    !isClusterPath(own) &&
    !isSupervisorRecord(own);
  return (
    await visitWrites(
      client,
      toPrefixGlob(path),
      range,
      (record) => !isSelected(record) || visit(record),
      true,
    )
  ).from;
}

/**
 * Finds out how much of each change is undone. That also depends on its writes outside the requested
 * range, and on the undos after it. The result is empty if those are too many to read.
 */
async function findUndone(
  client: Client,
  path: Path,
  changes: readonly LoggedChange[],
): Promise<Map<string, LoggedChange['undone']>> {
  const ids = new Set<unknown>(changes.flatMap(({ id }) => id ?? []));
  const guessed = changes.filter(({ id }) => id === null);
  const senders = new Set(guessed.map(({ first }) => toSenderKey(first)));
  const [guessedFrom, guessedThrough] = [
    guessed[0]?.first.revision ?? 0,
    Math.max(0, ...guessed.map(({ last }) => last.revision)),
  ];
  const min = Math.min(
    ...changes.map(({ first, id }) =>
      id === null ? first.revision : getRevisionBeforeChange(id) + 1,
    ),
  );
  const log = new ChangeLog();
  const countMax = 2 * limits.webUndoFilesMax;
  let count = 0;
  await visitSelected(client, path, { min, max: await client.revision() }, (record) => {
    const { revision, source } = record;
    const isGuessed =
      revision >= guessedFrom && revision <= guessedThrough && senders.has(toSenderKey(record));
    if (!isGuessed && !ids.has(source?.tag) && readIntent(source).target === null) return true;
    log.add(record);
    return ++count <= countMax;
  });
  if (count > countMax) return new Map();
  return new Map(log.finish().map((change) => [formatChangeName(change), change.undone]));
}

/** Describes the changes at or below `path` in a range of revisions. */
export async function describeChanges(
  client: Client,
  path: Path,
  range: RevisionRange,
): Promise<ChangesPage> {
  const log = new ChangeLog();
  const undoRevisions: number[] = [];
  let count = 0;
  await visitSelected(client, path, range, (record) => {
    if (readIntent(record.source).target !== null) undoRevisions.push(record.revision);
    log.add(record);
    return !isUndoable(record) || ++count < limits.webUndoFilesMax;
  });
  // A page shows no more rows than this, whatever range it requests.
  const shown = log.finish().slice(-limits.webHistoryRowsMax);
  let hasUndos = undoRevisions.length > 0;
  if (!hasUndos && shown.length > 0)
    await visitSelected(
      client,
      path,
      { min: range.max + 1, max: await client.revision() },
      ({ source }) => {
        hasUndos = readIntent(source).target !== null;
        return !hasUndos;
      },
    );
  const undoneByName = hasUndos && shown.length > 0 ? await findUndone(client, path, shown) : null;
  const toNote = (change: LoggedChange): ChangeNote => ({
    name: formatChangeName(change),
    lastRevision: change.last.revision,
    description: narrateIntent(change),
    message: change.message,
    isUndo: change.target !== null,
    undone: undoneByName?.get(formatChangeName(change)) ?? 'none',
  });
  return {
    changes: shown.filter(isWorthOffering).map((change) => ({
      ...toNote(change),
      isDeletion: change.writtenCount === 0,
      isGuess: isGuess(change),
    })),
    notes: shown
      .filter((change) => countFiles(change) === 1)
      .map(toNote)
      .filter(({ description, message, undone }) => description || message || undone !== 'none'),
    undoRevisions: undoRevisions.slice(-limits.webHistoryRowsMax),
  };
}

/** Programs write a few files together all the time, and name no change. */
function isWorthOffering(change: Change): boolean {
  const { first, id, pathPrefix, replacedCount, writtenCount } = change;
  if (countFiles(change) < 2) return false;
  // In the data of early releases, commands have no id either.
  if (id !== null || first.source === undefined) return true;
  // An operator cannot name a change through the etcd API.
  if (writtenCount === 0 && pathPrefix.startsWith(`${etcdDirectory}/`)) return true;
  return replacedCount >= limits.webUnnamedChangeFilesMin;
}

/** What a change was, and whether it is still in force. */
export type ChangeNote = {
  /** The value for `doozer undo --change`. */
  readonly name: string;
  /** Its last write in the requested range. */
  readonly lastRevision: number;
  /** Text such as `rm -r` or `undid change 41:0a1b2c3d`. Empty if nothing is recorded. */
  readonly description: string;
  readonly message: string;
  readonly isUndo: boolean;
  readonly undone: 'none' | 'some' | 'all';
};

/** A change with several files. */
export type BulkChange = ChangeNote & {
  readonly isDeletion: boolean;
  readonly isGuess: boolean;
};

export type ChangesPage = {
  readonly changes: readonly BulkChange[];
  /** For the changes with one file. */
  readonly notes: readonly ChangeNote[];
  /** The writes that belong to an undo. */
  readonly undoRevisions: readonly number[];
};

/**
 * Returns the change at or below `path` that contains the write at `revision`, and whether it may have
 * begun before the history. Returns `null` if the history lacks that write.
 */
export async function findChange(
  client: Client,
  path: Path,
  revision: number,
): Promise<{ readonly change: Change; readonly mayPredateHistory: boolean } | null> {
  let sender = '';
  await visitSelected(client, path, { min: revision, max: revision }, (record) => {
    sender = toSenderKey(record);
    return false;
  });
  const found: { change: Change | null; isComplete: boolean } = { change: null, isComplete: false };
  const grouper = new ChangeGrouper((change) => {
    if (change.first.revision <= revision) found.change = change;
    else found.isComplete = true;
  });
  const from = await visitSelected(
    client,
    path,
    { min: 1, max: await client.revision() },
    (record) => {
      if (toSenderKey(record) === sender) grouper.add(record);
      return !found.isComplete;
    },
  );
  grouper.finish();
  const { change } = found;
  if (change === null || change.last.revision < revision) return null;
  return { change, mayPredateHistory: mayPredate(change, from - 1) };
}

/** Returns true if the write at `revision` is one end of a move, so that reverting it alone would leave no copy or two. */
export async function isPartOfMove(client: Client, revision: number): Promise<boolean> {
  const records: WriteRecord[] = [];
  const range = {
    min: Math.max(1, revision - 1),
    max: Math.min(revision + 1, await client.revision()),
  };
  await visitSelected(client, rootPath, range, (record) => records.push(record) > 0);
  const own = records.find((record) => record.revision === revision);
  if (own === undefined) return false;
  for (const other of records) {
    if (
      other.kind === own.kind ||
      other.path === own.path ||
      toSenderKey(other) !== toSenderKey(own)
    )
      continue;
    const [write, deletion] = own.kind === 'set' ? [own, other] : [other, own];
    const { before } = await readVersions(client, deletion.path, deletion.revision);
    const { after } = await readVersions(client, write.path, write.revision);
    if (before !== null && after !== null && sameBytes(before, after)) return true;
  }
  return false;
}
