// Finds the signs that a plan destroys more than the user wants.

import type { Client } from '../../client/index.ts';
import { type Fingerprint, isUndoable, type WriteRecord } from '../../core/undo/index.ts';
import { isClusterPath } from '../files/listing.ts';
import { readHistory } from '../history/retained-history.ts';
import { findMissingWrite } from './busy-files.ts';
import type { FilePlan } from './plan.ts';
import type { UndoTarget } from './request.ts';
import type { Selection } from './selection.ts';

async function hasReplaced(
  client: Client,
  { path, revision }: WriteRecord,
  value: Fingerprint | undefined,
  { bodies }: FilePlan,
): Promise<boolean> {
  if (value === undefined) return false;
  const query = {
    glob: path,
    unit: 'revision',
    includesBodies: true,
    allowsGaps: true,
    allowsBusyGaps: true,
  } as const;
  const { changes } = await client.admin.history({ ...query, after: revision - 1 });
  const body = changes[0]?.previous?.body;
  return body instanceof Uint8Array && bodies.fingerprint(body) === value;
}

/** The writes of a change that lie outside the selection. Each path is the first of its kind, or `null`. */
export type UnselectedWrites = {
  /** A deleted file that may have been moved into the selection, so that the undo would delete its only copy. */
  movedFrom: string | null;
  /** A written file, which may be the target of a move out of the selection. */
  written: string | null;
  any: string | null;
  /** A busy file whose write the history has dropped. */
  busy: string | null;
};

/** Reads the history of `source`, until it finds a `movedFrom`. */
export async function findUnselectedWrites(
  source: Client,
  { change, selection, target }: UndoTarget,
  plan: FilePlan,
): Promise<UnselectedWrites> {
  const found: UnselectedWrites = { movedFrom: null, written: null, any: null, busy: null };
  if (change?.kind !== 'id' || selection.words.includes('/')) return found;
  const isDeleting = plan.changes.some(({ past }) => past === null);
  const revertedByPath = new Map(
    plan.changes.map(({ current, path }) => [path, current?.fingerprint]),
  );
  let precedingValue: Fingerprint | undefined;
  const history = await readHistory(source, '/**', target, false, { allowsGaps: true });
  for await (const record of history.changes) {
    const { kind, path } = record;
    const isOwn = record.source?.tag === change.id;
    // A move writes its target and then deletes its source.
    const discarded = precedingValue;
    precedingValue = isOwn ? revertedByPath.get(path) : undefined;
    if (!isOwn || selection.matches(path) || isClusterPath(path) || !isUndoable(record)) continue;
    if (kind === 'delete' && (isDeleting || (await hasReplaced(source, record, discarded, plan))))
      return { ...found, movedFrom: path };
    found.any ??= path;
    if (kind === 'set') found.written ??= path;
  }
  const missing = findMissingWrite(history, change.id, (path) => !selection.matches(path));
  return { ...found, busy: missing?.path ?? null };
}

/** Returns the number of deleted and of remaining files, if the plan deletes most of the selected ones. */
export async function findMassDeletion(
  client: Client,
  { protectsQueueFile, selectors }: Selection,
  plan: FilePlan,
): Promise<{ readonly deletedCount: number; readonly keptCount: number } | null> {
  const { changes } = plan;
  // These stay however early the target is, so they must not outnumber the deleted files.
  const records = new Set(plan.listSkipped('job').map(({ path }) => path));
  const permanent = changes.filter(({ current, past }) => !(past ?? current)?.isLeased);
  const deleted = new Set(permanent.filter(({ past }) => past === null).map(({ path }) => path));
  const kept = new Set(permanent.filter(({ past }) => past !== null).map(({ path }) => path));
  for (const { glob, matches } of selectors) {
    if (kept.size >= deleted.size) return null;
    for await (const { lease, path } of client.walk(glob.text)) {
      if (lease || !matches(path) || deleted.has(path) || records.has(path)) continue;
      if (protectsQueueFile(path)) continue;
      if (kept.add(path).size >= deleted.size) return null;
    }
  }
  return { deletedCount: deleted.size, keptCount: kept.size };
}
