import { assert, type BootNumber, isDiskFull, limits, type NodeId } from '../../../base/index.ts';
import type { BootHistoryStore } from '../../../io/interfaces/index.ts';
import { emptyRevertRecord, type NodeStart } from '../../../protocol/index.ts';

/**
 * Records each start (boot) of this node and the latest start of each peer, and saves them in the
 * data directory.
 */
export class BootHistory {
  readonly #store: BootHistoryStore;
  readonly #onError: (error: unknown) => void;
  #savedOwnStarts: readonly NodeStart[];
  readonly #latestStartByPeer: Map<NodeId, NodeStart>;
  /**
   * The starts of peers that were still waiting for startup confirmation when they connected. They
   * are not recorded yet, because such a peer has not voted or acknowledged anything until it sends
   * a frame.
   */
  readonly #unconfirmedStarts = new Map<NodeId, NodeStart>();
  /** Peers whose latest start has not been saved to this node's disk yet. */
  readonly #unsavedPeers = new Set<NodeId>();
  #nextHeartbeatMs = 0;
  #saving: Promise<void> = Promise.resolve();
  #isStopped = false;

  /** `onError` receives every error from saving the history, except for a full disk. */
  constructor(store: BootHistoryStore, onError: (error: unknown) => void) {
    this.#store = store;
    this.#onError = onError;
    this.#savedOwnStarts = store.loadedHistory.ownStarts;
    this.#latestStartByPeer = new Map(store.loadedHistory.latestStartByPeer);
  }

  /**
   * The starts of this node that are saved on disk. Only these may be reported: if a peer knew of
   * more, the data directory would look reverted after a restart.
   */
  get savedOwnStarts(): readonly NodeStart[] {
    return this.#savedOwnStarts;
  }

  /** The latest known start of each peer. */
  get latestStartByPeer(): ReadonlyMap<NodeId, NodeStart> {
    return this.#latestStartByPeer;
  }

  getUnconfirmedStart(peer: NodeId): NodeStart | null {
    return this.#unconfirmedStarts.get(peer) ?? null;
  }

  isUnsaved(peer: NodeId): boolean {
    return this.#unsavedPeers.has(peer);
  }

  /**
   * Remembers, in memory only, the start of a peer that is still waiting for startup confirmation.
   */
  setUnconfirmedStart(peer: NodeId, start: NodeStart): void {
    this.#unconfirmedStarts.set(peer, start);
  }

  /** Records a peer's start, and saves it if it is new. */
  recordPeerStart(peer: NodeId, start: NodeStart): void {
    this.#unconfirmedStarts.delete(peer);
    if (start.nonce === this.#latestStartByPeer.get(peer)?.nonce) return;
    this.#latestStartByPeer.set(peer, start);
    this.#unsavedPeers.add(peer);
    void this.#save().then(() => {
      if (this.#latestStartByPeer.get(peer)?.nonce === start.nonce) this.#unsavedPeers.delete(peer);
    });
  }

  /** Updates the heartbeat count of a peer's recorded start. The next save makes it durable. */
  recordHeartbeat(peer: NodeId, start: NodeStart): void {
    if (this.#latestStartByPeer.get(peer)?.nonce === start.nonce)
      this.#latestStartByPeer.set(peer, start);
  }

  /**
   * Increments the heartbeat count in the record of the running process, if a heartbeat is due and
   * the node is active. Calls `onDurable` once the count is saved.
   */
  saveHeartbeatIfDue(nowMs: number, isActive: boolean, onDurable: () => void): void {
    if (nowMs < this.#nextHeartbeatMs) return;
    const isFirst = this.#nextHeartbeatMs === 0;
    this.#nextHeartbeatMs = nowMs + limits.startHeartbeatMs;
    const running = this.#savedOwnStarts.at(-1);
    if (isFirst || running === undefined || !isActive) return;
    const start = { ...running, beats: running.beats + 1 };
    void this.#save([...this.#savedOwnStarts.slice(0, -1), start]).then((isDurable) => {
      if (isDurable) onDurable();
    });
  }

  evict(shouldEvict: (peer: NodeId) => boolean): void {
    for (const map of [this.#latestStartByPeer, this.#unconfirmedStarts]) {
      for (const peer of map.keys()) if (shouldEvict(peer)) map.delete(peer);
    }
  }

  /** Prevents further saves, and resolves when the queued ones have finished. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#saving;
  }

  /**
   * Queues a write of the history, and resolves with true if it succeeded. On a full disk, the
   * peers' starts are saved by a later write.
   */
  #save(next?: readonly NodeStart[]): Promise<boolean> {
    if (this.#isStopped) return Promise.resolve(false);
    const saved = this.#saving.then(async () => {
      const ownStarts = next ?? this.#savedOwnStarts;
      try {
        assert(
          heartbeats(ownStarts) >= heartbeats(this.#savedOwnStarts),
          'N6: the heartbeat count must not decrease',
        );
        await this.#store.save({ ownStarts, latestStartByPeer: new Map(this.#latestStartByPeer) });
        this.#savedOwnStarts = ownStarts;
        return true;
      } catch (error) {
        if (!isDiskFull(error)) this.#onError(error);
        return false;
      }
    });
    this.#saving = saved.then(() => {});
    return saved;
  }
}

const heartbeats = (own: readonly NodeStart[]): number => own.at(-1)?.beats ?? 0;

/** Creates the store for a node without a disk, for which every start is the first. */
export const createMemoryStartsStore = (boot: BootNumber, nonce: string): BootHistoryStore => ({
  loadedHistory: { ownStarts: [{ boot, nonce, beats: 0 }], latestStartByPeer: new Map() },
  save: async () => {},
  loadedReverts: emptyRevertRecord,
  saveReverts: async () => {},
});
