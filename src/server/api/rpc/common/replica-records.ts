import { decodeUtf8, limits, parseNodeId } from '../../../../base/index.ts';
import { replicaFile, replicasDirectory } from '../../../../core/paths/index.ts';
import {
  children,
  fileAt,
  type TreeState,
  type UnfilteredView,
} from '../../../../core/tree/index.ts';
import type { ReplicaRecord } from '../../../../protocol/native/index.ts';

const addressPattern = /^[\w.:%[\]-]+:\d{1,5}$/;
const addressBytesMax = 300;

/**
 * Reads the replicas that have started and not stopped cleanly. Operators can write any file to
 * that directory, so others are skipped. `isFull` is true if a further record might not be read.
 */
export function readReplicaRecords(view: UnfilteredView): {
  readonly records: readonly ReplicaRecord[];
  readonly isFull: boolean;
} {
  const records: ReplicaRecord[] = [];
  let count = 0;
  for (const name of children(view, replicasDirectory)) {
    const id = parseNodeId(name);
    const file = id === null ? null : fileAt(view, replicaFile(id));
    if (id !== null && file !== null && file.body.length <= addressBytesMax) {
      const address = decodeUtf8(file.body);
      if (addressPattern.test(address)) records.push({ id, address });
    }
    if (++count === limits.replicaRecordsMax) return { records, isFull: true };
  }
  return { records, isFull: false };
}

/** Omits the addresses that members have taken over, where no replica can be running. */
export function listExpectedReplicas(view: TreeState): readonly ReplicaRecord[] {
  const members = new Set(view.membership.addresses.values());
  return readReplicaRecords(view).records.filter(({ address }) => !members.has(address));
}
