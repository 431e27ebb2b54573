import { setTimeout as delay } from 'node:timers/promises';
import { formatCount, limits, must } from '../../../base/index.ts';
import type { MirrorRecord } from '../../../core/health/index.ts';
import { grpcCodes } from '../../../protocol/etcd/index.ts';
import { withProgress } from '../../output/progress.ts';
import { compareKeys, type KeyComparison, listDifferences } from './differences.ts';
import {
  ClaimLost,
  GrpcError,
  isCompacted,
  isTransient,
  MirrorError,
  SnapshotNeeded,
} from './errors.ts';
import { LeaseCopier } from './leases.ts';
import { copyUsers, loadSnapshot } from './load.ts';
import { MirrorReporter } from './reporter.ts';
import { type Revision, RevisionFeed } from './revision-feed.ts';
import type { Sides } from './sides.ts';
import { readAuthVersion, readLeases } from './source.ts';

const revisionsInFlightMax = 256;
/** A watch that delivers nothing for this long, although etcd is ahead, is started again. */
const stalledWatchMs = 15_000;
const retryMsMax = 2000;
const releaseMsMax = 3000;

const reloadAdvice =
  'to discard the mirror and copy etcd again, run "doozer etcd import --follow --reload"';

/** @throws MirrorError unless the mirror can continue from the etcd with this id. */
export function checkOrigin(record: MirrorRecord, clusterId: string, epoch: string): void {
  if (record.clusterId !== clusterId)
    throw new MirrorError(
      `the mirror is of cluster ${record.clusterId} at ${record.source}, but the endpoints belong to ${clusterId}; ${reloadAdvice}`,
    );
  if (record.epoch !== epoch)
    throw new MirrorError(
      `the mirror was restored, and no longer has etcd's revisions; to use its keys, run "doozer etcd import --take-over"; ${reloadAdvice}`,
    );
}

/** Keeps the mirror at etcd's revision. Call `resume` or `load` first. */
export class Follower {
  /** The mirror's revision. */
  revision = 0;
  /** The result of the last comparison, unless a snapshot was loaded since. */
  comparison: KeyComparison | null = null;
  readonly #sides: Sides;
  readonly #command: 'follow' | 'cut-over';
  /** `null` unless the cluster is a mirror that this command has claimed. */
  #reporter: MirrorReporter | null = null;
  #leases: LeaseCopier | null = null;
  #feed: RevisionFeed | null = null;

  constructor(sides: Sides, command: 'follow' | 'cut-over') {
    this.#sides = sides;
    this.#command = command;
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
    this.revision = revision;
    this.#reporter = new MirrorReporter(target, state.record);
    this.#reporter.update({ command: this.#command, problem: '' });
    await this.#reporter.report();
  }

  /** Continues a claimed mirror. etcd may have been restored while nothing followed it, so all keys are compared first. */
  async resume(): Promise<void> {
    const sides = this.#sides;
    checkOrigin(this.record, await sides.identifyEtcd(), sides.target.epoch);
    this.#claimed.update({ source: sides.endpoints });
    this.#checkNotAhead(await sides.etcd.readRevision());
    const mirror = await sides.connectToMirror();
    this.#leases = new LeaseCopier(sides.etcd, sides.target, await readLeases(mirror));
    try {
      await this.verify();
    } catch (error) {
      if (!isCompacted(error)) throw error;
      sides.notify(`etcd has compacted its history after revision ${this.revision}`);
      await this.load();
    }
  }

  /** @throws MirrorError if any key differs at the mirror's revision. */
  async verify(): Promise<KeyComparison> {
    const { context, etcd } = this.#sides;
    const mirror = await this.#sides.connectToMirror();
    const comparison = await withProgress(context.terminal, (show) =>
      compareKeys(etcd, mirror, this.revision, show),
    );
    const { differenceCount, differences } = comparison;
    if (differenceCount > 0)
      throw new MirrorError(
        `the mirror differs from etcd at revision ${this.revision}; ${reloadAdvice}${listDifferences(differences, differenceCount)}`,
      );
    this.comparison = comparison;
    return comparison;
  }

