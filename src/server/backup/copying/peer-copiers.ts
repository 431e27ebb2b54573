import { ClusterError, type Lineage, limits, sameLineage } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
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
  /** Since when every probe has missed the peer's last object. */
  missingSinceMs?: number;
};

/** The active copiers of other members, as their reports describe them. Relying on them saves requests to the store. */
export class PeerCopiers {
  readonly #clock: Clock;
  readonly #peersByAddress = new Map<string, PeerCopier>();
  /** The latest epoch of which a peer has reported stored entries. */
  #storedLineage: Lineage | null = null;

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

  /** True if a peer copies into another store. A single miss may be due to pruning or a rollback. */
  get hasSeparateStore(): boolean {
    // A leader's copier does not probe, so it can still have a peer that has left.
    const sinceMs = this.#clock.now() - limits.backupStoreCheckMs;
    return [...this.#peersByAddress.values()].some(
      ({ missingSinceMs = Infinity, storeVerifiedAtMs, takeoverCheckedAtMs }) =>
        takeoverCheckedAtMs > sinceMs &&
        storeVerifiedAtMs - missingSinceMs >= limits.backupStandbyPollMs,
    );
  }

  recordEpoch({ lineage, storedIndex }: BackupProgress): void {
    if (storedIndex > 0) this.#storedLineage = lineage;
  }

  /** Returns true if a peer has stored entries of this epoch, or reports that within `waitMs`. */
  async waitForEpoch(lineage: Lineage, waitMs: number, signal: AbortSignal): Promise<boolean> {
    for (let leftMs = waitMs; ; leftMs -= limits.backupCheckMs) {
      if (this.#storedLineage !== null && sameLineage(this.#storedLineage, lineage)) return true;
      if (leftMs <= 0) return false;
      await pause(this.#clock, limits.backupCheckMs, signal);
      if (signal.aborted)
        throw new ClusterError('ERR_CANCELLED', 'Cannot register the epoch: cancelled');
    }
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
    if (known !== undefined) return void Object.assign(known, latest);
    this.#dropStale();
    if (this.#peersByAddress.size < limits.membersMax) {
      const storeVerifiedAtMs = Number.NEGATIVE_INFINITY;
      this.#peersByAddress.set(address, { ...latest, sharesStore: false, storeVerifiedAtMs });
    }
  }

  /** Periodically checks that each peer writes to `store`, and forgets those that stopped reporting. */
  async dropStaleAndProbeSharedStore(store: ObjectStore): Promise<void> {
    const nowMs = this.#clock.now();
    this.#dropStale();
    for (const peer of [...this.#peersByAddress.values()]) {
      if (!peer.sharesStore || nowMs - peer.storeVerifiedAtMs >= limits.backupStoreCheckMs) {
        peer.sharesStore = (await store.read(peer.lastObjectName, { from: 0, bytes: 1 })) !== null;
        peer.storeVerifiedAtMs = nowMs;
        if (peer.sharesStore) delete peer.missingSinceMs;
        else peer.missingSinceMs ??= nowMs;
      }
    }
  }

  clear(): void {
    this.#peersByAddress.clear();
  }

  #dropStale(): void {
    const sinceMs = this.#clock.now() - limits.backupStoreCheckMs;
    for (const [address, { takeoverCheckedAtMs }] of this.#peersByAddress)
      if (takeoverCheckedAtMs < sinceMs) this.#peersByAddress.delete(address);
  }
}
