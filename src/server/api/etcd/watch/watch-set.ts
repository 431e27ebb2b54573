import { limits } from '../../../../base/index.ts';
import type { EtcdKeyRange } from '../../../../core/tree/index.ts';
import { eventBytes, type WatchEvent } from '../../../../protocol/etcd/index.ts';
import type { Slice } from '../../../node/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { readBatch, SharedChange, toEvents } from './changes.ts';
import { responseSteps, type Subscriber } from './hub.ts';
import { afterAllKeys } from './range-index.ts';

export type WatchRequest = EtcdKeyRange & {
  /** The first revision to deliver. */
  readonly from: number;
  /** `EventOption` flags. */
  readonly options: number;
  /** Receives events in order. No other event of this watch has a revision up to `through`. */
  readonly onEvents: (events: readonly WatchEvent[], through: number) => void;
  /** The watch has ended, because its next revision was compacted. */
  readonly onCompacted: (compactRevision: number) => void;
};

export type Watch = Subscriber & { next: number; readonly request: WatchRequest };

export type WatchSetDeps = {
  readonly context: ServiceContext;
  readonly call: Pick<EtcdCall<unknown>, 'client' | 'onEnd' | 'onException'>;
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
  readonly #watches = new Set<Watch>();
  /** In the order in which they read next. */
  readonly #behind = new Set<Watch>();

  constructor(deps: WatchSetDeps) {
    this.#deps = deps;
    const release = deps.context.watchHub.retain();
    deps.call.onEnd(() => {
      this.clear();
      deps.call.client.lane.cancel(this);
      deps.context.backlog.cancel(this.resume);
      release();
    });
  }

  get isCaughtUp(): boolean {
    return this.#behind.size === 0;
  }

  isBehind(watch: Watch): boolean {
    return this.#behind.has(watch);
  }

  /** Starts a watch. Its callbacks are never called before this returns. */
  add(request: WatchRequest): Watch {
    const { context } = this.#deps;
    const hub = context.watchHub;
    const { key, rangeEnd, from, options } = request;
    const watch: Watch = {
      key,
      end: rangeEnd === '' ? null : rangeEnd === '\0' ? afterAllKeys : rangeEnd,
      options,
      next: from,
      request,
      deliver: (events, first, through) => this.#deliver(watch, events, first, through),
      fallBehind: (first) => this.#fallBehind(watch, first),
    };
    this.#watches.add(watch);
    if (from > hub.revision && from >= context.etcd().compactRevision) hub.add(watch);
    else this.#fallBehind(watch, from);
    return watch;
  }

  delete(watch: Watch): void {
    this.#watches.delete(watch);
    if (!this.#behind.delete(watch)) this.#deps.context.watchHub.delete(watch);
  }

  clear(): void {
    for (const watch of this.#watches) this.delete(watch);
  }

  readonly resume = (): void => {
    if (this.#behind.size > 0) this.#deps.call.client.lane.enqueue(this);
  };

  /** Lets the watches that are behind read the history in turn, for one time slice. */
  slice(slice: Slice): boolean {
    try {
      for (const watch of this.#behind) {
        if (!this.#deps.hasCapacity()) return false;
        const steps = this.#catchUp(watch);
        if (steps === null) {
          this.#deps.context.backlog.wait(this.resume);
          return false;
        }
        slice.spend(steps);
        if (slice.isOver && this.#behind.size > 0) return true;
      }
      this.#deps.onCaughtUp?.();
    } catch (error) {
      this.#deps.call.onException(error);
    }
    return false;
  }

  #deliver(watch: Watch, events: readonly WatchEvent[], from: number, through: number): void {
    try {
      if (this.#deps.hasCapacity() && !this.#mustWait(events))
        watch.request.onEvents(events, through);
      else this.#fallBehind(watch, from);
    } catch (error) {
      this.#deps.call.onException(error);
    }
  }

  #mustWait(events: readonly WatchEvent[]): boolean {
    if (!this.#deps.context.backlog.isFull) return false;
    const bytes = events.reduce((sum, event) => sum + eventBytes(event), 0);
    return bytes > limits.http2StreamUnsentBytes;
  }

  #fallBehind(watch: Watch, from: number): void {
    this.#deps.context.watchHub.delete(watch);
    watch.next = Math.max(watch.next, from);
    this.#behind.add(watch);
    this.resume();
  }

  /**
   * Delivers one batch, and returns its cost in scan steps. A watch never overtakes the hub, so
   * that the hub's revision is a position from which all watches can resume.
   *
   * Returns `null` if the batch must wait for the backlog.
   */
  #catchUp(watch: Watch): number | null {
    const { context } = this.#deps;
    const hub = context.watchHub;
    const { key, end, options, next, request } = watch;
    const etcd = context.etcd();
    if (etcd.compactRevision > 0 && next < etcd.compactRevision) {
      this.delete(watch);
      request.onCompacted(etcd.compactRevision);
      return responseSteps;
    }
    const { changes, through } = readBatch(etcd, next, Math.max(hub.revision, next - 1));
    const matched = changes
      .filter(({ kv }) => (end === null ? kv.key === key : kv.key >= key && kv.key < end))
      .map((change) => new SharedChange(change));
    const events = toEvents(matched, options, next);
    if (this.#mustWait(events)) return null;
    watch.next = through + 1;
    this.#behind.delete(watch);
    if (watch.next > hub.revision) hub.add(watch);
    else this.#behind.add(watch);
    if (events.length > 0) request.onEvents(events, through);
    return responseSteps + events.length + (changes.length >>> 3);
  }
}
