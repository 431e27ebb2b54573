import { setTimeout as sleep } from 'node:timers/promises';
import {
  backoffMs,
  ClusterError,
  errorMessage,
  getErrorCode,
  limits,
} from '../../../base/index.ts';
import { waitForAbort } from '../../../io/async/index.ts';
import type { Tenure } from '../cluster.ts';
import { findProgramProcesses } from '../processes.ts';
import { findWrapperShell } from '../program.ts';
import type { RunDirectory } from '../run-directory.ts';
import { ChoiceNeeded, clearAnswers, readAnswers } from './choices.ts';
import { runCommand } from './command.ts';
import { CommandSyncedData } from './command-synced-data.ts';
import { CopiedDirectory } from './copied-directory.ts';
import type { KeptData, LastStartRecord } from './kept-data.ts';
import { KeptDirectory } from './kept-directory.ts';
import type { KeptLocation } from './saver.ts';
import { StoreEmpty } from './store-check.ts';
import {
  choiceCommands,
  describeChange,
  type KeptView,
  readKeptViews,
  writeKeptViews,
} from './views.ts';

/** `isCopy` is true for a directory that is only loaded and never saved. */
export type KeptDirectorySpec = KeptLocation & { readonly isCopy: boolean };

export type DataSyncOptions = {
  readonly directories: readonly KeptDirectorySpec[];
  /** Shell commands that save and load the data instead of `directories`, or `null`. */
  readonly commands: { readonly save: string; readonly load: string | null } | null;
  /** A shell command that prepares the directories for copying while the program runs. */
  readonly beforeSaveCommand: string | null;
  /** The working directory of `commands`, and the environment of all commands. */
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /**
   * Gives access to the cluster's record of which machine last started the program. `null` if the
   * program runs without a cluster lock.
   */
  readonly lastStart: ((tenure: Tenure) => LastStartRecord) | null;
};

type SyncItem = {
  readonly directorySpec: KeptDirectorySpec | null;
  keptData: KeptDirectory | CopiedDirectory | CommandSyncedData;
  view: KeptView;
};

/** How often a waiting supervisor checks for the operator's choice. */
const answerPollMs = 200;
/** The initial delay before retrying an unavailable store. */
const retryDelayMs = 1000;
const describeError = (error: unknown): string => {
  if (getErrorCode(error) === 'ENOSPC') {
    return 'the disk is full: a save needs space for the changed files, and a load for all files; earlier loads may have left copies in .doozer/replaced* and .doozer/unsaved-*';
  }
  return errorMessage(error);
};

/**
 * Moves a program's data with it: loads the data before the program starts, and saves it
 * periodically and after it exits.
 */
export class DataSync {
  readonly #runDirectory: RunDirectory;
  readonly #options: DataSyncOptions;
  readonly #items: readonly SyncItem[];
  /** Aborting this stops the saves. `null` while the data is not ready. */
  #saveController: AbortController | null = null;
  /**
   * The period of holding the cluster lock for which the data was prepared, or `null` if the
   * program runs without a lock.
   */
  #tenure: Tenure | null = null;
  /** The current operation. Operations run one at a time. */
  #currentOperation: Promise<unknown> = Promise.resolve();
  #prepareRetryCount = 0;
  #isPrepareStuck = false;
  #log: (line: string) => void = () => undefined;

