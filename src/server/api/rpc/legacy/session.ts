import {
  assert,
  ClusterError,
  type Effect,
  type ErrorBoundary,
  type ErrorCode,
  internalError,
  limits,
  noBytes,
  utf8,
} from '../../../../base/index.ts';
import { parsePath, rootPath } from '../../../../core/paths/index.ts';
import {
  type CursorCache,
  type Event,
  findLiveFile,
  type Reply,
  type View,
} from '../../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  doozerVerbs,
} from '../../../../protocol/legacy/index.ts';
import type { Cancel, ViewWaiter } from '../../../node/index.ts';
import type { Authenticator } from '../auth/authenticator.ts';
import type { PendingCheck } from '../auth/passwords.ts';
import { permissionDenied } from '../auth/scope.ts';
import type { ClientConnection, Responder } from '../common/client-connection.ts';
import { awaitEvent } from '../common/event-wait.ts';
import { awaitLocalState, propose, readAt, readsLatestState } from '../common/pending-requests.ts';
import { ReadQueue } from '../common/read-queue.ts';
import type { RequestCounts } from '../common/request-counts.ts';
import { checkBody, checkGlob, checkPath } from '../common/validation.ts';
import { ResponseGate } from '../flow/response-gate.ts';
import { estimates } from '../memory/estimates.ts';
import { divergedError } from '../native/answers.ts';
import {
  errorCodeResponse,
  errorResponse,
  estimateResponse,
  eventResponse,
  fileResponse,
  okResponse,
  refusalResponse,
  revResponse,
  valueResponse,
} from './answers.ts';
import { createLegacyError } from './errors.ts';
import { getLegacyPage, scanLegacyRead } from './reads.ts';

/** Receives a session's responses. Its callbacks must not re-enter the session. */
export type LegacySink = {
  readonly sendResponse: (response: DoozerResponse) => void;
  /** See `ResponseGate.hasCapacity`. */
  readonly hasCapacity: () => boolean;
  /**
   * Closes the connection so that the client tries another node. Pending requests get no response.
   */
  readonly dropConnection: (reason: string) => void;
  /** See `Responder.onWaitStarted`. */
  readonly onWaitStarted?: () => void;
};

export type LegacySessionDeps = {
  readonly client: ClientConnection;
  readonly authenticator: Authenticator;
  readonly cursors: CursorCache;
  readonly requestCounts: RequestCounts;
  readonly clock: Clock;
  /** The client's address, used to throttle failed authentication attempts. */
  readonly address: string;
  readonly sink: LegacySink;
};

/**
 * Handles the requests of one legacy protocol connection, in order of arrival. Responses to REV,
 * SELF, ACCESS and invalid arguments are sent in request order; all others are sent as soon as they
 * are ready.
 *
 * Each verb checks permission, then required fields, then the glob or path, before it runs.
 * READONLY is never returned, because every node accepts writes and forwards them.
 */
export class LegacySession implements Responder<DoozerRequest> {
  readonly client: ClientConnection;
  readonly responseGate: ResponseGate;
  readonly #authenticator: Authenticator;
  readonly #clock: Clock;
  readonly #clientAddress: string;
  readonly #readQueue: ReadQueue<DoozerRequest, DoozerResponse>;
  readonly #sink: LegacySink;
  readonly #requestCounts: RequestCounts;
  readonly #sequencer: ReplySequencer<DoozerResponse>;
  readonly #unsubscribeDiverged: Cancel;
  /** The timer that delays the response to a wrong secret. */
  #accessDelay: Timer | null = null;

