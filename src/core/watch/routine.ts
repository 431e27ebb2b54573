// Decides which events the history drops first: those that an operator is least likely to undo.
import { type ChangeLabel, noLease } from '../../base/index.ts';
import { controlDirectory } from '../paths/index.ts';
import { type Command, type Event, type Operation, StoredEvent } from '../tree/index.ts';

const controlPrefix = `${controlDirectory}/`;

/** Returns true for an event that no undo reverts: one that concerns only /ctl or files with a lease. */
export function isTransient(event: Event): boolean {
  if (!(event instanceof StoredEvent) || event.kind === 'nop') return true;
  const isPermanent = event.file?.lease === noLease || event.previousFile?.lease === noLease;
  return !isPermanent || event.path.startsWith(controlPrefix);
}

const setsPermanentFile = (operation: Operation): boolean =>
  (operation.kind === 'set' || operation.kind === 'create') &&
  (operation.lease ?? noLease) === noLease &&
  operation.ttlMs === undefined;

/**
 * Returns true if `count` wrote all of an entry's events that are not transient, outside a named change.
 * The counters of any other entry stay with its other writes, so that an undo finds all of them.
 */
export function isCounterEntry(
  command: Command | undefined,
  events: readonly Event[],
  tag: ChangeLabel | undefined,
): boolean {
  if (tag !== undefined && typeof tag !== 'number') return false;
  if (command?.kind !== 'transaction') return command?.kind === 'count';
  if (command.ifTrue.some(setsPermanentFile) || command.ifFalse.some(setsPermanentFile))
    return false;
  // Only a count can now have written a file without a lease.
  return events.every(
    (event) => (event.kind === 'set' && event.lease === noLease) || isTransient(event),
  );
}
