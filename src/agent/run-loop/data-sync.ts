import { ClusterError, getErrorCode, limits } from '../../base/index.ts';
import { SerialQueue } from '../../io/async/index.ts';
import {
  ChoiceNeeded,
  type DataPlan,
  describeAge,
  type LastRun,
  type OperatorAnswers,
  type RunEvent,
  type StartFacts,
  StoreEmpty,
} from '../run-state/index.ts';
import { DataViews, type DataViewsDeps, describeError, toFailureView } from './data-views.ts';
import type {
  KeptData,
  LoadRequest,
  LoadResult,
  SaveName,
  SaveRequest,
  SaveResult,
} from './kept-data.ts';
import { OptionsCheck, type OptionsCheckDeps } from './options-check.ts';
import { PreviousOptions, type PreviousOptionsDeps } from './previous-options.ts';
import { RunRecords, type RunRecordsDeps } from './run-records.ts';

export type DataSyncDeps = DataViewsDeps &
  OptionsCheckDeps & {
    /** `null` if the run has no lock. */
    readonly records: RunRecordsDeps | null;
    readonly previousOptions: PreviousOptionsDeps;
    readonly readAnswers: () => OperatorAnswers;
    readonly clearAnswers: () => void;
    readonly wallMs: () => number;
    readonly formatTime: (wallMs: number) => string;
  };

type StartPlan = Extract<DataPlan, { readonly kind: 'start' }>;

/** A failure, and the data that it concerns. */
class LoadFailure extends Error {
  readonly data: KeptData;

  constructor(data: KeptData, cause: unknown) {
    super(describeError(cause), { cause });
    this.data = data;
  }
}

/**
 * Performs the actions on a program's data. Each call makes one attempt; `step` decides when to
 * call, and whether to try again.
 */
export class DataSync {
  readonly #deps: DataSyncDeps;
  readonly #views: DataViews;
  readonly #records: RunRecords | null;
  readonly #options: OptionsCheck;
  readonly #previous: PreviousOptions;
  /** A cancelled operation may still be using the data, so the next one waits for it. */
  readonly #queue = new SerialQueue();
  /** The data that this process has prepared or resumed. */
  readonly #ready = new Set<KeptData>();
  /** The data that the current start has replaced with a save. */
  readonly #replaced = new Set<KeptData>();
  /** True from a start until the first attempt of the final save. */
  #isInUse = false;
  #usedAnswers = '';
  /** True if the open question is about the record of the last run, and not from a load. */
  #isPlanAsking = false;
  /** Identifies the last start at the time of the latest `inspect`. */
  #inspectedNote: string | null | undefined;

  constructor(deps: DataSyncDeps) {
    this.#deps = deps;
    this.#views = new DataViews(deps, deps.data);
    this.#previous = new PreviousOptions(deps.previousOptions, deps.data);
    this.#records = deps.records && new RunRecords(deps.records, deps.data, this.#previous);
    this.#options = new OptionsCheck(deps, this.#previous);
  }

  get hasQuestion(): boolean {
    return this.#views.questionIds.length > 0;
  }

  /** Returns true once for each new answer to an open question. */
  hasNewAnswer(): boolean {
    const ids = this.#views.questionIds;
    if (ids.length === 0) return false;
    const before = this.#usedAnswers;
    const answers = this.#takeAnswers();
    return before !== this.#usedAnswers && ids.some((id) => id in answers);
  }

