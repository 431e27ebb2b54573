import { assert, createPrng, type Prng } from '../../base/index.ts';
import type { DiskCounts, FileImage, PowerCutMode } from './image.ts';

export class SimDirectory {
  /** The entries as processes see them. */
  names = new Map<string, FileImage | SimDirectory>();
  /** The entries on disk. */
  readonly durable = new Map<string, FileImage | SimDirectory>();
}

export type EntryLocation = { readonly folder: SimDirectory; readonly name: string };

/** A change to directory entries, and the directories that must be synced to make it durable. */
type DirectoryChange = {
  readonly order: number;
  readonly node: FileImage | SimDirectory;
  /** `null` for a creation. */
  readonly from: EntryLocation | null;
  /** `null` for a removal. */
  readonly to: EntryLocation | null;
  readonly waiting: Set<SimDirectory>;
};

/**
 * The directory tree of a disk. Changes become durable one by one and in any order, except that
 * changes to the same name or file keep their order. A rename is atomic.
 */
export class DirectoryTree {
  #root = new SimDirectory();
  /** Oldest first. */
  #changes: DirectoryChange[] = [];
  #order = 0;

  get root(): SimDirectory {
    return this.#root;
  }

  find(path: string): FileImage | SimDirectory | null {
    let node: FileImage | SimDirectory = this.#root;
    if (path === '') return node;
    for (const name of path.split('/')) {
      if (!(node instanceof SimDirectory)) return null;
      const next = node.names.get(name);
      if (next === undefined) return null;
      node = next;
    }
    return node;
  }

  /**
   * Splits a path into its parent directory and name. Returns `null` if the parent does not exist.
   */
  place(path: string): EntryLocation | null {
    const slash = path.lastIndexOf('/');
    const folder = this.find(slash < 0 ? '' : path.slice(0, slash));
    return folder instanceof SimDirectory ? { folder, name: path.slice(slash + 1) } : null;
  }

  create(to: EntryLocation, node: FileImage): void {
    to.folder.names.set(to.name, node);
    this.#recordChange(node, null, to, [to.folder]);
  }

  rename(from: EntryLocation, to: EntryLocation): void {
    const node = from.folder.names.get(from.name);
    assert(node !== undefined, 'the source of a rename must exist');
    from.folder.names.delete(from.name);
    to.folder.names.set(to.name, node);
    this.#recordChange(node, from, to, [from.folder, to.folder]);
  }

  /** Removes a file, or a directory recursively. Stops after `entriesMax` entries. */
  remove(from: EntryLocation, entriesMax = Number.POSITIVE_INFINITY): void {
    let left = entriesMax;
    // Syncing the top-level parent makes the removal of all contents durable.
    const removeIn = (location: EntryLocation): void => {
      const node = location.folder.names.get(location.name);
      assert(node !== undefined, 'the entry to remove must exist');
      if (node instanceof SimDirectory)
        for (const name of [...node.names.keys()]) removeIn({ folder: node, name });
      if (left-- <= 0) return;
      location.folder.names.delete(location.name);
      this.#recordChange(node, location, null, [from.folder]);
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
      let next = folder.names.get(name);
      if (!(next instanceof SimDirectory)) {
        next = new SimDirectory();
        folder.names.set(name, next);
        folder.durable.set(name, next);
      }
      folder = next;
    }
  }

  /** A marker for all changes so far, to pass to `sync`. */
  get mark(): number {
    return this.#order;
  }

