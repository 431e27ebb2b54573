import { setTimeout as delay } from 'node:timers/promises';
import {
  backoffMs,
  ClusterError,
  errorMessage,
  formatCount,
  limits,
  must,
} from '../../base/index.ts';
import type { MirrorRecord } from '../../core/health/index.ts';
import type { SnapshotSummary } from '../../protocol/etcd/index.ts';
import { checkNotAhead, checkOrigin, checkSnapshotContinues, Diverged } from './continuity.ts';
import { compareKeys, type KeyComparison, listDifferences } from './differences.ts';
import {
  ClaimLost,
  explain,
  GrpcError,
  isCompacted,
  isTransient,
  MirrorError,
  SnapshotNeeded,
} from './errors.ts';
import { Fence } from './fence.ts';
import type { GrpcConnection } from './grpc.ts';
import { LeaseCopier } from './leases.ts';
import { copyUsers, type Loaded, loadSnapshot } from './load.ts';
import { MirrorReporter } from './reporter.ts';
import { RevisionCopier } from './revision-copier.ts';
import { RevisionFeed } from './revision-feed.ts';
import type { Sides } from './sides.ts';
import { readAuthVersion, readLeases } from './source.ts';

/** Each batch costs etcd a log entry, for the check of its users. */
const batchIntervalMs = 200;
const retryMsMax = 2000;
const releaseMsMax = 3000;

/** Keeps the mirror at etcd's revision. Call `resume` or `load` first. */
export class Follower {
  /** The result of the last comparison, unless a snapshot was loaded since. */
  comparison: KeyComparison | null = null;
  /** A fenced etcd does not check who changes its users, so such a change is an error. */
  isEtcdFenced = false;
  /** A load has begun to replace the keys, and has not finished. */
  isIncomplete = false;
  readonly #sides: Sides;
  readonly #command: 'follow' | 'cut-over';
  /** `null` unless the cluster is a mirror that this command has claimed. */
  #reporter: MirrorReporter | null = null;
  /** The removal of the record has no known outcome yet. */
  #isDropping = false;
  #leases: LeaseCopier | null = null;
  #copier: RevisionCopier | null = null;
  /** The mirror's revision, while there is no copier. */
  #revision = 0;
  /** etcd cannot have been restored while this connection lasts. */
  #trustedConnection: GrpcConnection | null = null;

  constructor(sides: Sides, command: 'follow' | 'cut-over') {
    this.#sides = sides;
    this.#command = command;
  }

  get revision(): number {
    return this.#copier?.revision ?? this.#revision;
  }

  get record(): MirrorRecord {
    return this.#claimed.record;
  }

