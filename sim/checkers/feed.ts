import type { Entry } from '../../src/core/raft/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { formatPosition, isSamePayload, type SeenEntry } from './seen-entries.ts';

type EntryPosition = { readonly index: number; readonly term: number };

/**
 * Checks the rule `feed`: the log feed of every node serves only committed entries, in order and
 * without gaps.
 */
export class FeedChecker {
  readonly #counts: Counts;
  readonly #servedEntriesByPosition = new Map<string, Entry>();

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  /** Records that a node served `entries` as the successors of `after`. */
  recordServed(after: EntryPosition, entries: readonly Entry[]): void {
    let { index } = after;
    for (const entry of entries) {
      index += 1;
      if (entry.index !== index) {
        throw new Violation('feed', `received ${formatPosition(entry)}, expected index ${index}`);
      }
      this.#servedEntriesByPosition.set(formatPosition(entry), entry);
      this.#counts.copied++;
    }
  }

  /** Called when a node rejects `position` as belonging to a different history. */
  failOnRejectedPosition(position: EntryPosition): void {
    throw new Violation(
      'feed',
      `${formatPosition(position)} was served as committed, but is now rejected`,
    );
  }

  check(committed: readonly SeenEntry[]): void {
    for (const [text, entry] of this.#servedEntriesByPosition) {
      const committedEntry = committed[entry.index];
      const isSame =
        committedEntry?.term === entry.term &&
        (committedEntry.payload === null || isSamePayload(committedEntry.payload, entry));
      if (!isSame)
        throw new Violation('feed', `${text} was served as committed, but is not committed`);
    }
  }
}
