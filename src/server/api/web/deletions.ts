// Finds all files of a bulk deletion in the history. Events do not record their command, and a script
// or a controller sends many, so a bulk deletion is defined by its author and time.
import { limits, must, noRevision } from '../../../base/index.ts';
import { controlDirectory, isBelow, type Path } from '../../../core/paths/index.ts';
import {
  type Event,
  eventFiles,
  type File,
  type Scan,
  wasLeased,
} from '../../../core/tree/index.ts';
import type { ClientNode } from '../../node/index.ts';
import { findEvent, isCompacted } from './history.ts';
import type { BulkDeletion } from './route-types.ts';

/** Selects the deletions below `directory` that have the same author as `sample`. */
export type DeletionQuery = { readonly directory: Path; readonly sample: Event };

const isSelected = (event: Event, { directory, sample: { by } }: DeletionQuery): boolean =>
  event.kind === 'delete' &&
  event.by?.name === by?.name &&
  event.by?.address === by?.address &&
  isBelow(event.path, directory) &&
  !isBelow(event.path, controlDirectory) &&
  // The last event of a snapshot has only the old body, which may be that of a lock.
  eventFiles(event, true).some(({ created }) => created !== noRevision);

function classify(node: ClientNode, event: Event): 'leased' | 'recreated' | 'restorable' {
  if (wasLeased(event)) return 'leased';
  return node.view().files.has(event.path) ? 'recreated' : 'restorable';
}

/** Returns the file that `event` deleted, if it is selected, had no lease and does not exist again. */
export function findRestorable(node: ClientNode, event: Event, query: DeletionQuery): File | null {
  if (!isSelected(event, query) || classify(node, event) !== 'restorable') return null;
  return must(eventFiles(event, true)[0], 'a selected deletion has its file');
}

/** Follows the history from the sample in one direction, and returns the last deletion before a pause. */
function* scanToEdge(
  node: ClientNode,
  query: DeletionQuery,
  step: 1 | -1,
): Scan<{ edge: Event; isCompacted: boolean }> {
  const latest = node.view().revision;
  let edge = query.sample;
  // Leased files do not extend a deletion, because clients may release locks all the time.
  let { wallSeconds } = edge;
  for (let revision = edge.revision + step; revision >= 1 && revision <= latest; revision += step) {
    yield 1;
    const event = findEvent(node, revision);
    if (event === null && isCompacted(node, revision)) return { edge, isCompacted: true };
    if (event === null) continue;
    const pauseSeconds = step * (event.wallSeconds - wallSeconds);
    if (event.by !== null && pauseSeconds > limits.webDeletionPauseSeconds) break;
    if (!isSelected(event, query)) continue;
    edge = event;
    if (!wasLeased(event)) wallSeconds = event.wallSeconds;
  }
  return { edge, isCompacted: false };
}

export function* scanBulkDeletion(node: ClientNode, query: DeletionQuery): Scan<BulkDeletion> {
  const { edge: first, isCompacted: mayPredateHistory } = yield* scanToEdge(node, query, -1);
  const { edge: last } = yield* scanToEdge(node, query, 1);
  const counts = { leased: 0, recreated: 0, restorable: 0 };
  const samplePaths = new Set<string>();
  for (let revision: number = first.revision; revision <= last.revision; revision++) {
    yield 2;
    const event = findEvent(node, revision);
    if (event === null || !isSelected(event, query) || samplePaths.has(event.path)) continue;
    const kind = classify(node, event);
    counts[kind] += 1;
    if (kind === 'restorable' && samplePaths.size < limits.webRows) samplePaths.add(event.path);
  }
  return {
    firstRevision: first.revision,
    lastRevision: last.revision,
    startMs: first.wallSeconds * 1000,
    endMs: last.wallSeconds * 1000,
    restorableCount: counts.restorable,
    leasedCount: counts.leased,
    recreatedCount: counts.recreated,
    samplePaths: [...samplePaths],
    mayPredateHistory,
  };
}