  get leases(): LeaseCopier {
    return must(this.#leases, 'the mirror must be claimed');
  }

  get #claimed(): MirrorReporter {
    return must(this.#reporter, 'the mirror must be claimed');
  }

  /** Takes an existing mirror from the command that follows it. */
  async claim(): Promise<void> {
    const { target } = this.#sides;
    const revision = await target.claim();
    const state = await target.readState();
    if (revision === null || state.kind !== 'mirror') throw new ClaimLost();
    this.#revision = revision;
    this.#reporter = new MirrorReporter(target, state.record);
    this.#reporter.update({ command: this.#command, problem: '', isLoading: false });
    await this.#reporter.report();
  }

  /** Continues a claimed mirror. */
  async resume(): Promise<void> {
    const sides = this.#sides;
    checkOrigin(this.record, await sides.identifyEtcd(), sides.target.epoch);
    this.#claimed.update({ source: sides.endpoints });
    const mirror = await sides.connectToMirror();
    this.#leases = new LeaseCopier(sides.etcd, sides.target, await readLeases(mirror));
    try {
      await this.verify();
    } catch (error) {
      if (!(error instanceof SnapshotNeeded)) throw error;
      sides.notify(error.message);
      await this.load('continue');
    }
  }

  /** Compares all keys at the mirror's revision. @throws Diverged, SnapshotNeeded */
  async verify(): Promise<void> {
    const { host, etcd, target } = this.#sides;
    const mirror = await this.#sides.connectToMirror();
    const connection = await etcd.connect();
    this.#closeCopier();
    const revision = await mirror.readRevision();
    await target.checkLineage();
    checkNotAhead(revision, await etcd.readRevision());
    const comparison = await host
      .withProgress((show) => compareKeys(etcd, mirror, revision, show))
      .catch((error: unknown) => {
        if (!isCompacted(error)) throw error;
        throw new SnapshotNeeded(`etcd has compacted its history after revision ${revision}`);
      });
    const { differenceCount, differences } = comparison;
    if (differenceCount > 0)
      throw new Diverged(
        `the mirror differs from etcd at revision ${revision}`,
        listDifferences(differences, differenceCount),
      );
    [this.#revision, this.comparison, this.#trustedConnection] = [revision, comparison, connection];
    this.#claimed.update({ hasDiverged: false });
  }

  /** Starts again from a new snapshot. With `continue`, that must follow from the mirror. */
  async load(mode: 'continue' | 'discard'): Promise<void> {
    const sides = this.#sides;
    const { host, endpoints, etcd, target } = sides;
    this.#closeCopier();
    if (mode === 'continue' && this.#reporter?.record.hasDiverged)
      throw new Diverged('the mirror was found to differ from etcd, and can no longer be compared');
    sides.snapshots.checkLoad();
    const clusterId = await sides.identifyEtcd();
    const connection = await etcd.connect();
    const [completeAtMs, authVersion] = [Date.now(), await readAuthVersion(etcd)];
    // etcd may compact the snapshot's revision before the load ends, so the watch starts first.
    let feed = new RevisionFeed(connection, await etcd.readRevision());
    try {
      sides.notify(`loading a snapshot from ${connection.url}`);
      this.#reporter?.update({ isLoading: true });
      await this.#reporter?.report();
      sides.snapshots.countDownload();
      const loaded = await host
        .withProgress((show) =>
          loadSnapshot(etcd, target, show, (snapshot) =>
            this.#dropMirror(mode === 'continue' ? snapshot : null),
          ),
        )
        .finally(() => this.#reporter?.update({ isLoading: false }));
      const { keyCount, revision } = loaded;
      await this.#start(loaded, {
        ...{ source: endpoints, clusterId, epoch: target.epoch, authVersion },
        ...{ command: this.#command, etcdRevision: revision, completeAtMs, problem: '' },
        ...{ isLoading: false, hasDiverged: false },
      });
      if (feed.hasEndedBy(revision)) {
        feed.close();
        feed = new RevisionFeed(connection, revision);
      }
      [this.#trustedConnection, this.#copier] = [connection, this.#createCopier(feed)];
      sides.snapshots.countLoad();
      sides.notify(`loaded ${formatCount(keyCount, 'key')} at revision ${revision}`);
    } catch (error) {
      feed.close();
      throw error;
    }
  }

  /** Turns the loaded keys into a mirror at the snapshot's revision. */
  async #start({ lastChanges, revision, ttlByLease }: Loaded, record: MirrorRecord): Promise<void> {
    const { etcd, target } = this.#sides;
    const first = lastChanges.length === 0 ? revision : revision - 1;
    await target.apply({ kind: 'mirrorStart', revision: first, record: JSON.stringify(record) });
    this.#leases = new LeaseCopier(etcd, target, ttlByLease);
    this.#reporter = new MirrorReporter(target, record);
    if (first < revision) await target.apply({ kind: 'mirrorChanges', keys: lastChanges });
    this.#revision = revision;
    this.isIncomplete = false;
    await this.#reporter.report();
  }

  /** Follows until `signal` is aborted, through any outage of either side. */
  async follow(signal: AbortSignal): Promise<void> {
    const interrupt = (): void => this.#copier?.interrupt();
    signal.addEventListener('abort', interrupt);
    let [needsSnapshot, shownProblem, failures] = [false, '', 0];
    const show = (problem: string): void => {
      if (problem === shownProblem) return;
      shownProblem = problem;
      this.#sides.notify(
        problem === ''
          ? `following again at revision ${this.revision}`
          : `cannot follow for now: ${problem}`,
      );
    };
    while (!signal.aborted) {
      try {
        if (needsSnapshot) await this.load('continue');
        needsSnapshot = false;
        await this.copyEverything();
        show(this.record.problem);
        failures = 0;
        await this.#copyFor(limits.etcdMirrorCheckMs, signal);
      } catch (error) {
        needsSnapshot ||= error instanceof SnapshotNeeded;
        if (!(error instanceof SnapshotNeeded || isTransient(error))) throw error;
        if (signal.aborted) break;
        show(explain(error));
        this.#reporter?.update({ problem: shownProblem });
        this.#reporter?.checkClaim();
        const waitMs = Math.max(
          backoffMs(failures++, 50, retryMsMax),
          this.#sides.snapshots.delayMs,
        );
        await delay(waitMs, null, { signal }).catch(() => {});
      }
    }
    signal.removeEventListener('abort', interrupt);
  }

  /** Copies etcd's current users, keys and leases, and reports that. */
  async copyEverything(): Promise<void> {
    const [completeAtMs, startMs] = [Date.now(), performance.now()];
    await this.#sides.target.checkLineage();
    this.#claimed.checkClaim();
    await this.catchUp();
    await this.#copyUsers();
    await this.leases.copyChanges();
    if (performance.now() - startMs < limits.etcdMirrorLagMsMax) this.#sides.snapshots.reset();
    const problem = this.#command === 'follow' ? await new Fence(this.#sides).describe() : null;
    this.#claimed.update(problem === null ? { completeAtMs, problem: '' } : { problem });
    await this.#claimed.report();
    this.#claimed.checkClaim();
  }

  /** Copies the revisions up to etcd's current one. */
  async catchUp(): Promise<void> {
    await this.#withCopier(async (copier) => {
      const etcdRevision = await this.#sides.etcd.readRevision();
      checkNotAhead(copier.revision, etcdRevision);
      this.#claimed.update({ etcdRevision });
      await copier.copyThrough(etcdRevision);
    });
  }

