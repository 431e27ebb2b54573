// Verification by test restore. The result is stored as a full copy, which verifies all increments
// since the previous one.
import { ClusterError, type Lineage, limits, noBytes } from '../../base/index.ts';
import { apply, type TreeState } from '../../core/tree/index.ts';
import type { StoredObject } from '../../io/interfaces/index.ts';
import { changeOf, decodeEntry } from '../../protocol/index.ts';
import { type FullObject, fullsOf, type Vault } from './catalogue.ts';
import { hashOf, noHash } from './entries.ts';
import { readFullCopy, storeFull } from './full-copy.ts';
import { unmerged } from './merge.ts';
import { verifiedFolder, verifiedName } from './names.ts';
import type { NodeView } from './node-view.ts';
import { type RestoreParts, restore } from './restore.ts';
import { finalsOf, type Holdings } from './retention.ts';
import { isCorrupt, seal } from './seal.ts';

/** When the next test restore is due, by the store's clock; `null` if nothing is stored. */
export function proofDueMs({ logs, fulls }: Holdings, verifiedMs: number | null): number | null {
  const newest = fulls.findLast(({ isWhole }) => isWhole);
  const since = [...finalsOf(logs), ...unmerged(logs)]
    .filter(({ last }) => last > (newest?.index ?? 0))
    .sort((a, b) => a.storedMs - b.storedMs);
  const [first] = since;
  if (first === undefined) {
    // Stored objects can be damaged while the cluster is idle, too.
    return newest ? Math.max(newest.storedMs, verifiedMs ?? 0) + limits.backupFullMs : null;
  }
  const bytesMax = Math.max(limits.backupFullBytesMin, newest?.bytes ?? 0);
  let bytes = 0;
  const beyond = since.find((log) => {
    bytes += log.bytes;
    return bytes > bytesMax;
  });
  const byAge = (newest ?? first).storedMs + limits.backupFullMs;
  return Math.min(byAge, beyond?.storedMs ?? byAge);
}

/** Returns the latest full copy that was created by a test restore. */
export async function provedFull(
  vault: Vault,
  fulls: readonly FullObject[],
): Promise<FullObject | null> {
  for (const full of fulls.toReversed()) {
    if (full.isWhole && (await isProved(vault, full))) return full;
  }
  return null;
}

async function isProved(vault: Vault, { full }: FullObject): Promise<boolean> {
  try {
    return (await readFullCopy(vault, full)).isRestored;
  } catch (error) {
    if (isCorrupt(error)) return false;
    throw error;
  }
}

/** The records of test restores that made no full copy. */
export async function verificationsOf({ store }: Vault, lineage: Lineage): Promise<StoredObject[]> {
  const records: StoredObject[] = [];
  for await (const record of store.list(`${verifiedFolder(lineage)}/`)) records.push(record);
  return records;
}

/**
 * Restores the latest state and stores it as a full copy. If an intact copy of it exists, only records the success.
 *
 * @throws ERR_BACKUP_CORRUPT if it cannot be restored.
 */
export async function prove(
  parts: RestoreParts,
  lineage: Lineage,
): Promise<{ readonly index: number; readonly damage: readonly string[] }> {
  const restored = await restore(parts, lineage, { kind: 'newest' });
  const { state, wallMs, place, damage } = restored;
  const { store, key } = parts;
  if (damage.length === 0 && (await fullsOf(store, lineage)).at(-1)?.index === place.index) {
    const name = verifiedName(lineage, Math.floor(await store.nowMs()));
    await store.create(name, seal(name, noBytes, key));
  } else {
    await storeFull(parts, lineage, state, { wallMs, entryHash: place.hash, isRestored: true });
  }
  return { index: place.index, damage };
}

/**
 * Stores a full copy of the node's current state, as a new base when the stored log cannot be
 * restored to its end.
 */
export async function beginAnew(
  vault: Vault,
  node: NodeView,
  nowMs: number,
  signal: AbortSignal,
): Promise<void> {
  const about = await node.look(signal);
  if (about === null) return;
  let state = await node.state(signal);
  let entryHash: Uint8Array = noHash;
  // Replay the log too, because the snapshot may predate the damage.
  while (state.appliedIndex < about.committed.index) {
    const { appliedIndex: index, appliedTerm: term } = state;
    const { entries = [] } = (await node.after({ index, term }, 0, signal)) ?? {};
    const last = entries.at(-1);
    if (last === undefined) throw interrupted();
    state = entries.reduce(taken, state);
    entryHash = hashOf(last);
  }
  const wallMs = node.wallMsAt(state.clusterTime) ?? nowMs;
  await storeFull(vault, about.lineage, state, { wallMs, entryHash, isRestored: false });
}

const taken = (state: TreeState, entry: Uint8Array): TreeState =>
  apply(state, changeOf(decodeEntry(entry))).state;

const interrupted = (): ClusterError =>
  new ClusterError(
    'ERR_COMPACTED',
    'the log was compacted past the snapshot that was being copied',
  );
