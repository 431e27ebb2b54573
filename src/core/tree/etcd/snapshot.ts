// The etcd index in a snapshot. docs/internals/snapshot-format.md specifies the records.
import type { ByteWriter } from '../bytes.ts';
import { type DigestSum, mixBytes } from '../digest.ts';
import type { EtcdKeyValue } from './key-value.ts';
import { writeEtcdLeaseId } from './outcomes.ts';
import type { EtcdState } from './state.ts';

/** The tag after a version's key and `modRevision`. The value of a live version is stored in its file. */
export const versionKinds = { tombstone: 0, live: 1, replaced: 2 } as const;

const changesPerBatch = 256;

/** Appends the etcd fields of the snapshot header, which the state's digest covers. */
export function writeEtcdHeader(writer: ByteWriter, etcd: EtcdState): void {
  const { history } = etcd;
  writer.number(etcd.revision);
  writer.number(etcd.compactRevision);
  writer.number(etcd.historyBytesMax);
  writer.number(etcd.importId);
  writer.number(etcd.leases.size);
  writer.number(history.end - history.start);
}

/**
 * Writes the records of the index, and yields after each one.
 *
 * @param checksum  receives the digest of each version's record, because the state's digest does
 * not cover the history.
 */
export function* writeEtcdRecords(
  writer: ByteWriter,
  etcd: EtcdState,
  checksum: DigestSum,
): Generator<void, void> {
  const { history, keys } = etcd;
  for (const { id, lease } of etcd.leases) {
    const from = writer.begin();
    writeEtcdLeaseId(writer, id);
    writer.number(lease);
    yield writer.end(from);
  }
  const write = (kv: EtcdKeyValue): void => {
    const from = writer.begin();
    writeVersion(writer, kv, keys.get(kv.key) === kv);
    writer.end(from);
    checksum.addDigest(writer.withBuffer((bytes, to) => mixBytes(bytes, to - from, from)));
  };
  const base = history.keysAt(history.start, keys);
  const from = writer.begin();
  writer.number(base.size);
  yield writer.end(from);
  for (const kv of base) yield write(kv);
  for (let at = history.start; at < history.end; at += changesPerBatch) {
    for (const { kv } of history.slice(at, at + changesPerBatch)) yield write(kv);
  }
}

function writeVersion(writer: ByteWriter, kv: EtcdKeyValue, isLive: boolean): void {
  const { key } = kv;
  writer.number(key.length);
  for (let i = 0; i < key.length; i++) writer.byte(key.charCodeAt(i));
  writer.number(kv.modRevision);
  if (kv.version === 0) return writer.byte(versionKinds.tombstone);
  writer.byte(isLive ? versionKinds.live : versionKinds.replaced);
  writer.number(kv.createRevision);
  writer.number(kv.version);
  if (isLive) return;
  writeEtcdLeaseId(writer, kv.lease);
  writer.raw(kv.value);
}
