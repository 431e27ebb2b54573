// The one rule by which a time selects a state, in the history and in a backup: it selects the state
// between two neighbouring changes, if no earlier change is dated after the first of them and no later
// one before the second.
import { ClusterError, formatWallTime, limits } from '../../base/index.ts';

export type Dated = { readonly wallMs: number };

/** The state between two changes. `null` stands for the start or the end of the log. */
export type TimePlace<Change> = { readonly before: Change | null; readonly after: Change | null };

/** Finds the places that a time may mean, given the changes in the order of the log. */
export class TimePlaces<Change extends Dated> {
  readonly #targetMs: number;
  last: Change | null = null;
  /** The first place whose times enclose the target. */
  #first: TimePlace<Change> | null = null;
  /** The other such places, and those at which the times step back. */
  readonly #earlierSteps: TimePlace<Change>[] = [];
  readonly #later: TimePlace<Change>[] = [];
  #isContradicted = false;

  constructor(targetMs: number) {
    this.#targetMs = targetMs;
  }

  add(change: Change): void {
    const before = this.last;
    const [beforeMs, afterMs] = [before?.wallMs ?? Number.NEGATIVE_INFINITY, change.wallMs];
    this.last = change;
    const encloses = beforeMs <= this.#targetMs && afterMs > this.#targetMs;
    if (!encloses && !isAhead(beforeMs, afterMs)) return;
    const place = { before, after: change };
    if (this.#first === null && encloses) this.#first = place;
    else if (this.#first === null) {
      this.#earlierSteps.push(place);
      // Only the steps from the latest times can matter.
      this.#earlierSteps.sort((a, b) => (b.before?.wallMs ?? 0) - (a.before?.wallMs ?? 0));
      this.#earlierSteps.splice(limits.timeCandidatesMax);
    } else if (encloses || isAhead(this.#first.after?.wallMs ?? 0, afterMs)) {
      this.#isContradicted ||= !encloses;
      if (this.#later.length < limits.timeCandidatesMax) this.#later.push(place);
    }
  }

  /** Returns one place if the time is unambiguous. Otherwise the state is at one of the places, or between them. */
  finish(): TimePlace<Change>[] {
    const first = this.#first ?? { before: this.last, after: null };
    const beforeMs = first.before?.wallMs ?? 0;
    const earlier = this.#earlierSteps.filter(({ before }) =>
      isAhead(before?.wallMs ?? 0, beforeMs),
    );
    if (earlier.length === 0 && !this.#isContradicted) return [first];
    return [...earlier, first, ...this.#later].slice(0, limits.timeCandidatesMax);
  }
}

export const isAhead = (ms: number, ofMs: number): boolean => ms > ofMs + limits.clockSkewMsMax;

/** A change with a text such as `set /a`. */
export type NamedChange = Dated & { readonly text: string };

export type TimeCandidate = TimePlace<NamedChange> & { readonly revision: number };

export function ambiguousTimeError(
  targetMs: number,
  candidates: readonly TimeCandidate[],
): ClusterError {
  const describe = (side: string, change: NamedChange | null): string[] =>
    change === null ? [] : [`${side} ${change.text} (${formatWallTime(change.wallMs)})`];
  const lines = [...new Map(candidates.map((one) => [one.revision, one])).values()]
    .sort((a, b) => a.revision - b.revision)
    .map(({ after, before, revision }) => {
      const neighbours = [...describe('after', before), ...describe('before', after)];
      return `\n  doozer:${revision}  ${neighbours.join(', ')}`;
    });
  return new ClusterError(
    'ERR_BAD_ARGUMENT',
    `The time ${formatWallTime(targetMs)} is ambiguous, because a clock was wrong and the stored times are out of order. Repeat the command with one of these revisions, or one between them:${lines.join('')}`,
  );
}
