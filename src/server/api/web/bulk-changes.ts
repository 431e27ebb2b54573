// Describes the changes in the web view's history, and finds those for which it offers an undo.
import { limits, must } from '../../../base/index.ts';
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
  describeIntent,
  formatChangeName,
  isGuess,
  isSupervisorRecord,
  type LoggedChange,
  readIntent,
  toWriteRecord,
} from '../../../core/undo/index.ts';
import type { ClientNode } from '../../node/index.ts';
import { type RevisionRange, scanRetainedEvents } from './retained-events.ts';
import type { ChangeNote, ChangesPage } from './route-types.ts';

/** Describes the changes at or below `path` in a range of revisions. */
export function* scanChangesPage(
  node: ClientNode,
  path: Path,
  range: RevisionRange,
): Scan<ChangesPage> {
  const glob = must(compileGlob(`${path}**`), 'a path followed by ** is a valid glob');
  const log = new ChangeLog();
  const paths = new Set<string>();
  const lastRevisionBySender = new Map<string, number>();
  const undoRevisions: number[] = [];
  let count = 0;
  // The undo of a change may follow the range.
  yield* scanRetainedEvents(node, glob, { ...range, max: node.view().revision }, (event) => {
    const isUndo = readIntent(event.source).target !== null;
    if (event.revision > range.max) {
      if (!isUndo || !paths.has(event.path)) return true;
    } else {
      const isShown = event.path === path || isBelow(event.path, path);
      if (!isShown || isBelow(event.path, controlDirectory) || isSupervisorRecord(event.path))
        return true;
      paths.add(event.path);
      if (isUndo) undoRevisions.push(event.revision);
      if (typeof event.source?.tag === 'string')
        lastRevisionBySender.set(event.source.tag, event.revision);
    }
    log.add(toWriteRecord(event));
    return ++count < limits.webUndoFilesMax;
  });
  const changes = log.finish().filter(({ first }) => first.revision <= range.max);
  const toNote = (change: LoggedChange): ChangeNote => ({
    name: formatChangeName(change),
    lastRevision:
      change.last.revision <= range.max
        ? change.last.revision
        : (lastRevisionBySender.get(change.id ?? '') ?? change.first.revision),
    description: describeIntent(change),
    message: change.message,
    isUndo: change.target !== null,
    undone: change.undone,
  });
  // A page shows no more rows than this, whatever range it requests.
  const shown = changes.slice(-limits.webHistoryRowsMax);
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
  // Before `finish-upgrade`, commands have no id either.
  if (id !== null || first.source === undefined) return true;
  // An operator cannot name a change through the etcd API.
  if (writtenCount === 0 && pathPrefix.startsWith(`${etcdDirectory}/`)) return true;
  return replacedCount >= limits.webUnnamedChangeFilesMin;
}
