import { limits } from '../../../../base/index.ts';
import {
  type EtcdKeyRange,
  type EtcdState,
  hasUnknownValue,
  type Scan,
} from '../../../../core/tree/index.ts';
import type { WatchEvent } from '../../../../protocol/etcd/index.ts';
import type { Cancel, Slice } from '../../../node/index.ts';
import { Reservation } from '../../rpc/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { keysReplacedError } from '../errors.ts';
import { etcdEstimates } from '../flow/estimates.ts';
import { type EventBatch, SharedChange, scanEvents, scanRangeBatch } from './changes.ts';
import { type HubSubscriber, responseSteps } from './hub.ts';
import { afterAllKeys } from './range-index.ts';

export type WatchSpec = EtcdKeyRange & {
  /** The first revision to deliver. */
  readonly startRevision: number;
  /** `EventOption` flags. */
  readonly eventOptions: number;
  /** Receives events in order. No other event of this watch has a revision up to `through`. */
  readonly onEvents: (events: readonly WatchEvent[], through: number, bytes: number) => void;
  /** The watch has ended, because its next revision was compacted. */
  readonly onCompacted: (compactRevision: number) => void;
};

export type RangeWatch = HubSubscriber & { nextRevision: number; readonly spec: WatchSpec };

type HistoryEvents = EventBatch & { readonly throughRevision: number };

/** One batch that a watch is reading from the history. */
type HistoryRead = {
  readonly watch: RangeWatch;
  readonly scan: Scan<HistoryEvents>;
  /** Set once the read has paused, because a compaction may then free its values. */
  releaseValues: Cancel | null;
};

export type WatchSetDeps = {
  readonly context: ServiceContext;
  readonly call: Pick<EtcdCall<unknown>, 'client' | 'fail' | 'onEnd' | 'onException'>;
  /** Events are delivered only while this returns true. Call `resume` once it does again. */
  readonly hasCapacity: () => boolean;
  /** Called when no watch is behind any more. */
  readonly onCaughtUp?: () => void;
};

/**
 * The watches of one call. Each either gets its events from the hub or is behind. A watch that is
 * behind holds only its next revision, and reads the history in the time slices of its connection.
 */
export class WatchSet {
  readonly #deps: WatchSetDeps;
  readonly #watches = new Set<RangeWatch>();
  /** In the order in which they read next. */
  readonly #watchesBehind = new Set<RangeWatch>();
  /** The memory for the next delivery, if the set has had to wait for it. */
  readonly #eventMemory: Reservation;
  #currentHistoryRead: HistoryRead | null = null;
  /** The memory for `#currentHistoryRead`, if that is a revision above the size of a batch. */
  readonly #oversizedReadMemory: Reservation;

  constructor(deps: WatchSetDeps) {
    this.#eventMemory = new Reservation(deps.call.client.memory.results);
    this.#oversizedReadMemory = new Reservation(deps.call.client.memory.results);
    this.#deps = deps;
    const release = deps.context.watchHub.retain(() => deps.call.fail(keysReplacedError));
    deps.call.onEnd(() => {
      this.clear();
      deps.call.client.lane.cancel(this);
      this.#eventMemory.release();
      release();
    });
  }

  get isCaughtUp(): boolean {
    return this.#watchesBehind.size === 0;
  }

  isBehind(watch: RangeWatch): boolean {
    return this.#watchesBehind.has(watch);
  }

  /** Starts a watch. Its callbacks are never called before this returns. */
  add(spec: WatchSpec): RangeWatch {
    const { context } = this.#deps;
    const hub = context.watchHub;
    const { key, rangeEnd, startRevision, eventOptions } = spec;
    const watch: RangeWatch = {
      key,
      endKey: rangeEnd === '' ? null : rangeEnd === '\0' ? afterAllKeys : rangeEnd,
      eventOptions,
      nextRevision: startRevision,
      spec,
      deliver: (batch, first, through) => this.#deliver(watch, batch, first, through),
      fallBehind: (first) => this.#fallBehind(watch, first),
    };
    this.#watches.add(watch);
    if (startRevision > hub.revision && startRevision >= context.etcdState().compactRevision)
      hub.add(watch);
    else this.#fallBehind(watch, startRevision);
    return watch;
  }

