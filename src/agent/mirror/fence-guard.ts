// Keeps etcd fenced after the cut-over, and reports the writes that it accepts all the same.
import { setTimeout as delay } from 'node:timers/promises';
import { formatCount } from '../../base/index.ts';
import { listDifferences, listedMax } from './differences.ts';
import { explain, isTransient, MirrorError, SnapshotNeeded } from './errors.ts';
import { Fence } from './fence.ts';
import { describeKey } from './import/snapshot-limits.ts';
import { RevisionFeed } from './revision-feed.ts';
import type { Sides } from './sides.ts';

const checkMs = 1000;
const listingMs = 3000;

export class FenceGuard {
  /** etcd has, or may have, a write that doozer lacks. */
  #hasLostWrites = false;
  /** The fence was not intact when etcd last responded. */
  #isBroken = false;
  readonly #sides: Sides;
  readonly #fence: Fence;
  readonly #claim: number;
  /** etcd's revision when its fence was last intact. */
  #revision: number | null = null;
  /** The highest Raft index of each member. A restored etcd keeps its ids, but starts its log again. */
  readonly #indexByMember = new Map<bigint, number>();
  #problem = '';

  /** @param claim  that of the fence under which the mirror was opened. */
  constructor(sides: Sides, claim: number) {
    this.#sides = sides;
    this.#fence = new Fence(sides);
    this.#claim = claim;
  }

  get hasFailed(): boolean {
    return this.#hasLostWrites || this.#isBroken;
  }

  /** Checks every second until `signal` is aborted, and once more then. Resolves early if etcd is restored. */
  async run(signal: AbortSignal, onFirstCheck: () => void): Promise<void> {
    for (let isFirst = true; await this.#tryCheck(); isFirst = false) {
      if (isFirst) onFirstCheck();
      if (signal.aborted) return;
      await delay(checkMs, null, { signal }).catch(() => {});
    }
    this.#sides.notify('etcd was restored from a snapshot, so its fence is no longer guarded');
  }

  /** Returns false if this is no longer the etcd that was fenced. */
  async #tryCheck(): Promise<boolean> {
    try {
      if (await this.#isRestored()) return false;
      await this.#check();
      if (this.#problem !== '') this.#sides.notify('etcd rejects writes');
      this.#problem = '';
    } catch (error) {
      if (!(isTransient(error) || error instanceof MirrorError)) throw error;
      const problem = this.#isBroken
        ? `warning: cannot restore the fence, so stop etcd unless you are returning to it: ${explain(error)}`
        : `cannot verify that etcd rejects writes: ${explain(error)}`;
      if (problem !== this.#problem) this.#sides.notify(problem);
      this.#problem = problem;
    }
    return true;
  }

  async #isRestored(): Promise<boolean> {
    const { etcd } = this.#sides;
    // After this read, a member that has just restarted has replayed its log.
    await etcd.readRevision();
    const { header, raftIndex } = await etcd.call('status');
    const memberId = header?.memberId ?? 0n;
    const known = this.#indexByMember.get(memberId) ?? Math.max(0, ...this.#indexByMember.values());
    if (raftIndex < known) return true;
    this.#indexByMember.set(memberId, raftIndex);
    return false;
  }

  async #check(): Promise<void> {
    try {
      this.#isBroken = !(await this.#fence.isIntact(this.#claim));
      if (this.#isBroken) await this.#restore();
    } catch (error) {
      if (this.#revision !== null) await this.#reportWrites();
      throw error;
    }
    await this.#reportWrites();
  }

  async #restore(): Promise<void> {
    const { notify, target } = this.#sides;
    if (this.#problem === '')
      notify('warning: an alarm of the fence was disarmed; stop etcd, or the job that did this');
    // Once doozer is lost, the operator removes the whole fence to return to etcd.
    if ((await this.#fence.list()).own.length === 0) {
      await target.client.revision();
      await target.checkLineage();
    }
    await this.#fence.restore(this.#claim);
    this.#isBroken = false;
    notify('the fence is restored');
    if (this.#revision !== null) return;
    this.#hasLostWrites = true;
    notify(
      `warning: etcd is at revision ${await this.#sides.etcd.readRevision()}; if --cut-over printed a lower one, doozer lacks the writes after that`,
    );
  }

  async #reportWrites(): Promise<void> {
    const revision = await this.#sides.etcd.readRevision();
    const earlier = this.#revision ?? revision;
    if (revision > earlier) {
      this.#hasLostWrites = true;
      const changes = await this.#listChanges(earlier, revision);
      this.#sides.notify(
        `warning: etcd has accepted ${formatCount(revision - earlier, 'write')} that doozer lacks; "etcdctl watch --prefix --rev ${earlier + 1} ''" shows them${listDifferences(changes)}`,
      );
    }
    this.#revision = Math.max(earlier, revision);
  }

  /** Returns the first changes, as far as etcd still has them. */
  async #listChanges(after: number, through: number): Promise<string[]> {
    const feed = new RevisionFeed(await this.#sides.etcd.connect(), after);
    const changes: string[] = [];
    try {
      for (let last = after; last < through && changes.length < listedMax;) {
        const revisions = await feed.take(listingMs);
        last = revisions.at(-1)?.number ?? through;
        for (const { key, modRevision, version } of revisions.flatMap(({ keys }) => keys))
          if (modRevision <= through && changes.length < listedMax)
            changes.push(
              `revision ${modRevision}: ${version === 0 ? 'delete' : 'put'} ${describeKey(key)}`,
            );
      }
    } catch (error) {
      if (!(isTransient(error) || error instanceof SnapshotNeeded)) throw error;
    } finally {
      feed.close();
    }
    return changes;
  }
}