  constructor(deps: LegacySessionDeps) {
    this.client = deps.client;
    this.responseGate = new ResponseGate(deps.client, deps.sink.hasCapacity);
    this.#authenticator = deps.authenticator;
    this.#clock = deps.clock;
    this.#clientAddress = deps.address;
    this.#readQueue = new ReadQueue<DoozerRequest, DoozerResponse>({
      responder: this,
      cursors: deps.cursors,
      clock: deps.clock,
      // Run one read at a time, because clients pipeline reads of consecutive offsets, and each
      // read continues the scan of the previous one.
      concurrency: 1,
      handler: {
        checkPermission: (request) =>
          this.client.node.isServing()
            ? (this.client.getRefusal('read') ?? this.#checkReadable(request))
            : divergedError(),
        scan: scanLegacyRead,
        estimateScan: () => estimates.scan,
        estimateOutcome: estimateResponse,
        getListingPage: getLegacyPage,
        respond: (_, response) => this.#sink.sendResponse(response),
      },
    });
    this.#sink = deps.sink;
    this.#requestCounts = deps.requestCounts;
    this.#sequencer = new ReplySequencer((response) => this.#endRequestAndSend(response));
    this.#unsubscribeDiverged = this.client.node.onDiverged(() => this.#dropBecauseDiverged());
    this.client.onRevoked = (error) => this.#sink.dropConnection(error.message);
  }

  estimateRequest({ path, value }: DoozerRequest): number {
    return estimates.request + estimates.writtenByte * ((path?.length ?? 0) + (value?.length ?? 0));
  }

  handle(request: DoozerRequest): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      // The request has had no effect at this point, because a write that was already proposed
      // reports its own exceptions.
      this.onException(request, error, 'none');
    }
  }

  #dispatch(request: DoozerRequest): void {
    this.#requestCounts.countLegacy(request.verb);
    this.client.receivedRequestCount += 1;
    this.#route(request);
  }

  #route(request: DoozerRequest): void {
    if (!this.client.node.isServing()) return this.#dropBecauseDiverged();
    switch (request.verb) {
      case doozerVerbs.GET:
        return this.#handleGet(request);
      case doozerVerbs.SET:
        return this.#handleSet(request);
      case doozerVerbs.DEL:
        return this.#handleDelete(request);
      case doozerVerbs.NOP:
        return this.#handleNop(request);
      case doozerVerbs.REV:
        return this.#handleRev(request);
      case doozerVerbs.WAIT:
        return this.#handleWait(request);
      case doozerVerbs.WALK:
        return this.#handleWalk(request);
      case doozerVerbs.GETDIR:
        return this.#handleGetdir(request);
      case doozerVerbs.STAT:
        return this.#handleStat(request);
      case doozerVerbs.SELF:
        return this.#respondInOrder(valueResponse(request.tag, utf8(this.client.node.id)));
      case doozerVerbs.ACCESS:
        return this.#handleAccess(request);
      default:
        return this.#respondInOrder(errorCodeResponse(request.tag, 'UNKNOWN_VERB'));
    }
  }

  /** Releases the session and its waits after the connection has closed. */
  close(): void {
    this.#unsubscribeDiverged();
    this.#accessDelay?.cancel();
    this.client.close();
    this.#readQueue.cancel();
  }

  /**
   * Closes the connection instead of sending an error. A legacy client treats any error as final,
   * whereas a closed connection makes it try another node.
   */
  #dropBecauseDiverged(): void {
    if (!this.client.isClosed) this.#sink.dropConnection('the state of this node is condemned');
  }

  // Requests

  #handleGet(request: DoozerRequest): void {
    if (!this.#authorize(request, 'read')) return;
    if (request.path === null) return this.#rejectMissingArgument(request);
    this.#read(request);
  }

  #handleStat(request: DoozerRequest): void {
    if (this.#authorize(request, 'read')) this.#read(request);
  }

  #handleGetdir(request: DoozerRequest): void {
    if (!this.#authorize(request, 'read')) return;
    if (request.path === null || request.offset === null)
      return this.#rejectMissingArgument(request);
    this.#read(request);
  }

  #handleWalk(request: DoozerRequest): void {
    if (!this.#authorize(request, 'read')) return;
    if (request.path === null || request.offset === null)
      return this.#rejectMissingArgument(request);
    const glob = checkGlob(request.path, this.client.limits);
    if (glob instanceof ClusterError) return this.#respondInOrder(errorResponse(request.tag, glob));
    if (request.offset < 0) return this.#respondInOrder(errorCodeResponse(request.tag, 'RANGE'));
    this.#read(request);
  }

  #handleWait(request: DoozerRequest): void {
    if (!this.#authorize(request, 'read')) return;
    if (request.path === null || request.rev === null) return this.#rejectMissingArgument(request);
    const glob = checkGlob(request.path, this.client.limits);
    if (glob instanceof ClusterError) return this.#respondInOrder(errorResponse(request.tag, glob));
    const denial = this.#checkReadable(request);
    if (denial !== null) return this.#respondInOrder(errorResponse(request.tag, denial));
    if (this.client.hasUnconfirmedPermissions) this.#hold(request);
    else awaitEvent(this, request, glob, request.rev);
  }

  #read(request: DoozerRequest): void {
    const denial = this.#checkReadable(request);
    if (denial !== null) this.#respondInOrder(errorResponse(request.tag, denial));
    else if (request.rev !== null && this.client.hasUnconfirmedPermissions) this.#hold(request);
    else readAt(this, request, request.rev);
  }

  /** Handles `request` again, including its permissions, once the node has loaded its state. */
  #hold(request: DoozerRequest): void {
    awaitLocalState(this, request, null, false, () => this.#route(request));
  }

  /** Returns the error if the client may not read the requested path or glob, otherwise `null`. */
  #checkReadable({ verb, path }: DoozerRequest): ClusterError | null {
    const isGlob = verb === doozerVerbs.WALK || verb === doozerVerbs.WAIT;
    return this.client.scope?.checkVisible(isGlob ? 'glob' : 'path', path ?? '') ?? null;
  }

  #handleSet(request: DoozerRequest): void {
    if (!this.#authorize(request, 'write')) return;
    if (request.path === null || request.rev === null) return this.#rejectMissingArgument(request);
    const path = checkPath(request.path, this.client.limits);
    if (path instanceof ClusterError) return this.#respondInOrder(errorResponse(request.tag, path));
    const body = request.value ?? noBytes;
    const tooLarge = checkBody(path, body, this.client.limits);
    if (tooLarge !== null) return this.#respondInOrder(errorResponse(request.tag, tooLarge));
    propose(this, request, { kind: 'set', path, body, guard: request.rev });
  }

  #handleDelete(request: DoozerRequest): void {
    if (!this.#authorize(request, 'write')) return;
    if (request.path === null || request.rev === null) return this.#rejectMissingArgument(request);
    const path = checkPath(request.path, this.client.limits);
    if (path instanceof ClusterError) return this.#respondInOrder(errorResponse(request.tag, path));
    propose(this, request, { kind: 'delete', path, guard: request.rev });
  }

  #handleNop(request: DoozerRequest): void {
    if (this.#authorize(request, 'write')) propose(this, request, { kind: 'nop' });
  }

  #handleRev(request: DoozerRequest): void {
    this.client.beginRequest();
    const pending = new PendingRev(this.client, this.#sequencer, request);
    try {
      this.client.node.read(pending);
    } catch (error) {
      pending.onException(error);
    }
  }

  #handleAccess(request: DoozerRequest): void {
    const given = request.value ?? noBytes;
    const result = this.#authenticator.authenticate(given, this.#clientAddress);
    switch (result.kind) {
      case 'pending':
        return this.#repeatAccessAfter(request, result.wait);
      case 'throttled':
        return this.#sink.dropConnection('too many wrong secrets');
      case 'unverifiable':
        return this.#sink.dropConnection(result.error.message);
      case 'rejected':
        return this.#rejectAfterDelay(request, result.delayMs);
      case 'accepted': {
        // An empty secret grants nothing beyond what the client already has.
        const refusal =
          given.length > 0 ? this.client.setPermissionsUnlessOperator(result.permissions) : null;
        if (refusal !== null) return this.#refuseAndClose(request, refusal);
        return this.#respondInOrder(okResponse(request.tag));
      }
    }
  }

  #refuseAndClose(request: DoozerRequest, refusal: ClusterError): void {
    this.client.startThrottling();
    this.#respondInOrder(errorResponse(request.tag, refusal));
    this.#accessDelay = this.#clock.after(limits.refusedConnectionMs, () =>
      this.#sink.dropConnection(refusal.message),
    );
  }

  /** Stalls the connection while a password is verified, because later requests depend on the result. */
  #repeatAccessAfter(request: DoozerRequest, wait: PendingCheck): void {
    this.client.beginRequest();
    this.client.startThrottling();
    const cancel = wait(() => {
      this.#accessDelay = null;
      this.client.endRequest();
      this.client.stopThrottling();
      if (!this.client.isClosed) this.#handleAccess(request);
    });
    this.#accessDelay = { cancel };
  }

  /**
   * Unlike the original doozerd, this delays the response to a wrong secret and stalls the
   * connection meanwhile.
   */
  #rejectAfterDelay(request: DoozerRequest, afterMs: number): void {
    if (afterMs === 0) return this.#respondInOrder(errorResponse(request.tag, permissionDenied()));
    this.client.beginRequest();
    this.client.startThrottling();
    this.#accessDelay = this.#clock.after(afterMs, () => {
      this.#accessDelay = null;
      this.client.endRequest();
      if (!this.client.isClosed)
        this.#respondInOrder(errorResponse(request.tag, permissionDenied()));
      this.client.stopThrottling();
    });
  }

  #authorize(request: DoozerRequest, what: 'read' | 'write'): boolean {
    const error = this.client.getRefusal(what);
    if (error === null) return true;
    // The error is specific to this node, so make the client try another.
    if (error.retry === 'same') this.#sink.dropConnection(error.message);
    else this.#respondInOrder(errorResponse(request.tag, error));
    return false;
  }

  #rejectMissingArgument(request: DoozerRequest): void {
    this.#respondInOrder(errorCodeResponse(request.tag, 'MISSING_ARG'));
  }

  // Responses

  onWrite(request: DoozerRequest, reply: Reply): void {
    this.#sink.sendResponse(toWriteResponse(request, reply));
  }

  onRead(request: DoozerRequest, view: View): void {
    const { rev, tag, verb } = request;
    // The common case needs no scan: a GET of the latest state while no earlier read is queued.
    if (
      verb === doozerVerbs.GET &&
      this.#readQueue.isEmpty &&
      readsLatestState(this.client.node, rev)
    ) {
      const path = parsePath(request.path ?? '');
      const file = path && findLiveFile(view, path, rev);
      if (file !== null && this.responseGate.canSendFile(file))
        return this.#sink.sendResponse(fileResponse(tag, file));
    }
    this.#readQueue.add(request, rev);
  }

  onEvent(request: DoozerRequest, event: Event): void {
    this.#sink.sendResponse(eventResponse(request.tag, event));
  }

  onWaitStarted(): void {
    this.#sink.onWaitStarted?.();
  }

  onError(request: DoozerRequest, error: ClusterError): void {
    this.#sink.sendResponse(errorResponse(request.tag, error));
  }

  onException(request: DoozerRequest, error: unknown, effect: Effect): void {
    const { errors, isClosed } = this.client;
    const what = `verb ${request.verb}`;
    errors.report('doozer', error, what);
    if (isClosed) return;
    const respond = () => this.onError(request, internalError(effect));
    errors.runCatching('doozer', what, respond, () => this.#sink.dropConnection('internal error'));
  }

  /**
   * Responds immediately, or after earlier REV requests that are still waiting for their read
   * barrier.
   */
  #respondInOrder(response: DoozerResponse): void {
    if (this.#sequencer.isEmpty) {
      this.#sink.sendResponse(response);
      return;
    }
    // A queued response counts as in flight, which bounds the queue.
    this.client.beginRequest();
    this.#sequencer.reserve(response);
  }

  #endRequestAndSend(response: DoozerResponse): void {
    this.client.endRequest();
    if (!this.client.isClosed) this.#sink.sendResponse(response);
  }
}

