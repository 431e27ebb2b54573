import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, ClusterError, errorCodeOf, errorMessage, limits } from '../../../base/index.ts';
import { aborted } from '../../../io/async/index.ts';
import type { Turn } from '../cluster.ts';
import type { RunFolder } from '../folder.ts';
import { processesOf } from '../processes.ts';
import { shellOf } from '../program.ts';
import { ChoiceNeeded, clearAnswers, readAnswers } from './choices.ts';
import { runCommand } from './command.ts';
import { CommandedData } from './commanded-data.ts';
import { CopiedFolder } from './copied-folder.ts';
import type { Kept, LastStart } from './kept.ts';
import { KeptFolder } from './kept-folder.ts';
import type { Place } from './saver.ts';
import { StoreEmpty } from './store-check.ts';
import { changeText, choicesOf, type KeptView, keptViews, writeViews } from './views.ts';

/** `isCopy` is true for a directory that is only loaded and never saved. */
export type KeptPlace = Place & { readonly isCopy: boolean };

export type KeepPlan = {
  readonly places: readonly KeptPlace[];
  /** Shell commands that save and load the data instead of `places`, or `null`. */
  readonly commands: { readonly save: string; readonly load: string | null } | null;
  /** A shell command that prepares the directories for copying while the program runs. */
  readonly beforeSave: string | null;
  /** The working directory of `commands`, and the environment of all commands. */
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** `null` for a run that is local to this machine. */
  readonly lastStart: ((turn: Turn) => LastStart) | null;
};

type One = {
  readonly place: KeptPlace | null;
  kept: KeptFolder | CopiedFolder | CommandedData;
  view: KeptView;
};

/** How often a waiting supervisor checks for the operator's choice. */
const answerPollMs = 200;
/** The initial delay before retrying an unavailable store. */
const againMs = 1000;
const messageOf = (error: unknown): string => {
  if (errorCodeOf(error) === 'ENOSPC') {
    return 'the disk is full: a save needs space for the changed files, and a load for all files';
  }
  return errorMessage(error);
};

/**
 * Moves a program's data with it: loads the data before the program starts, and saves it
 * periodically and after it exits.
 */
export class Keeping {
  readonly #run: RunFolder;
  readonly #plan: KeepPlan;
  readonly #ones: readonly One[];
  /** Aborting this stops the saves. `null` while the data is not ready. */
  #saving: AbortController | null = null;
  /** The tenure for which the data was prepared, or `null` for a local run. */
  #turn: Turn | null = null;
  /** The current operation. Operations run one at a time. */
  #work: Promise<unknown> = Promise.resolve();
  #retries = 0;
  #isStuck = false;
  #log: (line: string) => void = () => undefined;

