import { ClusterError, type Revision, ShortLivedSet } from '../../../../base/index.ts';
import {
  bodyLength,
  type CursorCache,
  type File,
  type Scan,
  scanBuildIndexes,
  type View,
} from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { Slice, Task } from '../../../node/index.ts';
import type { Scope } from '../auth/scope.ts';
import { ResponseSlot } from '../flow/response-gate.ts';
import { estimates } from '../memory/estimates.ts';
import type { Responder } from './client-connection.ts';
import { clampRevision, compactedError } from './pending-requests.ts';

export type ReadContext = {
  readonly view: View;
  readonly scope: Scope | null;
  readonly cursors: CursorCache;
  /** True once the request has taken so long that it should return what it has. */
  readonly isPastDeadline: () => boolean;
};

/** An outcome that can be built only once the values of its files are in memory. */
export class UnloadedOutcome<A> {
  readonly files: readonly File[];
  readonly build: () => A;
  readonly bytes: number;

  constructor(files: readonly File[], build: () => A, pathBytes = 0) {
    this.files = files;
    this.build = build;
    this.bytes = files.reduce(
      (sum, file) => sum + estimates.responseItem + bodyLength(file),
      pathBytes,
    );
  }
}

export type ReadScan<A> = Scan<A | UnloadedOutcome<A>>;

/** The protocol-specific handling of a read request `R` with the outcome `A`. */
export type ReadHandler<R, A> = {
  /** Returns why the client may not make this request now, or `null`. */
  readonly checkPermission: (request: R) => ClusterError | null;
  readonly scan: (request: R, context: ReadContext) => ReadScan<A>;
  /** Returns the memory that the scan may hold between time slices. */
  readonly estimateScan: (request: R) => number;
  readonly estimateOutcome: (outcome: A) => number;
  /** Returns `null` if the request is not a page of a listing. */
  readonly getListingPage: (request: R, outcome: A) => ListingPage | null;
  readonly respond: (request: R, outcome: A) => void;
};

export type ListingPage = {
  /** The revision at which the client will request the next page. */
  readonly revision: Revision;
  readonly isFirst: boolean;
  readonly isLast: boolean;
};

export type ReadQueueDeps<R, A> = {
  readonly responder: Responder<R>;
  readonly handler: ReadHandler<R, A>;
  readonly cursors: CursorCache;
  readonly clock: Clock;
  /** How many reads run at once. With 1, responses are in the order of their requests. */
  readonly concurrency: number;
};

/**
 * Runs the reads of one connection after their read barriers have passed. They run in time slices
 * under the scheduler and count as requests in flight, which bounds their number. The server
 * continues to read from the connection meanwhile, so pings get a response.
 *
 * A read that finds no memory for its response discards its scan, waits, and scans again.
 */
export class ReadQueue<R, A> {
  readonly #deps: ReadQueueDeps<R, A>;
  readonly #running = new ShortLivedSet<QueuedRead<R, A>>();
  readonly #waiting = new Set<QueuedRead<R, A>>();

