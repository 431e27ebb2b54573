// Finds the changes for which the web view's history offers an undo.
import { limits, must } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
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
import type { ClientNode, PastEvent } from '../../node/index.ts';
import type { BulkChange } from './route-types.ts';

type RevisionRange = { readonly min: number; readonly max: number };

/** Returns the changes with several files among the revisions from `min` to `max`. */
export function* scanBulkChanges(
  node: ClientNode,
  directory: Path,
  range: RevisionRange,
): Scan<BulkChange[]> {
  const changes: Change[] = [];
  const grouper = new ChangeGrouper((change) => changes.push(change));
  yield* scanRange(node, directory, range, (event) => {
    if (!isSupervisorRecord(event.path)) grouper.add(toWriteRecord(event));
  });
  grouper.finish();
  return changes
    .filter((change) => countFiles(change) > 1)
    .map((change) => ({
      lastRevision: change.last.revision,
      isDeletion: change.writtenCount === 0,
      isGuess: isGuess(change),
    }));
}

/** Visits up to `limits.webUndoFilesMax` writes below `directory`, and skips those that the history has lost. */
function* scanRange(
  node: ClientNode,
  directory: Path,
  { max, min }: RevisionRange,
  visit: (event: PastEvent) => void,
): Scan<void> {
  const glob = must(compileGlob(`${directory === rootPath ? '' : directory}/**`), 'a valid glob');
  const last = Math.min(max, node.view().revision);
  let count = 0;
  for (let after = min - 1; after < last; ) {
    let page = yield* node.scanPastChanges({ glob, unit: 'revision', after, allowsGaps: true });
    if (page === 'compacted')
      page = yield* node.scanPastChanges({ glob, unit: 'oldest', after, allowsGaps: true });
    if (typeof page === 'string') return;
    for (const event of page.events) {
      if (isBelow(event.path, controlDirectory)) continue;
      if (event.revision > last || ++count > limits.webUndoFilesMax) return;
      visit(event);
      yield 1;
    }
    after = page.through;
  }
}
