import { limits } from '../../base/index.ts';
import type { Clock, ObjectStore } from '../../io/interfaces/index.ts';
import type { BackupProgress } from '../../protocol/index.ts';

type Peer = {
  leads: boolean;
  storedIndex: number;
  lastObject: string;
  /**
   * When the peer last started a successful check for another node's attempt to restore the
   * cluster.
   */
  checkedAtMs: number;
  /**
   * True if the peer's last uploaded object was found in this node's store. The same path can be a
   * different directory on each machine.
   */
  sharesStore: boolean;
  verifiedAtMs: number;
};

/** The active copiers of other members, as their reports describe them. Relying on them saves requests to the store. */
export class PeerCopiers {
  readonly #clock: Clock;
  readonly #peers = new Map<string, Peer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The peers that copy into this node's store and have reached it recently. */
  get active(): Readonly<Peer>[] {
    const sinceMs = this.#clock.now() - limits.backupStandbyPollMs;
    return [...this.#peers.values()].filter(
      ({ checkedAtMs, sharesStore }) => sharesStore && checkedAtMs > sinceMs,
    );
  }

  /**
   * When an active peer last checked the store for another node's attempt to restore the cluster.
   */
  get checkedAtMs(): number {
    return Math.max(...this.active.map(({ checkedAtMs }) => checkedAtMs));
  }

  reported({ address, storedIndex, active }: BackupProgress): void {
    if (active === null) return void this.#peers.delete(address);
    const { checkedAgoMs, lastObject, leads } = active;
    const latest = {
      leads,
      storedIndex,
      lastObject,
      checkedAtMs: this.#clock.now() - checkedAgoMs,
    };
    const known = this.#peers.get(address);
    if (known !== undefined) Object.assign(known, latest);
    else if (this.#peers.size < limits.membersMax) {
      const verifiedAtMs = Number.NEGATIVE_INFINITY;
      this.#peers.set(address, { ...latest, sharesStore: false, verifiedAtMs });
    }
  }

  /** Periodically checks that each peer writes to `store`, and forgets those that stopped reporting. */
  async verify(store: ObjectStore): Promise<void> {
    const nowMs = this.#clock.now();
    for (const [address, peer] of [...this.#peers]) {
      if (nowMs - peer.checkedAtMs > limits.backupStoreCheckMs) this.#peers.delete(address);
      else if (!peer.sharesStore || nowMs - peer.verifiedAtMs >= limits.backupStoreCheckMs) {
        peer.sharesStore = (await store.read(peer.lastObject, { from: 0, bytes: 1 })) !== null;
        peer.verifiedAtMs = nowMs;
      }
    }
  }

  clear(): void {
    this.#peers.clear();
  }
}
