import {
  formatClaim,
  parseDelayedName,
  parseQueueWorker,
  parseReadyName,
  type QueueWorker,
  toWorkerId,
} from '../../../core/jobs/index.ts';
import { locateQueueFile, toQueuePath } from '../../../core/paths/index.ts';
import { forwardAbort, onAbort } from '../../../io/async/index.ts';
import { Batcher, type Compare, create, del, type Event, when } from '../../data/index.ts';
import type { Rest } from '../test-clock.ts';
import { Backlog } from './backlog.ts';
import { type KnownClaim, Ledger, readClaimedJobs, toKnownClaim } from './claims.ts';
import { Delays } from './delays.ts';
import { endAsLost, toGroup } from './endings.ts';
import { freeOrphanedIds, hasSurplusIds, mayOrphanId } from './orphaned-ids.ts';
import { listNames, toBaseName, type Work } from './site.ts';
import type { QueueTime } from './time.ts';

type Change = Pick<Event, 'path' | 'text'> & { readonly lease?: number; readonly revision: number };
type KnownWorker = QueueWorker & { readonly id: string; readonly unchanged: Compare };
type ClaimedJob = {
  readonly worker: string;
  readonly group: string;
  readonly isSuspect: boolean;
  /** `null` until the watch has shown the claim. */
  claimPath: string | null;
  isDeleted: boolean;
};

const claimJobsMax = 64;
/** A sleeping dispatcher notices a change of its clock after this long. */
const clockCheckMs = 5000;

/** Counts by key, and keeps no key whose count is 0. */
class Tally extends Map<string, number> {
  of(key: string): number {
    return this.get(key) ?? 0;
  }

  add(key: string, delta: number): void {
    if (this.of(key) + delta > 0) this.set(key, this.of(key) + delta);
    else this.delete(key);
  }
}

/**
 * One term of the elected worker, which gives the jobs to all. It is the only writer of new claims, and learns of
 * their ends from its watch, so it never counts too few running jobs. Any error ends the term.
 */
export class Dispatcher {
  readonly #work: Work;
  readonly #time: QueueTime;
  readonly #batcher: Batcher;
  readonly #backlog: Backlog;
  readonly #delays: Delays;
  readonly #ended = new AbortController();
  readonly #workers = new Map<string, KnownWorker>();
  /** The worker of each entry in the election. Its short lease shows sooner that a worker should get no more jobs. */
  readonly #candidates = new Map<string, string>();
  readonly #claims = new Map<string, KnownClaim>();
  readonly #claimed = new Map<string, ClaimedJob>();
  readonly #runningByGroup = new Tally();
  readonly #heldByGroup = new Tally();
  readonly #jobsByWorker = new Tally();
  readonly #suspectsByWorker = new Tally();
  /** Changes wait here, so that none is applied during a read of the backlog. */
  readonly #inbox: (() => void)[] = [];
  #groupConcurrency = Number.POSITIVE_INFINITY;
  #revision = 0;
  /** Places that become free while claims are written wait for them, and then share the next claim. */
  #unansweredClaimCount = 0;
  #mayHaveOrphans = true;
  #isReclaiming = false;
  #isPromoting = false;
  #mayHaveOrphanedIds = false;
  #isFreeingIds = false;
  #failure: { readonly error: unknown } | null = null;
  /** Set while the main loop sleeps. */
  #wake: (() => void) | null = null;

