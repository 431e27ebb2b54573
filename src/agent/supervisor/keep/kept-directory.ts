import { assert, ClusterError, limits } from '../../../base/index.ts';
import type { ProcessInfo } from '../processes.ts';
import type { Answers } from './choices.ts';
import {
  claimHolder,
  hasLaterClaim,
  readBaseSave,
  readSaveCount,
  recordStarted,
} from './holders.ts';
import type { KeptData } from './kept-data.ts';
import { loadSave, readSaveList, type SaveSource } from './load.ts';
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
  syncDisk,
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
import {
  readSaveRecord,
  referencedObjects,
  referencedPacks,
  type SaveRecord,
  writeSaveRecord,
} from './save-record.ts';
import { type KeptLocation, type SaveRequest, save } from './saver.ts';
import { type SelectedSave, selectSave } from './select-save.ts';
import { assertIdentity, confirmStore, inspectStore } from './store-check.ts';
import { unlessCorrupt, Verifier } from './verify.ts';

type Holder = Omit<DirectoryMark, 'state'>;
type SaveOptions = { readonly answers?: Answers; readonly log?: (line: string) => void };

/** A directory that follows its program from machine to machine through a store. */
export class KeptDirectory implements KeptData {
  readonly #location: KeptLocation;
  readonly #run: string;
  readonly #verifier: Verifier;
  /**
   * Identifies this machine as the directory's holder (current owner) in the backup store. `null`
   * until the directory is ready.
   */
  #holder: Holder | null = null;
  #saved: SaveRecord | null = null;
  /**
   * The number of saves since this machine took over the directory, or `null` if it must be read
   * from the store.
   */
  #count: number | null = null;
  /**
   * A holder number that this machine has claimed in the backup store, but not yet marked as
   * started.
   */
  #claim: { readonly holder: number; readonly from: string | null } | null = null;
  /** A holder number that this machine claimed and then abandoned. Its claim is deleted later. */
  #unused: number | null;
  /** The holder number and store that `start` will record as owning the directory. */
  #next: { readonly mark: Holder; readonly isStarted: boolean } | null = null;
  #isConfirmed = false;
  #unreferenced: ReadonlySet<string> = new Set();
  #prunedAtMs = performance.now();

  /** `before` is the instance that this one replaces in this process. */
  constructor(location: KeptLocation, run: string, before: KeptDirectory | null = null) {
    this.#location = location;
    this.#run = run;
    this.#verifier = new Verifier(location, location.root);
    this.#unused = before && (before.#claim?.holder ?? before.#unused);
  }

