// Attributes the estimate of `treeUsage` to the files and directories of a subtree.
import { isExpiry, limits, must, noLease } from '../../base/index.ts';
import { commonPrefixLength, compileGlob, isBelow, type Path, rootPath } from '../paths/index.ts';
import { isEtcdFile } from './etcd/version.ts';
import { listMatches, type Scan } from './scans.ts';
import type { View } from './state.ts';
import { directoryAt, directoryUsage, listNewDirectories } from './storage/directories.ts';
import { fileLargePartBytes } from './storage/large-values.ts';
import { bodyLength } from './storage/stored.ts';
import { newestVersion } from './types.ts';
import { etcdKeyUsage, fileUsage, overheadBytes } from './usage.ts';
import type { FileMatch } from './views.ts';

export type UsageQuery = {
  readonly path: Path;
  /** Everything more than this many levels below `path` is added to its ancestor at that level. */
  readonly depth: number;
  /** The `next` of the previous page, or `null` for the first page. */
  readonly after: Path | null;
  readonly entriesMax: number;
  /** Returns true if the page should end as soon as it can. */
  readonly shouldEndPage: () => boolean;
};

type UsageEntry = {
  readonly path: Path;
  readonly isDirectory: boolean;
  files: number;
  valueBytes: number;
  bytes: number;
  /** The part of `bytes` that a node with a disk quota does not hold in memory. */
  diskOnlyBytes: number;
};

/** No byte is in two entries or pages, so a path's usage is the sum of all entries at and below it. */
export type UsagePage = { readonly entries: readonly UsageEntry[]; readonly next: Path | null };

/** Measuring a file costs about as much as this many steps of a listing. */
const stepsPerFile = 2;

/** Measures the readable files at and below `query.path`, in walk order. */
export function* scanUsage(view: View, query: UsageQuery): Scan<UsagePage> {
  const { path: top, after } = query;
  const tally = new UsageTally(view, query);
  const single = after === null ? view.files.get(top) : undefined;
  if (single !== undefined) {
    tally.add({ path: top, file: single }, null);
    return { entries: tally.entries, next: null };
  }
  const glob = must(compileGlob(top === rootPath ? '/**' : `${top}/**`), 'a path must be a glob');
  let previous = after;
  for (const step of listMatches(view, glob).stepsAfter(after)) {
    yield stepsPerFile;
    if (step === null || step.item === null) continue;
    tally.add(step.item, previous);
    // A page ends only at a readable file, so that `next` reveals no other path.
    previous = step.item.path;
    if (tally.isFull || query.shouldEndPage()) return { entries: tally.entries, next: previous };
  }
  return { entries: tally.entries, next: null };
}

/** Returns the usage of one file, without that of its directories. */
export function measureFile(
  { behaviourVersion = newestVersion }: View,
  { path, file }: FileMatch,
): Pick<UsageEntry, 'bytes' | 'diskOnlyBytes'> {
  let bytes = fileUsage(path, file);
  if (file.lease !== noLease && !isExpiry(file.lease)) bytes += overheadBytes.leasedFile;
  if (isEtcdFile(file)) bytes += etcdKeyUsage(behaviourVersion, file.key);
  return { bytes, diskOnlyBytes: fileLargePartBytes(path, bodyLength(file)) };
}

class UsageTally {
  readonly entries: UsageEntry[] = [];
  readonly #view: View;
  readonly #query: UsageQuery;
  #pathBytes = 0;

  constructor(view: View, query: UsageQuery) {
    this.#view = view;
    this.#query = query;
  }

  get isFull(): boolean {
    return this.entries.length >= this.#query.entriesMax || this.#pathBytes >= limits.batchBytesMax;
  }

  /** Adds a file, and those of its directories that do not contain the `previous` file. */
  add({ path, file }: FileMatch, previous: Path | null): void {
    const { path: top } = this.#query;
    if (previous === null && top === rootPath) this.#addDirectory(rootPath);
    const sharedEnd = path.lastIndexOf('/', commonPrefixLength(previous ?? rootPath, path) - 1);
    for (const directory of listNewDirectories(directoryAt(path, sharedEnd), path)) {
      if (directory === top || isBelow(directory, top)) this.#addDirectory(directory);
    }
    const entry = this.#getOrAddEntry(path, false);
    entry.files += 1;
    entry.valueBytes += bodyLength(file);
    const { bytes, diskOnlyBytes } = measureFile(this.#view, { path, file });
    entry.bytes += bytes;
    entry.diskOnlyBytes += diskOnlyBytes;
  }

  #addDirectory(path: Path): void {
    this.#getOrAddEntry(path, true).bytes += directoryUsage(path.length);
  }

  #getOrAddEntry(path: Path, isDirectory: boolean): UsageEntry {
    const shown = truncatePath(path, this.#query);
    const last = this.entries.at(-1);
    if (last?.path === shown) return last;
    const counts = { files: 0, valueBytes: 0, bytes: 0, diskOnlyBytes: 0 };
    const entry = { path: shown, isDirectory: isDirectory || shown !== path, ...counts };
    this.entries.push(entry);
    this.#pathBytes += shown.length;
    return entry;
  }
}

/** Returns `path`, or its ancestor `depth` levels below `top` if it lies deeper. */
function truncatePath(path: Path, { path: top, depth }: UsageQuery): Path {
  let end = top === rootPath ? 0 : top.length;
  for (let level = 0; level < depth && end !== -1; level++) end = path.indexOf('/', end + 1);
  return end === -1 ? path : directoryAt(path, end);
}
