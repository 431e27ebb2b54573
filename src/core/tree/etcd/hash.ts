import { crc32 } from 'node:zlib';
import { noBytes } from '../../../base/index.ts';
import type { Scan } from '../scans.ts';
import { ByteWriter } from '../snapshot/bytes.ts';
import { mixBytes } from '../snapshot/digest.ts';
import { StoredFile } from '../storage/stored.ts';
import { positionAfter } from './ranges.ts';
import { type EtcdState, mixKey } from './state.ts';

const costPerStep = 64;
const scratch = new ByteWriter();

/**
 * Returns a 32-bit hash of the keys, metadata and values at a revision that `checkEtcdRevision`
 * accepts. It reads no value from the disk, because such a value's checksum is in memory.
 */
export function* scanEtcdHash(etcd: EtcdState, revision: number): Scan<number> {
  // Some clients take 0 for a missing hash, so an empty store must have another.
  let hash = 1;
  let cost = 0;
  const keys = yield* etcd.history.scanKeysAt(positionAfter(etcd, revision), etcd.keys);
  for (const kv of keys) {
    const { file } = kv;
    const isOnDisk = file instanceof StoredFile && file.source !== null;
    scratch.clear();
    scratch.int32(hash);
    scratch.int32(mixKey(kv).a);
    scratch.int32(isOnDisk ? file.checksum : crc32(file?.body ?? noBytes) | 0);
    hash = scratch.withBuffer(mixBytes).a;
    cost += 2 + ((kv.key.length + (isOnDisk ? 0 : kv.length)) >>> 8);
    if (cost < costPerStep) continue;
    yield cost;
    cost = 0;
  }
  return hash >>> 0;
}
