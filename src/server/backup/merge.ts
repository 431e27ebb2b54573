// Merges thousands of small increments into a few large ones, which keeps listings short and
// restores fast.
import { type Lineage, limits } from '../../base/index.ts';
import {
  type ClockPair,
  decodeIncrement,
  encodeIncrement,
  type Increment,
} from '../../protocol/index.ts';
import { type BackupStore, readObject, type StoredIncrement } from './catalogue.ts';
import { dateEntries, wallMsAt } from './clocks.ts';
import {
  type EntryIdentity,
  hashEntry,
  identifyEntry,
  identifyEntryAt,
  isSameEntry,
  totalBytes,
} from './entries.ts';
import { formatIncrementName } from './names.ts';
import { isCorrupt, seal } from './seal.ts';

/**
 * Returns the increments in `logs` whose entries are all contained in the merged increments in
 * `finals`. Both lists are ordered by first index.
 */
export function findCoveredIncrements(
  finals: readonly StoredIncrement[],
  logs: readonly StoredIncrement[],
): StoredIncrement[] {
  const spans: { firstIndex: number; lastIndex: number }[] = [];
  for (const { firstIndex, lastIndex } of finals) {
    const span = spans.at(-1);
    if (span !== undefined && firstIndex <= span.lastIndex + 1)
      span.lastIndex = Math.max(span.lastIndex, lastIndex);
    else spans.push({ firstIndex, lastIndex });
  }
  let at = 0;
  return logs.filter(({ firstIndex: first, lastIndex: last }) => {
    while ((spans[at]?.lastIndex ?? first) < first) at++;
    const span = spans[at];
    return span !== undefined && span.firstIndex <= first && last <= span.lastIndex;
  });
}

export const finalIncrements = (logs: readonly StoredIncrement[]): StoredIncrement[] =>
  logs.filter(({ isFinal }) => isFinal);

/** Returns the increments whose entries are not yet contained in a final (merged) increment. */
export function findUnmerged(logs: readonly StoredIncrement[]): StoredIncrement[] {
  const held = new Set(findCoveredIncrements(finalIncrements(logs), logs));
  return logs.filter((log) => !held.has(log));
}

/**
 * Merges consecutive increments. A damaged increment, or one from a forked history, is left in
 * place for a restore to report.
 */
export async function mergeIncrements(
  backupStore: BackupStore,
  lineage: Lineage,
  logs: readonly StoredIncrement[],
): Promise<void> {
  let merged = null as MergedIncrement | null;
  const put = async () => {
    // Leave a single increment for the next run, when others may follow it.
    if (merged === null || merged.partCount < 2) return;
    const { range, increment } = merged;
    const body = encodeIncrement(increment);
    const name = formatIncrementName(lineage, range, hashEntry(body));
    await backupStore.store.create(name, seal(name, body, backupStore.key));
  };
  for (const log of longestChain(logs)) {
    const increment = await readIntactIncrement(backupStore, log);
    if (increment === null || merged?.canAppend(increment) === false) {
      await put();
      merged = null;
    }
    if (increment === null) continue;
    merged ??= new MergedIncrement(log, increment);
    merged.add(log, increment);
  }
  await put();
}

/** Yields a chain of increments, choosing for each next entry the one that reaches furthest. */
function* longestChain(logs: readonly StoredIncrement[]): Generator<StoredIncrement, void> {
  let next = 0;
  let best: StoredIncrement | null = null;
  for (const log of logs) {
    if (best !== null && log.firstIndex > next) {
      yield best;
      next = best.lastIndex + 1;
      best = null;
    }
    // Start a new chain at the beginning and after a gap.
    if (best === null && log.firstIndex > next) next = log.firstIndex;
    if (log.lastIndex >= next && log.lastIndex > (best?.lastIndex ?? 0)) best = log;
  }
  if (best !== null) yield best;
}

/** Reads an increment. Returns `null` if it is damaged. */
export async function readIntactIncrement(
  backupStore: BackupStore,
  { name }: StoredIncrement,
): Promise<Increment | null> {
  try {
    return await readObject(backupStore, name, decodeIncrement);
  } catch (error) {
    if (isCorrupt(error)) return null;
    throw error;
  }
}

/** Accumulates consecutive increments into one. */
class MergedIncrement {
  partCount = 0;
  readonly #firstPart: StoredIncrement;
  readonly #precedingEntry: EntryIdentity;
  readonly #clockPairs: ClockPair[] = [];
  readonly #digestsByIndex = new Map<number, Increment['digests'][number]>();
  readonly #entries: Uint8Array[] = [];
  #lastEntry: EntryIdentity;
  #bytes = 0;
  #latestWallMs = 0;

  constructor(firstPart: StoredIncrement, { before, beforeHash }: Increment) {
    this.#firstPart = firstPart;
    this.#precedingEntry = { ...before, hash: beforeHash };
    this.#lastEntry = this.#precedingEntry;
  }

  /** Returns true if the increment continues this one and fits within the size limit. */
  canAppend(increment: Increment): boolean {
    const overlap = identifyEntryAt(increment, this.#lastEntry.index);
    const bytes = this.#bytes + totalBytes(increment.entries);
    return (
      overlap !== null &&
      isSameEntry(overlap, this.#lastEntry) &&
      bytes <= limits.backupIncrementBytesMax
    );
  }

  add({ wallMs }: StoredIncrement, increment: Increment): void {
    const { before, digests, entries } = increment;
    const firstNew = this.#lastEntry.index - before.index;
    for (const dated of dateEntries(increment, wallMs).slice(firstNew))
      this.#recordClock(dated.entry.time, dated.wallMs);
    for (const entry of entries.slice(firstNew)) {
      this.#entries.push(entry);
      this.#bytes += entry.length;
    }
    for (const digest of digests) this.#digestsByIndex.set(digest.index, digest);
    this.#lastEntry = identifyEntry(this.#entries.at(-1) as Uint8Array);
    this.#latestWallMs = wallMs;
    this.partCount++;
  }

  /**
   * Adds a (cluster time, wall time) pair only if the earlier pairs give a different wall time, so
   * that each entry keeps its timestamp.
   */
  #recordClock(time: number, wallMs: number | null): void {
    const last = this.#clockPairs.at(-1);
    if (wallMs === null) return;
    if (last !== undefined && wallMsAt([last], time) === wallMs) return;
    this.#clockPairs.push({ clusterMs: time, wallMs });
  }

  get range() {
    const { firstIndex } = this.#firstPart;
    return {
      firstIndex,
      lastIndex: this.#lastEntry.index,
      wallMs: this.#latestWallMs,
      isFinal: true,
    };
  }

  get increment(): Increment {
    const { hash: beforeHash, index, term } = this.#precedingEntry;
    return {
      before: { index, term },
      beforeHash,
      clocks: this.#clockPairs,
      digests: [...this.#digestsByIndex.values()],
      entries: this.#entries,
    };
  }
}
