/*
 * The buckets of etcd's database:
 *
 * | Bucket | Key | Value |
 * |---|---|---|
 * | `key` | revision, `_`, position within the revision, and `t` for a deletion | `KeyValue` |
 * | `lease` | id | `storedLease` |
 * | `meta` | a compaction marker's name | a revision, in the form of the first row |
 * | `auth` | `authEnabled` | one byte, 0 or 1 |
 * | `auth` | `authRevision` | big-endian u64 |
 * | `authUsers`, `authRoles` | name | see auth-buckets.ts |
 *
 * Numbers in keys are big-endian u64.
 */

import { MessageError } from '../errors.ts';
import { decodeProtobuf, type TakeBytes } from '../protobuf-decoder.ts';
import { type MessageType, message } from '../schema.ts';
import type { LeaseGrantRequest } from '../types.ts';
import { toDataView } from './bolt-format.ts';
import { damagedFileError } from './bolt-reader.ts';

export type SnapshotLease = LeaseGrantRequest;

export const storedLease = message<SnapshotLease>('Lease', { id: [1, 'id'], ttl: [2, 'int64'] });

export const compactionMarkers = ['finishedCompactRev', 'scheduledCompactRev'] as const;
export const revisionKeyBytes = 17;
export const revisionSeparator = 0x5f;
export const tombstoneMark = 0x74;

export function encodeRevisionKey(revision: number, position: number): Uint8Array {
  const key = new Uint8Array(revisionKeyBytes);
  const put = (at: number, value: number): void => {
    for (let i = at + 7, left = value; left > 0; i--, left = Math.floor(left / 256))
      key[i] = left % 256;
  };
  put(0, revision);
  key[8] = revisionSeparator;
  put(9, position);
  return key;
}

export function encodeLeaseKey(id: bigint): Uint8Array {
  const key = new Uint8Array(8);
  toDataView(key).setBigInt64(0, id);
  return key;
}

export function decodeRecord<T>(type: MessageType<T>, bytes: Uint8Array, takeBytes?: TakeBytes): T {
  try {
    return decodeProtobuf(type, bytes, takeBytes);
  } catch (error) {
    throw error instanceof MessageError ? damagedFileError(error.message) : error;
  }
}
