// Describes the changes in the web view's history, and finds those for which it offers an undo.
import { getRevisionBeforeChange, limits, must } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  etcdDirectory,
  isBelow,
  type Path,
} from '../../../core/paths/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import {
  type Change,
  ChangeLog,
  countFiles,
  formatChangeName,
  isGuess,
  isSupervisorRecord,
  type LoggedChange,
  narrateIntent,
  readIntent,
  toSenderKey,
  toWriteRecord,
  type WriteRecord,
} from '../../../core/undo/index.ts';
import type { ClientNode } from '../../node/index.ts';
import { type RevisionRange, scanRetainedEvents } from './retained-events.ts';
import type { ChangeNote, ChangesPage } from './route-types.ts';

/** Visits the writes at or below `path` that an undo could revert, until `visit` returns false. */
function scanSelected(
  node: ClientNode,
  path: Path,
  range: RevisionRange,
  visit: (record: WriteRecord) => boolean,
): Scan<unknown> {
  const glob = must(compileGlob(`${path}**`), 'a path followed by ** is a valid glob');
  return scanRetainedEvents(node, glob, range, (event) => {
    const isShown = event.path === path || isBelow(event.path, path);
    const isOmitted = isBelow(event.path, controlDirectory) || isSupervisorRecord(event.path);
    return !isShown || isOmitted || visit(toWriteRecord(event));
  });
}

/**
 * Finds out how much of each change is undone. That also depends on its writes outside the requested
 * range, and on the undos after it. The result is empty if those are too many to read.
 */
function* scanUndone(
  node: ClientNode,
  path: Path,
  changes: readonly LoggedChange[],
): Scan<Map<string, LoggedChange['undone']>> {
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
  yield* scanSelected(node, path, { min, max: node.view().revision }, (record) => {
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
export function* scanChangesPage(
  node: ClientNode,
  path: Path,
  range: RevisionRange,
): Scan<ChangesPage> {
  const log = new ChangeLog();
  const undoRevisions: number[] = [];
  let count = 0;
  yield* scanSelected(node, path, range, (record) => {
    if (readIntent(record.source).target !== null) undoRevisions.push(record.revision);
    log.add(record);
    return ++count < limits.webUndoFilesMax;
  });
  // A page shows no more rows than this, whatever range it requests.
  const shown = log.finish().slice(-limits.webHistoryRowsMax);
  let hasUndos = undoRevisions.length > 0;
  if (!hasUndos && shown.length > 0)
    yield* scanSelected(
      node,
      path,
      { min: range.max + 1, max: node.view().revision },
      ({ source }) => {
        hasUndos = readIntent(source).target !== null;
        return !hasUndos;
      },
    );
  const undoneByName = hasUndos && shown.length > 0 ? yield* scanUndone(node, path, shown) : null;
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