  constructor(work: Work, time: QueueTime, guard: Compare) {
    this.#work = work;
    this.#time = time;
    this.#batcher = new Batcher({
      clock: work.deps.clock,
      transact: (write) => work.client.transact(write, { guard }),
    });
    this.#delays = new Delays(work, time);
    this.#backlog = new Backlog({
      site: work,
      isClaimed: (name) => this.#claimed.has(name),
      mayStart: (group) =>
        (group === '' && !work.settings.inSequence) ||
        (this.#runningByGroup.of(group) < this.#groupConcurrency && !this.#heldByGroup.has(group)),
      onDamaged: (name) => this.#delays.noteDamaged('ready', name),
    });
  }

  /** Returns when a signal is aborted, or another worker should take over. */
  async run(...signals: readonly AbortSignal[]): Promise<void> {
    const { deps, path } = this.#work;
    const { signal } = this.#ended;
    for (const cause of signals) forwardAbort(this.#ended, cause);
    const wake = (): void => this.#wake?.();
    onAbort(signal, wake);
    const leave = deps.calendar.findTestClock?.()?.join({ path, probe: () => this.#probe(), wake });
    try {
      await this.#load();
      this.#follow().catch(this.#fail);
      // Overdue jobs are ahead of those that were added later.
      await this.#delays.advance(this.#revision);
      while (!signal.aborted && (await this.#step()));
    } catch (error) {
      this.#fail(error);
    }
    leave?.();
    this.#ended.abort(null);
    if (this.#failure !== null) throw this.#failure.error;
  }

  readonly #fail = (error: unknown): void => {
    if (!this.#ended.signal.aborted) this.#failure = { error };
    this.#ended.abort(null);
  };

  async #load(): Promise<void> {
    const { client, path } = this.#work;
    const { signal } = this.#ended;
    if (!this.#time.isKnown) await this.#time.readNodeClock(signal);
    const revision = await client.revision({ signal });
    const [held, ...files] = await Promise.all([
      listNames(this.#work, 'held', { revision, signal }),
      ...(['workers', 'dispatcher', 'claims'] as const).map((part) =>
        client.walk(toQueuePath(path, part, '**'), { revision, signal }).toArray(),
      ),
    ]);
    for (const name of held) this.#noteHeld(name, 1);
    for (const file of files.flat()) this.#note(file, true);
    this.#mayHaveOrphanedIds = await hasSurplusIds(this.#work, revision);
    this.#revision = revision;
  }

  async #follow(): Promise<void> {
    const { client, path } = this.#work;
    const bounds = { from: this.#revision + 1, signal: this.#ended.signal };
    for await (const events of client.watchTransactions(toQueuePath(path, '**'), bounds))
      this.#post(() => {
        for (const event of events) this.#note(event, event.kind === 'set');
        this.#mayHaveOrphanedIds ||= mayOrphanId(events);
        this.#revision = events.at(-1)?.revision ?? this.#revision;
      });
  }

  #post(change: () => void): void {
    this.#inbox.push(change);
    this.#wake?.();
  }

  /** Returns false if the term should end. */
  async #step(): Promise<boolean> {
    for (const change of this.#inbox.splice(0)) change();
    const nextMs = this.#delays.findNextMs();
    if (nextMs < Number.POSITIVE_INFINITY && this.#time.giveUpIfDoubted()) return false;
    const leftMs = nextMs - this.#time.read().slowMs;
    if (leftMs <= 0 && !this.#isPromoting) this.#promote();
    if (this.#mayHaveOrphans && !this.#isReclaiming) this.#reclaim();
    if (this.#mayHaveOrphanedIds && !this.#isFreeingIds) this.#freeIds();
    const room =
      this.#backlog.hasWork && this.#unansweredClaimCount === 0
        ? this.#listRooms().reduce((sum, { count }) => sum + count, 0)
        : 0;
    if (room > 0) {
      await this.#backlog.read(room, this.#revision);
      if (!this.#ended.signal.aborted) this.#assign(room);
    } else await this.#sleep(this.#isPromoting ? Number.POSITIVE_INFINITY : leftMs);
    return true;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        if (this.#wake === wake) this.#wake = null;
        timer?.cancel();
        resolve();
      };
      const { clock } = this.#work.deps;
      const timer =
        ms < Number.POSITIVE_INFINITY ? clock.after(Math.min(ms, clockCheckMs), wake) : null;
      this.#wake = wake;
    });
  }

  /** For the clock of a test: returns `null` unless only time can give the queue work. */
  async #probe(): Promise<Rest | null> {
    const { client, path } = this.#work;
    const from = this.#revision + 1;
    const isIdle = (): boolean =>
      this.#wake !== null &&
      this.#revision < from &&
      this.#claimed.size === 0 &&
      !this.#isPromoting &&
      !this.#backlog.hasWork;
    if (!isIdle()) return null;
    try {
      const bounds = { from, to: await client.revision({}), signal: this.#ended.signal };
      for await (const _ of client.watchTransactions(toQueuePath(path, '**'), bounds)) return null;
    } catch {
      return null;
    }
    return isIdle() ? { untilMs: this.#delays.findNextMs(), speaksForAll: true } : null;
  }

  #note(file: Change, exists: boolean): void {
    const { name = '', part, queue } = locateQueueFile(file.path) ?? {};
    if (queue !== this.#work.path) return;
    // A copy of a worker's file has no lease.
    const isAlive = exists && file.lease !== 0;
    if (part === 'ready') this.#noteReady(name, exists);
    else if (part === 'claims') this.#noteClaim(file, exists);
    else if (part === 'workers') this.#noteWorker(toWorkerId(name), isAlive ? file : null);
    else if (part === 'dispatcher' && isAlive) this.#candidates.set(name, file.text());
    else if (part === 'dispatcher') this.#candidates.delete(name);
    else if (part === 'held') this.#noteHeld(name, exists ? 1 : -1);
    if (exists && (part === 'delayed' || part === 'held')) this.#delays.noteAdded(part, name);
  }

  #noteReady(name: string, exists: boolean): void {
    const claimed = this.#claimed.get(name);
    const group = claimed?.group ?? parseReadyName(name)?.group;
    if (claimed !== undefined) claimed.isDeleted = !exists;
    else if (group === undefined) exists && this.#delays.noteDamaged('ready', name);
    else if (exists) this.#backlog.add(name, group);
    else this.#backlog.remove(name, group);
  }

  #noteHeld(name: string, delta: number): void {
    const group = parseDelayedName(name)?.group;
    if (group === undefined) return;
    this.#heldByGroup.add(group, delta);
    this.#backlog.resume(group);
  }

  #noteWorker(id: string, file: Change | null): void {
    const record = file && parseQueueWorker(file.text());
    if (file === null || record === null) {
      this.#workers.delete(id);
      this.#mayHaveOrphans = true;
    } else
      this.#workers.set(id, {
        ...record,
        id,
        unchanged: when.changed(file.path, '=', file.revision),
      });
    const before = this.#groupConcurrency;
    const limits = this.#workers
      .values()
      .map(({ groupConcurrency }) => groupConcurrency || Number.POSITIVE_INFINITY);
    this.#groupConcurrency = Math.min(...limits);
    if (this.#groupConcurrency > before) this.#backlog.resume();
  }

  #noteClaim(file: Change, exists: boolean): void {
    const { path } = file;
    const before = this.#claims.get(path)?.jobs ?? [];
    const claim = exists ? toKnownClaim(file) : null;
    if (claim === null) this.#claims.delete(path);
    else this.#claims.set(path, claim);
    const worker = toWorkerId(toBaseName(path));
    this.#mayHaveOrphans ||= exists && !this.#workers.has(worker);
    const remaining = new Set(claim?.jobs);
    for (const name of before)
      if (!remaining.has(name) && this.#claimed.get(name)?.claimPath === path) this.#release(name);
    for (const name of remaining) {
      // Only an undo writes a claim that this dispatcher has not counted.
      if (!this.#claimed.has(name)) this.#backlog.remove(name, toGroup(name));
      const job = this.#claimed.get(name) ?? this.#count(name, worker);
      if (job.worker === worker) job.claimPath ??= path;
    }
  }

  #count(name: string, worker: string): ClaimedJob {
    const { group = '', isSuspect = false } = parseReadyName(name) ?? {};
    const job = { worker, group, isSuspect, claimPath: null, isDeleted: false };
    this.#claimed.set(name, job);
    this.#tally(job, 1);
    return job;
  }

  #tally({ group, isSuspect, worker }: ClaimedJob, delta: number): void {
    this.#runningByGroup.add(group, delta);
    this.#jobsByWorker.add(worker, delta);
    if (isSuspect) this.#suspectsByWorker.add(worker, delta);
  }

  #release(name: string): void {
    const job = this.#claimed.get(name);
    if (job === undefined) return;
    this.#claimed.delete(name);
    this.#tally(job, -1);
    if (job.isDeleted) this.#backlog.resume(job.group);
    else this.#backlog.forget(job.group);
  }

  /** The workers that take jobs, and how many. One that has a suspect takes no other job. */
  #listRooms(): { readonly worker: KnownWorker; count: number }[] {
    const responsive = new Set(this.#candidates.values());
    const active = this.#workers
      .values()
      .filter(({ concurrency, id }) => concurrency > 0 && responsive.has(id));
    return active.toArray().map((worker) => {
      const count = this.#suspectsByWorker.has(worker.id)
        ? 0
        : worker.concurrency - this.#jobsByWorker.of(worker.id);
      return { worker, count: Math.max(0, count) };
    });
  }

  #assign(roomCount: number): void {
    const rooms = this.#listRooms();
    const taken: string[] = [];
    // The group's limit must count each job before the next is taken.
    while (taken.length < roomCount) {
      const name = this.#backlog.take();
      if (name === null) break;
      taken.push(name);
      this.#runningByGroup.add(toGroup(name), 1);
    }
    for (const name of taken) this.#runningByGroup.add(toGroup(name), -1);
    const isSuspect = (name: string): boolean => parseReadyName(name)?.isSuspect === true;
    const ordinary = taken.filter((name) => !isSuspect(name)).sort();
    const shares = new Tally();
    for (const _ of ordinary) {
      const freest = rooms.reduce((a, b) => (b.count > a.count ? b : a));
      freest.count--;
      shares.add(freest.worker.id, 1);
    }
    for (const { worker } of rooms) {
      const share = ordinary.splice(0, shares.of(worker.id));
      while (share.length > 0) this.#claim(worker, share.splice(0, claimJobsMax));
    }
    for (const name of taken.filter(isSuspect))
      this.#claim(this.#chooseForSuspect(rooms.map(({ worker }) => worker)), [name]);
  }

  /** At most half of the workers run suspects, so that the queue keeps moving. */
  #chooseForSuspect(workers: readonly KnownWorker[]): KnownWorker {
    const setAside = workers.filter(({ id }) => this.#suspectsByWorker.has(id));
    const choice =
      setAside.length >= Math.max(1, Math.floor(workers.length / 2)) ? setAside : workers;
    return choice.reduce((a, b) =>
      this.#jobsByWorker.of(b.id) < this.#jobsByWorker.of(a.id) ? b : a,
    );
  }

  #claim({ id, unchanged }: KnownWorker, jobs: readonly string[]): void {
    const { path } = this.#work;
    for (const name of jobs) this.#count(name, id);
    const ifTrue = [create(toQueuePath(path, 'claims', `${id}~`), formatClaim({ jobs }))];
    const onAnswer = (isWritten: boolean): void => {
      this.#unansweredClaimCount--;
      if (isWritten) return;
      // The watch will show what has become of the worker.
      const worker = this.#workers.get(id);
      if (worker?.unchanged === unchanged) this.#workers.set(id, { ...worker, concurrency: 0 });
      for (const name of jobs) this.#release(name);
    };
    this.#unansweredClaimCount++;
    this.#batcher
      .write({ compares: [unchanged], ifTrue })
      .then((results) => this.#post(() => onAnswer(results !== null)), this.#fail);
  }

  #promote(): void {
    this.#isPromoting = true;
    const onDone = (): void => {
      this.#isPromoting = false;
    };
    this.#delays.advance(this.#revision).then(() => this.#post(onDone), this.#fail);
  }

  #freeIds(): void {
    [this.#mayHaveOrphanedIds, this.#isFreeingIds] = [false, true];
    const onDone = (): void => {
      this.#isFreeingIds = false;
    };
    freeOrphanedIds(this.#work, this.#ended.signal).then(() => this.#post(onDone), this.#fail);
  }

  /** Takes the jobs back from the workers that are gone. */
  #reclaim(): void {
    this.#mayHaveOrphans = false;
    const orphans = this.#claims
      .values()
      .filter(({ path }) => !this.#workers.has(toWorkerId(toBaseName(path))));
    // An undo may have restored a claim whose jobs now run elsewhere.
    const plans = orphans.toArray().map((claim) => ({
      claim: { ...claim },
      own: claim.jobs.filter((name) => this.#claimed.get(name)?.claimPath === claim.path),
    }));
    if (plans.length === 0) return;
    this.#isReclaiming = true;
    const onDone = (): void => {
      this.#isReclaiming = false;
    };
    reclaim(this.#work, plans).then(() => this.#post(onDone), this.#fail);
  }
}

async function reclaim(
  work: Work,
  plans: readonly { readonly claim: KnownClaim; readonly own: readonly string[] }[],
): Promise<void> {
  const ledger = new Ledger(work);
  for (const { claim, own } of plans) {
    if (claim.jobs.length === 0) await work.client.transact({ ifTrue: [del(claim.path)] });
    const files = await readClaimedJobs(work, claim);
    for (const name of claim.jobs) {
      const file = own.includes(name) ? files.get(name) : undefined;
      ledger.add(
        claim,
        name,
        file === undefined ? () => [] : endAsLost(work, { name, file }, claim.isStarted === true),
      );
    }
  }
  await ledger.flush();
}