  constructor(runDirectory: RunDirectory, options: DataSyncOptions) {
    this.#runDirectory = runDirectory;
    this.#options = options;
    const views = readKeptViews(runDirectory);
    const initialView = (folder: string, store: string): KeptView => {
      const before = views.find((item) => item.folder === folder && item.store === store);
      const none = { savedAt: null, isConsistent: true, problem: null };
      return { ...(before ?? none), folder, store, isCopy: false, question: null };
    };
    const { commands, cwd, directories } = options;
    this.#items = directories.map((directorySpec) => {
      const view = {
        ...initialView(directorySpec.root, directorySpec.store.name),
        isCopy: directorySpec.isCopy,
      };
      return { directorySpec, keptData: this.#createKeptData(directorySpec), view };
    });
    if (commands !== null) {
      const view = { ...initialView(cwd, commands.save), isCommand: true };
      this.#items = [
        ...this.#items,
        { directorySpec: null, keptData: this.#createKeptData(null), view },
      ];
    }
  }

  /** True between repeated failures to prepare the data here. Another machine may have it. */
  get isStuck(): boolean {
    return this.#isPrepareStuck;
  }

  #createKeptData(
    place: KeptDirectorySpec | null,
    before: KeptData | null = null,
  ): SyncItem['keptData'] {
    if (place !== null) {
      if (place.isCopy) return new CopiedDirectory(place);
      return new KeptDirectory(
        place,
        this.#runDirectory.name,
        before instanceof KeptDirectory ? before : null,
      );
    }
    const { load = null, save = '' } = this.#options.commands ?? {};
    const work = (option: string, line: string) => (signal: AbortSignal) =>
      this.#runCommand(option, line, this.#options.cwd, limits.keptTransferMs, signal);
    return new CommandSyncedData(
      this.#runDirectory,
      load === null ? null : work('--load', load),
      work('--save', save),
    );
  }

  /** Resumes saving the data of a program that is already running. */
  resume(tenure: Tenure | null, note: (line: string) => void): void {
    this.#log = note;
    this.#setTenure(tenure);
    for (const item of this.#items) {
      if (!item.keptData.tryResume()) {
        this.#updateView(item, {
          problem: `the program is running without this directory; use: doozer run --restart ${this.#runDirectory.name}`,
        });
      }
    }
    this.#startSaving();
  }

  /**
   * Prepares the data, and resolves with true when the program may start, or with false if `signal`
   * aborts first. With a `tenure`, other machines may have run the program before. Without one, the
   * local data counts as the latest while the store is unavailable.
   *
   * @throws ERR_BAD_ARGUMENT if retrying cannot help.
   */
  async prepare(
    tenure: Tenure | null,
    note: (line: string) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    this.#log = note;
    const isReady =
      this.#saveController?.signal.aborted === false &&
      tenure?.fencingToken === this.#tenure?.fencingToken;
    this.#setTenure(tenure);
    if (isReady) return true;
    this.#saveController?.abort();
    this.#saveController = null;
    const work = this.#currentOperation.then(() => this.#loadAndRecordStart(signal));
    this.#currentOperation = work.catch(() => undefined);
    try {
      // A stop must not wait for an unavailable store.
      await Promise.race([work, waitForAbort(signal)]);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    this.#isPrepareStuck = false;
    if (signal.aborted) return false;
    this.#prepareRetryCount = 0;
    this.#startSaving();
    return true;
  }

  /**
   * Sets the current tenure (period of holding the lock). Saving is aborted when it ends, because a
   * `--save` command must not run without the lock.
   */
  #setTenure(tenure: Tenure | null): void {
    this.#tenure = tenure;
    const end = () => this.#tenure === tenure && this.#saveController?.abort();
    tenure?.killSignal.addEventListener('abort', end, { once: true });
  }

  /**
   * Loads the data and records that this machine starts the program. The cluster is updated only
   * after all data is here, and before any backup store is. The machine named in the cluster
   * therefore has the latest data, whatever state the stores are in.
   */
  async #loadAndRecordStart(signal: AbortSignal): Promise<void> {
    const cluster = this.#tenure && (this.#options.lastStart?.(this.#tenure) ?? null);
    const all = this.#items;
    for (const item of all) item.keptData = this.#createKeptData(item.directorySpec, item.keptData);
    const retry = <T>(
      items: readonly SyncItem[],
      work: () => Promise<T>,
      orElse?: (error: unknown) => boolean,
    ) => this.#retry(items, work, signal, orElse);
    const last = (cluster && (await retry(all, cluster.read))) ?? null;
    const hasLatestData = ({ keptData }: SyncItem): boolean =>
      last !== null && keptData.matchesStartRecord(last);
    const lastRanElsewhere = last !== null && !all.some(hasLatestData);
    const load = async (item: SyncItem): Promise<void> => {
      const kept: KeptData = item.keptData;
      const beforeSave = () => this.#beforeFirstSave(item, signal);
      const done = await retry(
        [item],
        () => kept.prepare(signal, lastRanElsewhere, readAnswers(this.#runDirectory), beforeSave),
        (error) => cluster === null && mayBeUnavailable(error) && item.keptData.tryResume(),
      );
      if (typeof done === 'string') this.#log(done);
    };
    for (const item of all) {
      if (!(hasLatestData(item) && item.keptData.tryResume())) await load(item);
    }
    await this.#loadNewerSaves(load, signal);
    const isRecorded = cluster === null || all.every(hasLatestData);
    const now = isRecorded ? last : ((await retry(all, cluster.write)) ?? null);
    for (const item of all) await retry([item], () => item.keptData.recordStart(now));
    clearAnswers(this.#runDirectory);
  }

  /** Repeats the load of each directory that the previous machine has saved again meanwhile. */
  async #loadNewerSaves(
    load: (item: SyncItem) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    for (let reloads = 0; ; reloads++) {
      const outdated: SyncItem[] = [];
      let canReload = reloads < limits.keptReloadsMax;
      for (const item of this.#items) {
        const { keptData } = item;
        if (!(keptData instanceof KeptDirectory)) continue;
        const newer = await this.#retry([item], () => keptData.findNewerSave(), signal);
        if (!newer) continue;
        outdated.push(item);
        canReload &&= newer.isConsistent;
      }
      const result = canReload ? 'loading again' : 'those changes were NOT LOADED';
      for (const { view } of outdated)
        this.#log(`another machine saved "${view.folder}" during the load; ${result}`);
      if (!canReload || outdated.length === 0) return;
      for (const item of outdated) await load(item);
    }
  }

  /** Retries `work` until it succeeds or `orElse` returns true. */
  async #retry<T>(
    items: readonly SyncItem[],
    work: () => Promise<T>,
    signal: AbortSignal,
    orElse: (error: unknown) => boolean = () => false,
  ): Promise<T | undefined> {
    let logged: string | null = null;
    let isRepeated = false;
    for (;;) {
      signal.throwIfAborted();
      try {
        const done = await work();
        for (const item of items) this.#updateView(item, { problem: null, question: null });
        return done;
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof ClusterError && error.code === 'ERR_BAD_ARGUMENT') throw error;
        const problem = describeError(error);
        const isDone = orElse(error);
        const paths = items.map(({ view }) => `"${view.folder}"`).join(', ');
        const next = isDone
          ? `starting with the local contents of ${paths}`
          : `waiting for ${paths}`;
        for (const item of items) this.#updateView(item, toFailureView(error));
        if (problem !== logged || isDone) this.#logProblem(`${problem}; ${next}`, items[0]);
        logged = problem;
        if (isDone) return undefined;
      }
      const pauseMs = backoffMs(this.#prepareRetryCount, retryDelayMs, limits.keptRetryMsMax);
      this.#isPrepareStuck = isRepeated;
      isRepeated = !(await this.#sleepUnlessAnswered(pauseMs, signal));
      this.#isPrepareStuck = false;
      this.#prepareRetryCount++;
    }
  }

  /** Waits for `ms`. Returns true early if the operator answers an open question. */
  async #sleepUnlessAnswered(ms: number, signal: AbortSignal): Promise<boolean> {
    const ids = this.#items.flatMap(({ view }) => view.question?.id ?? []);
    const stepMs = ids.length > 0 ? answerPollMs : ms;
    for (let leftMs = ms; leftMs > 0 && !signal.aborted; leftMs -= stepMs) {
      await sleep(stepMs, null, { signal }).catch(() => null);
      if (ids.some((id) => id in readAnswers(this.#runDirectory))) return true;
    }
    return false;
  }

  /** Logs a problem, followed by the commands that resolve it. */
  #logProblem(line: string, item: SyncItem | undefined): void {
    this.#log(line);
    for (const { command, effect } of item
      ? choiceCommands(this.#runDirectory.path, item.view)
      : []) {
      this.#log(`to ${effect}: ${command}`);
    }
  }

  /**
   * Runs the final save after the program has exited. Other machines may own the data until the
   * next `prepare`.
   */
  async saveFinal(note: (line: string) => void, expediteSignal: AbortSignal): Promise<void> {
    if (this.#saveController === null) return;
    this.#saveController.abort();
    const last = new AbortController();
    this.#saveController = last;
    const timer = setTimeout(() => last.abort(), limits.keptFinalSaveMs);
    void waitForAbort(expediteSignal).then(() => last.abort());
    // Record the problem before saving, so that `--stop` reports the unsaved changes if this process
    // is killed during the save.
    const markUnfinished = () => {
      for (const item of this.#items) {
        const { isCopy, problem } = item.view;
        if (!isCopy && problem === null)
          this.#updateView(item, { problem: 'the final save has not finished' });
      }
    };
    markUnfinished();
    this.#currentOperation = this.#currentOperation.then(() => {
      // Record it again, because a periodic save that was still running may have cleared the
      // problem.
      markUnfinished();
      return this.#saveAll(false, last.signal);
    });
    await Promise.race([this.#currentOperation, waitForAbort(last.signal)]);
    if (last.signal.aborted) markUnfinished();
    clearTimeout(timer);
    this.#saveController = null;
    for (const item of this.#items) {
      const { folder, problem } = item.view;
      if (problem !== null) note(`the latest changes in "${folder}" were NOT SAVED: ${problem}`);
    }
  }

  #startSaving(): void {
    this.#saveController = new AbortController();
    const { signal } = this.#saveController;
    const savePeriodically = async () => {
      while (!signal.aborted) {
        this.#currentOperation = this.#saveAll(true, signal);
        await this.#currentOperation;
        await this.#sleepUnlessAnswered(limits.keptEveryMs, signal);
      }
    };
    void savePeriodically();
  }

  async #saveAll(isRunning: boolean, signal: AbortSignal): Promise<void> {
    const answers = readAnswers(this.#runDirectory);
    for (const item of this.#items) {
      const { keptData, view: before } = item;
      if (signal.aborted) return;
      if (keptData instanceof CopiedDirectory) continue;
      const savedAt = new Date().toISOString();
      try {
        const { fallback, isConsistent } =
          keptData instanceof KeptDirectory
            ? await keptData.save(await this.#beforeSave(item, isRunning, signal), {
                answers,
                log: this.#log,
              })
            : await this.#saveByCommand(keptData, signal);
        const consistentAt = isConsistent ? savedAt : (fallback?.asOf ?? null);
        this.#updateView(item, {
          savedAt,
          isConsistent,
          consistentAt,
          problem: null,
          question: null,
        });
      } catch (error) {
        // A save that a stop interrupts is repeated as the final save.
        if (!(isRunning && signal.aborted)) this.#updateView(item, toFailureView(error));
      }
      if (!isRunning || signal.aborted) continue;
      const change = describeChange(before, item.view);
      if (change !== null) this.#logProblem(change, item);
      if (keptData instanceof KeptDirectory && item.view.problem === null)
        await this.#verify(item, keptData, signal);
    }
    // Clear the operator's `--choose` answers only if every save succeeded, because a retry needs
    // them.
    if (this.#items.every(({ view }) => view.problem === null)) clearAnswers(this.#runDirectory);
  }

  async #verify(item: SyncItem, kept: KeptDirectory, signal: AbortSignal): Promise<void> {
    const { folder, store } = item.view;
    const problem = await kept.verify(signal).then(
      ([name]) => name && `"${name}" in ${store} is damaged; the next save uploads the data again`,
      (error: unknown) => `cannot verify the save of "${folder}": ${describeError(error)}`,
    );
    if (!problem) return;
    this.#updateView(item, { problem });
    this.#log(problem);
  }

  /**
   * Runs the `--save` command. Checks the lock first, because unlike doozer's own backup store, a
   * command cannot reject saves from a machine that has lost the lock.
   */
  async #saveByCommand(kept: CommandSyncedData, signal: AbortSignal) {
    if (this.#tenure?.killSignal.aborted === true) throw new Error('not saved: the lock was lost');
    await kept.save(signal);
    return { isConsistent: true, fallback: undefined };
  }

  /** Runs `--before-save`. Returns a function that finds the processes to pause, or `null` if none must pause. */
  async #beforeSave({ directorySpec, view }: SyncItem, isRunning: boolean, signal: AbortSignal) {
    const { beforeSaveCommand } = this.#options;
    if (beforeSaveCommand !== null) {
      try {
        await this.#runCommand(
          '--before-save',
          beforeSaveCommand,
          view.folder,
          limits.keptCommandMs,
          signal,
        );
      } catch (error) {
        // Once the program has stopped, the command may fail because it has no server to connect
        // to. The program's own files can be saved instead, unless `--exclude` omits some.
        if (isRunning || (directorySpec?.excludedPaths?.length ?? 0) > 0) throw error;
        this.#log(`${describeError(error)}; "${view.folder}" is saved as the program left it`);
      }
    }
    if (!isRunning || beforeSaveCommand !== null) return null;
    const mark = this.#runDirectory.processMarker();
    const shell = findWrapperShell(mark);
    return () => findProgramProcesses(mark, shell);
  }

  /**
   * Runs `--before-save` ahead of the first save, which would otherwise lack the command's dump of
   * the excluded files.
   */
  async #beforeFirstSave(item: SyncItem, signal: AbortSignal): Promise<void> {
    if (!item.directorySpec?.excludedPaths?.length) return;
    // The command may need the program, so its failure must not prevent the start.
    await this.#beforeSave(item, false, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#log(
        `${describeError(error)}; the first save of "${item.view.folder}" lacks its result`,
      );
    });
  }

  #runCommand(
    optionName: string,
    line: string,
    cwd: string,
    timeoutMs: number,
    signal: AbortSignal,
  ) {
    const env = { ...this.#options.env, ...this.#tenure?.env };
    return runCommand(this.#runDirectory, { optionName, line, cwd, env, timeoutMs }, signal);
  }

  #updateView(item: SyncItem, changes: Partial<KeptView>): void {
    item.view = { ...item.view, ...changes };
    writeKeptViews(
      this.#runDirectory,
      this.#items.map(({ view }) => view),
    );
  }
}

const toFailureView = (error: unknown): Partial<KeptView> => ({
  problem: describeError(error),
  question: error instanceof ChoiceNeeded ? error.question : null,
});

/**
 * Returns true if the error may be an outage of the backup store, and false if the store is
 * reachable but its data conflicts with the local directory.
 */
const mayBeUnavailable = (error: unknown): boolean =>
  !(error instanceof ChoiceNeeded) || error instanceof StoreEmpty;
