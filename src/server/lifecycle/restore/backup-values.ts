import { ClusterError, type Lineage } from '../../../base/index.ts';
import type { ValueCandidate, ValueSearch } from '../../backup/index.ts';
import type { FindValues } from '../../node/index.ts';

/** Lets a node repair its values from the backup of its own cluster. */
export const createBackupFinder =
  (search: ValueSearch, getLineage: () => Lineage | null): FindValues =>
  async (wanted, onFound, signal) => {
    const cluster = getLineage()?.clusterId;
    if (cluster === undefined)
      throw new ClusterError(
        'ERR_STORE_REFUSED',
        'Cannot search the backup: this node has not joined a cluster yet',
      );
    const lengths = new Int32Array(wanted.map(({ length }) => length));
    const checksums = new Int32Array(wanted.map(({ checksum }) => checksum));
    const onBatch = async (candidates: readonly ValueCandidate[]): Promise<void> => {
      // A body is a view of a much larger buffer, which the node must not retain.
      for (const { position, body } of candidates)
        if (!signal.aborted) await onFound(position, new Uint8Array(body));
    };
    await search({ cluster, lengths, checksums }, onBatch, signal);
  };
