import { assert, compareText, type Membership, noBytes } from '../../../base/index.ts';
import { AuthorWriter, noAuthorship } from '../authors.ts';
import { writeEtcdHeader, writeEtcdRecords } from '../etcd/snapshot.ts';
import type { Lease } from '../lease.ts';
import { writeQuotas } from '../quotas/snapshot.ts';
import type { TreeState } from '../state.ts';
import { WrittenFile } from '../storage/stored.ts';
import {
  authorsVersion,
  changePurposesVersion,
  changeTagsVersion,
  type Digest,
  deadlinesVersion,
  type Event,
  expiringCountVersion,
  expiringFilesVersion,
  laterLimits,
  leaseReserveVersion,
  realTtlVersion,
  sessionsVersion,
} from '../types.ts';
import { ByteWriter } from './bytes.ts';
import { addDigests, computeBytesDigest, DigestSum, digestHex, zeroDigest } from './digest.ts';
import { localSnapshotFormat, type ValuePlacer, writeReference } from './references.ts';
import { writeReply } from './replies.ts';

/**
 * Snapshot formats.
 *
 * Format 1 is a version byte followed by records, each with a 4-byte little-endian length prefix.
 * Numbers are unsigned LEB128, and strings are length-prefixed UTF-8. The records, in order:
 *
 * - Header: behaviour version, applied index, applied term, cluster time, revision; 0, or 1
 *   followed by cluster id, epoch and epoch id; name; value and path limits, and from behaviour
 *   version 2 the other limits; the last final membership and the membership in force; kind and
 *   path of the last event, and from behaviour version 3 its author; the quotas, of which
 *   there are none before behaviour version 8 (`quotas/snapshot.ts`); lease count; file count.
 * - Previous value of the last event's file (from behaviour version 2, if there is a last event):
 *   0, or 1 followed by the body.
 * - One per lease, sorted by id as a string: id, length, and from behaviour version 3 the owner;
 *   the session window, or 0 to end the record; `ackedBelow`; the reply count, then each sequence
 *   number and reply in order (`replies.ts`). A lease's files are those that refer to it.
 * - One per file, in walk order: path, created, changed, lease, from behaviour version 3 the author
 *   (`authors.ts`), then the body.
 * - Digest (16 bytes): the state's digest plus the digest of the previous value, which the state's
 *   digest does not cover.
 *
 * A membership consists of count-prefixed id lists: voters; 0, or 1 followed by outgoing; learners;
 * learnersNext; parked. A count and the (id, address) pairs follow, sorted by id.
 *
 * Format 2 is used from behaviour version 4, so that earlier releases reject the snapshot by its
 * first byte. It adds one field after a lease's owner: 0, or the deadline plus 1. If the etcd API
 * is enabled, the header continues with the etcd fields, and the records of the etcd index follow the
 * files (`etcd/snapshot.ts`).
 *
 * Format 3 is used from behaviour version 5. It adds a lease's address after its deadline, and its
 * digest covers a replaced etcd value by that value's CRC-32. `references.ts` defines its local form.
 *
 * Formats 5 to 9 are used in behaviour versions 6 to 10, and have the same local form. Format 7 adds the
 * quotas. In format 8, a file's lease may be an expiry (`base/expiry.ts`), which has no record. Format 9
 * adds the uncounted time after the cluster time.
 */
export const newestSnapshotFormat = 9;

export function snapshotFormatFor(behaviourVersion: number): number {
  if (behaviourVersion >= realTtlVersion) return 9;
  if (behaviourVersion >= expiringFilesVersion) return 8;
  if (behaviourVersion >= changePurposesVersion) return 7;
  if (behaviourVersion >= expiringCountVersion) return 6;
  if (behaviourVersion >= changeTagsVersion) return 5;
  if (behaviourVersion >= leaseReserveVersion) return 3;
  return behaviourVersion >= deadlinesVersion ? 2 : 1;
}

/** Event kinds, indexed by their code in a snapshot. 0 means that there is no event yet. */
export const eventKinds: readonly (Event['kind'] | null)[] = [null, 'set', 'delete', 'nop'];

