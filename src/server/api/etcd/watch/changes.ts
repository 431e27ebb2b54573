// Reads changes from the history in batches, and turns them into the events that a watch asked for.
import { limits } from '../../../../base/index.ts';
import type { EtcdChange, EtcdState } from '../../../../core/tree/index.ts';
import type { WatchEvent } from '../../../../protocol/etcd/index.ts';

/** Bit flags that say which events a watch receives, and in which form. */
export const EventOption = { noPut: 1, noDelete: 2, prevKv: 4 } as const;

/** All changes of consecutive revisions, up to and including `through`. */
export type ChangeBatch = { readonly changes: readonly EtcdChange[]; readonly through: number };

const changeBytes = ({ kv, previous }: EtcdChange): number =>
  2 * kv.key.length + kv.valueLength + (previous?.valueLength ?? 0);

/**
 * Reads the revisions from `from` to at most `to`, which must not be compacted. A revision is never
 * split, so a batch exceeds its limits if its first revision does.
 */
export function readBatch({ history }: EtcdState, from: number, to: number): ChangeBatch {
  const start = history.findPosition(from);
  const end = history.findPosition(to + 1);
  const changes = history.slice(start, Math.min(end, start + limits.etcdWatchBatchEvents + 1));
  let bytes = 0;
  const excess = changes.find((change, i) => {
    bytes += changeBytes(change);
    return i === limits.etcdWatchBatchEvents || bytes > limits.etcdWatchBatchBytes;
  });
  if (excess === undefined) return { changes: rewindDeletes(changes), through: to };
  const first = changes[0] ?? excess;
  const through = Math.max(first.kv.modRevision, excess.kv.modRevision - 1);
  return {
    changes: rewindDeletes(history.slice(start, history.findPosition(through + 1))),
    through,
  };
}

const followsPutInRevision = ({ kv, previous }: EtcdChange): boolean =>
  kv.version === 0 && previous?.modRevision === kv.modRevision;

/**
 * A transaction can put a key and then delete it. As in etcd, the previous value of that delete is
 * the one from before the transaction.
 */
function rewindDeletes(changes: readonly EtcdChange[]): readonly EtcdChange[] {
  if (!changes.some(followsPutInRevision)) return changes;
  const firstChanges = new Map<string, EtcdChange>();
  return changes.map((change) => {
    const { kv } = change;
    const first = firstChanges.get(kv.key);
    if (first?.kv.modRevision !== kv.modRevision) firstChanges.set(kv.key, change);
    else if (followsPutInRevision(change)) return { kv, previous: first.previous };
    return change;
  });
}

/** A change with its two event objects. Watches share them, so that each is encoded only once. */
export class SharedChange {
  readonly #plain: WatchEvent;
  readonly #withPrevious: WatchEvent;
  readonly revision: number;

  constructor({ kv, previous }: EtcdChange) {
    const type = kv.version === 0 ? 'DELETE' : 'PUT';
    this.revision = kv.modRevision;
    this.#plain = { type, kv, prevKv: null };
    this.#withPrevious = previous === null ? this.#plain : { type, kv, prevKv: previous };
  }

  /** Returns `null` if the options filter this change out. */
  toEvent(options: number): WatchEvent | null {
    const filter = this.#plain.type === 'PUT' ? EventOption.noPut : EventOption.noDelete;
    if ((options & filter) !== 0) return null;
    return (options & EventOption.prevKv) === 0 ? this.#plain : this.#withPrevious;
  }
}

/** Returns the events of the changes from revision `from` on. */
export function toEvents(
  changes: readonly SharedChange[],
  options: number,
  from: number,
): WatchEvent[] {
  const events: WatchEvent[] = [];
  for (const change of changes) {
    const event = change.revision < from ? null : change.toEvent(options);
    if (event !== null) events.push(event);
  }
  return events;
}
