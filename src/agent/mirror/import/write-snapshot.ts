import { formatBar, limits, type ProgressReporter } from '../../../base/index.ts';
import type { KeyValue, SnapshotSummary } from '../../../protocol/etcd/index.ts';
import { forEachConcurrently } from './for-each.ts';
import type { ImportCommands } from './import-commands.ts';

export type Progress = (label: string, total: number) => (done: number) => void;

/** Smaller than the limits, so that applying a chunk does not delay other clients for long. */
const chunkKeysMax = limits.etcdImportKeysMax / 4;
const chunkBytesMax = 512 * 1024;
const chunksInFlightMax = 2;
const leasesInFlightMax = 256;

export const toProgress =
  (show: ProgressReporter): Progress =>
  (label, total) =>
  (done) =>
    show(() => `${label} ${formatBar(done, total)}`);

/** Writes all keys and leases. Returns the number of keys whose lease expired in the meantime. */
export async function writeSnapshot(
  commands: ImportCommands,
  snapshot: Pick<SnapshotSummary, 'keyCount' | 'keys' | 'leases'>,
  progress: Progress,
): Promise<number> {
  const leaseIds = new Set(snapshot.leases.map(({ id }) => id));
  const onProgress = progress('importing', snapshot.keyCount + leaseIds.size);
  let done = 0;
  let expiredKeys = 0;
  const writeKeys = (keys: Iterable<KeyValue>): Promise<void> =>
    forEachConcurrently(toChunks(keys), chunksInFlightMax, async (chunk) => {
      const skipped = await commands.addKeys(chunk);
      expiredKeys += skipped;
      done += chunk.length;
      onProgress(done);
    });
  function* selectKeys(isLeased: boolean): Generator<KeyValue> {
    for (const kv of snapshot.keys()) {
      // etcd keeps a key for ever if its lease is missing from the database.
      if (leaseIds.has(kv.lease) === isLeased) yield isLeased ? kv : { ...kv, lease: 0n };
    }
  }
  await writeKeys(selectKeys(false));
  const longestFirst = snapshot.leases.toSorted((a, b) => b.ttl - a.ttl);
  await forEachConcurrently(longestFirst.values(), leasesInFlightMax, async (lease) => {
    await commands.addLease(lease);
    onProgress(++done);
  });
  if (leaseIds.size > 0) await writeKeys(selectKeys(true));
  return expiredKeys;
}

export function* toChunks(keys: Iterable<KeyValue>): Generator<KeyValue[]> {
  let chunk: KeyValue[] = [];
  let bytes = 0;
  for (const kv of keys) {
    const size = kv.key.length + kv.value.length;
    if (chunk.length === chunkKeysMax || (chunk.length > 0 && bytes + size > chunkBytesMax)) {
      yield chunk;
      chunk = [];
      bytes = 0;
    }
    chunk.push(kv);
    bytes += size;
  }
  if (chunk.length > 0) yield chunk;
}