const chunkBytes = 64 * 1024;

/**
 * Encodes a state in chunks of at most 64 KiB, so that the caller can interleave other work. Some
 * may be empty. Equal
 * states produce identical bytes, regardless of their history and of the node.
 *
 * @param place  selects the local form, which needs format 3 or later. The bodies that it leaves in the
 * snapshot, and the previous body of the last event, must be loaded.
 */
export function* encodeSnapshot(
  state: TreeState,
  place: ValuePlacer | null = null,
): Generator<Uint8Array, void> {
  const writer = new ByteWriter();
  const hasAuthors = state.behaviourVersion >= authorsVersion;
  const format = snapshotFormatFor(state.behaviourVersion);
  assert(place === null || format >= 3, 'formats before 3 have no local form');
  writer.byte(place === null ? format : localSnapshotFormat);
  writeRecord(writer, encodeHeader(state));
  if (hasPreviousValue(state)) writePreviousValue(writer, state.lastEvent);
  for (const [, lease] of state.leases.entries()) {
    writeLease(writer, lease, state.behaviourVersion);
    if (writer.length >= chunkBytes) yield* takeFullChunks(writer);
  }
  const authors = new AuthorWriter();
  for (const [path, file] of state.files.entries()) {
    const from = writer.beginRecord();
    const isReferenced = place !== null && file instanceof WrittenFile && place(file, path);
    const flags = isReferenced ? writeReference(writer, file, file) : 0;
    writer.text(path);
    writer.varint(file.created);
    writer.varint(file.changed);
    writer.varint(file.lease);
    if (hasAuthors) authors.write(writer, file);
    if (!isReferenced) writer.raw(file.body);
    writer.endRecord(from, flags);
    if (writer.length >= chunkBytes) yield* takeFullChunks(writer);
  }
  const etcdChecksum = new DigestSum(zeroDigest);
  if (state.etcd !== null) {
    for (const step of writeEtcdRecords(writer, state.etcd, {
      format,
      place,
      checksum: etcdChecksum,
    })) {
      if (step === 'pause') yield noBytes;
      else if (writer.length >= chunkBytes) yield* takeFullChunks(writer);
    }
  }
  writeRecord(writer, encodeDigest(snapshotDigest(state, etcdChecksum)));
  yield* takeFullChunks(writer);
  if (writer.length > 0) yield writer.toBytes();
}

/** Returns true if a record with the last event's previous value follows the header. */
export const hasPreviousValue = (
  state: Pick<TreeState, 'behaviourVersion'> & { readonly lastEvent: object | null },
): boolean => state.behaviourVersion >= sessionsVersion && state.lastEvent !== null;

function writePreviousValue(writer: ByteWriter, lastEvent: Event | null): void {
  const previous = lastEvent?.previous ?? null;
  const from = writer.beginRecord();
  writer.byte(previous === null ? 0 : 1);
  if (previous !== null) writer.raw(previous);
  writer.endRecord(from);
}

function writeLease(
  writer: ByteWriter,
  { id, lengthMs, deadline, owner, address, session }: Lease,
  behaviourVersion: number,
): void {
  const from = writer.beginRecord();
  writer.varint(id);
  writer.varint(lengthMs);
  if (behaviourVersion >= authorsVersion) writer.text(owner);
  if (behaviourVersion >= deadlinesVersion) writer.varint(deadline === null ? 0 : deadline + 1);
  if (behaviourVersion >= leaseReserveVersion) writer.text(address);
  writer.varint(session?.window ?? 0);
  if (session !== null) {
    writer.varint(session.ackedBelow);
    writer.varint(session.replies.length);
    for (const { seq, reply } of session.replies) {
      writer.varint(seq);
      writeReply(writer, reply);
    }
  }
  writer.endRecord(from);
}

function writeRecord(writer: ByteWriter, bytes: Uint8Array): void {
  const from = writer.beginRecord();
  writer.raw(bytes);
  writer.endRecord(from);
}

