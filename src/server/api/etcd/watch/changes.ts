// Reads changes from the history in batches, and turns them into the events that a watch asked for.
import { limits } from '../../../../base/index.ts';
import {
  type EtcdChange,
  EtcdKeyValue,
  type EtcdState,
  type Scan,
  searchStepCost,
} from '../../../../core/tree/index.ts';
import { eventBytes, type WatchEvent } from '../../../../protocol/etcd/index.ts';

/** Bit flags that say which events a watch receives, and in which form. */
export const EventOption = { noPut: 1, noDelete: 2, prevKv: 4 } as const;

/** All changes of consecutive revisions, up to and including `through`. */
export type ChangeBatch = {
  /** May be iterated only once. */
  readonly changes: Iterable<EtcdChange>;
  readonly changeCount: number;
  readonly throughRevision: number;
};

/** The events that a watch receives at once, and their encoded size. */
export type EventBatch = { readonly events: readonly WatchEvent[]; readonly bytes: number };

const changeBytes = ({ kv, previous }: EtcdChange): number =>
  2 * kv.key.length + kv.length + (previous?.length ?? 0);

/** Returns true if a batch of `count` changes cannot take one more, with which it has `bytes`. */
const isOverLimit = (count: number, bytes: number): boolean =>
  count === limits.etcdWatchBatchEvents || bytes > limits.etcdWatchBatchBytes;

/**
 * Reads the revisions from `from` to at most `to`, which must not be compacted. A revision is never
 * split, so a batch exceeds its limits if its first revision does.
 */
export function readBatch(etcd: EtcdState, from: number, to: number): ChangeBatch {
  const { history } = etcd;
  const start = history.findPosition(from);
  const end = history.findPosition(to + 1);
  const changes = history.slice(start, Math.min(end, start + limits.etcdWatchBatchEvents + 1));
  let bytes = 0;
  const excess = changes.find((change, i) => {
    bytes += changeBytes(change);
    return isOverLimit(i, bytes);
  });
  if (excess === undefined && !changes.some(followsPutInRevision))
    return { changes, changeCount: changes.length, throughRevision: to };
  const through =
    excess === undefined
      ? to
      : Math.max((changes[0] ?? excess).kv.modRevision, excess.kv.modRevision - 1);
  const stop = history.findPosition(through + 1);
  return {
    changes: iterateChanges(etcd, start, stop),
    changeCount: stop - start,
    throughRevision: through,
  };
}

/**
 * Like `readBatch`, but skips the changes outside [key, endKey). If the first revision exceeds the
 * limits, the batch consists of all its changes.
 */
export function* scanRangeBatch(
  etcd: EtcdState,
  from: number,
  to: number,
  key: string,
  endKey: string,
): Scan<ChangeBatch> {
  const { history } = etcd;
  const found: EtcdChange[] = [];
  let [bytes, throughRevision] = [0, to];
  const [start, end] = [history.findPosition(from), history.findPosition(to + 1)];
  for (const change of history.search(start, end, key, endKey)) {
    if (change === null) {
      yield searchStepCost;
      continue;
    }
    bytes += changeBytes(change);
    if (isOverLimit(found.length, bytes)) {
      const { modRevision } = change.kv;
      while (found.at(-1)?.kv.modRevision === modRevision) found.pop();
      if (found.length === 0) return readBatch(etcd, modRevision, modRevision);
      throughRevision = modRevision - 1;
      break;
    }
    found.push(change);
  }
  return { changes: rewindDeletes(etcd, found), changeCount: found.length, throughRevision };
}

function* iterateChanges(etcd: EtcdState, start: number, end: number): Generator<EtcdChange, void> {
  for (let at = start; at < end; at += limits.etcdWatchBatchEvents) {
    const stop = Math.min(end, at + limits.etcdWatchBatchEvents);
    yield* rewindDeletes(etcd, etcd.history.slice(at, stop));
  }
}

function* rewindDeletes(etcd: EtcdState, changes: EtcdChange[]): Generator<EtcdChange, void> {
  for (const change of changes)
    yield followsPutInRevision(change) ? rewindDelete(etcd, change) : change;
}

const followsPutInRevision = ({ kv, previous }: EtcdChange): boolean =>
  kv.version === 0 && previous?.modRevision === kv.modRevision;

/**
 * A transaction can put a key and then delete it. As in etcd, the previous value of that delete is
 * the one from before the transaction.
 */
function rewindDelete({ history }: EtcdState, { kv }: EtcdChange): EtcdChange {
  const from = history.findPosition(kv.modRevision);
  for (const first of history.search(from, history.endPosition, kv.key, `${kv.key}\0`))
    if (first !== null) return { kv, previous: first.previous };
  return { kv, previous: null };
}

/** A change with its two event objects. Watches share them, so that each is encoded only once. */
export class SharedChange {
  readonly #eventWithoutPrevKv: WatchEvent;
  readonly #eventWithPrevKv: WatchEvent;
  readonly revision: number;

  constructor({ kv: version, previous }: EtcdChange) {
    const kv = new EtcdKeyValue(version);
    const type = kv.version === 0 ? 'DELETE' : 'PUT';
    this.revision = kv.modRevision;
    this.#eventWithoutPrevKv = { type, kv, prevKv: null };
    this.#eventWithPrevKv =
      previous === null
        ? this.#eventWithoutPrevKv
        : { type, kv, prevKv: new EtcdKeyValue(previous) };
  }

  /** Returns `null` if the options filter this change out. */
  toEvent(options: number): WatchEvent | null {
    const filter =
      this.#eventWithoutPrevKv.type === 'PUT' ? EventOption.noPut : EventOption.noDelete;
    if ((options & filter) !== 0) return null;
    return (options & EventOption.prevKv) === 0 ? this.#eventWithoutPrevKv : this.#eventWithPrevKv;
  }
}

/** Collects the events that `toEvent` returns for the changes. */
export function* scanEvents<Change>(
  changes: Iterable<Change>,
  toEvent: (change: Change) => WatchEvent | null,
): Scan<EventBatch> {
  const events: WatchEvent[] = [];
  let [count, bytes] = [0, 0];
  for (const change of changes) {
    if (++count % 64 === 0) yield 8;
    const event = toEvent(change);
    if (event === null) continue;
    events.push(event);
    bytes += eventBytes(event);
  }
  return { events, bytes };
}
