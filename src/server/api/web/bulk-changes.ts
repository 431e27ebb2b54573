// Finds the changes for which the web view's history offers an undo.
import { limits, must } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  etcdDirectory,
  isBelow,
  type Path,
  rootPath,
} from '../../../core/paths/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import {
  type Change,
  ChangeGrouper,
  countFiles,
  isGuess,
  isSupervisorRecord,
  toWriteRecord,
} from '../../../core/undo/index.ts';
import type { ClientNode } from '../../node/index.ts';
import { type RevisionRange, scanRetainedEvents } from './retained-events.ts';
import type { BulkChange } from './route-types.ts';

/** Returns the changes in a range of revisions that may be an operator's mistake. */
export function* scanBulkChanges(
  node: ClientNode,
  directory: Path,
  range: RevisionRange,
): Scan<BulkChange[]> {
  const glob = must(compileGlob(`${directory === rootPath ? '' : directory}/**`), 'a valid glob');
  const changes: Change[] = [];
  const grouper = new ChangeGrouper((change) => changes.push(change));
  let count = 0;
  yield* scanRetainedEvents(node, glob, range, (event) => {
    if (isBelow(event.path, controlDirectory)) return true;
    if (!isSupervisorRecord(event.path)) grouper.add(toWriteRecord(event));
    return ++count < limits.webUndoFilesMax;
  });
  grouper.finish();
  return changes.filter(isWorthOffering).map((change) => ({
    lastRevision: change.last.revision,
    isDeletion: change.writtenCount === 0,
    isGuess: isGuess(change),
  }));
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
