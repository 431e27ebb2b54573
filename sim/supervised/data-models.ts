// Stand-ins for a kept directory and for `--save` and `--load`. Each makes the same sequence of
// durable steps as the real one, and a process can die between any two.
import type {
  KeptData,
  LoadRequest,
  LoadResult,
  SaveRequest,
  SaveResult,
} from '../../src/agent/run-loop/index.ts';
import {
  type Choice,
  ChoiceNeeded,
  isBehind,
  type LastRun,
  type LocalCopy,
  type OperatorAnswers,
  type SaveNumber,
} from '../../src/agent/run-state/index.ts';
import { ClusterError } from '../../src/base/index.ts';
import { tornContents } from './contents.ts';
import type { Directory, Mark } from './disk.ts';
import { formatSaveName, type Save, type StoreModel } from './store-model.ts';

/** The effects that a process has on its directory and the store. */
export type DataEffects = {
  readonly boot: string;
  readonly store: StoreModel;
  /** True if `--keep` has the address of a store that does not exist. */
  readonly isMistyped: boolean;
  readonly nowMs: () => number;
  readonly directory: () => Directory;
  readonly write: (changes: Partial<Directory>) => Promise<void>;
  /** @throws if the disk is full. */
  readonly allocate: () => void;
  /** Runs `work` in the store after a delay. It may fail before or after that. */
  readonly call: <T>(work: () => T) => Promise<T>;
  /** Runs `work` after a transfer, unless the command is killed first. It may outlive this process. */
  readonly runCommand: (signal: AbortSignal, work: () => void) => Promise<void>;
  readonly writeFromCommand: (changes: Partial<Directory>) => void;
  readonly transfer: () => Promise<void>;
  readonly onLoadBegun: () => void;
  /** Notifies the checkers of a save that has reached the store. */
  readonly onStored: (save: Save) => void;
};

const view = { folder: 'data', isCopy: false };
const toSaveName = ({ id }: StoreModel, save: SaveNumber): SaveResult['save'] => ({
  store: id,
  name: formatSaveName(save),
});
const superseded = (message: string): ClusterError => new ClusterError('ERR_SUPERSEDED', message);

function ask(problem: string, choices: readonly Choice[], answers: OperatorAnswers): Choice {
  const options = choices.map((choice) => ({ choice, effect: choice }));
  return new ChoiceNeeded(problem, { id: problem, options }).getChoiceOrThrow(answers);
}

export class DirectoryModel implements KeptData {
  readonly view: KeptData['view'];
  readonly #effects: DataEffects;
  #held: Mark | null = null;
  #prepared: Mark | null = null;
  #preparedInode = 0;
  #loaded: Save | null = null;
  /** The save that this process has last made or loaded. */
  #latest: Save | null = null;
  #isBehind = false;
  /** The attempts that this process has seen on the disk. */
  #counts: Directory['counts'] = {};

  constructor(effects: DataEffects) {
    this.view = { ...view, store: effects.isMistyped ? 'mistyped' : effects.store.id };
    this.#effects = effects;
  }

