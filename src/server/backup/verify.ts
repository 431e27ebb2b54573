// Verification by test restore. The result is stored as a full copy, which verifies all increments
// since the previous one.
import { ClusterError, formatByteSize, type Lineage, limits, noBytes } from '../../base/index.ts';
import type { StoredObject } from '../../io/interfaces/index.ts';
import { decodeEntry } from '../../protocol/index.ts';
import {
  type BackupStore,
  type EpochObjects,
  listFullCopies,
  type StoredFullCopy,
} from './catalogue.ts';
import { hashEntry, noHash } from './entries.ts';
import { readFullCopy, storeFullCopy, toMeta } from './full-copy.ts';
import { finalIncrements, findUnmerged } from './merge.ts';
import { verifiedName, verifiedPrefix } from './names.ts';
import type { NodeView } from './node-view.ts';
import { type RestoreDeps, restore } from './restore.ts';
import { ScratchValues } from './scratch/values.ts';
import { isCorrupt, seal } from './seal.ts';
import { findFirstUploadMs, isFuture, unlessFuture } from './store-clock.ts';
import type { VerificationReport } from './types.ts';

/** Returns the latest full copy, and the increments that a restore applies to it. */
function findLatestObjects({ increments, fullCopies }: EpochObjects) {
  const latest = fullCopies.findLast(({ isComplete }) => isComplete);
  const since = [...finalIncrements(increments), ...findUnmerged(increments)]
    .filter(({ lastIndex }) => lastIndex > (latest?.index ?? 0))
    .sort((a, b) => a.storedAtMs - b.storedAtMs);
  return { latest, since };
}

/** A restore stores a full copy first, which is about as large as the objects that it is made from, at most. */
export async function checkSpaceForRestore(
  { readFreeBytes, store }: BackupStore,
  objects: EpochObjects,
): Promise<Pick<VerificationReport, 'spaceWarning'>> {
  const freeBytes = (await readFreeBytes?.().catch(() => null)) ?? Number.POSITIVE_INFINITY;
  const { latest, since } = findLatestObjects(objects);
  const bytes = since.reduce((sum, { sizeBytes }) => sum + sizeBytes, latest?.sizeBytes ?? 0);
  if (freeBytes >= bytes) return {};
  return {
    spaceWarning: `${store.name} has ${formatByteSize(freeBytes)} free, but a restore first stores a full copy of up to ${formatByteSize(bytes)} there`,
  };
}

/**
 * Returns the time of the latest of `full` and `verifications`, or 0. A full copy with a future time
 * gets that of the next upload, because the clock may instead be behind now, and misdate a new copy.
 */
export function findTestedMs(
  full: StoredFullCopy | null | undefined,
  { increments }: EpochObjects,
  verifications: readonly StoredObject[],
  nowMs: number,
): number {
  const later = increments.filter(({ lastIndex }) => lastIndex > (full?.index ?? 0));
  const fullMs = full
    ? unlessFuture(full.storedAtMs, nowMs) || unlessFuture(findFirstUploadMs(later), nowMs)
    : 0;
  return Math.max(fullMs, ...verifications.map((it) => unlessFuture(it.storedAtMs, nowMs)));
}

/** When the next test restore is due, by the store's clock; `null` if nothing is stored. */
export function verificationDueMs(
  objects: EpochObjects,
  verifications: readonly StoredObject[],
  nowMs: number,
): number | null {
  const { latest, since } = findLatestObjects(objects);
  const [first] = since;
  if (first === undefined) {
    // Verify periodically even without new data, because stored objects can be damaged while the
    // cluster is idle.
    return latest
      ? findTestedMs(latest, objects, verifications, nowMs) + limits.backupFullMs
      : null;
  }
  const bytesMax = Math.max(limits.backupFullBytesMin, latest?.sizeBytes ?? 0);
  let bytes = 0;
  const beyond = since.find((log) => {
    bytes += log.sizeBytes;
    return bytes > bytesMax;
  });
  const records = isFuture(latest?.storedAtMs ?? 0, nowMs) ? verifications : [];
  const sinceMs = latest ? findTestedMs(latest, objects, records, nowMs) : first.storedAtMs;
  const byAge = sinceMs + limits.backupFullMs;
  return Math.min(byAge, beyond?.storedAtMs ?? byAge);
}