/** Removes and yields all full chunks. */
function* takeFullChunks(writer: ByteWriter): Generator<Uint8Array, void> {
  const whole = Math.floor(writer.length / chunkBytes) * chunkBytes;
  if (whole === 0) return;
  const bytes = writer.takeFirstBytes(whole);
  for (let at = 0; at < whole; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

/**
 * Returns the digest of the whole state. It is equal on all nodes at the same index and behaviour
 * version, including nodes that started from a snapshot (T2).
 */
export function computeStateDigest(state: TreeState): Digest {
  const tree = addDigests(state.filesDigest, state.leasesDigest);
  const sum = state.etcd === null ? tree : addDigests(tree, state.etcd.digest);
  return addDigests(sum, computeBytesDigest(encodeHeader(state)));
}

/** Returns the digest that ends a snapshot. */
export function snapshotDigest(state: TreeState, etcdChecksum: Digest): Digest {
  const previous = hasPreviousValue(state) ? (state.lastEvent?.previous ?? null) : null;
  const digest = addDigests(computeStateDigest(state), etcdChecksum);
  return previous === null ? digest : addDigests(digest, computeBytesDigest(previous));
}

/** Returns the state's digest as 32 hexadecimal digits. */
export const formatStateDigest = (state: TreeState): string => digestHex(computeStateDigest(state));

export const encodeDigest = (digest: Digest): Uint8Array => {
  const bytes = new Uint8Array(16);
  const view = new DataView(bytes.buffer);
  [digest.a, digest.b, digest.c, digest.d].forEach((lane, i) => {
    view.setInt32(i * 4, lane);
  });
  return bytes;
};

function encodeHeader(state: TreeState): Uint8Array {
  const { lineage, lastEvent } = state;
  const writer = new ByteWriter();
  writer.varint(state.behaviourVersion);
  writer.varint(state.appliedIndex);
  writer.varint(state.appliedTerm);
  writer.varint(state.clusterTime);
  if (state.behaviourVersion >= realTtlVersion) writer.varint(state.uncountedMs);
  writer.varint(state.revision);
  writer.byte(lineage === null ? 0 : 1);
  if (lineage !== null) {
    writer.text(lineage.clusterId);
    writer.varint(lineage.epoch);
    writer.text(lineage.epochId);
  }
  writer.text(state.name);
  writer.varint(state.limits.valueBytesMax);
  writer.varint(state.limits.pathBytesMax);
  if (state.behaviourVersion >= sessionsVersion) {
    for (const name of laterLimits) writer.varint(state.limits[name]);
  }
  writeMembership(writer, state.membership);
  writeMembership(writer, state.membershipInForce);
  writer.byte(eventKinds.indexOf(lastEvent?.kind ?? null));
  if (lastEvent !== null) writer.text(lastEvent.path);
  if (state.behaviourVersion >= authorsVersion) {
    new AuthorWriter().write(writer, lastEvent ?? noAuthorship);
  }
  writeQuotas(writer, state.quotas);
  writer.varint(state.leases.size);
  writer.varint(state.files.size);
  if (state.etcd !== null) writeEtcdHeader(writer, state.etcd);
  return writer.toBytes();
}

function writeMembership(writer: ByteWriter, membership: Membership): void {
  writeStrings(writer, membership.voters);
  writer.byte(membership.outgoing === null ? 0 : 1);
  if (membership.outgoing !== null) writeStrings(writer, membership.outgoing);
  writeStrings(writer, membership.learners);
  writeStrings(writer, membership.learnersNext);
  writeStrings(writer, membership.parked);
  // Sort, because the encoding must not depend on the map's insertion order.
  const addresses = [...membership.addresses].sort(([a], [b]) => compareText(a, b));
  writer.varint(addresses.length);
  for (const [id, address] of addresses) {
    writer.text(id);
    writer.text(address);
  }
}

function writeStrings(writer: ByteWriter, texts: readonly string[]): void {
  writer.varint(texts.length);
  for (const text of texts) writer.text(text);
}
