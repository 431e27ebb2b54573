// Runs a write-ahead log on a simulated disk and checks what it recovers. Acknowledged saves must
// survive. A save in flight may survive as any prefix that the write order allows.
import { expect } from 'vitest';
import { SimDisk } from '../../sim/disk/disk.ts';
import { MountedDisk } from '../../sim/disk/mounted.ts';
import { SimProcess } from '../../sim/process.ts';
import { World } from '../../sim/world.ts';
import {
  ClusterError,
  createPrng,
  logIndex,
  type Prng,
  sameBytes,
  utf8,
} from '../../src/base/index.ts';
import type { Entry, HardState, PersistRequest, Position } from '../../src/core/raft/index.ts';
import type { RecoveredState } from '../../src/io/interfaces/index.ts';
import { decodeEntry } from '../../src/protocol/index.ts';
import type { Wal } from '../../src/server/wal/index.ts';
import {
  at,
  entry,
  identity,
  makeHardState,
  me,
  metaAt,
  nextLoopIteration,
  open,
  other,
  persist,
  readAll,
  small,
  textIn,
  writeSnapshot,
} from '../server/wal/support.ts';

/** A state that the log may recover after a crash. */
export type LogState = {
  readonly hardState: HardState;
  readonly snapshot: Position;
  /** The entries from index 1. Those covered by a snapshot are `null`. */
  readonly log: readonly (Entry | null)[];
};

const emptyState: LogState = { hardState: makeHardState(0), snapshot: at(0, 0), log: [] };

export const getLastPosition = (state: LogState): Position => {
  const last = state.log.at(-1);
  return last === undefined || last === null
    ? at(state.log.length, state.snapshot.term)
    : at(last.index, last.term);
};

/** Returns the state after each step of a save, in write order. */
function getSaveSteps(state: LogState, batch: PersistRequest): LogState[] {
  const steps: LogState[] = [];
  let now = state;
  const step = (next: Partial<LogState>) => {
    now = { ...now, ...next };
    steps.push(now);
  };
  if (batch.snapshot !== null) {
    const { index, term } = batch.snapshot;
    step({
      snapshot: at(index, term),
      log: Array.from({ length: index }, () => null),
      // A snapshot's term may be recovered without the hard state that is written after it.
      hardState: term > now.hardState.term ? makeHardState(term) : now.hardState,
    });
  }
  if (batch.hardState !== null) step({ hardState: batch.hardState });
  if (batch.truncateFrom !== null) step({ log: now.log.slice(0, batch.truncateFrom - 1) });
  for (const one of batch.entries) step({ log: [...now.log, one] });
  return steps;
}

const keyOf = (one: Entry): string => `${one.index}/${one.term}=${textIn(one)}`;

const samePosition = (a: Position, b: Position): boolean =>
  a.index === b.index && a.term === b.term;

const same = (state: LogState, recovered: RecoveredState): boolean => {
  const after = state.log.slice(state.snapshot.index);
  return (
    state.hardState.term === recovered.hardState.term &&
    state.hardState.votedFor === recovered.hardState.votedFor &&
    samePosition(state.snapshot, recovered.snapshot) &&
    after.length === recovered.entries.length &&
    after.every((one, i) => {
      const got = recovered.entries[i];
      if (one === null || got === undefined) return false;
      return samePosition(one, got) && textIn(one) === textIn(got);
    })
  );
};

const formatState = (hardState: HardState, snapshot: Position, log: readonly (Entry | null)[]) =>
  `term ${hardState.term} vote ${hardState.votedFor} snapshot ${snapshot.index}/${snapshot.term} log ${log
    .map((one) =>
      one === null ? '-' : `${one.index}/${one.term}=${textIn(one).replace(/:.*/, '')}`,
    )
    .join(' ')}`;

const bodyOf = (index: number, term: number): Uint8Array =>
  utf8(`${index}/${term};`.repeat(1 + (index % 7) * 90));

const holds = (log: LogState['log'], { index, term }: Position): boolean =>
  index === 0 || log[index - 1]?.term === term;

