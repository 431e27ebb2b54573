import { type Lease, mayResumeLock } from '../../src/agent/run-state/index.ts';
import type { StoredLock } from './disk.ts';
import type { Machine, Site } from './site.ts';

/** One process's view of the lock, which follows `SingletonLock`. */
export class LockModel {
  readonly #site: Site;
  readonly #host: Machine;
  readonly #boot: string;
  readonly #process: string;
  readonly #store: (lock: StoredLock | null) => void;
  #stored: StoredLock | null;
  #isConfirmed = false;
  /** The token of this process's entry while it waits. */
  #queued: number | null = null;
  /** The cluster that this process is connected to, and when it will notice another one. */
  #cluster: number;
  #reconnectsAtMs: number | null = null;

  constructor(site: Site, host: Machine, boot: string, store: (lock: StoredLock | null) => void) {
    const { lock } = host.disk.run;
    this.#site = site;
    this.#host = host;
    this.#boot = boot;
    this.#process = `${host.name} ${site.world.actionCount}`;
    this.#store = store;
    this.#stored = lock !== null && mayResumeLock(lock.boot, boot) ? lock : null;
    this.#cluster = site.cluster.id;
  }

  /** The cluster that this process last reached. */
  cluster: string | null = null;

  get isConnected(): boolean {
    return this.#host.isConnected && this.#cluster === this.#site.cluster.id;
  }

  /** The token of this process's entry, whether it holds the lock or waits. */
  get token(): number | null {
    return this.#stored?.token ?? this.#queued;
  }

  get lease(): Lease | null {
    if (this.#stored === null) return null;
    const { endMs, token } = this.#stored;
    const isConfirmed = this.#isConfirmed && endMs > this.#host.uptimeMs;
    const hasWaiters = isConfirmed && this.#site.cluster.queue.length > 1;
    return { token, lengthMs: this.#site.leaseMs, endMs, isConfirmed, hasWaiters };
  }

  tick(isWanted: boolean): void {
    const { cluster, leaseMs, prng, world } = this.#site;
    if (this.#host.isConnected && !this.isConnected) {
      this.#reconnectsAtMs ??= world.nowMs + 2000 + prng.below(7000);
      if (world.nowMs < this.#reconnectsAtMs) return;
      this.#cluster = cluster.id;
      this.#reconnectsAtMs = null;
    }
    if (!this.isConnected) return;
    this.cluster = String(cluster.id);
    const entry = cluster.find(this.token);
    if (entry === undefined || (this.#stored?.cluster ?? cluster.id) !== cluster.id) {
      if (this.#stored !== null) return this.#set(null);
      this.#queued = isWanted
        ? cluster.join(this.#host.name, this.#process, world.nowMs, world.nowMs + leaseMs)
        : null;
      return;
    }
    if (!isWanted && this.#stored === null) {
      cluster.leave(entry.token);
      this.#queued = null;
      return;
    }
    const isDue = entry.endMs - world.nowMs <= (leaseMs * 2) / 3;
    const isNew = cluster.queue[0] === entry && this.lease?.isConfirmed !== true;
    if (!isDue && !isNew) return;
    entry.endMs = world.nowMs + leaseMs;
    if (cluster.queue[0] !== entry) return;
    this.#queued = null;
    this.#set({
      cluster: cluster.id,
      boot: this.#boot,
      token: entry.token,
      endMs: this.#host.uptimeMs + leaseMs,
    });
  }

  release(): void {
    if (this.isConnected) this.#site.cluster.leave(this.token);
    this.#set(null);
  }

  #set(lock: StoredLock | null): void {
    this.#stored = lock;
    this.#isConfirmed = lock !== null;
    this.#store(lock);
  }
}
