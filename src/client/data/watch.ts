import { assert, ClusterError, limits } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { NativeEvent, NativeReply, NativeRequest } from '../../protocol/native/index.ts';
import type { EventOptions } from '../common/index.ts';
import { bindMethods, checkInteger } from '../common/index.ts';
import type {
  Connection,
  ConnectionManager,
  Requests,
  SessionManager,
} from '../transport/index.ts';
import { rethrowWithCallerStack, toClusterError } from '../transport/index.ts';
import { Event } from './bodies.ts';
import { EntryCollector } from './entry-collector.ts';
import type { PathPrefix } from './path-prefix.ts';
import type { WatchOptions } from './types.ts';
import type { QueuedWatch, WatchQueue } from './watch-queue.ts';

/**
 * The maximum number of events that a watch buffers. The node sends only as many events as the
 * client has granted credits for.
 */
export const watchCapacity = 256;
/** Credits are returned to the node in batches of at least this size. */
const creditBatchMin = 64;

type WatchPlan = {
  /** The prefix of error messages. The watch appends its current revision. */
  readonly errorPrefix: string;
  /** Includes the prefix. */
  readonly glob: string;
  readonly prefix: PathPrefix;
  /** See `watchCapacity`. A wait for a single event uses 1. */
  readonly bufferedEventsMax: number;
  readonly includesPreviousBody: boolean;
  /** If true, the items are the events of one log entry, and otherwise single events. */
  readonly groupsByEntry: boolean;
  /** If true, the watch precedes others, and ends if the node has no capacity. The lock then reads its files. */
  readonly isForLock: boolean;
  /** If set, a lock's watch outlasts this many refusals in a row, and then fails with `WatchRefusedError`. */
  readonly refusalsMax?: number;
  /** If set, the watch fails with ERR_COMPACTED unless the client has this scope id. */
  readonly scopeId?: number | undefined;
  /** The first revision to include, or `null` for the one after `getCurrentRevision`. */
  readonly fromRevision: number | null;
  /** The last revision to include, or `null` for no end. */
  readonly throughRevision: number | null;
  readonly getCurrentRevision: () => Promise<number>;
  readonly signal: AbortSignal | undefined;
  /** Aborted, with the error to end with, if the cluster has lost revisions. */
  readonly rollback: AbortSignal;
  /** Called with every revision that was seen. */
  readonly onRevision: (revision: number) => void;
};

/** Unlike the node's refusal, it is not retried. */
export class WatchRefusedError extends ClusterError {
  constructor(refusal: ClusterError) {
    const advice = 'end the watches that you no longer need, or watch many files with one glob';
    const message = `This worker takes no shards, because the node refuses its watch (${refusal.message}); ${advice}`;
    super('ERR_TOO_LARGE', message, { cause: refusal });
  }
}

type WatchDeps = {
  readonly connections: ConnectionManager;
  readonly queue: WatchQueue;
};

type PendingNext<Item> = {
  readonly resolve: (result: IteratorResult<Item, undefined>) => void;
  readonly reject: (failure: Error) => void;
};

/**
 * A stream of events that survives failovers.
 *
 * W1: every matching event from `from` on is delivered once and in order, or the watch fails with
 * an error that says where to resume. The watch tracks the next revision and resumes there on each
 * new connection. Earlier events are dropped, and a lagging node waits until it has caught up.
 */
