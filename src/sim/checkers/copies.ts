import type { Entry } from '../../core/raft/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { type Made, placeText, samePayload } from './seen-entries.ts';

type Place = { readonly index: number; readonly term: number };

/**
 * Checks the rule `feed`: the log feed of every node serves only committed entries, in order and
 * without gaps.
 */
export class Copies {
  readonly #counts: Counts;
  readonly #taken = new Map<string, Entry>();

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  /** Records that a node served `entries` as the successors of `after`. */
  take(after: Place, entries: readonly Entry[]): void {
    let { index } = after;
    for (const entry of entries) {
      index += 1;
      if (entry.index !== index) {
        throw new Violation('feed', `received ${placeText(entry)}, expected index ${index}`);
      }
      this.#taken.set(placeText(entry), entry);
      this.#counts.copied++;
    }
  }

  /** Called when a node rejects `position` as belonging to a different history. */
  refused(place: Place): void {
    throw new Violation('feed', `${placeText(place)} was served as committed, but is now rejected`);
  }

  check(committed: readonly Made[]): void {
    for (const [text, entry] of this.#taken) {
      const made = committed[entry.index];
      const isSame =
        made?.term === entry.term && (made.payload === null || samePayload(made.payload, entry));
      if (!isSame)
        throw new Violation('feed', `${text} was served as committed, but is not committed`);
    }
  }
}