  /** Reads the cluster's record, and returns true if another machine has started the program. */
  async isSuperseded(): Promise<boolean> {
    return (await this.#records?.isSuperseded()) === true;
  }

  /** Returns why the options do not fit the record that was read last, or `null`. */
  findRefusal(): Promise<string | null> {
    return this.#options.findRefusal(this.#records?.known ?? null);
  }

  /** Withdraws the questions and problems of this machine if another one has since started. */
  clearOutdatedProblems(): void {
    if (this.#records?.note !== this.#inspectedNote) this.#views.clearProblems(this.#deps.data);
  }

  /** Gathers the facts for a start. A restart with intact data needs none. */
  async inspect(isRestart: boolean, token: number, signal: AbortSignal): Promise<RunEvent> {
    const { data, wallMs } = this.#deps;
    return this.#attempt(signal, async () => {
      if (data.length === 0) return this.#inspectWithoutData(token);
      if (isRestart && this.#isInUse && data.every((one) => one.isIntact())) {
        return { kind: 'prepared', isLoaded: false };
      }
      return this.#queue.run(async (): Promise<RunEvent> => {
        const facts: StartFacts = {
          cluster: (await this.#records?.read()) ?? null,
          connectedMs: this.#records?.connectedMs ?? 0,
          known: this.#records?.known ?? null,
          copies: data.map((one) => one.readCopy()),
          change: this.#previous.findChange(this.#records?.known ?? null),
          answers: this.#takeAnswers(),
          wallMs: wallMs(),
        };
        this.#inspectedNote = facts.cluster?.note;
        const refusal = await this.findRefusal();
        return refusal === null ? { kind: 'inspected', facts } : { kind: 'compared', refusal };
      });
    });
  }

  /** @throws ERR_BAD_ARGUMENT if retrying cannot help. */
  prepare(plan: DataPlan, token: number, signal: AbortSignal): Promise<RunEvent> {
    return this.#attempt(signal, () =>
      this.#queue.run(async (): Promise<RunEvent> => {
        signal.throwIfAborted();
        if (this.#isPlanAsking && plan.kind !== 'ask') this.#views.clearProblems(this.#deps.data);
        this.#isPlanAsking = plan.kind === 'ask';
        if (plan.kind === 'ask') throw new ChoiceNeeded(plan.problem, plan.question);
        if (plan.kind === 'start') return this.#loadAndRecordStart(plan, token, signal);
        throw new Error(plan.problem);
      }),
    );
  }

  /** Calls `onUnchanged` if the record has become final before the store was tried. */
  async save(
    request: Omit<SaveRequest, 'answers' | 'log'>,
    onUnchanged: () => void,
  ): Promise<RunEvent> {
    const { isFinal, signal } = request;
    this.#isInUse = !isFinal;
    // Not in the queue, where an earlier save may be waiting for a store that hangs.
    const equalSaves = isFinal ? await this.#recordIfUnchanged(signal) : [];
    if (equalSaves.length > 0 && !signal.aborted) onUnchanged();
    const { log } = this.#deps;
    return this.#queue.run(() =>
      this.#saveAll({ ...request, answers: this.#takeAnswers(), log }, equalSaves),
    );
  }

  markEnd(end: LastRun['end']): void {
    this.#records?.markEnd(end);
  }

  async publish(token: number, hasLock: () => boolean): Promise<void> {
    if (this.#deps.data.length > 0) await this.#records?.publish(token, hasLock);
    else if (hasLock()) await this.#recordNoStores(token);
  }

  reportUnsaved(reason: string): void {
    this.#views.reportUnsaved(reason);
  }

  #takeAnswers(): OperatorAnswers {
    const answers = this.#deps.readAnswers();
    this.#usedAnswers = JSON.stringify(answers);
    return answers;
  }

  async #inspectWithoutData(token: number): Promise<RunEvent> {
    const cluster = await this.#records?.read().catch((error: unknown) => {
      // An account that may use only the lock cannot have run a program with data.
      if (getErrorCode(error) !== 'ERR_ACCESS_DENIED') throw error;
    });
    const refusal = await this.findRefusal();
    if (refusal !== null) return { kind: 'compared', refusal };
    if (this.#records?.known) await this.#recordNoStores(token);
    // Most such programs have no data, so a full disk or a quota must not keep them from starting.
    if (cluster) await this.#records?.recordUnkept(cluster, token).catch(() => undefined);
    await this.#previous.settle();
    return { kind: 'prepared', isLoaded: false };
  }

  async #recordNoStores(token: number): Promise<void> {
    await this.#records?.recordNoStores(token, (last) => this.#options.hasData(last));
  }

  /** Returns the save that each item equals, or none unless they all do and that is recorded. */
  async #recordIfUnchanged(signal: AbortSignal): Promise<readonly SaveName[]> {
    const saves: SaveName[] = [];
    if (this.#records === null) return [];
    for (const data of this.#deps.data) {
      const save = this.#ready.has(data) ? await data.findEqualSave().catch(() => null) : null;
      if (save === null || signal.aborted) return [];
      saves.push(save);
    }
    return this.#records.recordUnchanged(saves, this.#deps.wallMs()) ? saves : [];
  }

  async #attempt(signal: AbortSignal, work: () => Promise<RunEvent>): Promise<RunEvent> {
    try {
      return await work();
    } catch (failure) {
      const error = failure instanceof LoadFailure ? failure.cause : failure;
      if (signal.aborted) return { kind: 'prepareFailed' };
      if (isFatal(error)) throw error;
      const affected = failure instanceof LoadFailure ? [failure.data] : this.#deps.data;
      this.#views.showLoadFailure(affected, error);
      return { kind: 'prepareFailed' };
    }
  }

  /**
   * The cluster is updated only after all data is here, and before any store is. The machine that
   * the cluster names therefore has the latest data, whatever state the stores are in.
   */
  async #loadAndRecordStart(
    plan: StartPlan,
    token: number,
    signal: AbortSignal,
  ): Promise<RunEvent> {
    const { clearAnswers, data: all, log } = this.#deps;
    const { last, ranElsewhere } = plan;
    const request = { token, signal, answers: this.#takeAnswers(), log, last, ranElsewhere };
    this.#isInUse = false;
    this.#ready.clear();
    this.#replaced.clear();
    const loaded: KeptData[] = [];
    for (const [i, data] of all.entries()) {
      const isResumed = plan.isCurrent[i] === true && (await this.#resume(data, signal));
      const isNewOption = plan.isNew?.[i] === true;
      if (!isResumed && (await this.#load(data, { ...request, isNewOption }))) loaded.push(data);
    }
    await this.#loadNewerSaves(loaded, request);
    signal.throwIfAborted();
    this.#views.logLosses(loaded);
    const isChange = all.some((data, i) => plan.isNew?.[i] === true && !this.#replaced.has(data));
    await this.#records?.recordStart(last, { isCurrent: loaded.length === 0, isChange }, token);
    for (const data of loaded) await forData(data, () => data.recordStart());
    await this.#previous.settle();
    for (const data of all) this.#ready.add(data);
    this.#views.clearProblems(loaded);
    this.#views.update(all, { isFinal: false, question: null });
    this.#isInUse = true;
    // A choice about a store that is away is used by the first save.
    if (loaded.length === all.length || this.#records !== null) clearAnswers();
    return { kind: 'prepared', isLoaded: this.#replaced.size === all.length };
  }

  /** Continues with the local copy, unless the store shows in time that it is outdated. */
  async #resume(data: KeptData, signal: AbortSignal): Promise<boolean> {
    const done = new AbortController();
    const isBehind = await Promise.race([
      data.isBehindStore().catch(() => null),
      this.#deps.sleep(limits.keptCheckMs, done.signal).then(() => null),
    ]);
    done.abort();
    signal.throwIfAborted();
    if (isBehind === true || !data.resume()) return false;
    if (isBehind === null) await data.markUnchecked();
    this.#views.update([data], { problem: null, question: null, loss: null });
    return true;
  }

  /** Returns false if the store is unavailable, and the local copy is used without it. */
  async #load(data: KeptData, request: LoadRequest): Promise<boolean> {
    const { log, signal } = request;
    signal.throwIfAborted();
    try {
      const { line, loaded } = await data.load(request);
      if (line !== null) log(line);
      if (loaded !== undefined) this.#replaced.add(data);
      const loss = this.#describeLoss(loaded, request);
      this.#views.update([data], { loss });
      return true;
    } catch (error) {
      // Without a lock, no record says that another machine has later data.
      const mayContinue = this.#records === null && !signal.aborted && mayBeUnavailable(error);
      if (!mayContinue || !data.resume()) throw new LoadFailure(data, error);
      await data.markUnchecked();
      this.#views.update([data], toFailureView(error));
      log(`${describeError(error)}; starting with the local contents of "${data.view.folder}"`);
      return false;
    }
  }

  #describeLoss(loaded: LoadResult['loaded'], { last, ranElsewhere }: LoadRequest): string | null {
    if (loaded === undefined) {
      const isLoss =
        ranElsewhere &&
        last !== null &&
        last.end !== 'final' &&
        last.boot !== this.#deps.records?.boot;
      return isLoss
        ? `its local data, because the run on ${last.host} was NOT FINAL; any changes there are lost`
        : null;
    }
    const { isFinal, save, savedAtMs } = loaded;
    // The data did not change after a periodic save.
    if (last?.end === 'final' && save !== null && save.name === last.saves[save.store]) return null;
    // A machine that has lost the cluster may have made its final save without recording it.
    const isUnrecorded = save !== null && save.name > (last?.saves[save.store] ?? '');
    const ranOn = last !== null && last.end !== 'final' && !(isFinal === true && isUnrecorded);
    const where = last === null ? '' : ` on ${last.host}`;
    if (isFinal !== false && !ranOn) return null;
    const age = describeAge(savedAtMs, this.#deps.wallMs());
    return `a save that was NOT FINAL and ${age}; any later changes${where} are lost`;
  }

  /** Repeats the load of each directory that the previous machine has saved again meanwhile. */
  async #loadNewerSaves(loaded: readonly KeptData[], request: LoadRequest): Promise<void> {
    for (let reloads = 0; ; reloads++) {
      const outdated: KeptData[] = [];
      let canReload = reloads < limits.keptReloadsMax;
      for (const data of loaded) {
        const newer = await forData(data, () => data.findNewerSave());
        if (newer === null) continue;
        outdated.push(data);
        canReload &&= newer.isConsistent;
      }
      const result = canReload ? 'loading again' : 'those changes were NOT LOADED';
      for (const { view } of outdated) {
        request.log(`another machine saved "${view.folder}" during the load; ${result}`);
      }
      if (!canReload || outdated.length === 0) return;
      for (const data of outdated) await this.#load(data, request);
    }
  }

  async #saveAll(request: SaveRequest, equalSaves: readonly SaveName[]): Promise<RunEvent> {
    const { clearAnswers, data: all, formatTime, wallMs } = this.#deps;
    const { isFinal, signal } = request;
    const startedAtMs = wallMs();
    const saves: SaveName[] = [];
    const errors: unknown[] = [];
    let isAllConsistent = true;
    for (const [i, data] of all.entries()) {
      const savedAt = formatTime(wallMs());
      try {
        signal.throwIfAborted();
        this.#assertReady(data);
        const result = await saveUnlessEqual(data, request, equalSaves[i]);
        // After a cancellation, the program may have been started or stopped.
        signal.throwIfAborted();
        if (result === null) continue;
        const { isConsistent, save } = result;
        const consistentAt = isConsistent ? savedAt : (result.consistentAt ?? null);
        const view = {
          savedAt,
          isFinal,
          isConsistent,
          consistentAt,
          problem: null,
          question: null,
        };
        this.#views.showSave(data, view);
        saves.push(save);
        isAllConsistent &&= isConsistent;
        if (!isFinal) await this.#verify(data, signal);
      } catch (error) {
        errors.push(error);
        if (!signal.aborted) this.#views.showSave(data, toFailureView(error));
      }
    }
    if (errors.length > 0 || signal.aborted) {
      const isHopeless = errors.every((error) => getErrorCode(error) === 'ERR_SUPERSEDED');
      // Under the lock, a restart can take the data back.
      if (isHopeless && !signal.aborted && this.#records !== null) this.#isInUse = false;
      return { kind: 'saveFailed', isHopeless };
    }
    // A retry needs the answers, so they stay until every save has succeeded.
    clearAnswers();
    this.#records?.recordSaves(saves, startedAtMs, isFinal);
    // A supervisor with new options may have adopted the program.
    if (!isFinal) await this.#previous.settle();
    return { kind: 'saved', isConsistent: isAllConsistent };
  }

  async #verify(data: KeptData, signal: AbortSignal): Promise<void> {
    const problem = await data.verify(signal);
    if (problem === null || signal.aborted) return;
    this.#views.update([data], { problem });
    this.#deps.log(problem);
  }

  /** A successor saves data that its predecessor has prepared. */
  #assertReady(data: KeptData): void {
    if (this.#ready.has(data) || data.resume()) return void this.#ready.add(data);
    const message = `"${data.view.folder}" does not contain the data that was loaded, so the program must be restarted`;
    throw new ClusterError('ERR_SUPERSEDED', message);
  }
}

/** Data that equals a save needs no other, unless the store has shown that it lacks that one. */
async function saveUnlessEqual(
  data: KeptData,
  request: SaveRequest,
  save: SaveName | undefined,
): Promise<SaveResult | null> {
  try {
    return await data.save(request);
  } catch (error) {
    const isConflict = error instanceof ChoiceNeeded || getErrorCode(error) === 'ERR_SUPERSEDED';
    if (save === undefined || isConflict || request.signal.aborted) throw error;
    request.log(
      `${describeError(error)}; "${data.view.folder}" has not changed since its last save`,
    );
    return { save, isConsistent: true };
  }
}

const forData = <T>(data: KeptData, work: () => Promise<T>): Promise<T> =>
  work().catch((error: unknown) => {
    throw new LoadFailure(data, error);
  });

const isFatal = (error: unknown): boolean =>
  error instanceof ClusterError && error.code === 'ERR_BAD_ARGUMENT';

/**
 * Returns true if the error may be an outage of the store, and false if the store is reachable but
 * its data conflicts with the local copy.
 */
const mayBeUnavailable = (error: unknown): boolean =>
  !isFatal(error) && (!(error instanceof ChoiceNeeded) || error instanceof StoreEmpty);
