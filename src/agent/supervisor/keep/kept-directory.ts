import { assert, ClusterError, limits } from '../../../base/index.ts';
import type { ProcessInfo } from '../processes.ts';
import type { OperatorAnswers } from './choices.ts';
import {
  claimHolder,
  hasLaterClaim,
  readBaseSave,
  readLastClaim,
  readLatestState,
  readSaveCount,
  recordStarted,
} from './holders.ts';
import type { KeptData } from './kept-data.ts';
import { loadSave, readSaveManifest, type SaveSource } from './load.ts';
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
import {
  holderName,
  holdersPrefix,
  packsPrefix,
  parseHolder,
  saveName,
  savesPrefix,
  startedPrefix,
} from './names.ts';
import { finalPermissions, permissionsWarning } from './permissions.ts';
import { classifyContents, prepareReplacedDirectory } from './replaced.ts';
import {
  readSaveRecord,
  referencedObjects,
  referencedPacks,
  type SaveRecord,
  writeSaveRecord,
} from './save-record.ts';
import { type KeptLocation, type SaveRequest, saveDirectory } from './saver.ts';
import { type SelectedSave, selectSave } from './select-save.ts';
import { assertIdentity, assertNotReplaced, confirmStore, inspectStore } from './store-check.ts';
import { SaveVerifier, unlessCorrupt } from './verify.ts';

type Holder = Omit<DirectoryMark, 'state'>;
type SaveOptions = { readonly answers?: OperatorAnswers; readonly log?: (line: string) => void };

/** A directory that follows its program from machine to machine through a store. */
export class KeptDirectory implements KeptData {
  readonly #location: KeptLocation;
  readonly #runName: string;
  readonly #verifier: SaveVerifier;
  /**
   * Identifies this machine as the directory's holder (current owner) in the backup store. `null`
   * until the directory is ready.
   */
  #ownHolderMark: Holder | null = null;
  #latestSave: SaveRecord | null = null;
  /**
   * The number of saves since this machine took over the directory, or `null` if it must be read
   * from the store.
   */
  #saveCountSinceTakeover: number | null = null;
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

