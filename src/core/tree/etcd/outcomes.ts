// The encoding of an etcd command's outcome within a reply.
import { leaseId, unreachable } from '../../../base/index.ts';
import type { ByteReader, ByteWriter } from '../snapshot/bytes.ts';
import { type EtcdOutcome, etcdReasons } from './types.ts';

/*
 * An outcome is its index in `kinds`, followed by:
 *
 * - decided: the number of branches and a byte for each, the number of deletes and a count for each
 * - rejected: the reason's index in `etcdReasons`
 * - granted: the etcd id, the lease, the TTL
 * - revoked: the lease
 * - importBegun: the import's id, the number of keys and leases left
 * - imported: the number of skipped keys
 */
const kinds = [
  'done',
  'decided',
  'rejected',
  'granted',
  'revoked',
  'importBegun',
  'imported',
] as const;

/** Writes a 64-bit lease id as two numbers: its low and high 32 bits. */
export function writeEtcdLeaseId(writer: ByteWriter, id: bigint): void {
  writer.varint(Number(BigInt.asUintN(32, id)));
  writer.varint(Number(BigInt.asUintN(32, id >> 32n)));
}

export function readEtcdLeaseId(reader: ByteReader): bigint {
  const [low, high] = [reader.varint(), reader.varint()];
  if (low >= 2 ** 32 || high >= 2 ** 32) reader.fail('an etcd lease id exceeds 64 bits');
  return low === 0 && high === 0 ? 0n : BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low));
}

export function writeOutcome(writer: ByteWriter, outcome: EtcdOutcome): void {
  writer.byte(kinds.indexOf(outcome.kind));
  switch (outcome.kind) {
    case 'done':
      return;
    case 'decided':
      writer.varint(outcome.branches.length);
      for (const succeeded of outcome.branches) writer.byte(succeeded ? 1 : 0);
      writer.varint(outcome.deleted.length);
      for (const count of outcome.deleted) writer.varint(count);
      return;
    case 'rejected':
      return writer.byte(etcdReasons.indexOf(outcome.reason));
    case 'granted':
      writeEtcdLeaseId(writer, outcome.id);
      writer.varint(outcome.lease);
      return writer.varint(outcome.ttlSeconds);
    case 'revoked':
      return writer.varint(outcome.lease);
    case 'importBegun':
      writer.varint(outcome.importId);
      return writer.varint(outcome.left);
    case 'imported':
      return writer.varint(outcome.skipped);
    default:
      return unreachable(outcome);
  }
}

export function readOutcome(reader: ByteReader): EtcdOutcome {
  const kind = kinds[reader.byte()];
  switch (kind) {
    case 'done':
      return { kind };
    case 'decided': {
      const branches: boolean[] = [];
      for (let left = reader.varint(); left > 0; left--) branches.push(reader.byte() === 1);
      const deleted: number[] = [];
      for (let left = reader.varint(); left > 0; left--) deleted.push(reader.varint());
      return { kind, branches, deleted };
    }
    case 'rejected':
      return { kind, reason: etcdReasons[reader.byte()] ?? reader.fail('unknown etcd reason') };
    case 'granted': {
      const id = readEtcdLeaseId(reader);
      return { kind, id, lease: leaseId(reader.varint()), ttlSeconds: reader.varint() };
    }
    case 'revoked':
      return { kind, lease: leaseId(reader.varint()) };
    case 'importBegun':
      return { kind, importId: reader.varint(), left: reader.varint() };
    case 'imported':
      return { kind, skipped: reader.varint() };
    default:
      return reader.fail('unknown etcd outcome');
  }
}