function toWriteResponse(request: DoozerRequest, reply: Reply): DoozerResponse {
  if (reply.kind === 'refused')
    return refusalResponse(request.tag, createLegacyError(reply.code, reply.detail));
  return request.verb === doozerVerbs.SET
    ? revResponse(request.tag, reply.revision)
    : okResponse(request.tag);
}

/** The errors that indicate a lost quorum. REV still responds after these. */
const noQuorumCodes: readonly ErrorCode[] = ['ERR_NO_LEADER', 'ERR_NOT_LEADER', 'ERR_TIMEOUT'];

/**
 * A REV request that is waiting for its read barrier. If the barrier fails for lack of a quorum, it
 * responds with the local revision, because legacy clients start every read with REV and have no
 * fallback. They take that revision as the latest, so the whole tree must allow local reads.
 */
class PendingRev implements ViewWaiter, ErrorBoundary {
  readonly #client: ClientConnection;
  readonly #sequencer: ReplySequencer<DoozerResponse>;
  readonly #slot: ReplySlot<DoozerResponse>;
  readonly #tag: number | null;

  constructor(
    client: ClientConnection,
    ordered: ReplySequencer<DoozerResponse>,
    request: DoozerRequest,
  ) {
    this.#client = client;
    this.#sequencer = ordered;
    this.#slot = ordered.reserve(null);
    this.#tag = request.tag;
  }