  bears(note: string): boolean {
    const mark = readMark(this.#location.root);
    return mark?.state === 'held' && mark.note === note;
  }

  /** Brings the directory up to date. Safe to retry after a failure or a crash at any point. */
  async prepare(
    signal: AbortSignal,
    isElsewhere: boolean,
    answers: Answers = {},
    beforeSave?: () => Promise<void>,
  ): Promise<string | null> {
    const { root, store } = this.#location;
    createMetadataDirectory(root);
    const mark = this.#recoverMark();
    const state = await inspectStore(this.#location, this.#run, { mark, isElsewhere, answers });
    const { from, id, isOwn, started } = state;
    const isNewest = mark !== null && isOwn && started > 0 && mark.holder === started;
    this.#isConfirmed = true;
    if (isNewest && !(await hasLaterClaim(store, started))) {
      this.#next = { mark, isStarted: true };
      return null;
    }
    if (isNewest || from === null) {
      if (!isNewest && mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
      // Claim a new holder number. Another machine may have claimed one since the old number and
      // may still start, which would invalidate saves made under the old number.
      const next = { store: id, holder: await this.#claimHolder(from, started) };
      if (isNewest) this.#saved ??= readSaveRecord(root);
      await beforeSave?.();
      // Save now, or the next machine would start with no data or with older data.
      await this.#save(next, { processes: null, isForced: true });
      if (isNewest) writeMark(root, { ...mark, state: 'renewing' });
      this.#next = { mark: next, isStarted: false };
      if (isNewest) return null;
      return started === 0
        ? `${store.name} was empty, so "${root}" starts with its current contents`
        : `"${root}" is now the newest save in ${store.name}`;
    }
    const selected = await selectSave(this.#location, from, answers);
    if (mark?.state === 'held') writeMark(root, { ...mark, state: 'left' });
    const holder = await this.#claimHolder(selected.name, started);
    const next = { store: id, holder, address: store.name };
    const line = await this.#load(selected, next, isOwn && mark?.state === 'loaded', signal);
    this.#next = { mark: next, isStarted: false };
    return line;
  }

  async start(note: string | null): Promise<void> {
    assert(this.#next !== null, 'a directory must be prepared before its program starts');
    const { isStarted, mark } = this.#next;
    // Clear the claim first: the write may take effect even if no response arrives.
    this.#claim = null;
    if (!isStarted) await recordStarted(this.#location.store, mark.holder);
    this.#hold({ ...mark, address: this.#location.store.name, note });
  }

  resume(): boolean {
    const mark = this.#recoverMark();
    if (mark?.state !== 'held') return false;
    this.#hold(mark);
    return true;
  }

  /**
   * @param processes finds the program's processes; `null` if it is not running or a command has
   * prepared the directory.
   */
  async save(
    processes: (() => readonly ProcessInfo[]) | null,
    { answers = {}, log }: SaveOptions = {},
  ): Promise<SaveRecord> {
    const { root, store } = this.#location;
    const held = this.#holder;
    if (held === null) throw new ClusterError('ERR_STOPPED', `"${root}" is not ready yet`);
    const fresh = await confirmStore(this.#location, this.#run, {
      mark: { ...held, state: 'held' },
      saved: this.#saved,
      wasConfirmed: this.#isConfirmed,
      answers,
    });
    if (fresh !== null) {
      const next = { store: fresh.id, holder: await this.#claimHolder(null, 0) };
      const saved = await this.#save(next, { processes, isForced: true });
      this.#next = { mark: next, isStarted: false };
      await this.start(held.note ?? null);
      log?.(`"${root}" is now the newest save in ${store.name}`);
      return saved;
    }
    this.#isConfirmed = true;
    if (held.address !== store.name) this.#hold({ ...held, address: store.name });
    const saved = await this.#save(held, { processes, log });
    if (performance.now() - this.#prunedAtMs > limits.keptPruneMs) {
      this.#prunedAtMs = performance.now();
      this.#unreferenced = await pruneSaves(this.#location, held.holder, saved, this.#unreferenced);
    }
    return saved;
  }

  /** Reads back a part of the latest save, if that is due. Returns the damaged objects it found. */
  async verify(signal: AbortSignal): Promise<readonly string[]> {
    return this.#saved === null ? [] : this.#verifier.step(this.#saved, signal);
  }

  async #claimHolder(from: string | null, started: number): Promise<number> {
    const { store } = this.#location;
    this.#count = null;
    if (this.#claim === null || this.#claim.from !== from || this.#claim.holder <= started) {
      const unused = this.#claim?.holder ?? this.#unused;
      this.#claim = { holder: await claimHolder(store, from), from };
      // Delete the abandoned claim from the store, or pruning would keep the save that it refers
      // to.
      if (unused !== null && unused !== this.#claim.holder) {
        await store.remove([holderName(unused)]).catch(() => undefined);
      }
    }
    return this.#claim.holder;
  }

  async #save(
    { holder, store: id }: Holder,
    request: Pick<SaveRequest, 'processes' | 'isForced' | 'log'>,
  ): Promise<SaveRecord> {
    const last = this.#saved;
    const saved = await save(this.#location, {
      ...request,
      last,
      damaged: this.#verifier.damaged,
      checkStore: () => assertIdentity(this.#location, this.#run, id),
      nextName: async () => {
        // Read the count from the store, because a killed process may have made more saves than it
        // recorded locally.
        this.#count ??= await readSaveCount(this.#location.store, holder);
        this.#count += 1;
        return saveName(holder, this.#count);
      },
    });
    this.#saved = saved;
    if (saved.known !== last?.known) await writeSaveRecord(this.#location.root, saved);
    return saved;
  }

  #recoverMark(): DirectoryMark | null {
    const mark = readMark(this.#location.root);
    return mark && swapContents(this.#location.root, mark);
  }

  #hold(mark: Holder): void {
    const { root } = this.#location;
    writeMark(root, { ...mark, state: 'held' });
    this.#next = { mark, isStarted: true };
    this.#holder = mark;
    this.#saved ??= readSaveRecord(root);
  }

  /**
   * Replaces the directory's contents, and returns a line for the log. `isUnused` means that no
   * program has changed them.
   */
  async #load(
    { fallback, list, name, warning }: SelectedSave,
    mark: Holder,
    isUnused: boolean,
    signal: AbortSignal,
  ): Promise<string> {
    const { root, store } = this.#location;
    const mount = findMountPoint(root);
    if (mount !== null) {
      const advice = 'mount it elsewhere and link to it';
      const message = `cannot replace "${root}" because "${mount}" is a mount point: ${advice}`;
      throw new ClusterError('ERR_BAD_ARGUMENT', message);
    }
    const directory = recreateEmpty(stagingDirectory(root));
    const known = await loadSave(this.#location, list, directory, signal).catch(
      (error: unknown) => {
        // Free the space again, in case the disk is too small.
        removeTree(directory);
        throw error;
      },
    );
    await syncDisk(root);
    const asOf = new Date().toISOString();
    this.#saved = { name, isConsistent: list.isConsistent, asOf, root: list.root, known, fallback };
    await writeSaveRecord(root, this.#saved);
    this.#verifier.markVerified();
    signal.throwIfAborted();
    const permissions = finalPermissions(root, list);
    if (isUnused) removeContents(root);
    const isReplacing = listContents(root).length > 0;
    if (isReplacing) recreateEmpty(replacedDirectory(root));
    swapContents(root, { ...mark, state: 'leaving', permissions });
    const replacedNote = isReplacing
      ? `; its previous contents are in "${replacedDirectory(root)}"`
      : '';
    return `"${root}" was loaded from ${store.name}${replacedNote}${warning}${permissionsWarning(root, list)}`;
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
    const list = await unlessCorrupt(readSaveList(source, from));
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
