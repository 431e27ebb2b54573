import { ClusterError } from '../../../base/index.ts';
import { formatQueueWorker, parseReadyName } from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import {
  forwardAbort,
  onAbort,
  pause,
  SerialQueue,
  waitForAbort,
} from '../../../io/async/index.ts';
import { del, put } from '../../data/index.ts';
import { mayBeReissued, QueueEntry } from '../../locks/index.ts';
import { isOutage } from '../../transport/index.ts';
import { describeFailure } from '../describe-failure.ts';
import { type Setback, toSetback } from '../runner.ts';
import { type KnownClaim, Ledger, markStarted, readClaimedJobs, toKnownClaim } from './claims.ts';
import {
  type Ending,
  endAsDone,
  endAsFailed,
  endAsLost,
  endAsReturned,
  endForGood,
  parseJob,
  type ReadyJob,
} from './endings.ts';
import { findOwnDelay } from './errors.ts';
import { JobRun, type QueueTask } from './run.ts';
import type { Work } from './site.ts';

/** Without `onRetry`, an outage at a receiver would print a warning for each job. */
const warningIntervalMs = 10_000;

/** The suspects of all queues of a client take turns, or one could be blamed for another's crash. */
const suspectTurnsByClient = new WeakMap<object, SerialQueue>();

export const formatWorker = ({ deps, settings }: Work, concurrency: number): string =>
  formatQueueWorker({
    process: deps.processName,
    concurrency,
    groupConcurrency: settings.groupConcurrency,
  });

/** Runs the jobs that the dispatcher gives to one lease. */
export class Worker {
  readonly #work: Work;
  readonly #task: QueueTask;
  readonly #entry: QueueEntry;
  readonly #claimsGlob: string;
  readonly #ledger: Ledger;
  readonly #leaving = new AbortController();
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  /** The claims with jobs that have not ended, by path. */
  readonly #open = new Map<
    string,
    { readonly runs: Set<JobRun>; readonly served: Promise<void> }
  >();
  #lastSuspect: Promise<void> | null = null;
  #flushing: Promise<void> | null = null;
  #hasStalled = Promise.resolve(false);
  #failure: { readonly error: unknown } | null = null;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #unreportedCount = 0;

