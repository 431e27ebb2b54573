import { limits } from '../../base/index.ts';
import type { EtcdClient } from './etcd-client.ts';
import { forEachConcurrently } from './import/for-each.ts';
import { toRejection } from './import/import-commands.ts';
import { callsInFlightMax, listLeases, readLeases, readTtls } from './source.ts';
import type { Applied, MirrorTarget } from './target.ts';

/** Marks a lease that had ended in etcd before its keys were copied. */
const unknownTtl = -1;
const recheckedMax = 200;

/** Copies leases by asking for them, because etcd reports no events for a grant or a revocation. */
export class LeaseCopier {
  readonly #etcd: EtcdClient;
  readonly #target: MirrorTarget;
  readonly #ttlById: Map<bigint, number>;
  /** The mirror may or may not have these, because their last change has no known outcome. */
  readonly #unconfirmedIds = new Set<bigint>();
  #recheckedCount = 0;

  /** @param ttlById  the leases that the mirror has. */
  constructor(etcd: EtcdClient, target: MirrorTarget, ttlById: Map<bigint, number>) {
    this.#etcd = etcd;
    this.#target = target;
    this.#ttlById = ttlById;
  }

  /** Grants the leases that the mirror lacks, so that keys can be attached to them. */
  async addMissing(ids: Iterable<bigint>): Promise<void> {
    const missing = [...new Set(ids)].filter((id) => id !== 0n && !this.#ttlById.has(id));
    const found = await readTtls(this.#etcd, missing);
    await this.#write(new Map(missing.map((id) => [id, found.get(id) ?? unknownTtl])));
  }

  /** Copies the new leases, and ends those that etcd no longer has. */
  async copyChanges(): Promise<void> {
    const ids = await listLeases(this.#etcd);
    const unknown = ids.filter((id) => (this.#ttlById.get(id) ?? unknownTtl) === unknownTtl);
    // An id may have been granted again with another TTL, so each call also checks some known ones.
    const at = this.#recheckedCount < ids.length ? this.#recheckedCount : 0;
    this.#recheckedCount = at + recheckedMax;
    const checked = new Set([...unknown, ...ids.toSorted().slice(at, this.#recheckedCount)]);
    await this.#write(await readTtls(this.#etcd, [...checked]));
    await this.#endOthers(new Set(ids));
  }

  /** Checks the TTL of every lease, and returns etcd's. */
  async copyAll(): Promise<Map<bigint, number>> {
    const leases = await readLeases(this.#etcd);
    await this.#write(leases);
    await this.#endOthers(leases);
    return leases;
  }

  #write(ttlById: ReadonlyMap<bigint, number>): Promise<void> {
    const changed = [...ttlById].filter(([id, ttl]) => this.#ttlById.get(id) !== ttl);
    return forEachConcurrently(changed.values(), callsInFlightMax, async ([id, ttl]) => {
      const ttlSeconds = Math.max(ttl, limits.etcdLeaseSecondsMin);
      const reason = await this.#change(id, ttlSeconds);
      if (reason !== null) throw toRejection({ kind: 'rejected', reason });
      this.#ttlById.set(id, ttl);
    });
  }

  #endOthers(live: { has(id: bigint): boolean }): Promise<void> {
    const ended = [...this.#ttlById.keys(), ...this.#unconfirmedIds].filter((id) => !live.has(id));
    return forEachConcurrently(ended.values(), callsInFlightMax, async (id) => {
      const reason = await this.#change(id, 0);
      // The revision that deletes its keys has not been copied yet.
      if (reason === 'notEmpty') this.#ttlById.set(id, unknownTtl);
      else if (reason !== null) throw toRejection({ kind: 'rejected', reason });
    });
  }

  /** Forgets the lease's TTL. Returns the reason if the mirror rejects the change. */
  async #change(id: bigint, ttlSeconds: number): Promise<Applied['reason']> {
    this.#ttlById.delete(id);
    this.#unconfirmedIds.add(id);
    const { reason } = await this.#target.tryApply({ kind: 'mirrorLease', id, ttlSeconds });
    this.#unconfirmedIds.delete(id);
    return reason;
  }
}