  constructor(deps: ReadQueueDeps<R, A>) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#running.size === 0;
  }

  /**
   * @param rev A readable revision, or `null` for the latest revision at the time the read starts.
   */
  add(request: R, rev: number | null): void {
    const read = new QueuedRead(this.#deps, request, rev, (done) => this.#removeAndStartNext(done));
    if (this.#running.size < this.#deps.concurrency) this.#start(read);
    else this.#waiting.add(read);
    read.pinRevision();
  }

  /** Ends the reads that `matches` selects, without a response, and returns their requests. */
  cancel(matches: (request: R) => boolean = () => true): R[] {
    const reads = [...this.#waiting, ...this.#running].filter(({ request }) => matches(request));
    for (const read of reads) read.end();
    return reads.map(({ request }) => request);
  }

  #start(read: QueuedRead<R, A>): void {
    this.#running.add(read);
    this.#deps.responder.client.lane.start(read);
  }

  #removeAndStartNext(read: QueuedRead<R, A>): void {
    if (this.#waiting.delete(read)) return;
    this.#running.delete(read);
    const { lane } = this.#deps.responder.client;
    lane.cancel(read);
    const [next] = this.#waiting;
    if (next === undefined) return;
    this.#waiting.delete(next);
    this.#running.add(next);
    // Enqueue the next read instead of starting it, because its response must be sent after the
    // response to `read`.
    lane.enqueue(next);
  }
}

class QueuedRead<R, A> implements Task {
  readonly request: R;
  readonly #deps: ReadQueueDeps<R, A>;
  readonly #onEnded: (read: QueuedRead<R, A>) => void;
  readonly #queuedAtMs: number;
  readonly #wantsLatest: boolean;
  /** `null` until a read of the latest state starts. */
  #revision: Revision | null;
  readonly #requestBytes: number;
  #slot: ResponseSlot | null = null;
  #scan: ReadScan<A> | null = null;
  #scopeAtScanStart: Scope | null = null;
  #isPinned = false;
  #isPastPageDeadline = false;
  #isDone = false;

  constructor(
    deps: ReadQueueDeps<R, A>,
    request: R,
    rev: number | null,
    onEnded: (read: QueuedRead<R, A>) => void,
  ) {
    this.request = request;
    this.#deps = deps;
    this.#onEnded = onEnded;
    this.#wantsLatest = rev === null;
    this.#revision = rev === null ? null : clampRevision(rev);
    this.#queuedAtMs = deps.clock.now();
    this.#requestBytes = deps.responder.estimateRequest(request);
    deps.responder.client.beginRequest(this.#requestBytes);
  }

  /**
   * Pins the revision, so that it stays readable while this read waits. The node also accounts for
   * the memory that a pinned revision retains.
   */
  pinRevision(): void {
    if (this.#isDone || this.#revision === null) return;
    this.#deps.responder.client.node.pin(this.#revision, this.#isPinned ? 'continue' : 'begin');
    this.#isPinned = true;
  }

  end(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    const { client } = this.#deps.responder;
    this.#onEnded(this);
    client.endRequest(this.#requestBytes);
    this.#slot?.release();
    this.#stopScan();
    if (this.#isPinned && this.#revision !== null) client.node.pin(this.#revision, 'end');
  }

  runSlice(slice: Slice): boolean {
    const { responder, clock, handler } = this.#deps;
    try {
      const slot = this.#getSlot();
      // Do not start to scan for a client that is behind.
      if (this.#scan === null && !slot.reserve(0)) return false;
      const scan = this.#getOrRestartScan();
      if (scan instanceof ClusterError) {
        this.#fail(scan);
        return false;
      }
      const step = slice.run(scan);
      if (step.done === true) {
        this.#finish(step.value);
        return false;
      }
      if (!this.#reserve(handler.estimateScan(this.request))) return false;
      this.pinRevision();
      this.#isPastPageDeadline = clock.now() - this.#queuedAtMs >= responder.client.limits.pageMs;
      return true;
    } catch (error) {
      this.#onException(error);
      return false;
    }
  }

  #getSlot(): ResponseSlot {
    const { client, responseGate } = this.#deps.responder;
    this.#slot ??= new ResponseSlot(responseGate, () => client.lane.enqueue(this));
    return this.#slot;
  }

  /** Returns false if the read has to wait for the memory. */
  #reserve(bytes: number): boolean {
    if (this.#getSlot().reserve(bytes)) return true;
    this.#stopScan();
    this.pinRevision();
    return false;
  }

  #finish(outcome: A | UnloadedOutcome<A>): void {
    if (!(outcome instanceof UnloadedOutcome)) {
      if (this.#reserve(this.#deps.handler.estimateOutcome(outcome))) this.#respond(outcome);
      return;
    }
    if (!this.#reserve(outcome.bytes)) return;
    this.#getSlot().load(
      outcome.files,
      (error) => (error === null ? this.#respond(outcome.build()) : this.#fail(error)),
      (error) => this.#onException(error),
    );
    // The next page needs this revision, however long the load takes.
    this.pinRevision();
  }

  #fail(error: ClusterError): void {
    this.end();
    this.#deps.responder.onError(this.request, error);
  }

  #onException(error: unknown): void {
    this.end();
    this.#deps.responder.onException(this.request, error, 'none');
  }

  /**
   * Returns the scan to continue, or an error. The node's state and the client's permissions may
   * have changed since the previous time slice.
   */
  #getOrRestartScan(): ReadScan<A> | ClusterError {
    const { responder, cursors, handler } = this.#deps;
    const { node, scope } = responder.client;
    const error = handler.checkPermission(this.request);
    if (error !== null) return error;
    const view = this.#revision === null ? node.view() : node.viewAt(this.#revision);
    if (typeof view === 'string' && this.#wantsLatest) {
      // The pinned revision was released because of a snapshot or the memory limit. Any later state
      // also satisfies this read, so restart the scan.
      this.#stopScan();
      this.#revision = null;
      this.#isPinned = false;
      return this.#getOrRestartScan();
    }
    if (typeof view === 'string') return compactedError(this.#revision ?? 0, node.oldestRevision());
    // Before the first write there is no revision to pin.
    if (view.revision > 0) this.#revision ??= view.revision;
    if (this.#scan !== null && scope === this.#scopeAtScanStart) return this.#scan;
    this.#stopScan();
    this.#scopeAtScanStart = scope;
    const context = { view, scope, cursors, isPastDeadline: () => this.#isPastPageDeadline };
    this.#scan = withIndex(view, handler.scan(this.request, context));
    return this.#scan;
  }

  #respond(outcome: A): void {
    const { responder, handler } = this.#deps;
    const { node } = responder.client;
    const page = handler.getListingPage(this.request, outcome);
    if (page?.isFirst === true && !page.isLast) node.pin(page.revision, 'begin');
    this.end();
    // This must come after `end`, which releases this read's pin on the revision. Otherwise, for a
    // listing that started on another node, `end` would release the listing's pin too.
    if (page?.isFirst === false) node.pin(page.revision, page.isLast ? 'end' : 'continue');
    handler.respond(this.request, outcome);
  }

  /** Stops the scan in a way that lets it save its position. */
  #stopScan(): void {
    this.#scan?.return(undefined as A);
    this.#scan = null;
  }
}

function* withIndex<A>(view: View, scan: Scan<A>): Scan<A> {
  yield* scanBuildIndexes(view);
  return yield* scan;
}
