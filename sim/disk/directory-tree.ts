import { assert, createPrng, type Prng } from '../../src/base/index.ts';
import type { DiskCounts, FileImage, PowerCutMode } from './image.ts';

export class SimDirectory {
  /** The entries as processes see them. */
  visibleEntries = new Map<string, FileImage | SimDirectory>();
  /** The entries on disk. */
  readonly durableEntries = new Map<string, FileImage | SimDirectory>();
}

export type EntryLocation = { readonly directory: SimDirectory; readonly name: string };

/** A change to directory entries, and the directories that must be synced to make it durable. */
type DirectoryChange = {
  readonly sequenceNumber: number;
  readonly node: FileImage | SimDirectory;
  /** `null` for a creation. */
  readonly from: EntryLocation | null;
  /** `null` for a removal. */
  readonly to: EntryLocation | null;
  readonly unsyncedDirectories: Set<SimDirectory>;
};

/**
 * The directory tree of a disk. Changes become durable one by one and in any order, except that
 * changes to the same name or file keep their order. A rename is atomic.
 */
export class DirectoryTree {
  #root = new SimDirectory();
  /** Oldest first. */
  #unsyncedChanges: DirectoryChange[] = [];
  #sequenceNumber = 0;

  get root(): SimDirectory {
    return this.#root;
  }

  find(path: string): FileImage | SimDirectory | null {
    let node: FileImage | SimDirectory = this.#root;
    if (path === '') return node;
    for (const name of path.split('/')) {
      if (!(node instanceof SimDirectory)) return null;
      const next = node.visibleEntries.get(name);
      if (next === undefined) return null;
      node = next;
    }
    return node;
  }

  /**
   * Splits a path into its parent directory and name. Returns `null` if the parent does not exist.
   */
  locateEntry(path: string): EntryLocation | null {
    const slash = path.lastIndexOf('/');
    const directory = this.find(slash < 0 ? '' : path.slice(0, slash));
    return directory instanceof SimDirectory ? { directory, name: path.slice(slash + 1) } : null;
  }

  create(to: EntryLocation, node: FileImage): void {
    to.directory.visibleEntries.set(to.name, node);
    this.#recordChange(node, null, to, [to.directory]);
  }

  rename(from: EntryLocation, to: EntryLocation): void {
    const node = from.directory.visibleEntries.get(from.name);
    assert(node !== undefined, 'the source of a rename must exist');
    from.directory.visibleEntries.delete(from.name);
    to.directory.visibleEntries.set(to.name, node);
    this.#recordChange(node, from, to, [from.directory, to.directory]);
  }

  /** Removes a file, or a directory recursively. Stops after `entriesMax` entries. */
  remove(from: EntryLocation, entriesMax = Number.POSITIVE_INFINITY): void {
    let left = entriesMax;
    // Syncing the top-level parent makes the removal of all contents durable.
    const removeIn = (location: EntryLocation): void => {
      const node = location.directory.visibleEntries.get(location.name);
      assert(node !== undefined, 'the entry to remove must exist');
      if (node instanceof SimDirectory)
        for (const name of [...node.visibleEntries.keys()]) removeIn({ directory: node, name });
      if (left-- <= 0) return;
      location.directory.visibleEntries.delete(location.name);
      this.#recordChange(node, location, null, [from.directory]);
    };
    removeIn(from);
  }

  /**
   * Creates a directory and its parents. They are durable at once, as the `Disk` interface
   * promises.
   */
  makeDirectories(path: string): void {
    let folder = this.#root;
    for (const name of path.split('/')) {
      let next = folder.visibleEntries.get(name);
      if (!(next instanceof SimDirectory)) {
        next = new SimDirectory();
        folder.visibleEntries.set(name, next);
        folder.durableEntries.set(name, next);
      }
      folder = next;
    }
  }

  /** A marker for all changes so far, to pass to `sync`. */
  get nextChangeNumber(): number {
    return this.#sequenceNumber;
  }