export class Watch<Item extends Event | readonly Event[] = Event>
  implements QueuedWatch, AsyncIterableIterator<Item, undefined>
{
  readonly expectsPromptReply = false;
  readonly sizeBytes = 0;
  readonly #deps: WatchDeps;
  readonly #plan: WatchPlan;
  readonly #throughRevision: number;
  /** All matching events below this revision have been queued or delivered. It never decreases. */
  #nextRevision: number;
  readonly #bufferedItems: Item[] = [];
  readonly #waitingReaders: PendingNext<Item>[] = [];
  readonly #openEntry = new EntryCollector();
  /** The connection and tag of the active request. */
  #activeRequest: { readonly connection: Connection; readonly tag: number } | null = null;
  /**
   * The number of events that the node may still send. Credits plus queued events never exceed the
   * capacity.
   */
  #credits = 0;
  #refusals = 0;
  /** Set when the watch ends, with the error or `null`. Queued events are delivered first. */
  #ended: { readonly error: ClusterError | null } | null = null;

  constructor(deps: WatchDeps, plan: WatchPlan) {
    this.#deps = deps;
    this.#plan = plan;
    this.#throughRevision = plan.throughRevision ?? Number.POSITIVE_INFINITY;
    this.#nextRevision = plan.fromRevision ?? 1;
    bindMethods(this, ['next', 'return']);
  }

  get isForLock(): boolean {
    return this.#plan.isForLock;
  }

  start(): this {
    const { signal } = this.#plan;
    if (signal?.aborted === true || this.#nextRevision > this.#throughRevision) this.#end(null);
    else {
      onAbort(signal, this.#onAbort);
      onAbort(this.#plan.rollback, this.#onRollback);
      if (this.#plan.fromRevision !== null) this.#deps.queue.add(this);
      else void this.#startFromNow();
    }
    return this;
  }

  async #startFromNow(): Promise<void> {
    try {
      this.#advanceNextRevision((await this.#plan.getCurrentRevision()) + 1);
      if (this.#ended === null) this.#deps.queue.add(this);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#end(error);
    }
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Item, undefined>> {
    const event = this.#bufferedItems.shift();
    if (event !== undefined) {
      this.#giveCredit();
      return Promise.resolve({ value: event, done: false });
    }
    if (this.#ended !== null) return this.#finalResult(this.#ended.error);
    return new Promise<IteratorResult<Item, undefined>>((resolve, reject) =>
      this.#waitingReaders.push({ resolve, reject }),
    ).catch(rethrowWithCallerStack);
  }

  /** Called when the consumer leaves its loop. Cancels the watch and drops queued events. */
  return(): Promise<IteratorResult<Item, undefined>> {
    this.#bufferedItems.length = 0;
    this.#end(null);
    return Promise.resolve({ value: undefined, done: true });
  }

  createRequest(tag: number, connection: Connection): NativeRequest {
    const { glob, groupsByEntry, includesPreviousBody, scopeId } = this.#plan;
    const credits = this.#freeCapacity;
    assert(credits >= 0, 'N3: a watch must not buffer more events than its capacity');
    this.#activeRequest = { connection, tag };
    this.#credits = credits;
    return {
      kind: 'watch',
      tag,
      glob,
      from: this.#nextRevision,
      credits,
      previous: includesPreviousBody,
      ...(groupsByEntry && { marksEntries: true, scopeId }),
    };
  }

  onReply(reply: NativeReply): 'more' | 'done' {
    if (reply.kind === 'events') {
      const { entryEnds, events } = reply;
      this.#refusals = 0;
      for (const [i, event] of events.entries())
        this.#onEvent(event, entryEnds?.[i] ?? event.revision);
      this.#advanceNextRevision(reply.progress + 1);
      return 'more';
    }
    const connection = this.#activeRequest?.connection;
    this.#activeRequest = null;
    const action = `${this.#plan.errorPrefix} from revision ${this.#nextRevision}`;
    if (reply.kind === 'error') {
      this.#onRejection(toClusterError(reply, action));
      // Switch nodes, or the retry would go to the same one. This comes last because it may close
      // the connection, which calls `onConnectionLost`.
      const isNodeLocal = reply.code === 'ERR_CONDEMNED' || reply.code === 'ERR_NO_LEADER';
      if (isNodeLocal) connection?.markUnhealthy();
    } else
      this.#end(
        new ClusterError('ERR_BAD_FRAME', `${action}: unexpected response "${reply.kind}"`),
      );
    return 'done';
  }

  onConnectionLost(): void {
    const wasActive = this.#activeRequest !== null;
    this.#activeRequest = null;
    if (wasActive) this.#deps.queue.resume(this);
  }

  onRefused(failure: ClusterError): void {
    this.#end(failure);
  }

  #onEvent(sent: NativeEvent, entryEnd: number): void {
    // Drop events below the requested revision, which the consumer would see as duplicates.
    if (sent.revision < this.#nextRevision) return;
    if (this.#plan.groupsByEntry) this.#advanceNextRevision(sent.revision);
    if (sent.revision > this.#throughRevision) return this.#end(null);
    const event = new Event(this.#plan.prefix.strip(sent));
    this.#credits -= 1;
    if (this.#plan.groupsByEntry)
      this.#openEntry.add(event, Math.min(entryEnd, this.#throughRevision));
    else this.#deliver(event);
    this.#advanceNextRevision(event.revision + 1);
    this.#giveCredit();
  }

  #deliver(events: Event | readonly Event[]): void {
    const value = events as Item;
    const reader = this.#waitingReaders.shift();
    if (reader === undefined) this.#bufferedItems.push(value);
    else reader.resolve({ value, done: false });
  }

  /** An open entry counts as one item, so that an entry with more events than the capacity can complete. */
  get #freeCapacity(): number {
    const openCount = this.#openEntry.isEmpty ? 0 : 1;
    return this.#plan.bufferedEventsMax - this.#bufferedItems.length - openCount;
  }

  #advanceNextRevision(next: number): void {
    if (next <= this.#nextRevision) return;
    this.#nextRevision = next;
    this.#plan.onRevision(next - 1);
    const entry = this.#openEntry.takeIfComplete(next);
    if (entry !== null) this.#deliver(entry);
    if (next > this.#throughRevision) this.#end(null);
  }

  #giveCredit(): void {
    const more = this.#freeCapacity - this.#credits;
    if (this.#activeRequest === null || more < creditBatchMin) return;
    this.#credits += more;
    this.#activeRequest.connection.sendWithoutReply({
      kind: 'credit',
      tag: this.#activeRequest.tag,
      more,
    });
  }

  #onRejection(failure: ClusterError): void {
    if (this.#ended !== null) return;
    if (failure.effect === 'unknown' || (failure.retry !== 'same' && failure.retry !== 'leader')) {
      this.#end(failure);
      this.#deps.queue.onCapacity();
      return;
    }
    this.#deps.queue.recordRefusal(this, failure);
    const { refusalsMax } = this.#plan;
    if (
      this.isForLock &&
      failure.code === 'ERR_OVERLOADED' &&
      ++this.#refusals > (refusalsMax ?? 0)
    )
      this.#end(refusalsMax === undefined ? null : new WatchRefusedError(failure));
    else this.#deps.queue.add(this);
  }

  readonly #onAbort = (): void => {
    this.#bufferedItems.length = 0;
    this.#end(null);
  };

  readonly #onRollback = (): void => this.#end(this.#plan.rollback.reason as ClusterError);

  #end(failure: ClusterError | null): void {
    if (this.#ended !== null) return;
    this.#ended = { error: failure };
    this.#deps.queue.remove(this);
    offAbort(this.#plan.signal, this.#onAbort);
    offAbort(this.#plan.rollback, this.#onRollback);
    this.#deps.connections.withdraw(this);
    const inFlight = this.#activeRequest;
    this.#activeRequest = null;
    inFlight?.connection.abandonRequest(inFlight.tag);
    if (inFlight !== null) this.#deps.queue.onCapacity();
    for (const reader of this.#waitingReaders.splice(0)) {
      if (failure === null) reader.resolve({ value: undefined, done: true });
      else reader.reject(failure);
    }
  }

  #finalResult(failure: ClusterError | null): Promise<IteratorResult<Item, undefined>> {
    return failure === null
      ? Promise.resolve({ value: undefined, done: true })
      : Promise.reject(failure).catch(rethrowWithCallerStack);
  }
}

/** Starts the watches of one client. */
export class Watches {
  readonly #requests: Requests;
  readonly #sessions: SessionManager;
  readonly #prefix: PathPrefix;
  readonly #watchDeps: WatchDeps;
  #revisionReadCount = 0;
  #sharedRevisionRead: Promise<number> | null = null;

  constructor(requests: Requests, sessions: SessionManager, queue: WatchQueue, prefix: PathPrefix) {
    this.#watchDeps = { connections: requests.deps.connections, queue };
    this.#prefix = prefix;
    this.#requests = requests;
    this.#sessions = sessions;
  }

  start(
    errorPrefix: string,
    glob: string,
    options: WatchOptions,
    bufferedEventsMax = watchCapacity,
  ): Watch {
    const plan = { ...this.#createPlan(errorPrefix, glob, options), bufferedEventsMax };
    return new Watch(this.#watchDeps, plan).start();
  }

  startForLock(glob: string, options: WatchOptions): Watch {
    const plan = { ...this.#createPlan(`Cannot watch ${glob}`, glob, options), isForLock: true };
    return new Watch(this.#watchDeps, plan).start();
  }

  startGrouped(
    errorPrefix: string,
    glob: string,
    options: WatchOptions,
    terms: Partial<Pick<WatchPlan, 'scopeId' | 'isForLock' | 'refusalsMax'>> = {},
  ): Watch<readonly Event[]> {
    const plan = { ...this.#createPlan(errorPrefix, glob, options), groupsByEntry: true, ...terms };
    return new Watch<readonly Event[]>(this.#watchDeps, plan).start();
  }

  #createPlan(
    errorPrefix: string,
    glob: string,
    { from, previous: includesPreviousBody = false, signal, to }: WatchOptions,
  ): WatchPlan {
    return {
      errorPrefix,
      glob: this.#prefix.prepend(glob),
      prefix: this.#prefix,
      bufferedEventsMax: watchCapacity,
      includesPreviousBody,
      groupsByEntry: false,
      isForLock: false,
      fromRevision: from === undefined ? null : Math.max(1, checkInteger(from, 'from')),
      throughRevision: to === undefined ? null : checkInteger(to, 'to'),
      getCurrentRevision: () => this.#readStartRevision(signal),
      signal,
      rollback: this.#requests.rollback,
      onRevision: this.#requests.onRevision,
    };
  }

  /** Waits for the first event, across failovers. @throws ERR_CANCELLED. */
  async waitForFirstEvent(
    action: string,
    glob: string,
    from: number,
    options: EventOptions,
  ): Promise<Event> {
    const watch = this.start(action, glob, { ...options, from }, 1);
    const { value: event } = await watch.next();
    if (event === undefined) {
      const cause: unknown = options.signal?.reason;
      throw new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause, effect: 'none' });
    }
    await watch.return();
    return event;
  }

  /** In a burst, the watches that start together share one read, so that other requests find capacity. */
  #readStartRevision(signal: AbortSignal | undefined): Promise<number> {
    if (this.#revisionReadCount < limits.watchStartsMax)
      return this.#readRevisionHoldingWrites(signal ? { signal } : {});
    if (this.#sharedRevisionRead === null) {
      this.#sharedRevisionRead = this.#readRevisionHoldingWrites();
      void Promise.resolve().then(() => {
        this.#sharedRevisionRead = null;
      });
    }
    return this.#sharedRevisionRead;
  }

  /**
   * Returns the current revision, and delays this client's later writes until it is known.
   * Otherwise the revision might include those writes, and a watch from the next revision would
   * miss them.
   */
  async #readRevisionHoldingWrites(options: EventOptions = {}): Promise<number> {
    const release = this.#sessions.holdLaterWrites();
    this.#revisionReadCount += 1;
    try {
      return await this.#requests.fetchRevision(options);
    } finally {
      this.#revisionReadCount -= 1;
      release();
    }
  }
}
