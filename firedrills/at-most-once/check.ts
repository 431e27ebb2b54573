// Compares the outcomes that the clients reported with the cluster's history.
import type { Effect } from '../../src/base/index.ts';

export type Write = {
  /** Unique among all writes. */
  readonly value: string;
  /** The kind of client. */
  readonly client: string;
  /** The only address that the client uses, or an empty string if it uses all nodes. */
  readonly address: string;
  readonly outcome: 'acknowledged' | Effect;
  readonly error: string;
};

/** The revisions at which each value was written. */
export type History = ReadonlyMap<string, readonly number[]>;

/** Stops the clients, and returns all their writes. */
export type StopWriters = () => Promise<Write[]>;

const allowedCounts: Record<Write['outcome'], readonly number[]> = {
  acknowledged: [1],
  none: [0],
  unknown: [0, 1],
};

export function findViolations(writes: readonly Write[], history: History): string[] {
  const wrong = writes.flatMap(({ value, outcome, error }) => {
    const revisions = history.get(value) ?? [];
    if (allowedCounts[outcome].includes(revisions.length)) return [];
    const reported = outcome === 'acknowledged' ? outcome : `effect ${outcome}: ${error}`;
    return [`${value} was applied ${revisions.length} times, at [${revisions}] (${reported})`];
  });
  const requested = new Set(writes.map(({ value }) => value));
  const unrequested = [...history.keys()].filter((value) => !requested.has(value));
  return [...wrong, ...unrequested.map((value) => `${value} was applied, but never requested`)];
}

export type Tally = Record<Write['outcome'] | 'unknownButApplied', number>;

export function countOutcomes(writes: readonly Write[], history: History): Tally {
  const tally: Tally = { acknowledged: 0, none: 0, unknown: 0, unknownButApplied: 0 };
  for (const { value, outcome } of writes) {
    tally[outcome]++;
    if (outcome === 'unknown' && history.has(value)) tally.unknownButApplied++;
  }
  return tally;
}
