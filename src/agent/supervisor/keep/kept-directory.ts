import { isDeepStrictEqual } from 'node:util';
import { assert, ClusterError, errorMessage, getErrorCode, limits } from '../../../base/index.ts';
import type { LoadResult } from '../../run-loop/index.ts';
import {
  ChoiceNeeded,
  isBehind,
  type LastRun,
  type OperatorAnswers,
} from '../../run-state/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { catchUp, latestAttempt, noAttempts, readAttempts, writeAttempts } from './attempts.ts';
import { DirectoryGuard } from './directory-guard.ts';
import { HolderClaims } from './holder-claims.ts';
import {
  describeLastClaim,
  hasLaterClaim,
  readLastClaim,
  readLatestState,
  readSaveCount,
  recordStarted,
} from './holders.ts';
import { readSaveManifest } from './load.ts';
import {
  addFormerStore,
  createMetadataDirectory,
  type DirectoryMark,
  readMark,
  swapContents,
  writeMark,
  writeMarkAsync,
} from './metadata.ts';
import { countMax, parseHolder, parseSaveNumber, saveName } from './names.ts';
import { listLongUnused, pruneSaves } from './prune.ts';
import { replaceContents } from './replace-contents.ts';
import { equalsSave } from './replaced.ts';
import { readSaveRecord, type SaveRecord, writeSaveRecord } from './save-record.ts';
import { type KeptLocation, type SaveRequest, saveDirectory } from './saver.ts';
import { selectSave } from './select-save.ts';
import {
  assertIdentity,
  assertNotReplaced,
  confirmStore,
  divergedText,
  inspectStore,
  useLocal,
} from './store-check.ts';
import { SaveVerifier } from './verify.ts';

type Holder = Omit<DirectoryMark, 'state'>;
type PrepareOptions = {
  /** Called if the directory has to be saved before the program starts. */
  readonly beforeSave?: () => Promise<void>;
  readonly isNewOption?: boolean;
  readonly last?: LastRun | null;
};
type SaveKind = Pick<SaveRequest, 'findProcesses' | 'isFinal' | 'log'>;
type SaveOptions = {
  readonly answers?: OperatorAnswers;
  readonly log?: (line: string) => void;
  readonly isFinal?: boolean;
  /** The fencing token of the lock, or 0 if the run has none. */
  readonly token?: number;
  readonly hasLock?: () => boolean;
};