  readCopy(): LocalCopy | null {
    const { mark, starts } = this.#effects.directory();
    if (mark?.state !== 'held') return null;
    return {
      starts,
      note: null,
      save: toSaveName(this.#effects.store, this.#attempted()),
    };
  }

  writeStarts(starts: readonly string[]): Promise<void> {
    return this.#effects.write({ starts });
  }

  isIntact(): boolean {
    return !this.#isReplaced() && !this.#isBehind;
  }

  readStoreIds(): Promise<readonly string[]> {
    return this.#effects.call(() => [this.#effects.store.id]);
  }

  async findEqualSave(): Promise<SaveResult['save'] | null> {
    const save = this.#latest;
    if (save?.contents !== this.#effects.directory().contents || !this.isIntact()) return null;
    const attempted = this.#attempted();
    const isLatest = attempted.count === 0 || formatSaveName(attempted) === formatSaveName(save);
    return isLatest ? toSaveName(this.#effects.store, save) : null;
  }

  async isBehindStore(): Promise<boolean> {
    const { call, directory, isMistyped, store } = this.#effects;
    if (isMistyped) return true;
    return call(() => {
      const stored = store.latestNumber;
      return (
        stored.holder >= (directory().mark?.holder ?? 0) &&
        isBehind(this.#attempted(stored.holder), stored)
      );
    });
  }

  resume(): boolean {
    const { counts, mark } = this.#effects.directory();
    this.#held = mark?.state === 'held' ? mark : null;
    this.#counts = counts;
    this.#isBehind = false;
    return this.#held !== null;
  }

  markUnchecked(): Promise<void> {
    return this.#effects.write({ isUnchecked: true });
  }

  async load({
    answers,
    isNewOption,
    last,
    ranElsewhere,
    signal,
  }: LoadRequest): Promise<LoadResult> {
    const { allocate, boot, call, directory, store, transfer, write } = this.#effects;
    this.#loaded = null;
    this.#effects.onLoadBegun();
    const { lastClaim, latest, latestNumber } = await call(() => ({
      lastClaim: store.lastClaim,
      latest: store.latest,
      latestNumber: store.latestNumber,
    }));
    if (latest === null && ranElsewhere) throw new Error('the store is empty');
    const { inode, mark: stored } = directory();
    this.#preparedInode = inode;
    const mark = stored?.state === 'held' ? this.#catchUp(stored) : stored;
    const own = mark?.holder === latestNumber.holder ? this.#attempted(mark.holder) : null;
    const isOutdated = own !== null && isBehind(own, latestNumber);
    const available = own !== null && !isOutdated ? own : latest;
    const isInConflict =
      (isNewOption === true && latest !== null && (own === null || isOutdated)) ||
      (mark?.state === 'held' && mark.holder > latestNumber.holder) ||
      (isOutdated && directory().isUnchecked) ||
      (available === null ? '' : formatSaveName(available)) < (last?.saves[store.id] ?? '');
    const choice = isInConflict ? ask('the store differs', ['local', 'store'], answers) : null;
    const isNewest = own !== null && !isOutdated && choice === null;
    if (mark !== null && isNewest && lastClaim === mark.holder) {
      this.#prepared = mark;
      return { line: null };
    }
    allocate();
    const used = Math.max(mark?.holder ?? 0, Number(last?.saves[store.id]?.split(/[/-]/)[1] ?? 0));
    if (isNewest || choice === 'local' || latest === null) {
      this.#prepared = { holder: await call(() => store.claim(null, used)), state: 'held', boot };
      await this.#upload(this.#prepared.holder, false);
      return { line: null };
    }
    if (mark?.state === 'held') await write({ mark: { ...mark, state: 'left' } });
    const holder = await call(() => store.claim(latest, used));
    await transfer();
    await call(() => signal.throwIfAborted());
    allocate();
    await write({ contents: latest.contents, mark: { holder, state: 'loaded', boot } });
    this.#prepared = { holder, state: 'held', boot };
    this.#loaded = latest;
    this.#latest = latest;
    const isFinal = latest.isFinal && latest.holder === latestNumber.holder;
    return {
      line: 'loaded',
      loaded: { save: toSaveName(store, latest), savedAtMs: latest.atMs, isFinal },
    };
  }

  async findNewerSave(): Promise<{ readonly isConsistent: boolean } | null> {
    const { call, store } = this.#effects;
    const isNewer = this.#loaded !== null && (await call(() => store.latest)) !== this.#loaded;
    return isNewer ? { isConsistent: true } : null;
  }

  async recordStart(): Promise<void> {
    const { call, directory, store, write } = this.#effects;
    if (this.#prepared === null) throw new Error('the directory was not prepared');
    const { holder } = this.#prepared;
    await call(() => store.start(holder));
    const count = directory().counts[holder];
    await write({
      counts: { [holder]: count ?? 0 },
      ...(count === undefined && { isUnchecked: false }),
    });
    if (directory().inode !== this.#preparedInode) throw new Error('the directory was replaced');
    await write({ mark: { ...this.#prepared, state: 'held' } });
    this.resume();
  }

  async save({ answers, hasLock, isFinal }: SaveRequest): Promise<SaveResult> {
    const { allocate, boot, call, directory, store, write } = this.#effects;
    if (this.#held === null) throw new Error('the directory is not ready');
    const isReplaced =
      this.#isReplaced() && ask('the directory was replaced', ['local'], answers) === 'local';
    const before = this.#held;
    let held = await call(() => this.#catchUp(before));
    if (await call(() => store.latestHolder > held.holder)) {
      if (directory().mark !== null) await write({ mark: { ...held, state: 'left' } });
      throw superseded('another machine has taken over');
    }
    await call(() => store.start(held.holder));
    const isChosen = isReplaced || (await this.#checkPosition(held.holder, isFinal, answers));
    // A running program's files are copied first.
    if (!isFinal) allocate();
    const isRenewed = isChosen || held.boot !== boot;
    if (isRenewed) {
      if (!hasLock()) throw superseded('the lock was lost');
      held = { holder: await call(() => store.claim(null, held.holder)), state: 'held', boot };
      if (!hasLock()) throw superseded('the lock was lost');
    }
    const save = await this.#upload(held.holder, isFinal);
    if (isRenewed) {
      await call(() => store.start(held.holder));
      this.#effects.onStored(save);
      await write({ mark: held, isUnchecked: false });
      this.#held = held;
      this.#isBehind = false;
    }
    if (await call(() => store.latestHolder > held.holder))
      throw superseded('another machine has taken over');
    if (isFinal && !hasLock() && (await call(() => store.lastClaim > held.holder)))
      throw superseded('another machine has started to load');
    return { save: toSaveName(store, save), isConsistent: true };
  }

  readonly verify = async (): Promise<null> => null;

  async #checkPosition(
    holder: number,
    isFinal: boolean,
    answers: OperatorAnswers,
  ): Promise<boolean> {
    const { call, directory, store, write } = this.#effects;
    const stored = { holder, count: await call(() => store.objects.saves[holder]?.count ?? 0) };
    this.#isBehind = isBehind(this.#attempted(holder), stored);
    if (!this.#isBehind) {
      if (directory().isUnchecked) await write({ isUnchecked: false });
      return false;
    }
    if (isFinal && !directory().isUnchecked) throw superseded('the store has a later save');
    if (!directory().isUnchecked) await write({ isUnchecked: true });
    return ask('the store has a later save', ['local'], answers) === 'local';
  }

  async #upload(holder: number, isFinal: boolean): Promise<Save> {
    const { call, directory, nowMs, onStored, store, transfer, write } = this.#effects;
    const { contents, inode } = directory();
    const atMs = nowMs();
    await transfer();
    if (directory().inode !== inode) throw new Error('the directory was replaced during the save');
    const counts = { ...directory().counts, [holder]: (directory().counts[holder] ?? 0) + 1 };
    await write({ counts });
    this.#counts = counts;
    const save = { holder, count: counts[holder] ?? 0, contents, isFinal, atMs };
    await call(() => {
      if (save.count <= (store.objects.saves[holder]?.count ?? 0))
        throw superseded('the name is taken');
      store.add(save);
      onStored(save);
    });
    this.#latest = save;
    return save;
  }

  #attempted(
    holderMax = Number.POSITIVE_INFINITY,
    { counts, mark }: Pick<Directory, 'counts' | 'mark'> = this.#effects.directory(),
  ) {
    const holders = [mark?.holder ?? 0, ...Object.keys(counts).map(Number)];
    const holder = Math.max(0, ...holders.filter((one) => one <= holderMax));
    return { holder, count: counts[holder] ?? 0 };
  }

  #catchUp(mark: Mark): Mark {
    const { directory, store } = this.#effects;
    const started = store.objects.started.filter((holder) => holder in directory().counts);
    return { ...mark, holder: Math.max(mark.holder, ...started) };
  }

  #isReplaced(): boolean {
    const seen = this.#attempted(undefined, { counts: this.#counts, mark: null });
    return this.#effects.directory().mark === null || isBehind(this.#attempted(), seen);
  }
}

export class CommandsModel implements KeptData {
  readonly view = { ...view, store: 'save', isCommand: true };
  readonly #effects: DataEffects;

  constructor(effects: DataEffects) {
    this.#effects = effects;
  }

  readCopy(): LocalCopy {
    const { counts, starts } = this.#effects.directory();
    const name = formatSaveName({ holder: 0, count: counts[0] ?? 0 });
    return { starts, note: null, save: { store: this.#effects.store.id, name } };
  }

  writeStarts(starts: readonly string[], last: LastRun | null): Promise<void> {
    const { directory, store, write } = this.#effects;
    const recorded = Number(last?.saves[store.id]?.split('-')[1] ?? 0);
    return write({ starts, counts: { 0: Math.max(directory().counts[0] ?? 0, recorded) } });
  }

  async load({ last, signal }: LoadRequest): Promise<LoadResult> {
    const { allocate, runCommand, store, write, writeFromCommand } = this.#effects;
    this.#effects.onLoadBegun();
    await write({ starts: [], counts: {} });
    await write({ contents: tornContents });
    allocate();
    await runCommand(signal, () =>
      writeFromCommand({ contents: store.latest?.contents ?? tornContents }),
    );
    return {
      line: 'loaded',
      loaded: { save: null, savedAtMs: last?.savedAtMs ?? null, isFinal: null },
    };
  }

  async save({ hasLock, isFinal, signal }: SaveRequest): Promise<SaveResult> {
    const { directory, nowMs, onStored, runCommand, store, write } = this.#effects;
    if (!hasLock()) throw new Error('the lock was lost');
    const { contents, counts } = directory();
    const save = { holder: 0, count: (counts[0] ?? 0) + 1, contents, isFinal, atMs: nowMs() };
    await runCommand(signal, () => {
      store.add(save);
      onStored(save);
    });
    await write({ counts: { 0: save.count } });
    return { save: toSaveName(store, save), isConsistent: true };
  }

  readonly isIntact = (): boolean => true;
  readonly resume = (): boolean => true;
  readonly readStoreIds = async (): Promise<readonly string[]> => [];
  readonly findEqualSave = async (): Promise<null> => null;
  readonly isBehindStore = async (): Promise<boolean> => false;
  readonly markUnchecked = async (): Promise<void> => undefined;
  readonly findNewerSave = async (): Promise<null> => null;
  readonly recordStart = async (): Promise<void> => undefined;
  readonly verify = async (): Promise<null> => null;
}
