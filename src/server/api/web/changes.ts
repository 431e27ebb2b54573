// Finds changes in the node's history and plans their undo, by the same rules as `doozer undo`.
import { limits, must, noLease, sameBytes } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  isBelow,
  type Path,
  rootPath,
} from '../../../core/paths/index.ts';
import { type File, isLoaded, type Scan } from '../../../core/tree/index.ts';
import {
  type Change,
  type ChangedFile,
  ChangedFiles,
  ChangeGrouper,
  countFiles,
  decideUndo,
  formatChangeName,
  isCounterSetBack,
  isInChange,
  isSupervisorRecord,
  isUndoable,
  mayPredate,
  orderUndo,
  toSenderKey,
  toWriteRecord,
  type WriteRecord,
} from '../../../core/undo/index.ts';
import type { ClientNode, PastChangesPage, PastEvent } from '../../node/index.ts';
import type { UndoSummary } from './route-types.ts';

/** Thrown if the history has moved past the start of a scan. */
export class HistoryGoneError extends Error {}

/** With `mayStartLater`, a scan skips the writes that the history has lost. */
type ScanStart = { readonly after: number; readonly mayStartLater?: boolean };

const fromOldest: ScanStart = { after: 0, mayStartLater: true };

/**
 * Visits the writes below `directory` until `visit` returns false. Returns the revision after which
 * it has seen all of them.
 */
export function* scanWrites(
  node: ClientNode,
  directory: Path,
  { after, mayStartLater = false }: ScanStart,
  visit: (record: WriteRecord, event: PastEvent) => boolean,
): Scan<number> {
  const glob = must(compileGlob(`${directory === rootPath ? '' : directory}/**`), 'a valid glob');
  const latest = node.view().revision;
  let start: number | null = null;
  for (let next: number | null = after; ; ) {
    const unit: 'oldest' | 'revision' = next === null ? 'oldest' : 'revision';
    const page: PastChangesPage | 'compacted' | 'future' = yield* node.scanPastChanges({
      glob,
      unit,
      after: next ?? 0,
    });
    if (page === 'compacted' && mayStartLater) next = start = null;
    else if (typeof page === 'string') throw new HistoryGoneError();
    else {
      start ??= page.after;
      for (const event of page.events) {
        if (isBelow(event.path, controlDirectory)) continue;
        if (!visit(toWriteRecord(event), event)) return start;
        yield 1;
      }
      if (page.through >= latest) return start;
      next = page.through;
    }
  }
}

type FoundChange = { readonly change: Change; readonly historyStart: number };

/** Finds the change that contains the write at `revision`. */
function* scanChange(
  node: ClientNode,
  directory: Path,
  revision: number,
): Scan<FoundChange | null> {
  let sender = '';
  yield* scanWrites(node, directory, { after: revision - 1 }, (record) => {
    if (record.revision === revision) sender = toSenderKey(record);
    return false;
  });
  const found: { change: Change | null; isComplete: boolean } = { change: null, isComplete: false };
  const grouper = new ChangeGrouper((change) => {
    if (change.first.revision <= revision) found.change = change;
    else found.isComplete = true;
  });
  const historyStart = yield* scanWrites(node, directory, fromOldest, (record) => {
    if (toSenderKey(record) === sender && !isSupervisorRecord(record.path)) grouper.add(record);
    return !found.isComplete;
  });
  grouper.finish();
  const { change } = found;
  return change !== null && change.last.revision >= revision ? { change, historyStart } : null;
}

/** Returns the kinds of writes that the change `id` has outside `directory`. */
function* scanKindsElsewhere(
  node: ClientNode,
  directory: Path,
  id: string | null,
): Scan<Set<WriteRecord['kind']>> {
  const kinds = new Set<WriteRecord['kind']>();
  if (id === null || directory === rootPath) return kinds;
  yield* scanWrites(node, rootPath, fromOldest, (record) => {
    const isElsewhere = record.source?.tag === id && !record.path.startsWith(`${directory}/`);
    if (isElsewhere && isUndoable(record)) kinds.add(record.kind);
    return !kinds.has('delete');
  });
  return kinds;
}