/** Why a process ended: it used up its actions, its disk failed, or its work finished. */
export type ExitReason = 'actions' | 'disk failed' | 'done';

export class WalModel {
  readonly prng: Prng;
  readonly world: World;
  readonly disk: SimDisk;
  /** The last acknowledged state. */
  state: LogState = emptyState;
  /** The states that the operation in flight may lead to. */
  #inFlight: LogState[] = [];
  /**
   * The last log position of each save that was started. Recovery may report possible data loss up
   * to any of them.
   */
  #possibleSuspectPositions: Position[] = [];
  #installed: Position[] = [];
  #count = 0;
  readonly #everSaved = new Set<string>();
  readonly #terms = new Set<number>();
  /** Logs whose tail a later leader truncated. Another leader may still hold that tail. */
  readonly #truncatedLogs: LogState['log'][] = [];
  boot = 0;
  /** The number of entries served to readers. */
  entriesServed = 0;
  readonly #sizes: typeof small;
  /**
   * True for a sole voter, which has no peer from which to recover entries that it may have lost.
   */
  readonly #alone: boolean;

  constructor(seed: number, alone: boolean) {
    this.world = new World(seed);
    this.prng = createPrng(seed);
    this.#alone = alone;
    this.#sizes = { ...small, readableBytes: (seed % 4) * 2 * small.segmentBytes };
    const slow = seed % 3 === 0;
    const speed = { slowMs: slow ? 2 : 0, tailMs: slow ? 200 : 0 };
    this.disk = new SimDisk(this.world, 'n1', speed);
  }

  /** Runs `work` in a new process for at most `actions` actions, then kills the process. */
  async live(
    actions: number,
    work: (wal: Wal) => Promise<void> = (wal) => this.#actForever(wal),
  ): Promise<ExitReason> {
    const process = new SimProcess(this.world);
    let over: ExitReason | null = null;
    let failure: unknown = null;
    const whole = async () => {
      const wal = await open(new MountedDisk(this.disk, process), this.#sizes);
      await this.#recover(wal);
      await work(wal);
    };
    whole().then(
      () => {
        over = 'done';
      },
      (error: unknown) => {
        failure = error;
        over = 'disk failed';
      },
    );
    await nextLoopIteration();
    for (let left = actions; left > 0 && over === null; left--) {
      if (!this.world.step() && over === null)
        throw new Error('the process is waiting, but no action is scheduled');
      await nextLoopIteration();
    }
    process.end();
    if (failure !== null && !isDiskFailed(failure)) throw failure;
    return over ?? 'actions';
  }

  /**
   * Recovers a damaged data directory and classifies the result. The log must contain everything
   * acknowledged, report a suspect position, or refuse to open. It must never return an entry that
   * was not saved.
   */
  async examine(): Promise<'whole' | 'suspect' | 'refused'> {
    // Sometimes cut the power during recovery.
    while (this.prng.below(3) === 0) {
      await this.#recoverOnly(this.prng.below(60));
      this.disk.powerCut();
    }
    const recovered = await this.#recoverOnly(Number.POSITIVE_INFINITY);
    this.disk.onProcessEnded();
    if (recovered === null) throw new Error('recovery is waiting, but no action is scheduled');
    return recovered === 'refused' ? recovered : this.#classify(recovered);
  }

  /**
   * Runs a process that only recovers. Returns `null` if it does not finish within `actions`
   * actions.
   */
  async #recoverOnly(actions: number): Promise<RecoveredState | 'refused' | null> {
    const process = new SimProcess(this.world);
    const recover = async (): Promise<RecoveredState> => {
      const wal = await open(new MountedDisk(this.disk, process));
      // A used data directory must refuse a new identity.
      if (wal.identity === null) await wal.initialiseDirectory(identity);
      const recovered = await wal.recover();
      const newest = await wal.snapshots.openLatest();
      if (newest !== null) {
        const { index, term } = newest.meta;
        expect(sameBytes(await readAll(newest), bodyOf(index, term))).toBe(true);
      }
      return recovered;
    };
    let over: { readonly found: RecoveredState } | { readonly failure: unknown } | null = null;
    recover().then(
      (recovered) => {
        over = { found: recovered };
      },
      (failure: unknown) => {
        over = { failure };
      },
    );
    for (let left = actions; ; left--) {
      await nextLoopIteration();
      if (over !== null || left <= 0 || !this.world.step()) break;
    }
    process.end();
    const ended = over as { readonly found: RecoveredState } | { readonly failure: unknown } | null;
    if (ended === null) return null;
    if ('found' in ended) return ended.found;
    const { failure } = ended;
    if (failure instanceof ClusterError && failure.code === 'ERR_DISK_CORRUPT') return 'refused';
    throw failure;
  }

