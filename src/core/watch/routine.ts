// Decides which events the history drops first: those that an operator is least likely to undo.
import {
  type ChangeLabel,
  type ChangePurpose,
  type ChangeTag,
  expiryAuthorName,
  isByOperator,
  isExpiringData,
  noLease,
} from '../../base/index.ts';
import { controlDirectory, locateQueueFile } from '../paths/index.ts';
import { type Command, type Event, type Operation, StoredEvent } from '../tree/index.ts';

const controlPrefix = `${controlDirectory}/`;

/**
 * Returns true for an event that no undo reverts: one that concerns only /ctl or files with a lease or an
 * expiry, unless an operator wrote or deleted a file that expires. So is a queue's own write, which names no change.
 */
export function isTransient(event: Event, tag?: ChangeTag, purpose?: ChangePurpose): boolean {
  if (!(event instanceof StoredEvent) || event.kind === 'nop') return true;
  const { by, file, path, previousFile: old } = event;
  if (path.startsWith(controlPrefix)) return true;
  if (typeof tag !== 'string' && locateQueueFile(path) !== null) return true;
  if (file?.lease === noLease || old?.lease === noLease) return false;
  if (!isByOperator(purpose, old === null) || by?.name === expiryAuthorName) return true;
  return !isExpiringData(path, (old ?? file)?.lease);
}

const setsPermanentFile = (operation: Operation): boolean =>
  (operation.kind === 'set' || operation.kind === 'create') &&
  (operation.lease ?? noLease) === noLease &&
  operation.ttlMs === undefined &&
  locateQueueFile(operation.kind === 'set' ? operation.path : operation.prefix) === null;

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
