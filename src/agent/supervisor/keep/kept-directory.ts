import { isDeepStrictEqual } from 'node:util';
import { assert, ClusterError, getErrorCode, limits } from '../../../base/index.ts';
import type { LoadResult } from '../../run-loop/index.ts';
import {
  ChoiceNeeded,
  isBehind,
  type LastRun,
  type OperatorAnswers,
} from '../../run-state/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { type Attempts, latestAttempt, readAttempts, writeAttempts } from './attempts.ts';
import { DirectoryGuard } from './directory-guard.ts';
import {
  claimHolder,
  hasLaterClaim,
  readLastClaim,
  readLatestState,
  readSaveCount,
  recordStarted,
} from './holders.ts';
import { loadSave, readSaveManifest } from './load.ts';
import {
  createMetadataDirectory,
  type DirectoryMark,
  findMountPoint,
  listContents,
  readMark,
  recreateEmpty,
  removeContents,
  removeTree,
  replacedDirectory,
  stagingDirectory,
  swapContents,
  writeMark,
} from './metadata.ts';
import { countMax, holderName, parseHolder, saveName, startedName } from './names.ts';
import { finalPermissions, permissionsWarning } from './permissions.ts';
import { pruneSaves } from './prune.ts';
import { classifyContents, prepareReplacedDirectory } from './replaced.ts';
import { readSaveRecord, type SaveRecord, writeSaveRecord } from './save-record.ts';
import { type KeptLocation, type SaveRequest, saveDirectory } from './saver.ts';
import { type SelectedSave, selectSave } from './select-save.ts';
import {
  assertIdentity,
  assertNotReplaced,
  confirmStore,
  divergedText,
  inspectStore,
  useLocal,
} from './store-check.ts';
import { objectExists, SaveVerifier } from './verify.ts';

type Holder = Omit<DirectoryMark, 'state'>;
type PrepareOptions = {
  /** Called if the directory has to be saved before the program starts. */
  readonly beforeSave?: () => Promise<void>;
  readonly last?: LastRun | null;
};
type SaveOptions = {
  readonly answers?: OperatorAnswers;
  readonly log?: (line: string) => void;
  readonly isFinal?: boolean;
  readonly hasLock?: () => boolean;
};

/** A directory that follows its program from machine to machine through a store. */
export class KeptDirectory {
  readonly #location: KeptLocation;
  readonly #runName: string;
  readonly #verifier: SaveVerifier;
  /**
   * Identifies this machine as the directory's holder (current owner) in the backup store. `null`
   * until the directory is ready.
   */
  #ownHolderMark: Holder | null = null;
  #latestSave: SaveRecord | null = null;
  /** Set together with `#ownHolderMark`. */
  #guard: DirectoryGuard | null = null;
  /** `unknown` until the store has been asked whether it has saves that the directory lacks. */
  #position: 'unknown' | 'latest' | 'behind' = 'unknown';
  #loaded: NonNullable<LoadResult['loaded']> | null = null;
  /**
   * A holder number that this machine has claimed in the backup store, but not yet marked as
   * started.
   */
  #pendingClaim: { readonly holder: number; readonly baseSave: string | null } | null = null;
  /** A holder number that this machine claimed and then abandoned. Its claim is deleted later. */
  #abandonedHolder: number | null;
  /** The holder number and store that `recordStart` will record as owning the directory. */
  #preparedHolder: { readonly mark: Holder; readonly isStarted: boolean } | null = null;
  #newestSaveAtLoad: string | null = null;
  /** Claims up to this number predate this start of the program, so their loads were abandoned. */
  #lastStaleClaim = 0;
  #isStoreConfirmed = false;
  #unreferencedObjects: ReadonlySet<string> = new Set();
  #prunedAtMs = performance.now();

  /** `before` is the instance that this one replaces in this process. */
  constructor(location: KeptLocation, runName: string, before: KeptDirectory | null = null) {
    this.#location = location;
    this.#runName = runName;
    this.#verifier = new SaveVerifier(location, location.root);
    this.#abandonedHolder = before && (before.#pendingClaim?.holder ?? before.#abandonedHolder);
  }

  /** The save that the last `prepare` has loaded, or `null` if it kept the contents. */
  get loaded(): NonNullable<LoadResult['loaded']> | null {
    return this.#loaded;
  }

  get storeId(): string {
    return this.#ownHolderMark?.store ?? '';
  }