  constructor(work: Work, task: QueueTask, id: string, entry: QueueEntry) {
    this.#work = work;
    this.#task = task;
    this.#entry = entry;
    this.#claimsGlob = toQueuePath(work.path, 'claims', `${id}~*`);
    this.#ledger = new Ledger(work);
    forwardAbort(this.#leaving, work.runner.stopped);
    forwardAbort(this.#leaving, entry.lost);
    // `close` aborts the entry's signal too, and that of the lease then reports a later loss.
    onAbort(entry.lost, this.#checkLease);
    onAbort(entry.lease.lost, this.#checkLease);
  }

  /** Aborted when the worker starts no more jobs. */
  get leaving(): AbortSignal {
    return this.#leaving.signal;
  }

  /** Makes the worker leave, and `run` throw. */
  readonly fail = (error: unknown): void => {
    this.#failure ??= { error };
    this.#leaving.abort(null);
  };

  async run(): Promise<Setback | null> {
    const { runner } = this.#work;
    const measured = new AbortController();
    forwardAbort(measured, this.#lost.signal);
    forwardAbort(measured, this.#ended.signal);
    this.#hasStalled = runner.watchForStall(measured.signal, () => this.#lost.signal.aborted);
    await this.#takeClaims().catch(this.fail);
    await this.#leave().catch(this.fail);
    this.#ended.abort(null);
    if (!this.#ledger.isEmpty)
      runner.report({
        error: new Error(
          'The worker has left before the cluster confirmed the ends of its jobs, so they may be repeated',
        ),
      });
    if (this.#failure !== null) throw this.#failure.error;
    if (!this.#lost.signal.aborted || runner.stopped.aborted) return null;
    return { error: this.#lost.signal.reason, isOutage: QueueEntry.hasLostLease(this.#entry) };
  }

  readonly #checkLease = (): void => {
    const entry = this.#entry;
    if (this.#lost.signal.aborted || this.#ended.signal.aborted) return;
    if (!(QueueEntry.wasLost(entry) || entry.lease.isLost)) return;
    const reason = (entry.lease.isLost ? entry.lease : entry).lost.reason as Error;
    this.#lost.abort(reason);
    this.#leaving.abort(null);
    for (const { runs } of this.#open.values()) for (const run of runs) run.stop(reason);
  };

  async #takeClaims(): Promise<void> {
    const bounds = { from: this.#entry.token + 1, signal: this.leaving };
    for await (const events of this.#work.client.watchTransactions(this.#claimsGlob, bounds))
      for (const event of events) {
        if (event.kind === 'delete') this.#stopRuns(event.path);
        // Any later write is an update by this worker, or by the dispatcher after its loss.
        else if (Number(event.path.slice(-16)) === event.revision)
          this.#accept(toKnownClaim(event));
      }
  }

  #stopRuns(claimPath: string): void {
    for (const run of this.#open.get(claimPath)?.runs ?? [])
      run.stop(
        new ClusterError('ERR_LOCK_LOST', `The claim "${claimPath}" was deleted`, {
          effect: 'unknown',
        }),
      );
  }

  /** A suspect waits for all earlier claims, and all later ones wait for it. */
  #accept(claim: KnownClaim): void {
    const runs = new Set<JobRun>();
    const isAlone = claim.jobs.some((name) => parseReadyName(name)?.isSuspect);
    const served = (
      isAlone ? this.#serveAlone(claim, runs) : this.#serve(claim, runs, this.#lastSuspect)
    )
      .catch(this.fail)
      .finally(() => this.#open.delete(claim.path));
    this.#open.set(claim.path, { runs, served });
    if (isAlone) this.#lastSuspect = served;
  }

  async #serveAlone(claim: KnownClaim, runs: Set<JobRun>): Promise<void> {
    await this.#waitForClaims();
    // A crash would repeat the jobs whose ends are not yet stored.
    await this.#flushing;
    const { holders } = this.#work.deps;
    const turns = suspectTurnsByClient.get(holders) ?? new SerialQueue();
    suspectTurnsByClient.set(holders, turns);
    await turns.run(async () => {
      if (!this.leaving.aborted && (await this.#persist(() => markStarted(this.#work, claim))))
        await this.#serve(claim, runs, null);
    });
  }

  async #serve(claim: KnownClaim, runs: Set<JobRun>, earlier: Promise<void> | null): Promise<void> {
    if (earlier !== null) await earlier;
    const files = await this.#persist(() => readClaimedJobs(this.#work, claim));
    const serveJob = async (name: string): Promise<void> => {
      this.#checkLease();
      // `#leave` hands it back.
      if (this.leaving.aborted) return;
      const file = files.get(name);
      this.#record(
        claim,
        name,
        file === undefined ? () => [] : await this.#attempt(claim, { name, file }, runs),
      );
    };
    await Promise.all(claim.jobs.map(serveJob));
  }

  async #attempt(claim: KnownClaim, job: ReadyJob, runs: Set<JobRun>): Promise<Ending> {
    const work = this.#work;
    const record = parseJob(job);
    if (record === null) {
      const text = `The job "${job.name}" is damaged, so it is kept as failed; a job is a JSON object with "data"`;
      this.#report(new Error(text), '');
      return endForGood(work, job, null);
    }
    const run = new JobRun(work);
    runs.add(run);
    work.runner.hasEffect = true;
    const outcome = await run.call(this.#task, job, record, this.#checkLease);
    runs.delete(run);
    if (outcome.kind === 'done') return endAsDone(work, job, record.jobId);
    if (!('error' in outcome)) {
      const isToBlame = this.#lost.signal.aborted && (await this.#hasStalled);
      return isToBlame ? endAsLost(work, job, claim.isStarted === true) : endAsReturned(work, job);
    }
    // A program that shuts down closes what its jobs need.
    if (
      outcome.kind === 'threw' &&
      work.runner.stopped.aborted &&
      findOwnDelay(outcome.error) === null
    )
      return endAsReturned(work, job);
    const { ending, isFinal } = endAsFailed(work, job, outcome.error);
    const fate = isFinal ? 'and the job is kept as failed' : 'and will be repeated';
    this.#report(outcome.error, `Attempt ${(record.attempts ?? 0) + 1} has failed, ${fate}: `);
    return ending;
  }

  #report(error: unknown, preface: string): void {
    const { deps, runner } = this.#work;
    if (runner.options.onRetry !== undefined) return runner.report({ error });
    if (deps.clock.now() < this.#warnedAtMs + warningIntervalMs) {
      this.#unreportedCount++;
      return;
    }
    const others =
      this.#unreportedCount === 0
        ? ''
        : ` (and ${this.#unreportedCount} more since the last warning)`;
    runner.report({ error: new Error(`${preface}${describeFailure(error)}${others}`) });
    this.#warnedAtMs = deps.clock.now();
    this.#unreportedCount = 0;
  }

  /** The jobs that end in one turn of the event loop, or during a write, share the next one. */
  #record(claim: KnownClaim, name: string, ending: Ending): void {
    if (this.#ended.signal.aborted) return;
    this.#ledger.add(claim, name, ending);
    this.#flushing ??= this.#flush();
  }

  async #flush(): Promise<void> {
    try {
      await new Promise<void>((resolve) => this.#work.deps.clock.soon(resolve));
      while (!this.#ledger.isEmpty) await this.#persist(() => this.#ledger.flush());
    } catch (error) {
      this.fail(error);
    }
    this.#flushing = null;
  }

  /** A lease that this process has given up often outlasts the outage in the cluster, so its results still count. */
  async #persist<T>(request: () => Promise<T>): Promise<T> {
    const { runner } = this.#work;
    const { lease } = this.#entry;
    for (let failures = 0; ; failures++) {
      if (mayBeReissued(lease)) throw lease.lost.reason;
      try {
        return await request();
      } catch (error) {
        const { signal } = this.#ended;
        // Only an outage costs the lease, and a stop must not wait for an operator.
        const isHopeless =
          runner.stopped.aborted && (lease.isLost || (!isOutage(error) && failures > 2));
        if (signal.aborted || isHopeless) throw error;
        await runner.backOff(toSetback(error), failures, { signal });
      }
    }
  }

  async #waitForClaims(): Promise<void> {
    await Promise.all(this.#open.values().map(({ served }) => served));
  }

  /** Lets the running jobs finish, and hands back the others. The dispatcher would take them for suspects. */
  async #leave(): Promise<void> {
    const work = this.#work;
    const { client, deps, runner } = work;
    // The dispatcher compares this file, so no claim follows the write.
    const ifTrue = [put(this.#entry.path, formatWorker(work, 0), { lease: this.#entry.lease.id })];
    await this.#persist(() => client.transact({ compares: [this.#entry.guard], ifTrue })).catch(
      this.fail,
    );
    await this.#handBack().catch(this.fail);
    const patience = waitForAbort(this.#lost.signal).then(() =>
      pause(deps.clock, runner.lengthMs, this.#ended.signal),
    );
    await Promise.race([this.#waitForClaims(), patience]);
    if (this.#open.size > 0) {
      const text = `A function has not returned ${runner.lengthMs} ms after the loss of the lease, so another process may run beside it; make it return when its signal is aborted`;
      runner.report({ error: new ClusterError('ERR_TIMEOUT', text, { effect: 'unknown' }) });
    }
    await this.#handBack();
  }

  /** Deletes the claims whose jobs do not run. */
  async #handBack(): Promise<void> {
    const { client } = this.#work;
    const claims = await this.#persist(() => client.walk(this.#claimsGlob, {}).toArray());
    const idle = claims.filter(({ path }) => !this.#open.has(path));
    await this.#flushing;
    if (!this.#ledger.isEmpty) return;
    await Promise.all(
      idle.map(({ path }) => this.#persist(() => client.transact({ ifTrue: [del(path)] }))),
    );
  }
}