  matchesStartRecord(note: string): boolean {
    const mark = readMark(this.#location.root);
    return mark?.state === 'held' && mark.note === note;
  }

  /** Brings the directory up to date. Safe to retry after a failure or a crash at any point. */
  async prepare(
    signal: AbortSignal,
    lastRanElsewhere: boolean,
    answers: OperatorAnswers = {},
    beforeSave?: () => Promise<void>,
  ): Promise<string | null> {
    this.#newestSaveAtLoad = null;
    const { root, store } = this.#location;
    createMetadataDirectory(root);
    const mark = this.#readMarkAndFinishSwap();
    const state = await inspectStore(this.#location, this.#runName, {
      mark,
      lastRanElsewhere,
      answers,
    });
    const { baseSave, id, matchesLocalMetadata, latestHolder } = state;
    const isNewest =
      mark !== null && matchesLocalMetadata && latestHolder > 0 && mark.holder === latestHolder;
    this.#isStoreConfirmed = true;
    if (isNewest && !(await hasLaterClaim(store, latestHolder))) {
      this.#preparedHolder = { mark, isStarted: true };
      return null;
    }
    if (isNewest || baseSave === null) {
      if (!isNewest && mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
      // Claim a new holder number. Another machine may have claimed one since the old number and
      // may still start, which would invalidate saves made under the old number.
      const next = { store: id, holder: await this.#claimHolder(baseSave, latestHolder) };
      if (isNewest) this.#latestSave ??= readSaveRecord(root);
      await beforeSave?.();
      // Save now, or the next machine would start with no data or with older data.
      await this.#save(next, { findProcesses: null, isForced: true });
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
    const next = { store: id, holder, address: store.name };
    // An interrupted load may have left contents that are newer than everything in the store.
    const isAhead = mark?.state === 'left' && mark.holder > latestHolder;
    const previous = matchesLocalMetadata && !isAhead ? mark : null;
    const line = await this.#load(selected, next, previous, signal);
    this.#preparedHolder = { mark: next, isStarted: false };
    this.#newestSaveAtLoad = baseSave;
    return line;
  }

  /** Returns a save that another machine has made since `prepare` began a load, or `null`. */
  async findNewerSave(): Promise<{ readonly isConsistent: boolean } | null> {
    if (this.#newestSaveAtLoad === null) return null;
    const { save } = await readLatestState(this.#location.store);
    if (save === null || save === this.#newestSaveAtLoad) return null;
    return readSaveManifest(this.#location, save);
  }

  async recordStart(note: string | null): Promise<void> {
    assert(this.#preparedHolder !== null, 'a directory must be prepared before its program starts');
    const { isStarted, mark } = this.#preparedHolder;
    // Clear the claim first: the write may take effect even if no response arrives.
    this.#pendingClaim = null;
    if (!isStarted) await recordStarted(this.#location.store, mark.holder);
    this.#becomeHolder({ ...mark, address: this.#location.store.name, note });
  }

  tryResume(): boolean {
    const mark = this.#readMarkAndFinishSwap();
    if (mark?.state !== 'held') return false;
    this.#becomeHolder(mark);
    return true;
  }

  /**
   * @param findProcesses finds the program's processes; `null` if it is not running or a command has
   * prepared the directory.
   */
  async save(
    findProcesses: (() => readonly ProcessInfo[]) | null,
    { answers = {}, log }: SaveOptions = {},
  ): Promise<SaveRecord> {
    const { root, store } = this.#location;
    const held = this.#ownHolderMark;
    if (held === null) throw new ClusterError('ERR_STOPPED', `"${root}" is not ready yet`);
    const fresh = await confirmStore(this.#location, this.#runName, {
      mark: { ...held, state: 'held' },
      latestSave: this.#latestSave,
      wasConfirmed: this.#isStoreConfirmed,
      answers,
    });
    if (fresh !== null) {
      const next = { store: fresh.id, holder: await this.#claimHolder(null, 0) };
      const saved = await this.#save(next, { findProcesses, isForced: true });
      this.#preparedHolder = { mark: next, isStarted: false };
      await this.recordStart(held.note ?? null);
      log?.(`"${root}" is now the newest save in ${store.name}`);
      return saved;
    }
    if (!this.#isStoreConfirmed) this.#lastStaleClaim = await readLastClaim(store);
    this.#isStoreConfirmed = true;
    if (held.address !== store.name) this.#becomeHolder({ ...held, address: store.name });
    const wasContested = this.#latestSave?.isContested;
    const saved = await this.#save(held, { findProcesses, log });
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
    this.#saveCountSinceTakeover = null;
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

  async #save(
    { holder, store: id }: Holder,
    request: Pick<SaveRequest, 'findProcesses' | 'isForced' | 'log'>,
  ): Promise<SaveRecord> {
    const previousSave = this.#latestSave;
    let saved = await saveDirectory(this.#location, {
      ...request,
      previousSave,
      damagedObjects: this.#verifier.damagedObjects,
      assertStoreIdentity: () => assertIdentity(this.#location, this.#runName, id),
      nextSaveName: async () => {
        // Read the count from the store, because a killed process may have made more saves than it
        // recorded locally.
        this.#saveCountSinceTakeover ??= await readSaveCount(this.#location.store, holder);
        this.#saveCountSinceTakeover += 1;
        return saveName(holder, this.#saveCountSinceTakeover);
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

  #becomeHolder(mark: Holder): void {
    const { root } = this.#location;
    writeMark(root, { ...mark, state: 'held' });
    this.#preparedHolder = { mark, isStarted: true };
    this.#ownHolderMark = mark;
    this.#latestSave ??= readSaveRecord(root);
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

/**
 * Removes objects that are unused now and were already unused at the previous call (`before`),
 * since another machine may be loading an older save. Returns the objects that are unused now.
 */
async function pruneSaves(
  source: SaveSource,
  holder: number,
  saved: SaveRecord,
  before: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const { store } = source;
  const needed = referencedObjects(saved);
  // Another machine that has claimed a later holder number may still load the save that its claim
  // refers to, so keep that save.
  for await (const { name } of store.list(holdersPrefix, holderName(holder))) {
    const from = await readBaseSave(store, name);
    // That machine starts from its local data, and may be uploading objects that no save references
    // yet, so delete nothing.
    if (from === null) return new Set();
    if (needed.has(from)) continue;
    needed.add(from);
    const list = await unlessCorrupt(readSaveManifest(source, from));
    for (const pack of referencedPacks(list?.entries ?? [])) needed.add(packsPrefix + pack);
  }
  const unreferenced = new Set<string>();
  for (const prefix of [savesPrefix, packsPrefix, holdersPrefix, startedPrefix]) {
    const isNumbered = prefix === holdersPrefix || prefix === startedPrefix;
    for await (const { name } of store.list(prefix)) {
      if (isNumbered ? parseHolder(name) < holder : !needed.has(name)) unreferenced.add(name);
    }
  }
  await store.remove([...unreferenced].filter((name) => before.has(name)));
  return unreferenced;
}
