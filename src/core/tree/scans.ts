// Reads whose cost depends on the size of the tree. Each is a generator that yields every few steps,
// so that its caller decides when to let other work run.
import { must } from '../../base/index.ts';
import {
  comparePaths,
  endOfSubtree,
  type Glob,
  isIndexed,
  joinPath,
  type Path,
  rootPath,
} from '../paths/index.ts';
import type { CursorCache } from './cursors.ts';
import { findLiveFile } from './overdue.ts';
import type { View } from './state.ts';
import { bodyLength } from './storage/stored.ts';
import type { FileMatch, Stat } from './views.ts';

/** Yields the cost of the work since the last yield, where 1 is about one examined file, and returns the result. */
export type Scan<T> = Generator<number, T, undefined>;

/**
 * One step of a scan, which has now examined every path up to and including `after`. A `null` step
 * did work without advancing the position.
 */
type ScanStep<T> = { readonly lastExaminedPath: Path; readonly item: T | null } | null;

/** A yield passes through every enclosing generator, which costs about as much as a step. */
const stepsPerYield = 8;
/** For steps that only hand out prefetched files, without a lookup or a glob match. */
const prefetchedItemsPerYield = 64;

/** The items of a listing, in walk order. */
export type ListingSource<T> = {
  readonly view: View;
  /** Distinguishes the listings of one view. */
  readonly cacheKey: string;
  /** Iterates from just after `after`, or from the start if it is `null`. */
  readonly stepsAfter: (after: Path | null) => Iterable<ScanStep<T>>;
  /** Returns the position just after an item. */
  readonly positionAfter: (item: T) => Path;
  /** Replaces `stepsPerYield` while the steps find items. */
  readonly itemsPerYield: number;
};

/** The files that `glob` matches. Only paths that start with its literal prefix are examined. */
export function listMatches(view: View, glob: Glob): ListingSource<FileMatch> {
  const isPrefetched = view.files.scanEntries !== undefined && isUnselective(glob);
  return {
    view,
    cacheKey: `g${glob.text}`,
    stepsAfter: (after) => (isPrefetched ? prefetchedMatchSteps : matchSteps)(view, glob, after),
    positionAfter: ({ path }) => path,
    itemsPerYield:
      isPrefetched && glob.text.endsWith('**') ? prefetchedItemsPerYield : stepsPerYield,
  };
}

function* matchSteps(
  { files }: View,
  glob: Glob,
  after: Path | null,
): Generator<ScanStep<FileMatch>> {
  const head = glob.literalPrefix as Path;
  const isResumed = after !== null && comparePaths(after, head) >= 0;
  if (glob.exactPath !== null) {
    const file = isResumed ? undefined : files.get(head);
    if (file !== undefined) yield { lastExaminedPath: head, item: { path: head, file } };
    return;
  }
  const start = isResumed ? after : head;
  const paths = isIndexed(glob.text)
    ? files.scanIndexed(start, isResumed)
    : files.scan(start, isResumed, head);
  for (const path of paths) {
    if (path === null) {
      yield null;
      continue;
    }
    if (!path.startsWith(head)) return;
    const file = glob.matches(path) ? files.get(path) : undefined;
    yield { lastExaminedPath: path, item: file === undefined ? null : { path, file } };
  }
}

/** Returns true if the glob's only wildcard is at its end, so that few examined files fail to match. */
const isUnselective = ({ literalPrefix, text }: Glob): boolean =>
  text === `${literalPrefix}**` || text === `${literalPrefix}*`;

/** Yields the same steps as `matchSteps`, but reads the files together with their paths. */
function* prefetchedMatchSteps(
  { files }: View,
  glob: Glob,
  after: Path | null,
): Generator<ScanStep<FileMatch>> {
  const head = glob.literalPrefix as Path;
  const isResumed = after !== null && comparePaths(after, head) >= 0;
  const matchesAll = glob.text.endsWith('**');
  for (const batch of files.scanEntries?.(isResumed ? after : head, isResumed) ?? []) {
    if (batch === null) {
      yield null;
      continue;
    }
    const { paths, values } = batch;
    // In walk order, paths with a common prefix are contiguous.
    const isWithin = (paths.at(-1) as Path).startsWith(head);
    for (let i = 0; i < paths.length; i++) {
      const path = paths[i] as Path;
      if (!isWithin && !path.startsWith(head)) return;
      const file = matchesAll || glob.matches(path) ? values[i] : undefined;
      yield { lastExaminedPath: path, item: file === undefined ? null : { path, file } };
    }
  }
}

