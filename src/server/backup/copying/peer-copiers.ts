import { limits } from '../../../base/index.ts';
import type { Clock, ObjectStore } from '../../../io/interfaces/index.ts';
import type { BackupProgress } from '../../../protocol/index.ts';

type PeerCopier = {
  isLeader: boolean;
  storedIndex: number;
  lastObjectName: string;
  /**
   * When the peer last started a successful check for another node's attempt to restore the
   * cluster.
   */
  takeoverCheckedAtMs: number;
  /**
   * True if the peer's last uploaded object was found in this node's store. The same path can be a
   * different directory on each machine.
   */
  sharesStore: boolean;
  storeVerifiedAtMs: number;
};

/** The active copiers of other members, as their reports describe them. Relying on them saves requests to the store. */
export class PeerCopiers {
  readonly #clock: Clock;
  readonly #peersByAddress = new Map<string, PeerCopier>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The peers that copy into this node's store and have reached it recently. */
  get activePeers(): Readonly<PeerCopier>[] {
    const sinceMs = this.#clock.now() - limits.backupStandbyPollMs;
    return [...this.#peersByAddress.values()].filter(
      ({ takeoverCheckedAtMs, sharesStore }) => sharesStore && takeoverCheckedAtMs > sinceMs,
    );
  }

  /**
   * When an active peer last checked the store for another node's attempt to restore the cluster.
   */
  get takeoverCheckedAtMs(): number {
    return Math.max(...this.activePeers.map(({ takeoverCheckedAtMs }) => takeoverCheckedAtMs));
  }

  onPeerReport({ address, storedIndex, active }: BackupProgress): void {
    if (active === null) return void this.#peersByAddress.delete(address);
    const { checkedAgoMs, lastObject: lastObjectName, leads: isLeader } = active;
    const latest = {
      isLeader,
      storedIndex,
      lastObjectName,
      takeoverCheckedAtMs: this.#clock.now() - checkedAgoMs,
    };
    const known = this.#peersByAddress.get(address);
    if (known !== undefined) Object.assign(known, latest);
    else if (this.#peersByAddress.size < limits.membersMax) {
      const storeVerifiedAtMs = Number.NEGATIVE_INFINITY;
      this.#peersByAddress.set(address, { ...latest, sharesStore: false, storeVerifiedAtMs });
    }
  }

  /** Periodically checks that each peer writes to `store`, and forgets those that stopped reporting. */
  async dropStaleAndProbeSharedStore(store: ObjectStore): Promise<void> {
    const nowMs = this.#clock.now();
    for (const [address, peer] of [...this.#peersByAddress]) {
      if (nowMs - peer.takeoverCheckedAtMs > limits.backupStoreCheckMs)
        this.#peersByAddress.delete(address);
      else if (!peer.sharesStore || nowMs - peer.storeVerifiedAtMs >= limits.backupStoreCheckMs) {
        peer.sharesStore = (await store.read(peer.lastObjectName, { from: 0, bytes: 1 })) !== null;
        peer.storeVerifiedAtMs = nowMs;
      }
    }
  }

  clear(): void {
    this.#peersByAddress.clear();
  }
}
