import { ClusterError, type Effect, internalError, noBytes, utf8 } from '../../../../base/index.ts';
import { parsePath } from '../../../../core/paths/index.ts';
import type { Cursors, Event, Reply, View } from '../../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  doozerVerbs,
} from '../../../../protocol/legacy/index.ts';
import type { Cancel } from '../../../node/index.ts';
import type { Access } from '../auth/access.ts';
import { denied } from '../auth/scope.ts';
import { checkBody, checkGlob, checkPath } from '../common/checks.ts';
import type { Answerer, ClientConnection } from '../common/client-connection.ts';
import type { RequestCounts } from '../common/counts.ts';
import { Ordered } from '../common/ordered.ts';
import { awaitEvent, isLatest, look, propose } from '../common/pending.ts';
import { ReadQueue } from '../common/read-queue.ts';
import { diverged } from '../native/answers.ts';
import { done, eventIs, failed, fileIs, refused, refusedWith, revIs, valueIs } from './answers.ts';
import { doozerErrorFor } from './errors.ts';
import { doozerPageOf, readAnswer } from './reads.ts';
import { PendingRev } from './rev.ts';

/** Receives a session's responses. Its callbacks must not re-enter the session. */
export type DoozerSink = {
  /** `pinBytes` is the memory that only this response retains; see `ResponseQueue`. */
  readonly answer: (response: DoozerResponse, pinBytes: number) => void;
  /**
   * Closes the connection so that the client tries another node. Pending requests get no response.
   */
  readonly drop: (reason: string) => void;
  /** See `Responder.waiting`. */
  readonly waiting?: () => void;
};

export type DoozerSessionParts = {
  readonly client: ClientConnection;
  readonly access: Access;
  readonly cursors: Cursors;
  readonly requests: RequestCounts;
  readonly clock: Clock;
  /** The client's address, used to throttle failed authentication attempts. */
  readonly address: string;
  readonly sink: DoozerSink;
};

/**
 * Handles the requests of one legacy protocol connection, in order of arrival. Responses to REV,
 * SELF, ACCESS and invalid arguments are sent in request order; all others are sent as soon as they
 * are ready.
 *
 * Each verb checks permission, then required fields, then the glob or path, before it runs.
 * READONLY is never returned, because every node accepts writes and forwards them.
 */
export class DoozerSession implements Answerer<DoozerRequest> {
  readonly client: ClientConnection;
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #address: string;
  readonly #reads: ReadQueue<DoozerRequest, DoozerResponse>;
  readonly #sink: DoozerSink;
  readonly #requests: RequestCounts;
  readonly #ordered: Ordered<DoozerResponse>;
  readonly #cancelDiverged: Cancel;
  /** The timer that delays the response to a wrong secret. */
  #refusal: Timer | null = null;