  constructor(run: RunFolder, plan: KeepPlan) {
    this.#run = run;
    this.#plan = plan;
    const views = keptViews(run);
    const viewOf = (folder: string, store: string): KeptView => {
      const before = views.find((one) => one.folder === folder && one.store === store);
      const none = { savedAt: null, isConsistent: true, problem: null };
      return { ...(before ?? none), folder, store, isCopy: false, question: null };
    };
    const { commands, cwd, places } = plan;
    this.#ones = places.map((place) => {
      const view = { ...viewOf(place.root, place.store.name), isCopy: place.isCopy };
      return { place, kept: this.#keptAt(place), view };
    });
    if (commands !== null) {
      const view = { ...viewOf(cwd, commands.save), isCommand: true };
      this.#ones = [...this.#ones, { place: null, kept: this.#keptAt(null), view }];
    }
  }

  /** True while the data cannot be prepared here. Another machine may have it. */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  #keptAt(place: KeptPlace | null, before: Kept | null = null): One['kept'] {
    if (place !== null) {
      if (place.isCopy) return new CopiedFolder(place);
      return new KeptFolder(place, this.#run.name, before instanceof KeptFolder ? before : null);
    }
    const { load = null, save = '' } = this.#plan.commands ?? {};
    const work = (option: string, line: string) => (signal: AbortSignal) =>
      this.#command(option, line, this.#plan.cwd, limits.keptTransferMs, signal);
    return new CommandedData(
      this.#run,
      load === null ? null : work('-load', load),
      work('-save', save),
    );
  }

  /** Resumes saving the data of a program that is already running. */
  resume(turn: Turn | null, note: (line: string) => void): void {
    this.#log = note;
    this.#take(turn);
    for (const one of this.#ones) {
      if (!one.kept.resume()) {
        this.#tell(one, {
          problem: `the program is running without this directory; use: doozer run -restart ${this.#run.name}`,
        });
      }
    }
    this.#begin();
  }

  /**
   * Prepares the data, and resolves with true when the program may start, or with false if `signal`
   * aborts first. With a `tenure`, other machines may have run the program before. Without one, the
   * local data counts as the latest while the store is unavailable.
   *
   * @throws ERR_BAD_ARGUMENT if retrying cannot help.
   */
  async prepare(
    turn: Turn | null,
    note: (line: string) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    this.#log = note;
    const isReady = this.#saving !== null && turn?.token === this.#turn?.token;
    this.#take(turn);
    if (isReady) return true;
    this.#saving?.abort();
    this.#saving = null;
    const work = this.#work.then(() => this.#makeReady(signal));
    this.#work = work.catch(() => undefined);
    try {
      // A stop must not wait for an unavailable store.
      await Promise.race([work, aborted(signal)]);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    this.#isStuck = false;
    if (signal.aborted) return false;
    this.#retries = 0;
    this.#begin();
    return true;
  }

  /**
   * Sets the tenure. Saving is aborted when it is over, because a command must not save after that.
   */
  #take(turn: Turn | null): void {
    this.#turn = turn;
    const end = () => this.#turn === turn && this.#saving?.abort();
    turn?.over.addEventListener('abort', end, { once: true });
  }

  /**
   * The start is recorded in the cluster only after all data is here, and before any store records
   * it. A machine whose record is still current therefore has the latest data, whatever state the
   * stores are in.
   */
  async #makeReady(signal: AbortSignal): Promise<void> {
    const cluster = this.#turn && (this.#plan.lastStart?.(this.#turn) ?? null);
    const all = this.#ones;
    for (const one of all) one.kept = this.#keptAt(one.place, one.kept);
    const insist = <T>(
      ones: readonly One[],
      work: () => Promise<T>,
      orElse?: (error: unknown) => boolean,
    ) => this.#insist(ones, work, signal, orElse);
    const last = (cluster && (await insist(all, cluster.read))) ?? null;
    const isHere = ({ kept }: One): boolean => last !== null && kept.bears(last);
    const isElsewhere = last !== null && !all.some(isHere);
    for (const one of all) {
      if (isHere(one) && one.kept.resume()) continue;
      const kept: Kept = one.kept;
      const beforeSave = () => this.#beforeFirstSave(one, signal);
      const done = await insist(
        [one],
        () => kept.prepare(signal, isElsewhere, readAnswers(this.#run), beforeSave),
        (error) => cluster === null && mayBeAway(error) && one.kept.resume(),
      );
      if (typeof done === 'string') this.#log(done);
    }
    const isNoted = cluster === null || all.every(isHere);
    const now = isNoted ? last : ((await insist(all, cluster.write)) ?? null);
    for (const one of all) await insist([one], () => one.kept.start(now));
    clearAnswers(this.#run);
  }

  /** Retries `work` until it succeeds or `orElse` returns true. */
  async #insist<T>(
    ones: readonly One[],
    work: () => Promise<T>,
    signal: AbortSignal,
    orElse: (error: unknown) => boolean = () => false,
  ): Promise<T | undefined> {
    let logged: string | null = null;
    for (;;) {
      signal.throwIfAborted();
      try {
        const done = await work();
        for (const one of ones) this.#tell(one, { problem: null, question: null });
        return done;
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof ClusterError && error.code === 'ERR_BAD_ARGUMENT') throw error;
        const problem = messageOf(error);
        const isDone = orElse(error);
        const what = ones.map(({ view }) => `"${view.folder}"`).join(', ');
        const next = isDone ? `starting with the local contents of ${what}` : `waiting for ${what}`;
        for (const one of ones) this.#tell(one, failureOf(error));
        if (problem !== logged || isDone) this.#report(`${problem}; ${next}`, ones[0]);
        logged = problem;
        if (isDone) return undefined;
      }
      const pauseMs = backoffMs(this.#retries, againMs, limits.keptPauseMsMax);
      this.#isStuck = !(await this.#wait(pauseMs, signal));
      this.#retries++;
    }
  }

  /** Waits for `ms`. Returns true early if the operator answers an open question. */
  async #wait(ms: number, signal: AbortSignal): Promise<boolean> {
    const ids = this.#ones.flatMap(({ view }) => view.question?.id ?? []);
    const stepMs = ids.length > 0 ? answerPollMs : ms;
    for (let leftMs = ms; leftMs > 0 && !signal.aborted; leftMs -= stepMs) {
      await sleep(stepMs, null, { signal }).catch(() => null);
      if (ids.some((id) => id in readAnswers(this.#run))) return true;
    }
    return false;
  }

  /** Logs a problem, followed by the commands that resolve it. */
  #report(line: string, one: One | undefined): void {
    this.#log(line);
    for (const { command, effect } of one ? choicesOf(this.#run.path, one.view) : []) {
      this.#log(`to ${effect}: ${command}`);
    }
  }

  /**
   * Runs the final save after the program has exited. Other machines may own the data until the
   * next `prepare`.
   */
  async leave(note: (line: string) => void, hurry: AbortSignal): Promise<void> {
    if (this.#saving === null) return;
    this.#saving.abort();
    const last = new AbortController();
    this.#saving = last;
    const timer = setTimeout(() => last.abort(), limits.keptLeaveMs);
    void aborted(hurry).then(() => last.abort());
    // Published first, so that `-stop` reports the loss if this process is killed during the save.
    const markUnfinished = () => {
      for (const one of this.#ones) {
        const { isCopy, problem } = one.view;
        if (!isCopy && problem === null)
          this.#tell(one, { problem: 'the final save has not finished' });
      }
    };
    markUnfinished();
    this.#work = this.#work.then(() => {
      // A periodic save that was still running may have cleared it.
      markUnfinished();
      return this.#saveAll(false, last.signal);
    });
    await Promise.race([this.#work, aborted(last.signal)]);
    if (last.signal.aborted) markUnfinished();
    clearTimeout(timer);
    this.#saving = null;
    for (const one of this.#ones) {
      const { folder, problem } = one.view;
      if (problem !== null) note(`the latest changes in "${folder}" were NOT SAVED: ${problem}`);
    }
  }

  #begin(): void {
    this.#saving = new AbortController();
    const { signal } = this.#saving;
    const saveOften = async () => {
      while (!signal.aborted) {
        this.#work = this.#saveAll(true, signal);
        await this.#work;
        await this.#wait(limits.keptEveryMs, signal);
      }
    };
    void saveOften();
  }

  async #saveAll(isRunning: boolean, signal: AbortSignal): Promise<void> {
    const answers = readAnswers(this.#run);
    for (const one of this.#ones) {
      const { kept, view: before } = one;
      if (signal.aborted) return;
      if (kept instanceof CopiedFolder) continue;
      const savedAt = new Date().toISOString();
      try {
        const { fallback, isConsistent } =
          kept instanceof KeptFolder
            ? await kept.save(await this.#beforeSave(one, isRunning, signal), {
                answers,
                log: this.#log,
              })
            : await this.#saveByCommand(kept, signal);
        const consistentAt = isConsistent ? savedAt : (fallback?.asOf ?? null);
        this.#tell(one, { savedAt, isConsistent, consistentAt, problem: null, question: null });
      } catch (error) {
        // A save that a stop interrupts is repeated as the final save.
        if (!(isRunning && signal.aborted)) this.#tell(one, failureOf(error));
      }
      if (!isRunning || signal.aborted) continue;
      const change = changeText(before, one.view);
      if (change !== null) this.#report(change, one);
      if (kept instanceof KeptFolder && one.view.problem === null)
        await this.#verify(one, kept, signal);
    }
    // A save that failed for another reason still needs its answer for the retry.
    if (this.#ones.every(({ view }) => view.problem === null)) clearAnswers(this.#run);
  }

  async #verify(one: One, kept: KeptFolder, signal: AbortSignal): Promise<void> {
    const { folder, store } = one.view;
    const problem = await kept.verify(signal).then(
      ([name]) => name && `"${name}" in ${store} is damaged; the next save uploads the data again`,
      (error: unknown) => `cannot verify the save of "${folder}": ${messageOf(error)}`,
    );
    if (!problem) return;
    this.#tell(one, { problem });
    this.#log(problem);
  }

  /**
   * Checks the lock first, because only doozer's own store can fence off the saves of a former
   * holder.
   */
  async #saveByCommand(kept: CommandedData, signal: AbortSignal) {
    if (this.#turn?.over.aborted === true) throw new Error('not saved: the lock was lost');
    await kept.save(signal);
    return { isConsistent: true, fallback: undefined };
  }

  /** Runs `-before-save`. Returns a function that finds the processes to pause, or `null` if none must pause. */
  async #beforeSave({ place, view }: One, isRunning: boolean, signal: AbortSignal) {
    const { beforeSave } = this.#plan;
    if (beforeSave !== null) {
      try {
        await this.#command('-before-save', beforeSave, view.folder, limits.keptCommandMs, signal);
      } catch (error) {
        // After a stop the command may have no server to talk to, and the files at rest are good
        // enough, unless they are excluded.
        if (isRunning || (place?.excluded?.length ?? 0) > 0) throw error;
        this.#log(`${messageOf(error)}; "${view.folder}" is saved as the program left it`);
      }
    }
    if (!isRunning || beforeSave !== null) return null;
    const mark = this.#run.mark();
    const shell = shellOf(mark);
    return () => processesOf(mark, shell);
  }

  /** Without the command's copy, the first save would lack the excluded data. */
  async #beforeFirstSave(one: One, signal: AbortSignal): Promise<void> {
    if (!one.place?.excluded?.length) return;
    // The command may need the program, so its failure must not prevent the start.
    await this.#beforeSave(one, false, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#log(`${messageOf(error)}; the first save of "${one.view.folder}" lacks its result`);
    });
  }

  #command(option: string, line: string, cwd: string, msMax: number, signal: AbortSignal) {
    const env = { ...this.#plan.env, ...this.#turn?.env };
    return runCommand(this.#run, { option, line, cwd, env, msMax }, signal);
  }

  #tell(one: One, news: Partial<KeptView>): void {
    one.view = { ...one.view, ...news };
    writeViews(
      this.#run,
      this.#ones.map(({ view }) => view),
    );
  }
}

const failureOf = (error: unknown): Partial<KeptView> => ({
  problem: messageOf(error),
  question: error instanceof ChoiceNeeded ? error.question : null,
});

/** Returns false if the store is reachable and its data conflicts with the folder's. */
const mayBeAway = (error: unknown): boolean =>
  !(error instanceof ChoiceNeeded) || error instanceof StoreEmpty;