  /** Stops following, and tells waiting commands and `doozer status` so. */
  async release(cause: unknown = null): Promise<void> {
    this.#closeCopier();
    if (cause instanceof Diverged) this.#reporter?.update({ hasDiverged: true });
    const problem = cause === null ? '' : `the command has stopped: ${errorMessage(cause)}`;
    await Promise.race([
      this.#reporter?.release(problem),
      delay(releaseMsMax, null, { ref: false }),
    ]);
  }

  #copyFor(durationMs: number, signal: AbortSignal): Promise<void> {
    const endMs = performance.now() + durationMs;
    return this.#withCopier(async (copier) => {
      while (performance.now() < endMs && !signal.aborted) {
        const nextMs = performance.now() + batchIntervalMs;
        if (await copier.copyNext(endMs - performance.now()))
          await delay(Math.max(0, nextMs - performance.now()), null, { signal }).catch(() => {});
      }
    });
  }

  async #withCopier(use: (copier: RevisionCopier) => Promise<void>): Promise<void> {
    const { etcd } = this.#sides;
    let connection = await etcd.connect();
    for (; connection !== this.#trustedConnection; connection = await etcd.connect())
      await this.verify();
    this.#copier ??= this.#createCopier(new RevisionFeed(connection, this.#revision));
    try {
      await use(this.#copier);
    } catch (error) {
      // While doozer fails, the watch keeps the changes that etcd may compact.
      if (!(error instanceof ClusterError)) this.#closeCopier();
      if (error instanceof GrpcError && error.isUnavailable) etcd.disconnect();
      throw error;
    }
  }

  #createCopier(feed: RevisionFeed): RevisionCopier {
    return new RevisionCopier(feed, this.#sides.target, this.#revision, async (leaseIds) => {
      // No key may reach the mirror before the permissions that protected it in etcd.
      await this.#copyUsers();
      await this.leases.addMissing(leaseIds);
    });
  }

  async #copyUsers(): Promise<void> {
    const { host, etcd, target } = this.#sides;
    const authVersion = await readAuthVersion(etcd);
    if (authVersion === this.record.authVersion) return;
    if (this.isEtcdFenced) throw new MirrorError('users or roles have just changed in etcd');
    this.#sides.snapshots.countDownload();
    await host.withProgress((show) => copyUsers(etcd, target, show));
    this.#claimed.update({ authVersion });
  }

  /** @param successor  a snapshot that must follow from the mirror. */
  async #dropMirror(successor: SnapshotSummary | null): Promise<void> {
    this.comparison = null;
    if (this.#reporter !== null) {
      if (successor !== null)
        await checkSnapshotContinues(successor, await this.#sides.connectToMirror());
      await this.#reporter.stop();
      [this.#reporter, this.#isDropping] = [null, true];
    }
    this.isIncomplete = true;
    if (this.#isDropping) await this.#sides.target.apply({ kind: 'mirrorRecord', record: null });
    this.#isDropping = false;
  }

  #closeCopier(): void {
    this.#revision = this.revision;
    this.#copier?.close();
    this.#copier = null;
  }
}