/** A directory that follows its program from machine to machine through a store. */
export class KeptDirectory {
  readonly #location: KeptLocation;
  readonly #runName: string;
  readonly #verifier: SaveVerifier;
  readonly #claims: HolderClaims;
  /**
   * Identifies this machine as the directory's holder (current owner) in the backup store. `null`
   * until the directory is ready.
   */
  #ownHolderMark: Holder | null = null;
  #latestSave: SaveRecord | null = null;
  /** Set together with `#ownHolderMark`. */
  #guard: DirectoryGuard | null = null;
  /** True if the store has shown a save that the directory lacks. */
  #isBehind = false;
  #loaded: NonNullable<LoadResult['loaded']> | null = null;
  /** The holder number and store that `recordStart` will record as owning the directory. */
  #preparedHolder: {
    readonly mark: Holder;
    readonly isStarted: boolean;
    /** The holder in the directory's own mark at that time. */
    readonly storedHolder: number | undefined;
  } | null = null;
  #newestSaveAtLoad: string | null = null;
  /** Claims up to this number predate this start of the program, so their loads were abandoned. */
  #lastStaleClaim = 0;
  #isStoreConfirmed = false;
  #unreferencedObjects: ReadonlySet<string> = new Set();
  /** `null` until the first save. */
  #prunedAtMs: number | null = null;

  /** `before` is the instance that this one replaces in this process. */
  constructor(location: KeptLocation, runName: string, before: KeptDirectory | null = null) {
    this.#location = location;
    this.#runName = runName;
    this.#verifier = new SaveVerifier(location, location.root);
    this.#claims = new HolderClaims(location.store, before === null ? null : before.#claims);
  }

  /** The save that the last `prepare` has loaded, or `null` if it kept the contents. */
  get loaded(): NonNullable<LoadResult['loaded']> | null {
    return this.#loaded;
  }

  /** The highest holder number that this process has or has claimed, or 0. */
  get holder(): number {
    return Math.max(this.#ownHolderMark?.holder ?? 0, this.#claims.pendingHolder);
  }

  get storeId(): string {
    return this.#ownHolderMark?.store ?? '';
  }

  /** Brings the directory up to date. Safe to retry after a failure or a crash at any point. */
  async prepare(
    signal: AbortSignal,
    lastRanElsewhere: boolean,
    answers: OperatorAnswers = {},
    { beforeSave, isNewOption = false, last = null }: PrepareOptions = {},
  ): Promise<string | null> {
    this.#loaded = null;
    this.#newestSaveAtLoad = null;
    const { boot, root, store } = this.#location;
    createMetadataDirectory(root);
    const stored = this.#readMarkAndFinishSwap();
    const mark =
      stored?.state === 'held' ? await catchUp(store, stored, readAttempts(root, stored)) : stored;
    const state = await inspectStore(this.#location, this.#runName, {
      mark,
      lastRanElsewhere,
      isNewOption,
      last,
      answers,
    });
    const { baseSave, id, matchesLocalMetadata, latestHolder } = state;
    const isNewest = mark !== null && state.isNewest;
    this.#isStoreConfirmed = true;
    if (isNewest && !(await hasLaterClaim(store, latestHolder))) {
      this.#setPrepared(mark, true);
      return null;
    }
    const own = mark?.store === id ? mark : null;
    // A store that was rolled back would otherwise repeat numbers that machines still have.
    const lastSave = last?.saves[id];
    const used = Math.max(latestHolder, own?.holder ?? 0, lastSave ? parseHolder(lastSave) : 0);
    if (isNewest || baseSave === null) {
      if (own === null && mark?.state === 'held') {
        addFormerStore(root, mark.store);
        writeMark(root, { ...mark, state: 'left' });
      }
      // Claim a new holder number. Another machine may have claimed one since the old number and
      // may still start, which would invalidate saves made under the old number.
      const next = { store: id, holder: await this.#claimHolder(baseSave, used), boot };
      if (isNewest) this.#latestSave ??= readSaveRecord(root);
      await beforeSave?.();
      // Save now, or the next machine would start with no data or with older data.
      const guard = new DirectoryGuard(root, own ? readAttempts(root, own) : noAttempts(id));
      await this.#save(next, guard, { findProcesses: null });
      if (isNewest) writeMark(root, { ...mark, state: 'renewing' });
      this.#setPrepared(next, false);
      if (isNewest) return null;
      return latestHolder === 0
        ? `${store.name} was empty, so "${root}" starts with its current contents`
        : `"${root}" is now the newest save in ${store.name}`;
    }
    const selected = await selectSave(this.#location, baseSave, answers);
    if (mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
    const holder = await this.#claimHolder(selected.name, used);
    const next = { store: id, holder, address: store.name, boot };
    // An interrupted load may have left contents that are newer than everything in the store.
    const isAhead = mark?.state === 'left' && mark.holder > latestHolder;
    const previous = matchesLocalMetadata && !isAhead ? mark : null;
    const marks = { mark: next, previous };
    this.#latestSave = null;
    const { line, record } = await replaceContents(this.#location, selected, marks, signal);
    this.#latestSave = record;
    await this.#verifier.markVerified();
    this.#setPrepared(next, false);
    this.#newestSaveAtLoad = baseSave;
    const { isFinal = null, savedAt } = selected.manifest;
    this.#loaded = {
      save: { store: id, name: selected.name },
      savedAtMs: Date.parse(savedAt) || null,
      // The program may have run since: it has made an inconsistent save, or a later holder none.
      isFinal: isFinal && selected.name === baseSave && parseHolder(baseSave) === latestHolder,
    };
    return line;
  }

  /** Returns a save that another machine has made since `prepare` began a load, or `null`. */
  async findNewerSave(): Promise<{ readonly isConsistent: boolean } | null> {
    if (this.#newestSaveAtLoad === null) return null;
    const { save } = await readLatestState(this.#location.store);
    if (save === null || save === this.#newestSaveAtLoad) return null;
    return readSaveManifest(this.#location, save);
  }

  async recordStart(): Promise<void> {
    assert(this.#preparedHolder !== null, 'a directory must be prepared before its program starts');
    const { root, store } = this.#location;
    const { isStarted, mark, storedHolder } = this.#preparedHolder;
    this.#claims.settle();
    if (!isStarted) await recordStarted(store, mark.holder);
    const attempts = readAttempts(root, mark);
    const counts = { [mark.holder]: attempts.counts[mark.holder] ?? 0 };
    await writeAttempts(root, { ...attempts, counts });
    const held = { ...mark, address: store.name, state: 'held' } as const;
    const stored = readMark(root);
    if (stored?.holder !== storedHolder) {
      throw new Error(`"${root}" was emptied, unmounted or replaced just before the start`);
    }
    // A restart must also work on a full disk.
    if (!isStarted || stored?.state !== 'held') writeMark(root, held);
    else if (!isDeepStrictEqual(stored, held)) await this.#updateMark(held);
    this.#setPrepared(mark, true);
    this.tryResume();
  }

  /** Continues with the local contents. Returns false if they do not belong to a holder. */
  tryResume(): boolean {
    const { root } = this.#location;
    const mark = this.#readMarkAndFinishSwap();
    if (mark?.state !== 'held') return false;
    this.#ownHolderMark = mark;
    this.#guard = new DirectoryGuard(root, readAttempts(root, mark));
    this.#latestSave ??= readSaveRecord(root);
    return true;
  }

  async markUnchecked(): Promise<void> {
    await this.#guard?.record({ isUnchecked: true });
  }

  /** Returns false if the contents are known not to be the latest. */
  isIntact(): boolean {
    return this.#guard !== null && this.#guard.check() !== 'replaced' && !this.#isBehind;
  }

  /** Returns the name of the latest save if the contents equal it, without using the store. */
  async findEqualSave(): Promise<string | null> {
    const saved = this.#latestSave;
    if (this.#guard === null || !saved?.isConsistent || saved.isContested) return null;
    if (this.#verifier.damagedObjects.size > 0) return null;
    // An attempt that seemed to fail may have left other contents in the store.
    const { count, holder } = latestAttempt(this.#guard.attempts);
    if (count > 0 && saveName(holder, count) !== saved.name) return null;
    return (await equalsSave(this.#location, saved)) && this.isIntact() ? saved.name : null;
  }

  /**
   * @param findProcesses finds the program's processes; `null` if it is not running or a command has
   * prepared the directory.
   */
  async save(
    findProcesses: (() => readonly ProcessInfo[]) | null,
    options: SaveOptions = {},
  ): Promise<SaveRecord> {
    const { answers = {}, isFinal = false, log } = options;
    const { boot, root, store } = this.#location;
    const own = this.#ownHolderMark;
    if (own === null || this.#guard === null) {
      throw new ClusterError('ERR_STOPPED', `"${root}" is not ready yet`);
    }
    const isReplaced = await this.#checkDirectory(own, this.#guard, answers);
    const guard = this.#guard;
    let held = await catchUp(store, own, guard.attempts);
    const fresh = await confirmStore(this.#location, this.#runName, {
      mark: { ...held, state: 'held' },
      latestSave: this.#latestSave,
      wasConfirmed: this.#isStoreConfirmed,
      answers,
    });
    const isChosen = fresh !== null || (await this.#checkPosition(held, guard, options));
    // A disk image has the same holder number as its original, which may still be saving.
    const mayBeImage = held.boot !== boot;
    if (isChosen || mayBeImage) this.#assertLock(options);
    const request = { findProcesses, isFinal, log };
    const wasContested = this.#latestSave?.isContested;
    let saved: SaveRecord;
    // A directory that cannot record a new number would later take it for another machine's.
    if (isChosen || (mayBeImage && (await guard.record({})))) {
      const holder = await this.#claimHolder(null, held.holder);
      // While the lock is held, every later holder of the lock will claim a higher number.
      this.#assertLock(options);
      held = { ...held, store: fresh?.id ?? held.store, holder, address: store.name, boot };
      saved = await this.#saveAsNewHolder(held, guard, request);
    } else {
      if (!this.#isStoreConfirmed) this.#lastStaleClaim = await readLastClaim(store);
      this.#isStoreConfirmed = true;
      if (held !== own || held.address !== store.name) {
        guard.assertNotReplaced();
        await this.#updateMark({ ...held, address: store.name });
      }
      saved = await this.#save(held, guard, request);
    }
    if (isFinal) await this.#confirmFinalSave(held, saved, guard, options);
    if (saved.isContested) {
      await assertNotReplaced(this.#location, { ...held, state: 'held' });
      if (!wasContested)
        log?.(`another machine has started to load "${root}", and may miss further changes`);
    }
    if (isChosen || isReplaced) log?.(`"${root}" is now the newest save in ${store.name}`);
    await this.#prune(held.holder, saved, log);
    return saved;
  }

  /** Reads back a part of the latest save, if that is due. Returns the damaged objects it found. */
  async verify(signal: AbortSignal): Promise<readonly string[]> {
    return this.#latestSave === null
      ? []
      : this.#verifier.verifyNextObjects(this.#latestSave, signal);
  }

  #setPrepared(mark: Holder, isStarted: boolean): void {
    const storedHolder = readMark(this.#location.root)?.holder;
    this.#preparedHolder = { mark, isStarted, storedHolder };
  }

  #claimHolder(baseSave: string | null, used: number): Promise<number> {
    this.#lastStaleClaim = 0;
    return this.#claims.claim(baseSave, used);
  }

  #assertLock({ hasLock }: SaveOptions): void {
    if (hasLock?.() !== false) return;
    const message = `"${this.#location.root}" was not saved, because the lock was lost`;
    throw new ClusterError('ERR_SUPERSEDED', message);
  }

  /** Returns true if the operator has chosen to continue with a directory that was replaced. */
  async #checkDirectory(
    held: Holder,
    guard: DirectoryGuard,
    answers: OperatorAnswers,
  ): Promise<boolean> {
    const { root } = this.#location;
    const state = guard.check();
    if (state === 'intact') return false;
    if (state === 'replaced') {
      const message = `"${root}" was emptied, unmounted or replaced with an older copy; mount it again, or restart the program to load the latest save`;
      const id = `replaced ${root} ${held.holder}`;
      const options = [useLocal(this.#location)];
      new ChoiceNeeded(message, { id, options }).getChoiceOrThrow(answers);
    }
    await this.#updateMark(held);
    this.#guard = new DirectoryGuard(root, guard.attempts);
    await this.#guard.record({});
    return state === 'replaced';
  }

  /**
   * Returns true if the operator has chosen to save a directory that lacks the store's latest save.
   * Every save checks, because a machine can also return from a snapshot of its memory.
   */
  async #checkPosition(
    { holder }: Holder,
    guard: DirectoryGuard,
    { answers = {}, isFinal = false }: SaveOptions,
  ): Promise<boolean> {
    const { root, store } = this.#location;
    const { counts, isUnchecked } = guard.attempts;
    const stored = { holder, count: await readSaveCount(store, holder) };
    const own = latestAttempt(guard.attempts, holder);
    this.#isBehind = isBehind(own, stored);
    if (!this.#isBehind) {
      const count = own.count === countMax ? stored.count : own.count;
      if (isUnchecked || count !== own.count)
        await guard.record({ counts: { ...counts, [holder]: count }, isUnchecked: false });
      return false;
    }
    if (isFinal && !isUnchecked) {
      throw new ClusterError('ERR_SUPERSEDED', `${store.name} has a later save than "${root}"`);
    }
    // The program has run on this copy, so the next start must not replace it without a choice.
    if (!isUnchecked) await guard.record({ isUnchecked: true });
    const question = { id: `behind ${root} ${holder}`, options: [useLocal(this.#location)] };
    new ChoiceNeeded(divergedText(this.#location), question).getChoiceOrThrow(answers);
    return true;
  }

  /** @throws ERR_SUPERSEDED if another machine may have chosen its save before this one. */
  async #confirmFinalSave(
    held: Holder,
    saved: SaveRecord,
    guard: DirectoryGuard,
    { hasLock, token = 0 }: SaveOptions,
  ): Promise<void> {
    const { root, store } = this.#location;
    // Only the lock proves that the machine with a later claim will not start.
    if (token !== 0 && hasLock?.() === true) return;
    if (!(await hasLaterClaim(store, held.holder))) return;
    await this.#recordSave({ ...saved, isContested: true }, guard);
    await assertNotReplaced(this.#location, { ...held, state: 'held' });
    const message = `another machine (${await describeLastClaim(store)}) has started to load "${root}", and may start without the final save; check the data there, or, if that load was abandoned, start and stop the run here`;
    throw new ClusterError('ERR_SUPERSEDED', message);
  }

  async #saveAsNewHolder(
    next: Holder,
    guard: DirectoryGuard,
    request: SaveKind,
  ): Promise<SaveRecord> {
    const { store } = this.#location;
    const { holder } = next;
    const saved = await this.#save(next, guard, request);
    this.#claims.settle();
    await recordStarted(store, holder);
    // Another machine may have chosen its save before this one became visible.
    const isContested = await hasLaterClaim(store, holder);
    guard.assertNotReplaced();
    await this.#updateMark(next);
    const counts = { [holder]: parseSaveNumber(saved.name).count };
    await guard.record({ store: next.store, counts, isUnchecked: false });
    this.#isBehind = false;
    this.#isStoreConfirmed = true;
    return isContested ? this.#recordSave({ ...saved, isContested }, guard) : saved;
  }

  /** A full disk must not prevent a save. `catchUp` finds a holder number that was not written. */
  async #updateMark(mark: Holder): Promise<void> {
    this.#ownHolderMark = mark;
    try {
      await writeMarkAsync(this.#location.root, { ...mark, state: 'held' });
    } catch (error) {
      if (getErrorCode(error) !== 'ENOSPC') throw error;
    }
  }

  async #save(
    { holder, store: id }: Holder,
    guard: DirectoryGuard,
    request: SaveKind,
  ): Promise<SaveRecord> {
    const { store } = this.#location;
    const previousSave = this.#latestSave;
    const assertSameDirectory = guard.pin();
    // The directory stays with its earlier store until a save in the new one is visible.
    const isRecorded = guard.attempts.store === id;
    const count = isRecorded
      ? (guard.attempts.counts[holder] ?? 0)
      : await readSaveCount(store, holder);
    const saved = await saveDirectory(this.#location, {
      ...request,
      // The store may show another save than the last known one: an attempt that seemed to fail.
      isForced: previousSave?.name !== saveName(holder, count),
      previousSave,
      damagedObjects: this.#verifier.damagedObjects,
      assertIdentities: async () => {
        await assertIdentity(this.#location, this.#runName, id);
        assertSameDirectory();
      },
      nextSaveName: async () => {
        if (isRecorded) await guard.recordCount(holder, count + 1);
        return saveName(holder, count + 1);
      },
    }).catch(async (error: unknown) => {
      // The save with that name is another machine's, so the directory lacks it.
      if (isRecorded && getErrorCode(error) === 'ERR_SUPERSEDED')
        await guard.record({ counts: { ...guard.attempts.counts, [holder]: count } });
      throw error;
    });
    const lastClaim = Math.max(holder, this.#lastStaleClaim);
    const isContested =
      saved.name !== previousSave?.name && (await hasLaterClaim(store, lastClaim));
    if (saved.known !== previousSave?.known)
      return this.#recordSave(isContested ? { ...saved, isContested } : saved, guard);
    this.#latestSave = saved;
    return saved;
  }

  async #recordSave(saved: SaveRecord, guard: DirectoryGuard): Promise<SaveRecord> {
    this.#latestSave = saved;
    if (guard.check() !== 'replaced') await writeSaveRecord(this.#location.root, saved);
    return saved;
  }

  async #prune(holder: number, saved: SaveRecord, log: SaveOptions['log']): Promise<void> {
    if (this.#prunedAtMs === null) {
      this.#prunedAtMs = performance.now();
      // This may be the final save of a short run, which has succeeded.
      return this.#pruneEarlierRuns(holder, saved).catch((error: unknown) =>
        log?.(`cannot delete old saves: ${errorMessage(error)}`),
      );
    }
    if (performance.now() - this.#prunedAtMs <= limits.keptPruneMs) return;
    this.#prunedAtMs = performance.now();
    const before = this.#unreferencedObjects;
    this.#unreferencedObjects = await pruneSaves(this.#location, holder, saved, before);
  }

  async #pruneEarlierRuns(holder: number, saved: SaveRecord): Promise<void> {
    const unused = await listLongUnused(this.#location);
    if (unused.size > 0) await pruneSaves(this.#location, holder, saved, unused);
  }

  #readMarkAndFinishSwap(): DirectoryMark | null {
    const mark = readMark(this.#location.root);
    return mark && swapContents(this.#location.root, mark);
  }
}
