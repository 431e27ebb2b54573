// Finds the directory, or the holder of leases, that uses the most of the memory or the disk quota.
import { limits, must } from '../../../../../base/index.ts';
import { compileGlob, isBelow, type Path, rootPath } from '../../../../../core/paths/index.ts';
import {
  leaseUsage,
  listMatches,
  measureFile,
  overheadBytes,
  type Scan,
  scanUsage,
  type TreeState,
  type UsagePage,
} from '../../../../../core/tree/index.ts';
import { describeClient, scanLeases } from './clients.ts';
import { type LargestUser, Tally } from './tally.ts';

/** Returns the bytes that count towards the quota in question. */
export type QuotaMeasure = (usage: { bytes: number; diskOnlyBytes: number }) => number;

type Subtree = { readonly path: Path; readonly bytes: number };

/** An entry with this share of its directory is named instead of the directory. */
const dominantShare = 0.75;

export function* scanData(
  getState: () => TreeState,
  measure: QuotaMeasure,
): Scan<LargestUser | null> {
  const { largest, totalBytes } = yield* scanSubtrees(getState, measure);
  const total = totalBytes + getState().leaseBytes;
  if (getState().leaseBytes > largest.bytes) {
    // A file's entry in its lease is counted with the file.
    const holder = yield* scanLeases(
      getState,
      (lease) => leaseUsage(lease) - lease.files.size * overheadBytes.leasedFile,
    );
    if (holder !== null && holder.amount > largest.bytes)
      return { user: `the leases and sessions of ${holder.user}`, amount: holder.amount, total };
  }
  if (largest.bytes === 0) return null;
  const author = yield* scanAuthors(getState, largest.path, measure);
  const isMostly = author !== null && author.user !== '' && 2 * author.amount > author.total;
  const user = `${largest.path}${isMostly ? `, written by ${author.user}` : ''}`;
  return { user, amount: largest.bytes, total };
}

/** A path whose entries are still being added up. */
class OpenSubtree {
  readonly path: Path;
  bytes = 0;
  #largestEntryBytes = 0;
  /** The result of `close` for the largest entry. */
  largest: Subtree = { path: rootPath, bytes: 0 };

  constructor(path: Path) {
    this.path = path;
  }

  addEntry(entry: OpenSubtree): void {
    this.bytes += entry.bytes;
    if (entry.bytes <= this.#largestEntryBytes) return;
    this.#largestEntryBytes = entry.bytes;
    this.largest = entry.#findDominant();
  }

  #findDominant(): Subtree {
    const { path, bytes } = this;
    return this.#largestEntryBytes >= dominantShare * bytes ? this.largest : { path, bytes };
  }
}

/** Takes one pass in walk order, and holds only the ancestors of the current path. */
function* scanSubtrees(
  getState: () => TreeState,
  measure: QuotaMeasure,
): Scan<{ largest: Subtree; totalBytes: number }> {
  const root = new OpenSubtree(rootPath);
  const open: OpenSubtree[] = [];
  const innermost = (): OpenSubtree => open.at(-1) ?? root;
  const closeInnermost = (): void => {
    const closed = must(open.pop(), 'the root must stay open');
    innermost().addEntry(closed);
  };
  const contains = ({ path }: OpenSubtree, other: Path) => other === path || isBelow(other, path);
  let after: Path | null = null;
  do {
    const page: UsagePage = yield* scanUsage(getState(), {
      path: rootPath,
      depth: limits.largestUserDepthMax,
      after,
      entriesMax: limits.pageEntriesMax,
      shouldEndPage: countUpTo(limits.pageEntriesMax),
    });
    for (const entry of page.entries) {
      yield 2;
      const { path } = entry;
      while (open.length > 0 && !contains(innermost(), path)) closeInnermost();
      while (innermost().path !== path) {
        const end = path.indexOf('/', innermost().path.length + 1);
        open.push(new OpenSubtree(end === -1 ? path : (path.slice(0, end) as Path)));
      }
      innermost().bytes += measure(entry);
    }
    after = page.next;
  } while (after !== null);
  while (open.length > 0) closeInnermost();
  return { largest: root.largest, totalBytes: root.bytes };
}

/** Returns a function that returns true from its `max`th call on. */
function countUpTo(max: number): () => boolean {
  let count = 0;
  return () => ++count >= max;
}

/** Finds the client that last wrote the most at or below `top`. The cluster's own writes have the user ''. */
function* scanAuthors(
  getState: () => TreeState,
  top: Path,
  measure: QuotaMeasure,
): Scan<LargestUser | null> {
  const tally = new Tally();
  const pattern = getState().files.has(top) ? top : `${top}/**`;
  const glob = must(compileGlob(pattern), 'a path must be a glob');
  let after: Path | null = null;
  do {
    const state = getState();
    const steps = listMatches(state, glob).stepsAfter(after);
    const isPageFull = countUpTo(limits.pageEntriesMax);
    after = null;
    for (const step of steps) {
      yield 4;
      if (step === null || step.item === null) continue;
      const { path, file } = step.item;
      const user = file.by === null ? '' : describeClient(file.by);
      tally.add(user, measure(measureFile(state, step.item)));
      if (!isPageFull()) continue;
      after = path;
      break;
    }
  } while (after !== null);
  return tally.largest;
}
