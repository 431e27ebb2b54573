import { assert, type Prng, prng } from '../../base/index.ts';
import type { DiskCounts, FileImage, Mood } from './image.ts';

export class Folder {
  /** The entries as processes see them. */
  names = new Map<string, FileImage | Folder>();
  /** The entries on disk. */
  readonly durable = new Map<string, FileImage | Folder>();
}

export type Place = { readonly folder: Folder; readonly name: string };

/** A change to directory entries, and the directories that must be synced to make it durable. */
type Change = {
  readonly order: number;
  readonly node: FileImage | Folder;
  /** `null` for a creation. */
  readonly from: Place | null;
  /** `null` for a removal. */
  readonly to: Place | null;
  readonly waiting: Set<Folder>;
};

/**
 * The directory tree of a disk. Changes become durable one by one and in any order, except that
 * changes to the same name or file keep their order. A rename is atomic.
 */
export class Names {
  #root = new Folder();
  /** Oldest first. */
  #changes: Change[] = [];
  #order = 0;

  get root(): Folder {
    return this.#root;
  }

  find(path: string): FileImage | Folder | null {
    let node: FileImage | Folder = this.#root;
    if (path === '') return node;
    for (const name of path.split('/')) {
      if (!(node instanceof Folder)) return null;
      const next = node.names.get(name);
      if (next === undefined) return null;
      node = next;
    }
    return node;
  }

  /**
   * Splits a path into its parent directory and name. Returns `null` if the parent does not exist.
   */
  place(path: string): Place | null {
    const slash = path.lastIndexOf('/');
    const folder = this.find(slash < 0 ? '' : path.slice(0, slash));
    return folder instanceof Folder ? { folder, name: path.slice(slash + 1) } : null;
  }

  create(to: Place, node: FileImage): void {
    to.folder.names.set(to.name, node);
    this.#note(node, null, to, [to.folder]);
  }

  rename(from: Place, to: Place): void {
    const node = from.folder.names.get(from.name);
    assert(node !== undefined, 'the source of a rename exists');
    from.folder.names.delete(from.name);
    to.folder.names.set(to.name, node);
    this.#note(node, from, to, [from.folder, to.folder]);
  }

  /** Removes a file, or a directory recursively. Stops after `entriesMax` entries. */
  remove(from: Place, most = Number.POSITIVE_INFINITY): void {
    let left = most;
    // Syncing the top-level parent makes the removal of all contents durable.
    const removeIn = (place: Place): void => {
      const node = place.folder.names.get(place.name);
      assert(node !== undefined, 'the entry to remove exists');
      if (node instanceof Folder)
        for (const name of [...node.names.keys()]) removeIn({ folder: node, name });
      if (left-- <= 0) return;
      place.folder.names.delete(place.name);
      this.#note(node, place, null, [from.folder]);
    };
    removeIn(from);
  }

  /**
   * Creates a directory and its parents. They are durable at once, as the `Disk` interface
   * promises.
   */
  makeFolders(path: string): void {
    let folder = this.#root;
    for (const name of path.split('/')) {
      let next = folder.names.get(name);
      if (!(next instanceof Folder)) {
        next = new Folder();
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
  sync(folder: Folder, mark: number): void {
    for (const { order, waiting } of this.#changes) if (order < mark) waiting.delete(folder);
    let done = 0;
    for (const change of this.#changes) {
      if (change.waiting.size > 0) break;
      apply(change);
      done++;
    }
    if (done > 0) this.#changes = this.#changes.slice(done);
  }

  powerCut(chance: Prng, mood: Mood, counts: DiskCounts): void {
    // Most file systems have a journal, so they lose only the most recent changes.
    const journal = mood === 'each for itself' && chance.below(3) === 0;
    const whole = journal ? chance.below(this.#changes.length + 1) : 0;
    const lost: Change[] = [];
    for (const [i, change] of this.#changes.entries()) {
      const wanted =
        mood === 'all kept' ||
        (mood !== 'all lost' && (journal ? i < whole : chance.below(2) === 0));
      const synced = change.waiting.size === 0;
      if (synced || (wanted && !lost.some((other) => meet(change, other)))) {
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
  lose({ folder, name }: Place): void {
    folder.names.delete(name);
    folder.durable.delete(name);
  }

  /** Returns true if the entry is on disk and refers to the same file there. */
  isDurable({ folder, name }: Place): boolean {
    const node = folder.durable.get(name);
    return node !== undefined && node === folder.names.get(name);
  }

  loseAll(): void {
    this.#root = new Folder();
    this.#changes = [];
  }

  /**
   * Returns the tree as it would be after a power cut at this moment. Unsynced directory changes
   * are either all kept or all lost.
   */
  copy(chance: Prng, mood: Mood): Folder {
    const keepsNames = mood === 'all kept' || (mood !== 'all lost' && chance.below(2) === 0);
    return copyOf(this.#root, keepsNames, (file) => file.copy(chance, mood));
  }

  /** Replaces the whole tree with a copy. */
  putBack(copy: Folder): void {
    this.#root = copyOf(copy, true, (file) => file.copy(prng(0), 'all kept'));
    this.#changes = [];
  }

  #note(
    node: FileImage | Folder,
    from: Place | null,
    to: Place | null,
    waiting: readonly Folder[],
  ): void {
    this.#changes.push({ order: this.#order++, node, from, to, waiting: new Set(waiting) });
  }
}

function apply({ node, from, to }: Change): void {
  if (from !== null && from.folder.durable.get(from.name) === node)
    from.folder.durable.delete(from.name);
  if (to !== null) to.folder.durable.set(to.name, node);
}

const samePlace = (a: Place | null, b: Place | null): boolean =>
  a !== null && b !== null && a.folder === b.folder && a.name === b.name;

/** Returns true if two changes touch the same name or file. */
const meet = (a: Change, b: Change): boolean =>
  a.node === b.node ||
  samePlace(a.from, b.from) ||
  samePlace(a.from, b.to) ||
  samePlace(a.to, b.from) ||
  samePlace(a.to, b.to);

/** Resets the visible entries to the durable ones. */
function restore(folder: Folder): void {
  folder.names = new Map(folder.durable);
  for (const node of folder.names.values()) if (node instanceof Folder) restore(node);
}

function copyOf(
  folder: Folder,
  asProcessesSeeIt: boolean,
  fileOf: (file: FileImage) => FileImage,
): Folder {
  const copy = new Folder();
  for (const [name, node] of asProcessesSeeIt ? folder.names : folder.durable) {
    const own = node instanceof Folder ? copyOf(node, asProcessesSeeIt, fileOf) : fileOf(node);
    copy.names.set(name, own);
    copy.durable.set(name, own);
  }
  return copy;
}

/** Calls `each` for every file, in the order in which the entries were created. */
export function eachFile(
  folder: Folder,
  each: (path: string, file: FileImage, place: Place) => void,
  prefix = '',
): void {
  for (const [name, node] of folder.names) {
    if (node instanceof Folder) eachFile(node, each, `${prefix}${name}/`);
    else each(prefix + name, node, { folder, name });
  }
}