/** Returns the latest full copy that was created by a test restore. */
export async function findVerifiedFullCopy(
  backupStore: BackupStore,
  fulls: readonly StoredFullCopy[],
): Promise<StoredFullCopy | null> {
  for (const full of fulls.toReversed()) {
    if (full.isComplete && (await isVerified(backupStore, full))) return full;
  }
  return null;
}

async function isVerified(backupStore: BackupStore, { prefix }: StoredFullCopy): Promise<boolean> {
  try {
    return (await readFullCopy(backupStore, prefix)).isRestored;
  } catch (error) {
    if (isCorrupt(error)) return false;
    throw error;
  }
}

/** Lists the records of successful test restores that did not store a new full copy. */
export async function listVerifications(
  { store }: BackupStore,
  lineage: Lineage,
): Promise<StoredObject[]> {
  const records: StoredObject[] = [];
  for await (const record of store.list(`${verifiedPrefix(lineage)}/`)) records.push(record);
  return records;
}

/** Returns all records but the latest. One with a future time must never count as a test restore. */
export function findObsoleteVerifications(
  records: readonly StoredObject[],
  nowMs: number,
): StoredObject[] {
  const latest = records.findLast(({ storedAtMs }) => !isFuture(storedAtMs, nowMs));
  return records.filter((record) => record !== latest);
}

/**
 * Restores the latest state and stores it as a full copy. If an intact copy of it exists, only records the success.
 *
 * @throws ERR_BACKUP_CORRUPT if it cannot be restored.
 */
export async function verifyBackup(
  deps: RestoreDeps,
  lineage: Lineage,
): Promise<{ readonly index: number; readonly damageWarnings: readonly string[] }> {
  const { store, key } = deps;
  const nowMs = await store.nowMs();
  const restored = await restore(deps, lineage, { kind: 'newest' });
  const { state, values, lastEntry, damageWarnings, wallMs } = restored;
  try {
    const latest = (await listFullCopies(store, lineage)).at(-1);
    // If everything is in the future, the clock may be behind now, and would misdate a new copy.
    const mayBeBehind = [latest?.storedAtMs ?? 0, wallMs].every((ms) => isFuture(ms, nowMs));
    if (damageWarnings.length === 0 && (latest?.index === lastEntry.index || mayBeBehind)) {
      const name = verifiedName(lineage, Math.floor(nowMs));
      await store.create(name, seal(name, noBytes, key));
    } else {
      await storeFullCopy(
        deps,
        lineage,
        state,
        {
          wallMs,
          entryHash: lastEntry.hash,
          isRestored: true,
        },
        values,
      );
    }
  } finally {
    await values.close();
  }
  return { index: lastEntry.index, damageWarnings };
}

/**
 * Stores a full copy of the node's current state, as a new base when the stored log cannot be
 * restored to its end.
 */
export async function storeNodeState(
  backupStore: BackupStore,
  node: NodeView,
  signal: AbortSignal,
): Promise<void> {
  const nodeState = await node.readStatus(signal);
  if (nodeState === null) return;
  const values = await ScratchValues.open(backupStore.scratchSpace);
  try {
    const { bytes, pieces } = await node.openSnapshot(signal);
    let state = await values.decodeSnapshot(pieces, bytes);
    let entryHash: Uint8Array = noHash;
    // Replay the log too, because the snapshot may predate the damage.
    while (state.appliedIndex < nodeState.committed.index) {
      const { appliedIndex: index, appliedTerm: term } = state;
      const { entries = [] } = (await node.readEntriesAfter({ index, term }, 0, signal)) ?? {};
      const last = entries.at(-1);
      if (last === undefined) throw compactedError();
      for (const entry of entries) ({ state } = await values.apply(state, decodeEntry(entry)));
      entryHash = hashEntry(last);
    }
    const wallMs = await node.dateState(toMeta(state), signal);
    await storeFullCopy(
      backupStore,
      nodeState.lineage,
      state,
      {
        wallMs,
        entryHash,
        isRestored: false,
      },
      values,
    );
  } finally {
    await values.close();
  }
}

const compactedError = (): ClusterError =>
  new ClusterError(
    'ERR_COMPACTED',
    'the log was compacted past the snapshot that was being copied',
  );