  /** Syncs the changes made in this directory before `mark`. */
  sync(folder: SimDirectory, mark: number): void {
    for (const { sequenceNumber, unsyncedDirectories } of this.#unsyncedChanges)
      if (sequenceNumber < mark) unsyncedDirectories.delete(folder);
    let done = 0;
    for (const change of this.#unsyncedChanges) {
      if (change.unsyncedDirectories.size > 0) break;
      apply(change);
      done++;
    }
    if (done > 0) this.#unsyncedChanges = this.#unsyncedChanges.slice(done);
  }

  powerCut(prng: Prng, mode: PowerCutMode, counts: DiskCounts): void {
    // Most file systems have a journal, so they lose only the most recent changes.
    const journal = mode === 'each for itself' && prng.below(3) === 0;
    const whole = journal ? prng.below(this.#unsyncedChanges.length + 1) : 0;
    const { keptCount, lostCount } = this.powerCutKeeping(
      (i) =>
        mode === 'all kept' || (mode !== 'all lost' && (journal ? i < whole : prng.below(2) === 0)),
    );
    counts.namesKept += keptCount;
    counts.namesLost += lostCount;
  }

  /** Keeps each unsynced change that `isKept` selects, unless it depends on a lost one. */
  powerCutKeeping(isKept: (position: number) => boolean): { keptCount: number; lostCount: number } {
    const lost: DirectoryChange[] = [];
    let keptCount = 0;
    for (const [i, change] of this.#unsyncedChanges.entries()) {
      const survives = isKept(i) && !lost.some((other) => conflicts(change, other));
      const isSynced = change.unsyncedDirectories.size === 0;
      if (isSynced || survives) apply(change);
      else lost.push(change);
      if (survives && !isSynced) keptCount++;
    }
    this.#unsyncedChanges = [];
    restore(this.#root);
    return { keptCount, lostCount: lost.length };
  }

  /** Drops a durable directory entry. */
  loseEntry({ directory, name }: EntryLocation): void {
    directory.visibleEntries.delete(name);
    directory.durableEntries.delete(name);
  }

  /** Returns true if the entry is on disk and refers to the same file there. */
  isDurable({ directory, name }: EntryLocation): boolean {
    const node = directory.durableEntries.get(name);
    return node !== undefined && node === directory.visibleEntries.get(name);
  }

  loseAll(): void {
    this.#root = new SimDirectory();
    this.#unsyncedChanges = [];
  }

  /**
   * Returns the tree as it would be after a power cut at this moment. Unsynced directory changes
   * are either all kept or all lost.
   */
  copyAfterPowerCut(prng: Prng, mode: PowerCutMode): SimDirectory {
    const keepsNames = mode === 'all kept' || (mode !== 'all lost' && prng.below(2) === 0);
    const list = keepsNames ? listVisible : (folder: SimDirectory) => this.#listSynced(folder);
    return copyDirectory(this.#root, list, (file) => file.copyAfterPowerCut(prng, mode));
  }

  /** Replaces the whole tree with a copy. */
  restoreCopy(copy: SimDirectory): void {
    this.#root = copyDirectory(copy, listVisible, (file) =>
      file.copyAfterPowerCut(createPrng(0), 'all kept'),
    );
    this.#unsyncedChanges = [];
  }

  /** Includes the synced changes that are queued behind an unsynced one. */
  #listSynced(folder: SimDirectory): Entries {
    const entries = new Map(folder.durableEntries);
    for (const { from, node, to, unsyncedDirectories } of this.#unsyncedChanges) {
      if (unsyncedDirectories.size > 0) continue;
      if (from?.directory === folder && entries.get(from.name) === node) entries.delete(from.name);
      if (to?.directory === folder) entries.set(to.name, node);
    }
    return entries;
  }

  #recordChange(
    node: FileImage | SimDirectory,
    from: EntryLocation | null,
    to: EntryLocation | null,
    waiting: readonly SimDirectory[],
  ): void {
    this.#unsyncedChanges.push({
      sequenceNumber: this.#sequenceNumber++,
      node,
      from,
      to,
      unsyncedDirectories: new Set(waiting),
    });
  }
}

function apply({ node, from, to }: DirectoryChange): void {
  if (from !== null && from.directory.durableEntries.get(from.name) === node)
    from.directory.durableEntries.delete(from.name);
  if (to !== null) to.directory.durableEntries.set(to.name, node);
}

const sameLocation = (a: EntryLocation | null, b: EntryLocation | null): boolean =>
  a !== null && b !== null && a.directory === b.directory && a.name === b.name;

/** Returns true if two changes touch the same name or file. */
const conflicts = (a: DirectoryChange, b: DirectoryChange): boolean =>
  a.node === b.node ||
  sameLocation(a.from, b.from) ||
  sameLocation(a.from, b.to) ||
  sameLocation(a.to, b.from) ||
  sameLocation(a.to, b.to);

/** Resets the visible entries to the durable ones. */
function restore(folder: SimDirectory): void {
  folder.visibleEntries = new Map(folder.durableEntries);
  for (const node of folder.visibleEntries.values())
    if (node instanceof SimDirectory) restore(node);
}

type Entries = ReadonlyMap<string, FileImage | SimDirectory>;

const listVisible = (folder: SimDirectory): Entries => folder.visibleEntries;

function copyDirectory(
  folder: SimDirectory,
  list: (folder: SimDirectory) => Entries,
  copyFile: (file: FileImage) => FileImage,
): SimDirectory {
  const copy = new SimDirectory();
  for (const [name, node] of list(folder)) {
    const own = node instanceof SimDirectory ? copyDirectory(node, list, copyFile) : copyFile(node);
    copy.visibleEntries.set(name, own);
    copy.durableEntries.set(name, own);
  }
  return copy;
}

/** Calls `each` for every file, in the order in which the entries were created. */
export function forEachFile(
  directory: SimDirectory,
  each: (path: string, file: FileImage, location: EntryLocation) => void,
  prefix = '',
): void {
  for (const [name, node] of directory.visibleEntries) {
    if (node instanceof SimDirectory) forEachFile(node, each, `${prefix}${name}/`);
    else each(prefix + name, node, { directory, name });
  }
}