  onReady(view: View): void {
    this.#fillSlot(() => revResponse(this.#tag, view.revision));
  }

  onFailed(error: ClusterError): void {
    const { node, isClosed } = this.#client;
    this.#fillSlot(() => {
      const isLocal = noQuorumCodes.includes(error.code) && !isClosed;
      const reason = isLocal ? node.checkLocalRead(rootPath) : error;
      return reason === null
        ? revResponse(this.#tag, node.view().revision)
        : errorResponse(this.#tag, reason);
    });
  }

  onException(error: unknown): void {
    this.#client.errors.report('doozer', error, 'REV');
    if (this.#slot.response !== null) return;
    this.#sequencer.fill(this.#slot, errorResponse(this.#tag, internalError('none')));
  }

  #fillSlot(response: () => DoozerResponse): void {
    try {
      this.#sequencer.fill(this.#slot, response());
    } catch (error) {
      this.onException(error);
    }
  }
}

/** A request's position in the response order. `answer` is `null` until the response is ready. */
export type ReplySlot<A> = { response: A | null };

/**
 * Releases responses in request order. The original doozerd responds to REV, SELF, ACCESS and
 * invalid arguments immediately and in order. Here REV waits for a read barrier, so later responses
 * of these kinds on the same connection must queue behind it.
 *
 * The owner bounds the queue by counting each slot as a request in flight.
 */
class ReplySequencer<A> {
  readonly #sendResponse: (answer: A) => void;
  #slots: ReplySlot<A>[] = [];
  #headIndex = 0;

  constructor(sendResponse: (answer: A) => void) {
    this.#sendResponse = sendResponse;
  }

  /** True if nothing is queued, so a new response can be sent immediately. */
  get isEmpty(): boolean {
    return this.#headIndex === this.#slots.length;
  }

  /** Reserves the next slot. Pass the response if it is already known. */
  reserve(response: A | null): ReplySlot<A> {
    const slot = { response };
    this.#slots.push(slot);
    return slot;
  }

  /** Fills a slot and releases all responses up to the next unfilled one. */
  fill(slot: ReplySlot<A>, answer: A): void {
    assert(slot.response === null, 'a reply slot must be filled only once');
    slot.response = answer;
    while (this.#headIndex < this.#slots.length) {
      const next = this.#slots[this.#headIndex]?.response ?? null;
      if (next === null) break;
      this.#headIndex += 1;
      this.#sendResponse(next);
    }
    if (this.isEmpty) {
      this.#slots = [];
      this.#headIndex = 0;
    }
  }
}