/** The names in `directory`; none if it is missing or a file. */
export const listNames = (view: View, directory: Path): ListingSource<string> => ({
  view,
  cacheKey: `d${directory}`,
  stepsAfter: (after) => nameSteps(view, directory, after),
  positionAfter: (name) => endOfSubtree(joinPath(directory, name)),
  itemsPerYield: stepsPerYield,
});

function* nameSteps(
  { files }: View,
  directory: Path,
  after: Path | null,
): Generator<ScanStep<string>> {
  const prefix = directory === rootPath ? '/' : `${directory}/`;
  for (let next: Path | null = after ?? directory; next !== null;) {
    const paths = files.scan(next, true, prefix);
    next = null;
    for (const path of paths) {
      if (path === null) {
        yield null;
        continue;
      }
      if (!path.startsWith(prefix)) return;
      const end = path.indexOf('/', prefix.length);
      const exists = files.has(path);
      if (!exists || end === -1) {
        yield { lastExaminedPath: path, item: exists ? path.slice(prefix.length) : null };
        continue;
      }
      next = endOfSubtree(path.slice(0, end) as Path);
      yield { lastExaminedPath: next, item: path.slice(prefix.length, end) };
      break;
    }
  }
}

export type PageReader<T> = {
  /** The number of items to skip. Ignored if `after` is given. */
  readonly offset: number;
  /** Start with the first item after this position. */
  readonly after?: Path | null;
  /** Returns false if the page has no room for `item`. */
  readonly tryAdd: (item: T) => boolean;
  /** Checked after every step. Returning true ends the page without searching for another item. */
  readonly isComplete?: () => boolean;
};

/** Reads one page of a listing. Returns false if the listing has ended, true if items may follow. */
export function* scanPage<T>(
  source: ListingSource<T>,
  reader: PageReader<T>,
  cursors: CursorCache,
): Scan<boolean> {
  const { offset, after = null } = reader;
  if (after !== null) return yield* scanPageAfter(source, reader, after, cursors);
  const cursor = cursors.getOrCreateCursor(source.view.files, source.cacheKey);
  const from = cursor.nearestPositionBefore(offset);
  let { itemOffset: passed, lastExaminedPath: position } = from;
  // Tracked because the reader may request the next page by path.
  let last: T | null = null;
  let steps = 0;
  try {
    if (cursor.itemCount !== null && offset >= cursor.itemCount) return false;
    for (const step of source.stepsAfter(position)) {
      if (step !== null && step.item !== null) {
        if (passed >= offset && !reader.tryAdd(step.item)) return true;
        cursor.checkpointIfDue(++passed, step.lastExaminedPath);
        last = step.item;
      }
      position = step?.lastExaminedPath ?? position;
      if (reader.isComplete?.() === true) return true;
      if (++steps < (step?.item ? source.itemsPerYield : stepsPerYield)) continue;
      yield steps;
      steps = 0;
    }
    cursor.itemCount = passed;
    return false;
  } finally {
    // Record the position even if the scan is cancelled, so that a retry continues from here.
    cursor.recordPageEnd(from, { itemOffset: passed, lastExaminedPath: position });
    if (last !== null && position !== null)
      cursor.recordGap(null, source.positionAfter(last), position);
    cursors.recordUseAndEvict(cursor);
  }
}

function* scanPageAfter<T>(
  source: ListingSource<T>,
  reader: PageReader<T>,
  after: Path,
  cursors: CursorCache,
): Scan<boolean> {
  const cursor = cursors.getOrCreateCursor(source.view.files, source.cacheKey);
  let last = after;
  let steps = 0;
  let position = cursor.skipGap(after);
  try {
    for (const step of source.stepsAfter(position)) {
      if (step !== null && step.item !== null) {
        if (!reader.tryAdd(step.item)) return true;
        last = source.positionAfter(step.item);
      }
      position = step?.lastExaminedPath ?? position;
      if (reader.isComplete?.() === true) return true;
      if (++steps < (step?.item ? source.itemsPerYield : stepsPerYield)) continue;
      yield steps;
      steps = 0;
    }
    return false;
  } finally {
    cursor.recordGap(after, last, position);
    cursors.recordUseAndEvict(cursor);
  }
}

