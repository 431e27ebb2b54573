// Knows the workers of a job, and keeps the plan current. Any worker may write the plan, so a
// crash never waits for a planner to be replaced.

import { parseRecord } from '../../../base/index.ts';
import type { ShareWorker } from '../../../core/locks/index.ts';
import { pause } from '../../../io/async/index.ts';
import { warn } from '../../common/index.ts';
import { put } from '../../data/index.ts';
import { toSetback } from '../runner.ts';
import type { Membership } from './membership.ts';
import { toWorkersDirectory } from './paths.ts';
import { assignShards, findOwnShards } from './plan.ts';
import { StoredPlan } from './stored-plan.ts';
import type { Job } from './types.ts';

/** Lets workers that start or stop together share one change of the plan. */
const gatherMs = 20;
/** Each worker gives the older ones this much more time to write the plan. */
const turnMs = 80;
const turnsMax = 6;
/** How long a worker waits for the files of shards that another has already planned. */
const catchUpMs = 1000;

/** A planned worker that is absent. `sinceMs` is a Unix time, and `deadlineMs` is on the monotonic clock. */
type Absence = { readonly sinceMs: number; readonly deadlineMs: number };

/** What a worker knows about the job, from one join until it leaves or loses its lease. */
export class Fleet {
  readonly #job: Job;
  readonly #member: Membership;
  readonly #ownPath: string;
  /** Has the time since which each named worker is absent, so that a restart of the others does not prolong the wait. */
  readonly #awayPath: string;
  /** The oldest entry with each name, unless it is leaving, in the order of arrival. */
  readonly #presentByName = new Map<string, ShareWorker & { readonly path: string }>();
  #absenceByName = new Map<string, Absence>();
  readonly #stored: StoredPlan;
  /** Applies to the first view only. What cut this worker off may have cut off the others too. */
  #graceMs: number;
  #failures = 0;
  #changed = new AbortController();

  constructor(job: Job, member: Membership, ownPath: string, isRejoining: boolean) {
    this.#job = job;
    this.#member = member;
    this.#ownPath = ownPath;
    this.#stored = new StoredPlan(job, member.view);
    this.#awayPath = `${toWorkersDirectory(job)}/away`;
    this.#graceMs = isRejoining ? job.options.lengthMs : 0;
  }

  get isOldest(): boolean {
    return this.#presentByName.values().next().value?.path === this.#ownPath;
  }

  /** Returns the shards that this worker should run, or those that it would run if it refused none. */
  findOwnShards(ignoresRefusals = false): number[] {
    const { name } = this.#job.worker;
    if (this.#presentByName.get(name)?.path !== this.#ownPath) return [];
    const present = [...this.#presentByName.values()].map((one) =>
      ignoresRefusals && one.name === name ? { name, refused: [] } : one,
    );
    const ids = findOwnShards(this.#stored.plan, present, name);
    return ids.filter((id) => this.#member.shards.nameOf(id) !== undefined);
  }

  update(): void {
    const { calendar, clock, worker: own } = this.#job;
    const { view } = this.#member;
    this.#stored.update();
    this.#presentByName.clear();
    for (const [path, one] of view.workers)
      if (one.count === own.count && one.each === own.each && !one.isLeaving)
        this.#presentByName.getOrInsert(one.name, { ...one, path });
    const recorded = parseRecord(view.get(this.#awayPath)?.text() ?? '') ?? {};
    const createAbsence = (name: string, restartMs: number): Absence => {
      const nowMs = Math.floor(calendar.nowMs());
      const sinceMs = Math.min(nowMs, Number(recorded[name]) || nowMs);
      const leftMs = Math.max(sinceMs + restartMs - nowMs, this.#graceMs);
      return { sinceMs, deadlineMs: clock.now() + leftMs };
    };
    const absent = this.#stored.plan.filter(({ name }) => !this.#presentByName.has(name));
    this.#absenceByName = new Map(
      absent.map(({ name, restartMs }) => [
        name,
        this.#absenceByName.get(name) ?? createAbsence(name, restartMs),
      ]),
    );
    this.#graceMs = 0;
    this.#changed.abort();
  }

  /** Writes the plan whenever it is out of date, until `signal` is aborted. */
  async keepPlanning(signal: AbortSignal): Promise<void> {
    const { clock, options, runner, worker } = this.#job;
    const joinedAtMs = clock.now();
    for (let checkedAtMs = joinedAtMs; ;) {
      const waits = [...this.#absenceByName.values()]
        .filter(({ deadlineMs }) => deadlineMs > checkedAtMs)
        .map(({ deadlineMs }) => deadlineMs - clock.now());
      const idleMs = Math.max(0, Math.min(options.lengthMs, ...waits));
      await pause(clock, idleMs, signal, this.#changed.signal);
      const turn = [...this.#presentByName.values()].findIndex((one) => one.path === this.#ownPath);
      await pause(clock, gatherMs + turnMs * Math.min(Math.max(turn, 0), turnsMax), signal);
      if (
        this.#stored.plan.some(({ shards }) => shards.some((id) => this.#member.shards.isAhead(id)))
      )
        await pause(clock, catchUpMs, signal);
      if (signal.aborted) return;
      this.#changed = new AbortController();
      checkedAtMs = clock.now();
      const activePath = this.#presentByName.get(worker.name)?.path;
      if (activePath === this.#ownPath) await this.#writePlan(checkedAtMs, signal);
      // The entry of a crashed predecessor has expired by then.
      else if (activePath !== undefined && checkedAtMs - joinedAtMs > 3 * options.lengthMs)
        warn(
          `The worker "${worker.name}" of "${runner.shownPath}" has no shards, because another running worker has the same name; give each worker its own name`,
        );
    }
  }

  async #writePlan(nowMs: number, signal: AbortSignal): Promise<void> {
    const { client, each } = this.#job;
    const { shards, view } = this.#member;
    const { compares, plan } = this.#stored;
    const away = plan.filter(
      ({ name }) => (this.#absenceByName.get(name)?.deadlineMs ?? 0) > nowMs,
    );
    const workers = [
      ...this.#presentByName.values().map((one) => ({ ...one, isAway: false })),
      ...away.map((one) => ({ ...one, isAway: true })),
    ].sort((a, b) => (a.name < b.name ? -1 : 1));
    // A file that comes or goes pauses no other shard.
    const mayMove =
      each === null ||
      workers.length !== plan.length ||
      workers.some(({ name }, i) => name !== plan[i]?.name);
    const mayAdd =
      !mayMove &&
      workers.every(({ restartMs }, i) => restartMs === plan[i]?.restartMs) &&
      this.#presentByName.values().every(({ readsAdditions }) => readsAdditions);
    const ifTrue = this.#stored.toWrites(assignShards(shards.ids, plan, workers, mayMove), mayAdd);
    const awaited = away.filter(({ restartMs }) => restartMs > 0).map(({ name }) => name);
    const recorded = parseRecord(view.get(this.#awayPath)?.text() ?? '') ?? {};
    if (new Set(awaited).symmetricDifference(new Set(Object.keys(recorded))).size > 0) {
      const times = awaited.map((name) => [name, this.#absenceByName.get(name)?.sinceMs]);
      ifTrue.push(put(this.#awayPath, JSON.stringify(Object.fromEntries(times))));
    }
    if (ifTrue.length === 0) return;
    try {
      // After a conflict, the change that caused it wakes this loop.
      await client.transact({ compares, ifTrue }, { signal });
      this.#failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      await this.#job.runner.backOff(toSetback(error), this.#failures++, { signal });
      this.#changed.abort();
    }
  }
}
