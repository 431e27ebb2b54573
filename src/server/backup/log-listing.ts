// Lists only the part of a stored log that a reader needs. A store that denies deletion retains
// every increment, so a complete listing grows with its age.
import { type Lineage, limits } from '../../base/index.ts';
import type { ObjectStore } from '../../io/interfaces/index.ts';
import { iterateIncrements, listFullCopies, type StoredIncrement } from './catalogue.ts';

/** Yields, in order, the increments with the entries from `index` on, and some earlier ones. */
export async function* iterateIncrementsFrom(
  store: ObjectStore,
  lineage: Lineage,
  index: number,
): AsyncGenerator<StoredIncrement, void> {
  // Usually the first page of the whole log already reaches `index`.
  const earlier: StoredIncrement[] = [];
  for await (const log of iterateIncrements(store, lineage)) {
    if (log.firstIndex > index) yield* [...earlier.splice(0), log];
    else if (earlier.push(log) === limits.storePageNames) {
      yield* await listIncrementsBefore(store, lineage, index + 1);
      return yield* iterateIncrements(store, lineage, index + 1);
    }
  }
  yield* earlier;
}

/**
 * Lists backwards from `index` to the merged increment that may contain it. The parts of that
 * increment are deleted in log order, a page at a time. More than a page of them before `index`
 * therefore shows that the later ones still exist, and also ends the search.
 */
async function listIncrementsBefore(
  store: ObjectStore,
  lineage: Lineage,
  index: number,
): Promise<StoredIncrement[]> {
  let logs: StoredIncrement[] = [];
  for (let to = index, span = 2 * limits.storePageNames; to > 0; to -= span, span *= 4) {
    const found: StoredIncrement[] = [];
    for await (const log of iterateIncrements(store, lineage, Math.max(0, to - span))) {
      if (log.firstIndex >= to) break;
      found.push(log);
    }
    logs = found.concat(logs);
    if (logs.length > limits.storePageNames || found.some(({ isFinal }) => isFinal)) break;
  }
  return logs;
}

/** Lists the increments that follow the latest full copy, and some earlier ones. */
export async function listRecentIncrements(
  store: ObjectStore,
  lineage: Lineage,
): Promise<StoredIncrement[]> {
  const index = (await listFullCopies(store, lineage)).at(-1)?.index ?? 0;
  const logs: StoredIncrement[] = [];
  for await (const log of iterateIncrementsFrom(store, lineage, index)) logs.push(log);
  return logs;
}

/** A listing that a replay extends as it advances. */
export class LogListing {
  readonly #source: AsyncIterator<StoredIncrement, void>;
  readonly increments: StoredIncrement[] = [];
  lastIndex = 0;
  /** Offset of the first increment that may still be needed, as a busy day has 100,000. */
  #cursor = 0;

  constructor(source: AsyncIterator<StoredIncrement, void>) {
    this.#source = source;
  }

  /** Lists until a page of increments starts after `index`, or the log ends. */
  async extendBeyond(index: number): Promise<void> {
    while ((this.increments.at(-limits.storePageNames)?.firstIndex ?? 0) <= index) {
      const { done, value } = await this.#source.next();
      if (done) return;
      this.increments.push(value);
      this.lastIndex = Math.max(this.lastIndex, value.lastIndex);
    }
  }

  /** Excludes the entries before `index` from later searches. */
  skipTo(index: number): void {
    while ((this.increments[this.#cursor]?.lastIndex ?? index) < index) this.#cursor++;
  }

  /** Returns the increments that contain `index`, furthest-reaching first. */
  findContaining(index: number): StoredIncrement[] {
    const result: StoredIncrement[] = [];
    for (let at = this.#cursor; at < this.increments.length; at++) {
      const log = this.increments[at] as StoredIncrement;
      if (log.firstIndex > index) break;
      if (log.lastIndex >= index) result.push(log);
    }
    return result.sort((a, b) => b.lastIndex - a.lastIndex);
  }
}
