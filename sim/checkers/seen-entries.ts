import { type Membership, sameBytes } from '../../src/base/index.ts';
import type { Entry, EntryPayload, Position } from '../../src/core/raft/index.ts';
import { Violation } from '../witness.ts';
import { sameMembership } from './same-membership.ts';

/**
 * An entry that some node submitted to its log. An index and a term identify one entry and its
 * predecessor.
 */
export type SeenEntry = {
  readonly index: number;
  readonly term: number;
  /** `null` only for the sentinel entry that precedes every log. */
  readonly previous: SeenEntry | null;
  /** The first entry of this term in this log. */
  readonly termStart: SeenEntry;
  /**
   * `null` if the entry was written before the checkers started to observe the node that holds it.
   */
  payload: EntryPayload | null;
  /** The leader's timestamp, or 0 while `payload` is `null`. */
  time: number;
  /** The membership that the entry sets, if any. */
  membership: Membership | null;
  /** One bit for each node on which the entry was ever durable. */
  holders: number;
};

/** Formats a log position: `5@2` is index 5 in term 2. */
export const formatPosition = ({
  index,
  term,
}: {
  readonly index: number;
  readonly term: number;
}) => `${index}@${term}`;

/** The last entry at or before `seenEntry` that changes the membership. */
export function findMembershipEntry(seenEntry: SeenEntry): SeenEntry | null {
  let at: SeenEntry | null = seenEntry;
  while (at !== null && at.membership === null) at = at.previous;
  return at;
}

export const sentinelEntry: SeenEntry = makeRoot();

function makeRoot(): SeenEntry {
  const seenEntry = {
    index: 0,
    term: 0,
    previous: null,
    payload: null,
    time: 0,
    membership: null,
    holders: 0,
  };
  return Object.assign(seenEntry, { termStart: seenEntry as unknown as SeenEntry });
}

/**
 * All entries that any node ever submitted to its log. Checks the rule `logMatching`: an index and
 * a term identify the same payload and predecessor on every node, so the last position identifies a
 * whole log.
 */
export class SeenEntries {
  readonly #byIndex: SeenEntry[][] = [];

  /** The sentinel that precedes every log. */
  get sentinel(): SeenEntry {
    return sentinelEntry;
  }

  find({ index, term }: { readonly index: number; readonly term: number }): SeenEntry | null {
    if (index === 0) return sentinelEntry;
    const candidates = this.#byIndex[index];
    if (candidates === undefined) return null;
    for (const seenEntry of candidates) if (seenEntry.term === term) return seenEntry;
    return null;
  }

  /** @param nodeName  names the node in a violation message. */
  add(
    entry: Entry,
    previous: SeenEntry,
    nodeName: string,
  ): { readonly seenEntry: SeenEntry; readonly isNew: boolean } {
    const known = this.find(entry);
    if (known === null)
      return { seenEntry: this.#createEntry(entry, entry, previous, nodeName), isNew: true };
    if (known.previous !== previous) {
      throw new Violation(
        'logMatching',
        `${nodeName} holds ${formatPosition(entry)} after ${formatPosition(previous)}, but other nodes hold it after ${formatPosition(known.previous ?? sentinelEntry)}`,
      );
    }
    if (known.payload === null) {
      known.payload = entry;
      known.time = entry.time;
    } else if (!isSamePayload(known.payload, entry)) {
      throw new Violation(
        'logMatching',
        `${nodeName} holds a ${entry.kind} at ${formatPosition(entry)} that differs from the ${known.payload.kind} on other nodes`,
      );
    }
    return { seenEntry: known, isNew: false };
  }

  /** Registers the bootstrap entry of a cluster, which is written before observation starts. */
  registerBootstrapEntry(at: Position, membership: Membership): SeenEntry {
    const seenEntry = this.#createEntry(at, null, sentinelEntry, 'the bootstrap node');
    seenEntry.membership = membership.voters.length > 0 ? membership : null;
    return seenEntry;
  }

  #createEntry(
    { index, term }: { readonly index: number; readonly term: number },
    payload: Entry | null,
    previous: SeenEntry,
    nodeName: string,
  ): SeenEntry {
    if (index !== previous.index + 1 || term < previous.term) {
      throw new Violation(
        'logMatching',
        `${nodeName} appends ${formatPosition({ index, term })} after ${formatPosition(previous)}`,
      );
    }
    const seenEntry = {
      index,
      term,
      previous,
      payload,
      time: payload?.time ?? 0,
      membership: payload?.kind === 'membership' ? payload.membership : null,
      holders: 0,
    };
    const whole = seenEntry as typeof seenEntry & { termStart: SeenEntry };
    whole.termStart = previous.term === term ? previous.termStart : whole;
    const candidates = this.#byIndex[index];
    if (candidates === undefined) this.#byIndex[index] = [whole];
    else candidates.push(whole);
    return whole;
  }
}

export function isSamePayload(a: EntryPayload, b: EntryPayload): boolean {
  if (a === b) return true;
  if (a.kind === 'command') return b.kind === 'command' && sameBytes(a.bytes, b.bytes);
  if (a.kind === 'membership') {
    return b.kind === 'membership' && sameMembership(a.membership, b.membership);
  }
  return b.kind === 'noop';
}