  /** Syncs the changes made in this directory before `mark`. */
  sync(folder: SimDirectory, mark: number): void {
    for (const { order, waiting } of this.#changes) if (order < mark) waiting.delete(folder);
    let done = 0;
    for (const change of this.#changes) {
      if (change.waiting.size > 0) break;
      apply(change);
      done++;
    }
    if (done > 0) this.#changes = this.#changes.slice(done);
  }

  powerCut(prng: Prng, mode: PowerCutMode, counts: DiskCounts): void {
    // Most file systems have a journal, so they lose only the most recent changes.
    const journal = mode === 'each for itself' && prng.below(3) === 0;
    const whole = journal ? prng.below(this.#changes.length + 1) : 0;
    const lost: DirectoryChange[] = [];
    for (const [i, change] of this.#changes.entries()) {
      const isKept =
        mode === 'all kept' || (mode !== 'all lost' && (journal ? i < whole : prng.below(2) === 0));
      const synced = change.waiting.size === 0;
      if (synced || (isKept && !lost.some((other) => conflicts(change, other)))) {
        apply(change);
        if (!synced) counts.namesKept++;
      } else {
        lost.push(change);
        counts.namesLost++;
      }
    }
    this.#changes = [];
    restore(this.#root);
  }

  /** Drops a durable directory entry. */
  lose({ folder, name }: EntryLocation): void {
    folder.names.delete(name);
    folder.durable.delete(name);
  }

  /** Returns true if the entry is on disk and refers to the same file there. */
  isDurable({ folder, name }: EntryLocation): boolean {
    const node = folder.durable.get(name);
    return node !== undefined && node === folder.names.get(name);
  }

  loseAll(): void {
    this.#root = new SimDirectory();
    this.#changes = [];
  }

  /**
   * Returns the tree as it would be after a power cut at this moment. Unsynced directory changes
   * are either all kept or all lost.
   */
  copy(prng: Prng, mode: PowerCutMode): SimDirectory {
    const keepsNames = mode === 'all kept' || (mode !== 'all lost' && prng.below(2) === 0);
    return copyDirectory(this.#root, keepsNames, (file) => file.copy(prng, mode));
  }

  /** Replaces the whole tree with a copy. */
  putBack(copy: SimDirectory): void {
    this.#root = copyDirectory(copy, true, (file) => file.copy(createPrng(0), 'all kept'));
    this.#changes = [];
  }

  #recordChange(
    node: FileImage | SimDirectory,
    from: EntryLocation | null,
    to: EntryLocation | null,
    waiting: readonly SimDirectory[],
  ): void {
    this.#changes.push({ order: this.#order++, node, from, to, waiting: new Set(waiting) });
  }
}

function apply({ node, from, to }: DirectoryChange): void {
  if (from !== null && from.folder.durable.get(from.name) === node)
    from.folder.durable.delete(from.name);
  if (to !== null) to.folder.durable.set(to.name, node);
}

const sameLocation = (a: EntryLocation | null, b: EntryLocation | null): boolean =>
  a !== null && b !== null && a.folder === b.folder && a.name === b.name;

/** Returns true if two changes touch the same name or file. */
const conflicts = (a: DirectoryChange, b: DirectoryChange): boolean =>
  a.node === b.node ||
  sameLocation(a.from, b.from) ||
  sameLocation(a.from, b.to) ||
  sameLocation(a.to, b.from) ||
  sameLocation(a.to, b.to);

/** Resets the visible entries to the durable ones. */
function restore(folder: SimDirectory): void {
  folder.names = new Map(folder.durable);
  for (const node of folder.names.values()) if (node instanceof SimDirectory) restore(node);
}

function copyDirectory(
  folder: SimDirectory,
  asProcessesSeeIt: boolean,
  copyFile: (file: FileImage) => FileImage,
): SimDirectory {
  const copy = new SimDirectory();
  for (const [name, node] of asProcessesSeeIt ? folder.names : folder.durable) {
    const own =
      node instanceof SimDirectory
        ? copyDirectory(node, asProcessesSeeIt, copyFile)
        : copyFile(node);
    copy.names.set(name, own);
    copy.durable.set(name, own);
  }
  return copy;
}

/** Calls `each` for every file, in the order in which the entries were created. */
export function eachFile(
  folder: SimDirectory,
  each: (path: string, file: FileImage, location: EntryLocation) => void,
  prefix = '',
): void {
  for (const [name, node] of folder.names) {
    if (node instanceof SimDirectory) eachFile(node, each, `${prefix}${name}/`);
    else each(prefix + name, node, { folder, name });
  }
}
