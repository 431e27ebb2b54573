import { type ErrorBoundary, limits, type Revision } from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import { type Event, eventFiles, type Scan } from '../../../../core/tree/index.ts';
import {
  type Cancel,
  type ClientNode,
  type EventWatcher,
  type PastEventSearch,
  runScan,
} from '../../../node/index.ts';
import { ResponseSlot } from '../flow/response-gate.ts';
import { estimateEvent } from '../memory/estimates.ts';
import type { AbandonableWait, Responder } from './client-connection.ts';
import {
  clampRevision,
  compactedError,
  scanStepsPerRevision,
  WaitingRequest,
} from './pending-requests.ts';

/**
 * Responds with the first matching event at or after `rev`. As with the legacy WAIT, `rev` must
 * still be readable, even though older events may be retained.
 *
 * @returns The wait, or `null` if the request has already completed.
 */
export function awaitEvent<R>(
  responder: Responder<R>,
  request: R,
  glob: Glob,
  rev: number,
): AbandonableWait | null {
  const from = clampRevision(rev);
  const oldest = responder.client.node.oldestRevision();
  if (from < oldest) {
    responder.onError(request, compactedError(from, oldest));
    return null;
  }
  return new WaitingRequest(responder, request).start((wait) => {
    const search = new EventSearch(responder, wait, glob, from);
    search.start();
    return () => search.stop();
  });
}

/**
 * Finds the event of a wait. If the event cannot be sent yet, only its revision is kept, so that a
 * client that does not read retains no values.
 */
class EventSearch<R> implements EventWatcher, ErrorBoundary {
  readonly #responder: Responder<R>;
  readonly #wait: WaitingRequest<R>;
  readonly #glob: Glob;
  #fromRevision: Revision;
  #cancelScan: Cancel | null = null;
  #cancelWatch: Cancel | null = null;
  #slot: ResponseSlot | null = null;
  #countsAsPendingRequest = false;

  constructor(responder: Responder<R>, wait: WaitingRequest<R>, glob: Glob, from: Revision) {
    this.#responder = responder;
    this.#wait = wait;
    this.#glob = glob;
    this.#fromRevision = from;
  }

  start(): void {
    if (this.#fromRevision > this.#responder.client.node.view().revision)
      this.#watch(this.#fromRevision);
    else this.#searchHistory();
  }

  stop(): void {
    this.#setCountsAsPendingRequest(false);
    this.#cancelScan?.();
    this.#cancelWatch?.();
    this.#slot?.release();
  }

  onEvent(event: Event): void {
    this.#wait.runGuarded(() => {
      if (this.#responder.responseGate.canSendEvent(event, false))
        this.#wait.respondWithEvent(event);
      else this.#sendLater(event);
    });
  }

  onCompacted(oldest: Revision): void {
    this.#wait.onFailed(compactedError(this.#fromRevision, oldest));
  }

  onException(error: unknown): void {
    this.#wait.onException(error);
  }

  #sendLater(event: Event): void {
    this.#cancelWatch?.();
    this.#setCountsAsPendingRequest(true);
    this.#fromRevision = event.revision;
    // A closure here would retain the event.
    this.#slot ??= new ResponseSlot(this.#responder.responseGate, this.#searchHistory.bind(this));
    const files = eventFiles(event, false);
    if (!this.#slot.reserve(estimateEvent(event, files))) return;
    this.#slot.load(
      files,
      (error) => (error === null ? this.#wait.respondWithEvent(event) : this.#wait.onFailed(error)),
      (error) => this.onException(error),
    );
  }

  #searchHistory(): void {
    const { lane, node } = this.#responder.client;
    this.#setCountsAsPendingRequest(true);
    this.#cancelScan = runScan(
      lane,
      scanHistory(node, this.#glob, this.#fromRevision),
      (past) => this.#onHistorySearched(past),
      (error) => this.onException(error),
    );
  }

  #onHistorySearched(past: PastEventSearch): void {
    if (past.kind === 'found') return this.onEvent(past.event);
    if (past.kind === 'compacted') return this.onCompacted(past.oldestRevision);
    this.#slot?.release();
    this.#setCountsAsPendingRequest(false);
    this.#watch(past.nextRevision);
    this.#responder.onWaitStarted?.();
  }

  #watch(from: Revision): void {
    this.#cancelWatch = this.#responder.client.node.watch(this.#glob, from, this);
  }

  /**
   * A half-closed connection stays open for requests in flight, and so still gets a past event.
   * The memory is already counted as that of a wait.
   */
  #setCountsAsPendingRequest(isInFlight: boolean): void {
    if (isInFlight === this.#countsAsPendingRequest) return;
    this.#countsAsPendingRequest = isInFlight;
    if (isInFlight) this.#responder.client.beginRequest(0);
    else this.#responder.client.endRequest(0);
  }
}

/**
 * Searches the history for the first match. Returns `none` if there is no match up to the latest
 * revision.
 */
function* scanHistory(node: ClientNode, glob: Glob, from: Revision): Scan<PastEventSearch> {
  for (let next = from; ; ) {
    const past = node.findPastEvent(glob, next, limits.catchUpRevisions);
    if (past.kind !== 'none' || past.nextRevision > node.view().revision) {
      return past;
    }
    yield (past.nextRevision - next) * scanStepsPerRevision;
    next = past.nextRevision;
  }
}