/**
 * Plans the undo of the change that contains `revision`. Returns `null` if there is none. If the change
 * may have moved files into `directory`, the plan covers the whole tree, or it would remove the only copy.
 */
export function* scanUndo(
  node: ClientNode,
  directory: Path,
  revision: number,
): Scan<UndoSummary | null> {
  const found = yield* scanChange(node, directory, revision);
  if (found === null) return null;
  const { change, historyStart } = found;
  const { first, id, last } = change;
  const kindsElsewhere = yield* scanKindsElsewhere(node, directory, id);
  if (change.writtenCount > 0 && kindsElsewhere.has('delete'))
    return yield* scanUndo(node, rootPath, revision);
  const isTooLarge = countFiles(change) > limits.webUndoFilesMax;
  const plan = yield* scanPlan(node, directory, isTooLarge ? null : change);
  return {
    ...plan,
    directory,
    name: formatChangeName(change),
    isGuess: id === null,
    sender: toSenderKey(first),
    firstRevision: first.revision,
    lastRevision: last.revision,
    by: first.by,
    isTooLarge,
    hasFilesElsewhere: kindsElsewhere.size > 0,
    mayPredateHistory: mayPredate(change, historyStart),
  };
}

type Plan = Pick<
  UndoSummary,
  'steps' | 'samples' | 'deletionCount' | 'skippedCounts' | 'counterPaths'
>;

function* scanPlan(node: ClientNode, directory: Path, change: Change | null): Scan<Plan> {
  const files = new ChangedFiles();
  const previousByFile = new Map<ChangedFile, File | undefined>();
  if (change !== null)
    yield* scanWrites(
      node,
      directory,
      { after: change.first.revision - 1 },
      (record, { previous }) => {
        const isUndone = isInChange(change, record) && !isSupervisorRecord(record.path);
        const file = files.add(record, isUndone);
        if (file !== null) previousByFile.set(file, previous?.file);
        return previousByFile.size <= 2 * limits.webUndoFilesMax;
      },
    );
  const skippedCounts = { leased: 0, changedLater: 0 };
  const counterPaths: string[] = [];
  const toWrite: ChangedFile[] = [];
  for (const [file, previous] of previousByFile) {
    const current = node.view().files.get(file.path as Path);
    const bodies = readLoadedBodies(previous, current);
    const decision = decideUndo(
      file.past,
      current ? { created: current.created, isLeased: current.lease !== noLease } : null,
      {
        hasSameBody: bodies !== null && sameBytes(...bodies),
        isChangedLater: file.isChangedLater || (current?.changed ?? 0) !== file.latestRevision,
      },
    );
    if (decision === 'write') toWrite.push(file);
    else if (decision !== 'same') skippedCounts[decision] += 1;
    const isCounter = decision === 'write' && bodies !== null && isCounterSetBack(...bodies);
    if (isCounter && counterPaths.length < limits.webRows) counterPaths.push(file.path);
    yield 4 + (bodies === null ? 0 : bodies[0].length >>> 8);
  }
  const ordered = orderUndo(toWrite);
  return {
    steps: ordered.map(({ firstRevision, latestRevision }) => [firstRevision, latestRevision]),
    samples: ordered.slice(0, limits.webRows).map(({ latestRevision, past, path }) => ({
      path,
      action: past === null ? 'delete' : latestRevision === 0 ? 'restore' : 'revert',
    })),
    deletionCount: ordered.filter(({ past }) => past === null).length,
    skippedCounts,
    counterPaths,
  };
}

/** A scan cannot wait for the disk. At worst, the undo then writes a value that a file already has. */
function readLoadedBodies(a?: File, b?: File): [Uint8Array, Uint8Array] | null {
  return a && b && isLoaded(a) && isLoaded(b) ? [a.body, b.body] : null;
}