  #classify(recovered: RecoveredState): 'whole' | 'suspect' {
    const { hardState, snapshot, entries, suspect } = recovered;
    const { state } = this;
    const end = getLastPosition(state);
    const got = formatState(hardState, snapshot, entries);
    const was = formatState(state.hardState, state.snapshot, state.log.slice(state.snapshot.index));
    const wrong = (what: string) =>
      new Error(`${what}: recovered ${got}, suspect ${suspect?.index}/${suspect?.term}, of ${was}`);
    if (hardState.term !== state.hardState.term || hardState.votedFor !== state.hardState.votedFor)
      throw wrong('lost its hard state');
    // An older log tail may reappear, provided that the log reports that it may have lost a newer
    // one.
    for (const one of entries)
      if (!this.#everSaved.has(keyOf(one))) throw wrong(`returned the unsaved entry ${one.index}`);
    const last = entries.at(-1) ?? snapshot;
    // A completely received snapshot is valid too, even if the log was never restarted from it.
    const snapshots = [state, ...this.#statesWithReceivedSnapshot(state)].map(
      (one) => one.snapshot,
    );
    const isWhole =
      samePosition(last, end) &&
      (snapshot.index < state.snapshot.index ||
        snapshots.some((one) => samePosition(one, snapshot))) &&
      entries.every((one) => {
        const held = state.log[one.index - 1];
        return held === undefined || held === null || keyOf(held) === keyOf(one);
      });
    if (isWhole) return 'whole';
    const knows =
      suspect !== null &&
      (suspect.term > end.term || (suspect.term === end.term && suspect.index >= end.index));
    if (!knows) throw wrong('lost entries without suspecting it');
    return 'suspect';
  }

  /** Recovers without faults, then stops. */
  async reopen(): Promise<void> {
    const ending = await this.live(Number.POSITIVE_INFINITY, (wal) => wal.stop());
    expect(ending).toBe('done');
    this.disk.onProcessEnded();
  }