  delete(watch: RangeWatch): void {
    this.#watches.delete(watch);
    if (this.#currentHistoryRead?.watch === watch) {
      this.#endRead();
      this.resume();
    }
    if (!this.#watchesBehind.delete(watch)) this.#deps.context.watchHub.delete(watch);
  }

  clear(): void {
    for (const watch of this.#watches) this.delete(watch);
  }

  readonly resume = (): void => {
    if (this.#watchesBehind.size > 0) this.#deps.call.client.lane.enqueue(this);
  };

  /** Lets the watches that are behind read the history in turn, for one time slice. */
  runSlice(slice: Slice): boolean {
    try {
      for (const watch of this.#watchesBehind) {
        if (this.#currentHistoryRead === null && !this.#deps.hasCapacity()) return false;
        this.#currentHistoryRead ??= this.#beginRead(watch);
        if (this.#oversizedReadMemory.isWaiting) return false;
        const read = this.#currentHistoryRead;
        if (read !== null) {
          const step = slice.run(read.scan);
          if (step.done !== true) {
            read.releaseValues ??= this.#deps.context.node.values.hold();
            return true;
          }
          if (!this.#deliverRead(read.watch, step.value)) return false;
          slice.spend(Math.min(step.value.events.length, limits.etcdWatchBatchEvents));
        }
        slice.spend(responseSteps);
        if (slice.isExhausted && this.#watchesBehind.size > 0) return true;
      }
      this.#deps.onCaughtUp?.();
    } catch (error) {
      this.#deps.call.onException(error);
    } finally {
      // A granted reservation must outlast a paused read, or the read would wait for it again.
      const isPaused = this.#currentHistoryRead !== null && !this.#oversizedReadMemory.isWaiting;
      if (!isPaused && !this.#eventMemory.isWaiting) this.#eventMemory.release();
    }
    return false;
  }

  #deliver(watch: RangeWatch, { events, bytes }: EventBatch, from: number, through: number): void {
    try {
      if (this.#deps.hasCapacity() && this.#admitEvents(events))
        watch.spec.onEvents(events, through, bytes);
      else this.#fallBehind(watch, from);
    } catch (error) {
      this.#deps.call.onException(error);
    }
  }

  /** Returns true if the call may hold `events` until they are sent. Otherwise waits for the memory. */
  #admitEvents(events: readonly WatchEvent[]): boolean {
    const { lane, memory } = this.#deps.call.client;
    const bytes = events.length * etcdEstimates.queuedEvent;
    if (bytes <= etcdEstimates.includedResult || memory.results.canReserve(bytes)) return true;
    if (this.#eventMemory.isWaiting) return false;
    const isGranted = this.#eventMemory.bytes > 0;
    if (isGranted) this.#eventMemory.release();
    else this.#eventMemory.wait(bytes, () => lane.enqueue(this));
    return isGranted;
  }

  #fallBehind(watch: RangeWatch, from: number): void {
    this.#deps.context.watchHub.delete(watch);
    watch.nextRevision = Math.max(watch.nextRevision, from);
    this.#watchesBehind.add(watch);
    this.resume();
  }

  /**
   * Starts to read one batch, or ends a compacted watch and returns `null`. A watch never overtakes
   * the hub, so that the hub's revision is a position from which all watches can resume.
   */
  #beginRead(watch: RangeWatch): HistoryRead | null {
    const { context } = this.#deps;
    const { nextRevision, spec } = watch;
    const etcd = context.etcdState();
    if (etcd.compactRevision > 0 && nextRevision < etcd.compactRevision) {
      this.delete(watch);
      spec.onCompacted(etcd.compactRevision);
      return null;
    }
    const to = Math.max(context.watchHub.revision, nextRevision - 1);
    return { watch, scan: this.#scanHistory(etcd, watch, to), releaseValues: null };
  }

  *#scanHistory(etcd: EtcdState, watch: RangeWatch, to: number): Scan<HistoryEvents> {
    const { key, endKey, eventOptions, nextRevision } = watch;
    const end = endKey ?? `${key}\0`;
    const batch = yield* scanRangeBatch(etcd, nextRevision, to, key, end);
    const { changes, changeCount, throughRevision } = batch;
    if (endKey !== null && changeCount > limits.etcdWatchBatchEvents) {
      const bytes = changeCount * etcdEstimates.queuedEvent;
      if (!this.#oversizedReadMemory.tryGrowTo(bytes))
        this.#oversizedReadMemory.wait(bytes, this.resume);
      while (this.#oversizedReadMemory.isWaiting) yield limits.scanSliceSteps;
    }
    const { events, bytes } = yield* scanEvents(changes, ({ kv, previous }) => {
      if (kv.key < key || kv.key >= end) return null;
      const isUnknown =
        kv.modRevision === etcd.compactRevision && previous !== null && hasUnknownValue(previous);
      return new SharedChange({ kv, previous: isUnknown ? null : previous }).toEvent(eventOptions);
    });
    return { events, bytes, throughRevision };
  }

  /** Returns false if the events must wait for memory. They are then read again. */
  #deliverRead(
    watch: RangeWatch,
    { events, bytes, throughRevision: through }: HistoryEvents,
  ): boolean {
    const hub = this.#deps.context.watchHub;
    const isAdmitted = this.#oversizedReadMemory.bytes > 0 || this.#admitEvents(events);
    this.#endRead();
    if (!isAdmitted) return false;
    watch.nextRevision = through + 1;
    this.#watchesBehind.delete(watch);
    if (watch.nextRevision > hub.revision) hub.add(watch);
    else this.#watchesBehind.add(watch);
    if (events.length > 0) watch.spec.onEvents(events, through, bytes);
    return true;
  }

  #endRead(): void {
    this.#currentHistoryRead?.releaseValues?.();
    this.#currentHistoryRead = null;
    this.#oversizedReadMemory.release();
  }
}