  /** Starts again from a new snapshot. */
  async load(): Promise<void> {
    const sides = this.#sides;
    const { context, endpoints, etcd, target } = sides;
    this.#closeFeed();
    const clusterId = await sides.identifyEtcd();
    const [completeAtMs, authVersion] = [Date.now(), await readAuthVersion(etcd)];
    sides.notify(`loading a snapshot from ${(await etcd.connect()).url}`);
    const loaded = await withProgress(context.terminal, (show) =>
      loadSnapshot(etcd, target, show, () => this.#dropMirror()),
    );
    const { revision } = loaded;
    const record: MirrorRecord = {
      ...{ source: endpoints, clusterId, epoch: target.epoch, authVersion },
      ...{ command: this.#command, etcdRevision: revision, completeAtMs, problem: '' },
    };
    await target.apply({ kind: 'mirrorStart', revision, record: JSON.stringify(record) });
    this.revision = revision;
    this.#leases = new LeaseCopier(etcd, target, loaded.ttlByLease);
    this.#reporter = new MirrorReporter(target, record);
    await this.#reporter.report();
    sides.notify(`loaded ${formatCount(loaded.keyCount, 'key')} at revision ${revision}`);
  }

  /** Follows until `signal` is aborted, through any outage of either side. */
  async follow(signal: AbortSignal): Promise<void> {
    const interrupt = (): void => this.#feed?.interrupt();
    signal.addEventListener('abort', interrupt);
    let [needsSnapshot, problem, failures] = [false, '', 0];
    while (!signal.aborted) {
      try {
        if (needsSnapshot) await this.load();
        needsSnapshot = false;
        await this.copyEverything();
        if (problem !== '') this.#sides.notify(`following again at revision ${this.revision}`);
        [problem, failures] = ['', 0];
        await this.#copyFor(limits.etcdMirrorCheckMs, signal);
      } catch (error) {
        needsSnapshot ||= error instanceof SnapshotNeeded;
        if (!(error instanceof SnapshotNeeded || isTransient(error))) throw error;
        if (signal.aborted) break;
        if (error.message !== problem)
          this.#sides.notify(`cannot follow for now: ${error.message}`);
        problem = error.message;
        this.#reporter?.update({ problem });
        this.#reporter?.checkClaim();
        this.#sides.etcd.disconnect();
        this.#closeFeed();
        await delay(Math.min(retryMsMax, 50 * 2 ** failures++), null, { signal }).catch(() => {});
      }
    }
    signal.removeEventListener('abort', interrupt);
  }

  /** Copies etcd's current users, keys and leases, in this order so that no key is exposed. */
  async copyEverything(): Promise<void> {
    const { context, etcd, target } = this.#sides;
    await target.checkLineage();
    this.#claimed.checkClaim();
    const authVersion = await readAuthVersion(etcd);
    if (authVersion !== this.record.authVersion) {
      await withProgress(context.terminal, (show) => copyUsers(etcd, target, show));
      this.#claimed.update({ authVersion });
    }
    await this.catchUp();
    await this.leases.copyChanges();
    this.#claimed.update({ problem: '' });
    await this.#claimed.report();
    this.#claimed.checkClaim();
  }

  /** Copies the revisions up to etcd's current one. */
  async catchUp(): Promise<void> {
    const { etcd } = this.#sides;
    const [completeAtMs, etcdRevision] = [Date.now(), await etcd.readRevision()];
    this.#checkNotAhead(etcdRevision);
    this.#claimed.update({ etcdRevision });
    let deadlineMs = performance.now() + stalledWatchMs;
    while (this.revision < etcdRevision) {
      if (await this.#copyNext(stalledWatchMs)) deadlineMs = performance.now() + stalledWatchMs;
      if (performance.now() < deadlineMs) continue;
      this.#closeFeed();
      throw new GrpcError(grpcCodes.unavailable, `etcd has not sent revision ${this.revision + 1}`);
    }
    this.#claimed.update({ completeAtMs });
  }

  /** Stops following, and tells waiting commands so. */
  async release(): Promise<void> {
    this.#closeFeed();
    await Promise.race([this.#reporter?.release(), delay(releaseMsMax, null, { ref: false })]);
  }

  async #copyFor(durationMs: number, signal: AbortSignal): Promise<void> {
    const endMs = performance.now() + durationMs;
    while (performance.now() < endMs && !signal.aborted)
      await this.#copyNext(endMs - performance.now());
  }

  /** Returns false if no revision arrived in time. */
  async #copyNext(waitMs: number): Promise<boolean> {
    try {
      if (this.#feed === null) {
        const connection = await this.#sides.etcd.connect();
        this.#checkNotAhead(await this.#sides.etcd.readRevision());
        this.#feed = new RevisionFeed(connection, this.revision);
      }
      const revisions = await this.#feed.take(waitMs);
      await this.leases.addMissing(revisions.flatMap(({ keys }) => keys.map(({ lease }) => lease)));
      await this.#apply(revisions);
      return revisions.length > 0;
    } catch (error) {
      this.#closeFeed();
      throw error;
    }
  }

  /** A revision that overtakes its predecessor, after a retry, is rejected and sent again. */
  async #apply(revisions: readonly Revision[]): Promise<void> {
    const first = revisions[0]?.number ?? 0;
    while (this.revision < (revisions.at(-1)?.number ?? 0)) {
      const at = this.revision + 1 - first;
      const results = await Promise.all(
        revisions
          .slice(at, at + revisionsInFlightMax)
          .map(({ keys }) => this.#sides.target.tryApply({ kind: 'mirrorChanges', keys })),
      );
      this.revision = Math.max(...results.map(({ revision }) => revision));
      const reason = results[0]?.reason ?? null;
      const next = this.revision + 1;
      if (reason === 'keyTooLong' || reason === 'requestTooLarge')
        throw new SnapshotNeeded(`a key of revision ${next} exceeds a limit`);
      if (reason !== null)
        throw new MirrorError(
          `revision ${next} of etcd does not follow from the mirror (${reason}); ${reloadAdvice}`,
        );
    }
  }

  #checkNotAhead(etcdRevision: number): void {
    if (etcdRevision < this.revision)
      throw new MirrorError(
        `etcd is at revision ${etcdRevision}, but the mirror has ${this.revision}, so etcd has lost writes; to use the mirror's keys, run "doozer etcd import --take-over"; ${reloadAdvice}`,
      );
  }

  async #dropMirror(): Promise<void> {
    this.comparison = null;
    if (this.#reporter === null) return;
    await this.#reporter.stop();
    await this.#sides.target.apply({ kind: 'mirrorRecord', record: null });
    this.#reporter = null;
  }

  #closeFeed(): void {
    this.#feed?.close();
    this.#feed = null;
  }
}
