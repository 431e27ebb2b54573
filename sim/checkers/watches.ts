import { compileGlob } from '../../src/core/paths/index.ts';
import type { ClientEvent, WatchRecord } from '../history.ts';
import { Violation } from '../witness.ts';
import type { EventTable } from './events.ts';
import { findFirstDifference } from './matches-partially.ts';
import type { NaiveTree } from './naive/tree.ts';
import { formatValue } from './text.ts';

/**
 * Compares received events with all matching events between two revisions. Returns a description of
 * the first difference, or `null`.
 */
export function findEventMismatch(
  received: readonly ClientEvent[],
  tree: NaiveTree,
  { glob, from, to }: { readonly glob: string; readonly from: number; readonly to: number },
): string | null {
  const expected = [...tree.matchingEvents(glob, from, to)];
  const at = findFirstDifference(received, expected);
  return at === -1
    ? null
    : `receives ${formatValue(received[at])}, expected ${formatValue(expected[at])}`;
}

/**
 * Checks the rule `watch`: a watch receives exactly the matching events from the requested revision
 * on, once each, in order and complete. It fails as compacted only if the next revision may be
 * compacted (W1, W2).
 *
 * @param isDrained true if the cluster had time to settle, so outstanding events will never arrive.
 */
export function checkWatch(record: WatchRecord, tree: NaiveTree, isDrained: boolean): void {
  const {
    workload,
    glob,
    from: requestedFrom,
    highestSeenRevisionAtStart: floor,
    receivedItems: notes,
  } = record;
  const fail = (problem: string): never => {
    const from = requestedFrom ?? `now (${floor} or later)`;
    throw new Violation('watch', `watch of ${workload} on ${glob} from ${from} ${problem}`);
  };
  const received: ClientEvent[] = [];
  for (const [i, note] of notes.entries()) {
    if (note.kind === 'event') {
      received.push(note.event);
      if (note.event.revision > note.ceiling)
        fail(`receives an event from the future: ${formatValue(note.event)}`);
    } else if (i < notes.length - 1) fail('continues after it ended');
  }
  // A watch without a start revision may begin anywhere.
  const from = requestedFrom ?? received[0]?.revision ?? tree.revision + 1;
  const last = received.at(-1)?.revision ?? from - 1;
  const end = notes.at(-1);
  const isOver = end !== undefined && end.kind !== 'event';
  const to = isDrained && !isOver ? tree.revision : last;
  const fault = findEventMismatch(received, tree, { glob, from, to });
  if (fault !== null) fail(fault);
  if (end?.kind !== 'compacted' || end.oldest === null) return;
  const next = received.length > 0 ? last + 1 : Math.max(1, requestedFrom ?? 1);
  if (end.oldest > next && end.oldest <= tree.revision) return;
  fail(
    `fails as compacted up to ${end.oldest}, but the next revision is ${next} of ${tree.revision}`,
  );
}

/** Returns true if every open watch has received all matching events. */
export const haveWatchesCaughtUp = (watches: readonly WatchRecord[], events: EventTable): boolean =>
  watches.every(({ glob, from, receivedItems: notes }) => {
    const last = notes.at(-1);
    if (last !== undefined && last.kind !== 'event') return true;
    const next = last === undefined ? from : last.event.revision + 1;
    const pattern = compileGlob(glob);
    for (
      let at = Math.max(1, next ?? events.knownThroughRevision + 1);
      at <= events.knownThroughRevision;
      at++
    ) {
      const event = events.at(at);
      if (event !== undefined && pattern?.matches(event.path) === true) return false;
    }
    return true;
  });