  constructor(parts: DoozerSessionParts) {
    this.client = parts.client;
    this.#access = parts.access;
    this.#clock = parts.clock;
    this.#address = parts.address;
    this.#reads = new ReadQueue<DoozerRequest, DoozerResponse>({
      answerer: this,
      cursors: parts.cursors,
      clock: parts.clock,
      // Clients pipeline consecutive offsets, and each continues the scan of the one before.
      concurrency: 1,
      handler: {
        check: (request) =>
          this.client.node.serves()
            ? (this.client.refusalTo('read') ?? this.#toSee(request))
            : diverged(),
        scan: readAnswer,
        pageOf: doozerPageOf,
        respond: (_, response) => this.#sink.answer(response, 0),
      },
    });
    this.#sink = parts.sink;
    this.#requests = parts.requests;
    this.#ordered = new Ordered((response) => this.#release(response));
    this.#cancelDiverged = this.client.node.onDiverged(() => this.#drop());
    this.client.refused = (why) => this.#sink.drop(why.message);
  }

  handle(request: DoozerRequest): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      // No effect yet: once a write is proposed, it reports its own exceptions.
      this.threw(request, error, 'none');
    }
  }

  #dispatch(request: DoozerRequest): void {
    this.#requests.countDoozer(request.verb);
    this.client.asked += 1;
    if (!this.client.node.serves()) return this.#drop();
    switch (request.verb) {
      case doozerVerbs.GET:
        return this.#get(request);
      case doozerVerbs.SET:
        return this.#set(request);
      case doozerVerbs.DEL:
        return this.#delete(request);
      case doozerVerbs.NOP:
        return this.#nop(request);
      case doozerVerbs.REV:
        return this.#rev(request);
      case doozerVerbs.WAIT:
        return this.#wait(request);
      case doozerVerbs.WALK:
        return this.#walk(request);
      case doozerVerbs.GETDIR:
        return this.#getdir(request);
      case doozerVerbs.STAT:
        return this.#stat(request);
      case doozerVerbs.SELF:
        return this.#inOrder(valueIs(request.tag, utf8(this.client.node.id)));
      case doozerVerbs.ACCESS:
        return this.#accessVerb(request);
      default:
        return this.#inOrder(refusedWith(request.tag, 'UNKNOWN_VERB'));
    }
  }

  /** Releases the session and its waits after the connection has closed. */
  close(): void {
    this.#cancelDiverged();
    this.#refusal?.cancel();
    this.client.close();
    this.#reads.cancel();
  }

  /**
   * A legacy client treats any error as final, whereas a closed connection makes it try another
   * node.
   */
  #drop(): void {
    if (!this.client.closed) this.#sink.drop('the state of this node is condemned');
  }

  // Requests

  #get(request: DoozerRequest): void {
    if (!this.#may(request, 'read')) return;
    if (request.path === null) return this.#missing(request);
    this.#look(request);
  }

  #stat(request: DoozerRequest): void {
    if (this.#may(request, 'read')) this.#look(request);
  }

  #getdir(request: DoozerRequest): void {
    if (!this.#may(request, 'read')) return;
    if (request.path === null || request.offset === null) return this.#missing(request);
    this.#look(request);
  }

  #walk(request: DoozerRequest): void {
    if (!this.#may(request, 'read')) return;
    if (request.path === null || request.offset === null) return this.#missing(request);
    const glob = checkGlob(request.path, this.client.limits);
    if (glob instanceof ClusterError) return this.#inOrder(failed(request.tag, glob));
    if (request.offset < 0) return this.#inOrder(refusedWith(request.tag, 'RANGE'));
    this.#look(request);
  }

  #wait(request: DoozerRequest): void {
    if (!this.#may(request, 'read')) return;
    if (request.path === null || request.rev === null) return this.#missing(request);
    const glob = checkGlob(request.path, this.client.limits);
    if (glob instanceof ClusterError) return this.#inOrder(failed(request.tag, glob));
    const hidden = this.#toSee(request);
    if (hidden !== null) return this.#inOrder(failed(request.tag, hidden));
    awaitEvent(this, request, glob, request.rev);
  }

  #look(request: DoozerRequest): void {
    const hidden = this.#toSee(request);
    if (hidden === null) look(this, request, request.rev);
    else this.#inOrder(failed(request.tag, hidden));
  }

  /** Returns the error if the client may not read the requested path or glob, otherwise `null`. */
  #toSee({ verb, path }: DoozerRequest): ClusterError | null {
    const isGlob = verb === doozerVerbs.WALK || verb === doozerVerbs.WAIT;
    return this.client.scope?.toSee(isGlob ? 'matches' : 'place', path ?? '') ?? null;
  }

  #set(request: DoozerRequest): void {
    if (!this.#may(request, 'write')) return;
    if (request.path === null || request.rev === null) return this.#missing(request);
    const path = checkPath(request.path, this.client.limits);
    if (path instanceof ClusterError) return this.#inOrder(failed(request.tag, path));
    const body = request.value ?? noBytes;
    const tooLarge = checkBody(path, body, this.client.limits);
    if (tooLarge !== null) return this.#inOrder(failed(request.tag, tooLarge));
    propose(this, request, { kind: 'set', path, body, guard: request.rev });
  }

  #delete(request: DoozerRequest): void {
    if (!this.#may(request, 'write')) return;
    if (request.path === null || request.rev === null) return this.#missing(request);
    const path = checkPath(request.path, this.client.limits);
    if (path instanceof ClusterError) return this.#inOrder(failed(request.tag, path));
    propose(this, request, { kind: 'delete', path, guard: request.rev });
  }

  #nop(request: DoozerRequest): void {
    if (this.#may(request, 'write')) propose(this, request, { kind: 'nop' });
  }

  #rev(request: DoozerRequest): void {
    this.client.begin();
    const pending = new PendingRev(this.client, this.#ordered, request);
    try {
      this.client.node.read(pending);
    } catch (error) {
      pending.threw(error);
    }
  }

  #accessVerb(request: DoozerRequest): void {
    const given = request.value ?? noBytes;
    const verdict = this.#access.judge(given, this.#address);
    switch (verdict.kind) {
      case 'unheard':
        return this.#sink.drop('too many wrong secrets');
      case 'unknown':
        return this.#sink.drop(verdict.why.message);
      case 'wrong':
        return this.#refuseLate(request, verdict.afterMs);
      case 'right':
        // An empty secret grants nothing beyond what the client already has.
        if (given.length > 0) this.client.grant(verdict.rights);
        return this.#inOrder(done(request.tag));
    }
  }

  /**
   * Unlike the original doozerd, this delays the response to a wrong secret and stalls the
   * connection meanwhile.
   */
  #refuseLate(request: DoozerRequest, afterMs: number): void {
    if (afterMs === 0) return this.#inOrder(failed(request.tag, denied()));
    this.client.begin();
    this.client.stall();
    this.#refusal = this.#clock.after(afterMs, () => {
      this.#refusal = null;
      this.client.end();
      if (!this.client.closed) this.#inOrder(failed(request.tag, denied()));
      this.client.goOn();
    });
  }

  #may(request: DoozerRequest, what: 'read' | 'write'): boolean {
    const why = this.client.refusalTo(what);
    if (why === null) return true;
    // The error is specific to this node, so make the client try another.
    if (why.retry === 'same') this.#sink.drop(why.message);
    else this.#inOrder(failed(request.tag, why));
    return false;
  }

  #missing(request: DoozerRequest): void {
    this.#inOrder(refusedWith(request.tag, 'MISSING_ARG'));
  }

  // Responses

  wrote(request: DoozerRequest, reply: Reply): void {
    this.#sink.answer(wroteAnswer(request, reply), 0);
  }

  viewed(request: DoozerRequest, view: View): void {
    const { rev, tag, verb } = request;
    // The common case needs no scan: a file in the latest state, with no read to overtake.
    if (verb === doozerVerbs.GET && this.#reads.isEmpty && isLatest(this.client.node, rev)) {
      const path = parsePath(request.path ?? '');
      const file = path === null ? undefined : view.files.get(path);
      if (file !== undefined) return this.#sink.answer(fileIs(tag, file), 0);
    }
    this.#reads.add(request, rev);
  }

  happened(request: DoozerRequest, event: Event): void {
    this.#sink.answer(eventIs(request.tag, event), event.body.length);
  }

  waiting(): void {
    this.#sink.waiting?.();
  }

  refuse(request: DoozerRequest, error: ClusterError): void {
    this.#sink.answer(failed(request.tag, error), 0);
  }

  threw(request: DoozerRequest, error: unknown, effect: Effect): void {
    const { errors, closed } = this.client;
    const what = `verb ${request.verb}`;
    errors.report('doozer', error, what);
    if (closed) return;
    const respond = () => this.refuse(request, internalError(effect));
    errors.guard('doozer', what, respond, () => this.#sink.drop('internal error'));
  }

  /**
   * Responds immediately, or after earlier REV requests that are still waiting for their read
   * barrier.
   */
  #inOrder(response: DoozerResponse): void {
    if (this.#ordered.empty) {
      this.#sink.answer(response, 0);
      return;
    }
    // A queued response counts as in flight, which bounds the queue.
    this.client.begin();
    this.#ordered.take(response);
  }

  #release(response: DoozerResponse): void {
    this.client.end();
    if (!this.client.closed) this.#sink.answer(response, 0);
  }
}

function wroteAnswer(request: DoozerRequest, reply: Reply): DoozerResponse {
  if (reply.kind === 'refused')
    return refused(request.tag, doozerErrorFor(reply.code, reply.detail));
  return request.verb === doozerVerbs.SET ? revIs(request.tag, reply.revision) : done(request.tag);
}