/** Returns the item at `offset`, or `null` if the listing is shorter. */
export function* scanItem<T>(
  source: ListingSource<T>,
  offset: number,
  cursors: CursorCache,
): Scan<T | null> {
  if (offset < 0) return null;
  let found: T | null = null;
  const tryAdd = (item: T): boolean => {
    found = item;
    return true;
  };
  yield* scanPage(source, { offset, tryAdd, isComplete: () => found !== null }, cursors);
  return found;
}

/** Calls `take` with each item after the position `after`, until it returns false. Caches nothing. */
export function* scanEach<T>(
  source: ListingSource<T>,
  after: Path | null,
  take: (item: T) => boolean,
): Scan<void> {
  for (const step of source.stepsAfter(after)) {
    if (step !== null && step.item !== null && !take(step.item)) return;
    yield 1;
  }
}

/** The cost of indexing one chunk of an undo log. */
const indexSteps = 256;

/**
 * Builds the indexes of an old view in steps. Otherwise the first lookup would index all later
 * writes at once.
 */
export function* scanBuildIndexes({ files, directories }: View): Scan<void> {
  for (const _ of files.buildIndexes()) yield indexSteps;
  for (const _ of directories.buildIndexes()) yield indexSteps;
}

export function* scanIsDirectory(view: View, path: Path): Scan<boolean> {
  const count = view.directories.get(path);
  if (count !== 'unknown') return count !== undefined;
  if (path === rootPath) return true;
  let hasName = false;
  yield* scanEach(listNames(view, path), null, () => {
    hasName = true;
    return false;
  });
  return hasName;
}

/** @param cursors  caches the child count of a directory that the client may see only in part. */
export function* scanStat(view: View, path: Path, cursors: CursorCache | null): Scan<Stat> {
  const file = view.files.get(path);
  if (file !== undefined) return { kind: 'file', length: bodyLength(file), revision: file.changed };
  const known = view.directories.get(path);
  if (known === undefined) return { kind: 'missing' };
  const childCount = known === 'unknown' ? yield* scanCount(listNames(view, path), cursors) : known;
  return childCount > 0 || path === rootPath
    ? { kind: 'directory', childCount }
    : { kind: 'missing' };
}

/** Like `scanStat`, but misses a file that `findLiveFile` misses. */
export function* scanLiveStat(
  view: View,
  path: Path,
  revision: number | null,
  cursors: CursorCache | null,
): Scan<Stat> {
  const stat = yield* scanStat(view, path, cursors);
  const isOverdue = stat.kind === 'file' && findLiveFile(view, path, revision) === null;
  return isOverdue ? { kind: 'missing' } : stat;
}

function* scanCount<T>(source: ListingSource<T>, cursors: CursorCache | null): Scan<number> {
  if (cursors === null) {
    let count = 0;
    yield* scanEach(source, null, () => ++count > 0);
    return count;
  }
  const cursor = cursors.getOrCreateCursor(source.view.files, source.cacheKey);
  yield* scanPage(source, { offset: Number.MAX_SAFE_INTEGER, tryAdd: () => false }, cursors);
  return must(cursor.itemCount, 'a scan that reached the end must have counted the items');
}

/** The result of one step through a directory. */
export type ChildAt =
  | { readonly kind: 'name'; readonly name: string }
  | { readonly kind: 'notDirectory' }
  | { readonly kind: 'noEntry' }
  /** `offset` is negative, or there are not that many names. */
  | { readonly kind: 'range' };

/** Returns the name at `offset` in `directory`, in byte order. */
export function* scanChild(
  view: View,
  directory: Path,
  offset: number,
  cursors: CursorCache,
): Scan<ChildAt> {
  const count = view.directories.get(directory);
  if (count === undefined) return { kind: view.files.has(directory) ? 'notDirectory' : 'noEntry' };
  if (count !== 'unknown' && offset >= count) return { kind: 'range' };
  const name = yield* scanItem(listNames(view, directory), offset, cursors);
  if (name !== null) return { kind: 'name', name };
  return { kind: (yield* scanIsDirectory(view, directory)) ? 'range' : 'noEntry' };
}
