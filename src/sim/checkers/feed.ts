import type { Entry } from '../../core/raft/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { formatPosition, type SeenEntry, samePayload } from './seen-entries.ts';

type EntryPosition = { readonly index: number; readonly term: number };

/**
 * Checks the rule `feed`: the log feed of every node serves only committed entries, in order and
 * without gaps.
 */
export class FeedChecker {
  readonly #counts: Counts;
  readonly #served = new Map<string, Entry>();

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  /** Records that a node served `entries` as the successors of `after`. */
  take(after: EntryPosition, entries: readonly Entry[]): void {
    let { index } = after;
    for (const entry of entries) {
      index += 1;
      if (entry.index !== index) {
        throw new Violation('feed', `received ${formatPosition(entry)}, expected index ${index}`);
      }
      this.#served.set(formatPosition(entry), entry);
      this.#counts.copied++;
    }
  }

  /** Called when a node rejects `position` as belonging to a different history. */
  refused(position: EntryPosition): void {
    throw new Violation(
      'feed',
      `${formatPosition(position)} was served as committed, but is now rejected`,
    );
  }

  check(committed: readonly SeenEntry[]): void {
    for (const [text, entry] of this.#served) {
      const committedEntry = committed[entry.index];
      const isSame =
        committedEntry?.term === entry.term &&
        (committedEntry.payload === null || samePayload(committedEntry.payload, entry));
      if (!isSame)
        throw new Violation('feed', `${text} was served as committed, but is not committed`);
    }
  }
}
