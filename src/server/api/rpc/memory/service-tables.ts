// Counts a node's parsed copies of /service, which the catalog and the web view keep while they are in use.
import { ClusterError } from '../../../../base/index.ts';
import { type MemoryPool, MemoryShare } from './pool.ts';

const mib = 1024 * 1024;

export class ServicesTooLargeError extends ClusterError {
  constructor(bytesMax: number) {
    super(
      'ERR_OVERLOADED',
      `The services need more than the ${Math.floor(bytesMax / mib)} MiB that this node has for listing them: use a gateway or "doozer services", or give the node more memory`,
    );
  }
}

/** The memory of one table. */
export type TableReservation = {
  /** @throws ServicesTooLargeError */
  readonly resize: (bytes: number) => void;
  /** A scan may still be filling the table, so `resize` goes on enforcing the limit. */
  readonly release: () => void;
};

/** All tables together may take as much of `pool` as one connection. */
export class ServiceTableMemory {
  readonly #share: MemoryShare;
  readonly #bytesMax: number;

  constructor(pool: MemoryPool) {
    this.#share = new MemoryShare(pool);
    this.#bytesMax = pool.shareBytesMax;
  }

  reserve(): TableReservation {
    const share = this.#share;
    let [heldBytes, isReleased] = [0, false];
    return {
      resize: (bytes) => {
        const addedBytes = bytes - heldBytes;
        if (share.usedBytes + addedBytes > this.#bytesMax)
          throw new ServicesTooLargeError(this.#bytesMax);
        if (isReleased) return;
        if (addedBytes > 0) share.charge(addedBytes);
        else share.release(-addedBytes);
        heldBytes = bytes;
      },
      release: () => {
        share.release(heldBytes);
        [heldBytes, isReleased] = [0, true];
      },
    };
  }
}