  /** Brings the directory up to date. Safe to retry after a failure or a crash at any point. */
  async prepare(
    signal: AbortSignal,
    lastRanElsewhere: boolean,
    answers: OperatorAnswers = {},
    { beforeSave, last = null }: PrepareOptions = {},
  ): Promise<string | null> {
    this.#loaded = null;
    this.#newestSaveAtLoad = null;
    const { boot, root, store } = this.#location;
    createMetadataDirectory(root);
    const stored = this.#readMarkAndFinishSwap();
    const mark =
      stored?.state === 'held' ? await this.#catchUp(stored, readAttempts(root, stored)) : stored;
    const state = await inspectStore(this.#location, this.#runName, {
      mark,
      lastRanElsewhere,
      last,
      answers,
    });
    const { baseSave, id, matchesLocalMetadata, latestHolder } = state;
    const isNewest = mark !== null && state.isNewest;
    this.#isStoreConfirmed = true;
    if (isNewest && !(await hasLaterClaim(store, latestHolder))) {
      this.#preparedHolder = { mark, isStarted: true };
      return null;
    }
    if (isNewest || baseSave === null) {
      if (!isNewest && mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
      // Claim a new holder number. Another machine may have claimed one since the old number and
      // may still start, which would invalidate saves made under the old number.
      const next = { store: id, holder: await this.#claimHolder(baseSave, latestHolder), boot };
      if (isNewest) this.#latestSave ??= readSaveRecord(root);
      await beforeSave?.();
      // Save now, or the next machine would start with no data or with older data.
      const attempts = isNewest ? readAttempts(root, mark) : noAttempts(id);
      const guard = new DirectoryGuard(root, attempts);
      await this.#save(next, guard, { findProcesses: null, isForced: true });
      if (isNewest) writeMark(root, { ...mark, state: 'renewing' });
      this.#preparedHolder = { mark: next, isStarted: false };
      if (isNewest) return null;
      return latestHolder === 0
        ? `${store.name} was empty, so "${root}" starts with its current contents`
        : `"${root}" is now the newest save in ${store.name}`;
    }
    const selected = await selectSave(this.#location, baseSave, answers);
    if (mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
    const holder = await this.#claimHolder(selected.name, latestHolder);
    const next = { store: id, holder, address: store.name, boot };
    // An interrupted load may have left contents that are newer than everything in the store.
    const isAhead = mark?.state === 'left' && mark.holder > latestHolder;
    const previous = matchesLocalMetadata && !isAhead ? mark : null;
    const line = await this.#load(selected, next, previous, signal);
    this.#preparedHolder = { mark: next, isStarted: false };
    this.#newestSaveAtLoad = baseSave;
    const { isFinal = null, savedAt } = selected.manifest;
    this.#loaded = {
      save: { store: id, name: selected.name },
      savedAtMs: Date.parse(savedAt) || null,
      // A later holder has started from that save, and never saved.
      isFinal: isFinal && parseHolder(selected.name) === latestHolder,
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
    const { isStarted, mark } = this.#preparedHolder;
    // Clear the claim first: the write may take effect even if no response arrives.
    this.#pendingClaim = null;
    if (!isStarted) await recordStarted(store, mark.holder);
    const attempts = readAttempts(root, mark);
    const counts = { [mark.holder]: attempts.counts[mark.holder] ?? 0 };
    await writeAttempts(root, { ...attempts, counts });
    const held = { ...mark, address: store.name, state: 'held' } as const;
    // A restart must also work on a full disk.
    if (!isDeepStrictEqual(readMark(root), held)) writeMark(root, held);
    this.#preparedHolder = { mark, isStarted: true };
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
    return (
      this.#guard !== null && this.#guard.check() !== 'replaced' && this.#position !== 'behind'
    );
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
    const guard = this.#guard;
    if (this.#ownHolderMark === null || guard === null) {
      throw new ClusterError('ERR_STOPPED', `"${root}" is not ready yet`);
    }
    const isReplaced = await this.#checkDirectory(this.#ownHolderMark, guard, answers);
    const held = await this.#catchUp(this.#ownHolderMark, guard.attempts);
    const fresh = await confirmStore(this.#location, this.#runName, {
      mark: { ...held, state: 'held' },
      latestSave: this.#latestSave,
      wasConfirmed: this.#isStoreConfirmed,
      answers,
    });
    const isChosen =
      fresh !== null || isReplaced || (await this.#checkPosition(held, guard, options));
    // A disk image has the same holder number as its original, which may still be saving.
    if (isChosen || held.boot !== boot) {
      const attempts = fresh === null ? guard.attempts : noAttempts(fresh.id);
      const saved = await this.#saveAsNewHolder(held, attempts, findProcesses, options);
      if (isChosen) log?.(`"${root}" is now the newest save in ${store.name}`);
      return saved;
    }
    if (!this.#isStoreConfirmed) this.#lastStaleClaim = await readLastClaim(store);
    this.#isStoreConfirmed = true;
    if (held.address !== store.name) this.#updateMark({ ...held, address: store.name });
    const wasContested = this.#latestSave?.isContested;
    const saved = await this.#save(held, guard, { findProcesses, isFinal, log });
    if (saved.isContested) {
      await assertNotReplaced(this.#location, { ...held, state: 'held' });
      if (!wasContested)
        log?.(`another machine has started to load "${root}", and may miss further changes`);
    }
    if (performance.now() - this.#prunedAtMs > limits.keptPruneMs) {
      this.#prunedAtMs = performance.now();
      this.#unreferencedObjects = await pruneSaves(
        this.#location,
        held.holder,
        saved,
        this.#unreferencedObjects,
      );
    }
    return saved;
  }

  /** Reads back a part of the latest save, if that is due. Returns the damaged objects it found. */
  async verify(signal: AbortSignal): Promise<readonly string[]> {
    return this.#latestSave === null
      ? []
      : this.#verifier.verifyNextObjects(this.#latestSave, signal);
  }

  async #claimHolder(baseSave: string | null, started: number): Promise<number> {
    const { store } = this.#location;
    this.#lastStaleClaim = 0;
    if (
      this.#pendingClaim === null ||
      this.#pendingClaim.baseSave !== baseSave ||
      this.#pendingClaim.holder <= started
    ) {
      const unused = this.#pendingClaim?.holder ?? this.#abandonedHolder;
      this.#pendingClaim = { holder: await claimHolder(store, baseSave), baseSave };
      // Delete the abandoned claim from the store, or pruning would keep the save that it refers
      // to.
      if (unused !== null && unused !== this.#pendingClaim.holder) {
        await store.remove([holderName(unused)]).catch(() => undefined);
      }
    }
    return this.#pendingClaim.holder;
  }

  /** Returns true if the operator has chosen to save a directory that was replaced. */
  async #checkDirectory(
    held: Holder,
    guard: DirectoryGuard,
    answers: OperatorAnswers,
  ): Promise<boolean> {
    const { root } = this.#location;
    const state = guard.check();
    if (state === 'unmarked') {
      this.#updateMark(held);
      await guard.record({});
    }
    if (state !== 'replaced') return false;
    const message = `"${root}" was emptied, unmounted or replaced with an older copy; mount it again, or restart the program to load the latest save`;
    const question = { id: `replaced ${root} ${held.holder}`, options: [useLocal(this.#location)] };
    new ChoiceNeeded(message, question).getChoiceOrThrow(answers);
    return true;
  }

  /** Returns true if the operator has chosen to save a directory that lacks the store's latest save. */
  async #checkPosition(
    { holder }: Holder,
    guard: DirectoryGuard,
    { answers = {}, isFinal = false }: SaveOptions,
  ): Promise<boolean> {
    if (this.#position === 'latest') return false;
    const { root, store } = this.#location;
    const { counts, isUnchecked } = guard.attempts;
    const stored = { holder, count: await readSaveCount(store, holder) };
    const own = latestAttempt(guard.attempts, holder);
    this.#position = isBehind(own, stored) ? 'behind' : 'latest';
    if (this.#position === 'latest') {
      const count = own.count === countMax ? stored.count : own.count;
      await guard.record({ counts: { ...counts, [holder]: count }, isUnchecked: false });
      return false;
    }
    if (isFinal && !isUnchecked) {
      throw new ClusterError('ERR_SUPERSEDED', `${store.name} has a later save than "${root}"`);
    }
    const question = { id: `behind ${root} ${holder}`, options: [useLocal(this.#location)] };
    new ChoiceNeeded(divergedText(this.#location), question).getChoiceOrThrow(answers);
    return true;
  }

  /** Adopts a holder number that the store shows as started, although the mark was not updated. */
  async #catchUp<Mark extends Holder>(mark: Mark, attempts: Attempts): Promise<Mark> {
    const { holder } = latestAttempt(attempts);
    if (holder <= mark.holder) return mark;
    const isStarted = await objectExists(this.#location.store, startedName(holder));
    return isStarted ? { ...mark, holder } : mark;
  }

  async #saveAsNewHolder(
    held: Holder,
    attempts: Attempts,
    findProcesses: SaveRequest['findProcesses'],
    { hasLock = () => true, isFinal = false }: SaveOptions,
  ): Promise<SaveRecord> {
    const { boot, root, store } = this.#location;
    const holder = await this.#claimHolder(null, held.holder);
    // While the lock is held, every later holder of the lock will claim a higher number.
    if (!hasLock()) {
      throw new ClusterError(
        'ERR_SUPERSEDED',
        `"${root}" was not saved, because the lock was lost`,
      );
    }
    const next = { ...held, store: attempts.store, holder, address: store.name, boot };
    createMetadataDirectory(root);
    const isSame = attempts.store === held.store && this.#guard?.check() === 'intact';
    const guard = (isSame && this.#guard) || new DirectoryGuard(root, attempts);
    const own = attempts.counts[held.holder];
    await guard.record({ counts: own === undefined ? {} : { [held.holder]: own } });
    const saved = await this.#save(next, guard, { findProcesses, isFinal, isForced: true });
    this.#pendingClaim = null;
    await recordStarted(store, holder);
    this.#updateMark(next);
    await guard.record({ isUnchecked: false });
    this.#guard = guard;
    this.#position = 'latest';
    this.#isStoreConfirmed = true;
    return saved;
  }

  /** A full disk must not prevent a save. `#catchUp` finds a holder number that was not written. */
  #updateMark(mark: Holder): void {
    this.#ownHolderMark = mark;
    try {
      writeMark(this.#location.root, { ...mark, state: 'held' });
    } catch (error) {
      if (getErrorCode(error) !== 'ENOSPC') throw error;
    }
  }

  async #save(
    { holder, store: id }: Holder,
    guard: DirectoryGuard,
    request: Pick<SaveRequest, 'findProcesses' | 'isFinal' | 'isForced' | 'log'>,
  ): Promise<SaveRecord> {
    const previousSave = this.#latestSave;
    const wasIntact = guard.check() === 'intact';
    let saved = await saveDirectory(this.#location, {
      ...request,
      // A save under a number that never started is invisible.
      ...(previousSave !== null && parseHolder(previousSave.name) > holder && { isForced: true }),
      previousSave,
      damagedObjects: this.#verifier.damagedObjects,
      assertIdentities: async () => {
        await assertIdentity(this.#location, this.#runName, id);
        if (!wasIntact || guard.check() !== 'replaced') return;
        throw new Error(`"${this.#location.root}" was emptied or unmounted during the save`);
      },
      nextSaveName: async () => {
        const { counts } = guard.attempts;
        const count = (counts[holder] ?? 0) + 1;
        await guard.record({ counts: { ...counts, [holder]: count } });
        return saveName(holder, count);
      },
    });
    const lastClaim = Math.max(holder, this.#lastStaleClaim);
    if (saved.name !== previousSave?.name && (await hasLaterClaim(this.#location.store, lastClaim)))
      saved = { ...saved, isContested: true };
    this.#latestSave = saved;
    if (saved.known !== previousSave?.known) await writeSaveRecord(this.#location.root, saved);
    return saved;
  }

  #readMarkAndFinishSwap(): DirectoryMark | null {
    const mark = readMark(this.#location.root);
    return mark && swapContents(this.#location.root, mark);
  }

  /**
   * Replaces the directory's contents, and returns a line for the log. `previous` is their mark, or
   * `null` if they do not belong to this store.
   */
  async #load(
    { fallback, manifest, name, warning }: SelectedSave,
    mark: Holder,
    previous: DirectoryMark | null,
    signal: AbortSignal,
  ): Promise<string> {
    const { excludedPaths, root, store } = this.#location;
    const mount = findMountPoint(root);
    if (mount !== null) {
      const advice = 'mount it elsewhere and link to it';
      const message = `cannot replace "${root}" because "${mount}" is a mount point: ${advice}`;
      throw new ClusterError('ERR_BAD_ARGUMENT', message);
    }
    const directory = recreateEmpty(stagingDirectory(root));
    const known = await loadSave(this.#location, manifest, directory, signal).catch(
      (error: unknown) => {
        // Free the space again, in case the disk is too small.
        removeTree(directory);
        throw error;
      },
    );
    const kind =
      previous === null ? 'foreign' : await classifyContents(root, excludedPaths, previous);
    signal.throwIfAborted();
    const asOf = new Date().toISOString();
    this.#latestSave = {
      name,
      isConsistent: manifest.isConsistent,
      isFinal: manifest.isFinal,
      asOf,
      root: manifest.root,
      known,
      fallback,
    };
    await writeSaveRecord(root, this.#latestSave);
    this.#verifier.markVerified();
    signal.throwIfAborted();
    const permissions = finalPermissions(root, manifest);
    if (previous?.state === 'loaded' && kind === 'saved') removeContents(root);
    const isReplacing = listContents(root).length > 0;
    const olderNote = isReplacing ? prepareReplacedDirectory(root, kind) : '';
    swapContents(root, { ...mark, state: 'leaving', permissions });
    const unsavedNote = kind === 'unsaved' ? ', which have unsaved changes,' : '';
    const replacedNote = isReplacing
      ? `; its previous contents${unsavedNote} are in "${replacedDirectory(root)}"${olderNote}`
      : '';
    return `"${root}" was loaded from ${store.name}${replacedNote}${warning}${permissionsWarning(root, manifest)}`;
  }
}

const noAttempts = (store: string): Attempts => ({ store, counts: {}, isUnchecked: false });