  async #recover(wal: Wal): Promise<void> {
    if (wal.identity === null) {
      expect(this.boot, 'a data directory keeps its identity once it has been recovered').toBe(0);
      await wal.initialiseDirectory(identity);
    }
    this.#check(await wal.recover());
    const newest = await wal.snapshots.openLatest();
    if (newest === null) return;
    const { index, term } = newest.meta;
    expect(index).toBe(this.state.snapshot.index);
    expect(sameBytes(await readAll(newest), bodyOf(index, term))).toBe(true);
    await newest.close();
  }

  #check(recovered: RecoveredState): void {
    const states = [...this.#statesWithRaisedTerm(), this.state, ...this.#inFlight].flatMap(
      (state) => [state, ...this.#statesWithReceivedSnapshot(state)],
    );
    const fits = states.findLast((state) => same(state, recovered));
    const candidates = states
      .map(({ hardState, snapshot, log }) =>
        formatState(hardState, snapshot, log.slice(snapshot.index)),
      )
      .join('\n');
    const got = formatState(recovered.hardState, recovered.snapshot, recovered.entries);
    if (fits === undefined)
      throw new Error(`D1: recovered\n${got}\nexpected one of\n${candidates}`);
    expect(recovered.bootNumber).toBeGreaterThan(this.boot);
    this.boot = recovered.bootNumber;
    if (this.#alone) expect(recovered.suspect).toBe(null);
    if (recovered.suspect !== null)
      expect(this.#possibleSuspectPositions).toContainEqual(recovered.suspect);
    this.state = fits;
    this.#inFlight = [];
  }

  /**
   * Returns the state in which a recovery read a restart record and raised the term to that of its
   * snapshot, and a power cut then lost the unsynced record. This is safe, because a term without a
   * vote promises nothing.
   */
  #statesWithRaisedTerm(): LogState[] {
    const [restarted] = this.#inFlight;
    const { state } = this;
    if (restarted === undefined || restarted.snapshot.index <= state.snapshot.index) return [];
    const { term } = restarted.snapshot;
    return term > state.hardState.term ? [{ ...state, hardState: makeHardState(term) }] : [];
  }

  /**
   * Returns the states with a received snapshot whose position the log holds. It counts even if the
   * log was never restarted from it.
   */
  #statesWithReceivedSnapshot(state: LogState): LogState[] {
    return this.#installed
      .filter(({ index, term }) => state.log[index - 1]?.term === term)
      .map((snapshot) => ({ ...state, snapshot }));
  }

  async #actForever(wal: Wal): Promise<never> {
    for (;;) await this.act(wal);
  }

  async act(wal: Wal): Promise<void> {
    if (this.prng.below(2) === 0) await this.#read(wal);
    const what = this.prng.below(20);
    // Allocate and spend the disk space reserve.
    if (what < 5) await wal.log.diskMaintenance?.checkSpaceAndRefillReserve();
    if (what === 19) await wal.log.diskMaintenance?.releaseReservedSpace();
    if (what < 15) return this.#save(wal, null);
    if (what < 18) return this.#ownSnapshot(wal);
    return this.#install(wal);
  }

  /**
   * Checks that a read from a random position returns the saved entries, or reports that they are
   * compacted.
   */
  async #read(wal: Wal): Promise<void> {
    const { log } = this.state;
    const index = this.prng.below(log.length + 1);
    const held = index === 0 ? at(0, 0) : log[index - 1];
    if (held === undefined || held === null) return;
    const bytesMax = 1 + this.prng.below(3000);
    const after = at(index, held.term);
    const chunk = await wal.log.read?.(after, logIndex(log.length), bytesMax);
    if (chunk?.kind === 'compacted') return;
    if (chunk?.kind !== 'entries') throw new Error(`a read at ${index} returned ${chunk?.kind}`);
    const got = chunk.entries.map((bytes) => keyOf(decodeEntry(bytes)));
    const expected = log.slice(index, index + got.length).map((one) => one && keyOf(one));
    expect(got).toEqual(expected);
    expect(got.length > 0).toBe(index < log.length);
    this.entriesServed += got.length;
  }

  /**
   * Simulates a new leader that replaces the log's tail, if possible with entries of an earlier
   * term.
   */
  overrule(wal: Wal): Promise<void> {
    return this.#save(wal, null, true);
  }

  async #save(wal: Wal, snapshot: PersistRequest['snapshot'], overrules = false): Promise<void> {
    const { below } = this.prng;
    const [restarted] = snapshot === null ? [] : getSaveSteps(this.state, persist({ snapshot }));
    const base = restarted ?? this.state;
    const oldTerm = base.hardState.term;
    const isNew = overrules || snapshot !== null || below(4) === 0;
    const newTerm = isNew ? oldTerm + 1 + below(2) : Math.max(1, oldTerm);
    const hardState =
      newTerm > oldTerm ? makeHardState(newTerm, [null, me, other][below(3)] ?? null) : null;
    const { from, entries } = this.#drawLeaderEntries(base, newTerm, hardState !== null, overrules);
    for (const one of entries) {
      this.#everSaved.add(keyOf(one));
      this.#terms.add(one.term);
    }
    const end = getLastPosition(base);
    const truncate = from <= end.index;
    const before = getLastPosition({ ...base, log: base.log.slice(0, from - 1) });
    const truncateFrom = truncate ? logIndex(from) : null;
    const batch = persist({ snapshot, hardState, truncateFrom, entries, before });
    const through = entries.at(-1) ?? before;
    this.#inFlight = getSaveSteps(this.state, batch);
    this.#possibleSuspectPositions.push(...this.#inFlight.map(getLastPosition));
    // After a truncation, recovery may also report possible data loss at the position just after
    // the old tail.
    if (truncate) this.#possibleSuspectPositions.push(at(end.index + 1, end.term));
    const isSoleVoter = this.#alone;
    await wal.log.save({ ...batch, lastPosition: at(through.index, through.term), isSoleVoter });
    if (truncate) this.#truncatedLogs.push(base.log);
    this.state = this.#inFlight.at(-1) ?? this.state;
    this.#inFlight = [];
  }

  /**
   * Draws the entries that a leader of this term sends, and the index at which they diverge from
   * this log.
   */
  #drawLeaderEntries(base: LogState, newTerm: number, isNew: boolean, overrules: boolean) {
    const { below } = this.prng;
    const end = getLastPosition(base);
    const first = base.snapshot.index + 1;
    const size = below(12) === 0 ? 6000 : 200;
    const made = (from: number, term: number) =>
      Array.from({ length: below(6) }, (_, i) =>
        entry(from + i, term, `${this.#count++}:${'x'.repeat(below(size))}`),
      );
    // Only a new leader replaces a tail.
    if (!isNew || end.index < first || (!overrules && below(2) === 0))
      return { from: end.index + 1, entries: made(end.index + 1, newTerm) };
    const what = overrules ? 'older' : (['older', 'older', 'own', 'former'] as const)[below(4)];
    const former = this.#truncatedLogs.findLast((log) => holds(log, base.snapshot));
    if (what === 'former' && former !== undefined) {
      // The leader holds a tail that was truncated here earlier.
      const at = former.findIndex((one, i) => i + 1 >= first && one?.term !== base.log[i]?.term);
      const from = (at < 0 ? former.length : at) + 1;
      const again = former.slice(from - 1).filter((one) => one !== null);
      return { from, entries: [...again, ...made(former.length + 1, newTerm)] };
    }
    const from = first + below(end.index - first + 1);
    const { term } = getLastPosition({ ...base, log: base.log.slice(0, from - 1) });
    // The leader's own entries follow those of an earlier leader that this node never heard from.
    const unheard = Array.from({ length: newTerm - term - 1 }, (_, i) => term + 1 + i).find(
      (of) => !this.#terms.has(of),
    );
    if (what === 'own' || unheard === undefined) return { from, entries: made(from, newTerm) };
    const older = made(from, unheard);
    const own = below(2) === 0 ? made(from + older.length, newTerm) : [];
    return { from, entries: [...older, ...own] };
  }

  async #ownSnapshot(wal: Wal): Promise<void> {
    const { snapshot, log } = this.state;
    if (log.length <= snapshot.index) return;
    const index = snapshot.index + 1 + this.prng.below(log.length - snapshot.index);
    const of = log[index - 1]?.term ?? 0;
    const taken = { ...this.state, snapshot: at(index, of) };
    this.#inFlight = [taken];
    await writeSnapshot(wal.snapshots, metaAt(index, of), bodyOf(index, of));
    this.state = taken;
    this.#inFlight = [];
    if (this.prng.below(2) === 0) await wal.log.compact(metaAt(index, of).index);
  }

  async #install(wal: Wal): Promise<void> {
    const index = getLastPosition(this.state).index + this.prng.below(20) - 3;
    if (index <= this.state.snapshot.index) return;
    // The snapshot comes from a leader of a later term, whose log does not contain our tail.
    const of = this.state.hardState.term + 1;
    await writeSnapshot(wal.snapshots, metaAt(index, of), bodyOf(index, of));
    this.#installed.push(at(index, of));
    if (this.prng.below(4) === 0) return this.#save(wal, null);
    await this.#save(wal, metaAt(index, of));
  }
}

const isDiskFailed = (error: unknown): boolean =>
  error instanceof ClusterError && error.code === 'ERR_DISK_FAILED';
