import {
  assert,
  ClusterError,
  type Effect,
  internalError,
  type Revision,
} from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import type { Cursors, Event, Reply, View } from '../../../../core/tree/index.ts';
import type { Clock, Random } from '../../../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Cancel, NodeHandle } from '../../../node/index.ts';
import { type ChangeRequest, perform, wordsFor } from '../common/changes.ts';
import { checkGlob } from '../common/checks.ts';
import type { Abandonable, Answerer, ClientConnection } from '../common/client-connection.ts';
import type { RequestCounts } from '../common/counts.ts';
import { FeedReaders, type Replicas } from '../common/feed-readers.ts';
import {
  awaitEvent,
  look,
  lookAtLeast,
  propose,
  revisionAsked,
  tooManyWaits,
} from '../common/pending.ts';
import { type RelayParts, relay } from '../common/relay.ts';
import {
  asksTheTree,
  compactedReply,
  diverged,
  errorReply,
  eventFor,
  membersReply,
  unasked,
  wroteReply,
} from './answers.ts';
import { keepAlive } from './keep-alive.ts';
import { answerOfNode, type NodeParts, type OwnRequest, rightTo } from './own-answers.ts';
import { ProgressNotifier } from './progress-notifier.ts';
import { NativeReadQueue } from './read-queue.ts';
import { toSee } from './reads.ts';
import { WatchStream } from './watch-stream.ts';
import { commandOf, type WriteRequest } from './writes.ts';

/** Receives a session's replies. Its callbacks must not re-enter the session. */
export type NativeSink = {
  /** `pinBytes` is the memory that only this reply retains; see `ResponseQueue`. */
  readonly answer: (reply: NativeReply, pinBytes: number) => void;
  /** Returns false while the send buffer is full. Watches then pause until `onDrained`. */
  readonly room: () => boolean;
};

export type NativeSessionParts = RelayParts &
  NodeParts & {
    readonly client: ClientConnection;
    /** The latest protocol version that the client supports. */
    readonly version: number;
    readonly cursors: Cursors;
    readonly requests: RequestCounts;
    readonly replicas: Replicas;
    readonly clock: Clock;
    readonly random: Random;
    readonly sink: NativeSink;
  };

type Kept = { readonly request: NativeRequest; readonly wait: Abandonable };
type OfKind<Kind extends NativeRequest['kind']> = Extract<NativeRequest, { readonly kind: Kind }>;
type ReadRequest = OfKind<'get' | 'stat' | 'list' | 'walk'>;

/** The first version of the protocol whose clients know `ERR_QUOTA_EXCEEDED`. */
const quotaVersion = 11;

/**
 * Handles the requests of one native protocol connection. Replies may be sent in any order and are
 * matched by tag.
 */
export class NativeSession implements Answerer<NativeRequest> {
  readonly client: ClientConnection;
  readonly #version: number;
  readonly #reads: NativeReadQueue;
  readonly #parts: NativeSessionParts;
  /** The cancellable waits and watches, by tag. The client's limit on waits bounds this map. */
  readonly #waits = new Map<number, Kept>();
  readonly #watches = new Map<number, WatchStream>();
  readonly #feed: FeedReaders;
  readonly #progress: ProgressNotifier;
  readonly #cancelDiverged: Cancel;
  readonly #cancelMembers: Cancel;

  constructor(parts: NativeSessionParts) {
    this.client = parts.client;
    this.#version = parts.version;
    this.#reads = new NativeReadQueue(this, parts, (reply) => this.#answer(reply));
    this.#parts = parts;
    this.#progress = new ProgressNotifier(parts.clock, parts.client.node, this.#watches);
    this.#feed = new FeedReaders({
      ...parts,
      ...parts.sink,
      lane: parts.client.lane,
      keep: (request, wait) => this.#keep(request, wait),
      over: (request) => this.#over(request),
      refuse: (request, error) => this.refuse(request, error),
      threw: (request, error) => this.threw(request, error, 'none'),
    });
    this.#cancelDiverged = this.client.node.onDiverged(() => this.#endWaits(diverged()));
    this.#cancelMembers = this.client.node.onMembers(() =>
      this.#guard('members', () => this.#tellMembers()),
    );
    this.client.refused = (why) => this.#endWaits(why);
  }

  handle(request: NativeRequest): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      // A decoder found a payload malformed: that is the client's error.
      if (error instanceof ClusterError) return this.refuse(request, error);
      // Once a write is proposed, it reports its own exceptions. Only these two requests take
      // effect synchronously.
      const acts = request.kind === 'disconnect' || request.kind === 'logLevel';
      this.threw(request, error, acts ? 'unknown' : 'none');
    }
  }

  #dispatch(request: NativeRequest): void {
    this.#parts.requests.countNative(request.kind);
    // Idle clients send a ping every few seconds.
    if (request.kind !== 'ping') this.client.asked += 1;
    if (!this.client.node.serves() && asksTheTree(request)) {
      return this.refuse(request, diverged());
    }
    switch (request.kind) {
      case 'get':
      case 'stat':
      case 'list':
        if (this.#may(request, 'read')) this.#read(request);
        return;
      case 'walk':
        return this.#walk(request);
      case 'lease':
        if (this.#may(request, 'read')) look(this, request, null);
        return;
      case 'set':
      case 'delete':
      case 'nop':
      case 'create':
      case 'count':
      case 'transact':
      case 'grant':
      case 'revoke':
      case 'keys':
        return this.#write(request);
      case 'keepAlive':
        if (this.#may(request, request.renew ? 'write' : 'read'))
          keepAlive(this, request, this.#parts.sink);
        return;
      case 'members':
        if (this.#may(request, 'know')) look(this, request, null);
        return;
      case 'rev':
        look(this, request, null);
        return;
      case 'self':
        return this.#answer({ kind: 'self', tag: request.tag, nodeId: this.client.node.id });
      case 'wait':
        return this.#wait(request);
      case 'watch':
        return this.#watch(request);
      case 'entries':
      case 'state': {
        // The log contains all data regardless of permissions, so only operators may read it.
        const node = this.#operated(request);
        if (node !== null && !this.#isTagTaken(request)) this.#feed.handle(request, node);
        return;
      }
      case 'relay':
        return relay(this, request, this.#parts);
      case 'credit':
        this.#watches.get(request.tag)?.credit(request.more);
        this.#feed.credit(request.tag, request.more);
        return;
      case 'cancel':
        return this.#cancel(request);
      case 'ping':
        return this.#answer({ kind: 'pong', tag: request.tag });
      case 'unknown': {
        const words = `Cannot handle verb ${request.verb}: this node does not support it`;
        return this.refuse(request, new ClusterError('ERR_UNKNOWN_VERB', words));
      }
      default:
        return this.#administer(request);
    }
  }

  /** Handles requests about this node itself and requests that change the cluster. */
  #administer(request: ChangeRequest | OwnRequest): void {
    switch (request.kind) {
      case 'status':
      case 'health':
      case 'logLevel':
      case 'home':
      case 'connections':
      case 'disconnect':
        if (this.#may(request, rightTo(request))) {
          this.#answer(answerOfNode(request, this.client, this.#parts));
        }
        return;
      default: {
        const operated = this.#operated(request);
        if (operated === null) return;
        this.#afterChange(request, perform(operated, request, this.#version)).catch(
          (error: unknown) => this.threw(request, error, 'unknown'),
        );
      }
    }
  }

  /**
   * Pushes the member list unsolicited, so that a client that only watches can reconnect after all
   * the nodes it knew were replaced.
   */
  #tellMembers(): void {
    const { node } = this.client;
    if (!node.serves() || this.client.refusalTo('know') !== null) return;
    this.#answer(membersReply(unasked, node.status()));
  }

  /** Resumes watches and log readers after the send buffer has drained. */
  roomAgain(): void {
    for (const watch of this.#watches.values()) watch.resume();
    this.#feed.resume();
  }

  /** Releases the session, its waits and its watches after the connection has closed. */
  close(): void {
    this.#cancelDiverged();
    this.#cancelMembers();
    this.#progress.stop();
    this.#feed.close();
    this.client.close();
    this.#reads.cancel();
    this.#waits.clear();
    this.#watches.clear();
  }

  // Requests

  #read(request: ReadRequest): void {
    const hidden = toSee(this.client.scope, request);
    if (hidden !== null) return this.refuse(request, hidden);
    const { rev, least } = request;
    if (least === null) return this.#keep(request, look(this, request, rev));
    if (rev === null)
      return this.#keep(request, lookAtLeast(this, this.#parts.clock, request, least));
    const words = `Cannot read both at revision ${rev} and at ${least} or later: specify only one`;
    this.refuse(request, new ClusterError('ERR_BAD_ARGUMENT', words));
  }

  #walk(request: OfKind<'walk'>): void {
    if (!this.#may(request, 'read')) return;
    const glob = checkGlob(request.glob, this.client.limits);
    if (glob instanceof ClusterError) return this.refuse(request, glob);
    this.#read(request);
  }

  #write(request: WriteRequest): void {
    const { client } = this;
    const why =
      request.kind === 'keys' ? client.refusalToTakeKeys(request.space) : client.refusalTo('write');
    if (why !== null) return this.refuse(request, why);
    const { limits: tree } = this.client.node.view();
    const command = commandOf(request, { server: this.client.limits, tree }, this.#parts.random);
    if (command instanceof ClusterError) return this.refuse(request, command);
    const { session, seq, ackedBelow } = request;
    if (session === 0) propose(this, request, command);
    else propose(this, request, command, { session, seq, ackedBelow });
  }

  #wait(request: OfKind<'wait'>): void {
    const glob = this.#globToWaitFor(request);
    if (glob !== null) this.#keep(request, awaitEvent(this, request, glob, request.rev));
  }

  #watch(request: OfKind<'watch'>): void {
    const glob = this.#globToWaitFor(request);
    if (glob === null) return;
    const { client } = this;
    const { tag, previous } = request;
    const stream = new WatchStream({
      node: client.node,
      lane: client.lane,
      glob,
      from: revisionAsked(request.from),
      previous,
      to: {
        events: (events, progress) => this.#sendEvents(tag, events, progress, previous),
        compacted: (next, oldest) => {
          client.release(stream);
          this.#over(request);
          this.#answer(compactedReply(tag, next, oldest));
        },
        room: this.#parts.sink.room,
        threw: (error) => this.threw(request, error, 'none'),
      },
    });
    if (!client.hold(stream)) {
      return this.refuse(request, tooManyWaits(client));
    }
    this.#keep(request, stream);
    this.#watches.set(tag, stream);
    this.#progress.begin();
    stream.credit(request.credits);
  }

  #globToWaitFor(request: OfKind<'wait'> | OfKind<'watch'>): Glob | null {
    if (!this.#may(request, 'read')) return null;
    if (this.#isTagTaken(request)) return null;
    const glob = checkGlob(request.glob, this.client.limits);
    const why = glob instanceof ClusterError ? glob : toSee(this.client.scope, request);
    if (why !== null) this.refuse(request, why);
    return why === null ? (glob as Glob) : null;
  }

  #isTagTaken(request: NativeRequest): boolean {
    if (!this.#waits.has(request.tag)) return false;
    const words = `Cannot wait: tag ${request.tag} is in use by another wait`;
    this.refuse(request, new ClusterError('ERR_BAD_ARGUMENT', words));
    return true;
  }

  #cancel({ tag }: OfKind<'cancel'>): void {
    const isRead = this.#reads.cancel((request) => request.tag === tag).length > 0;
    if (!isRead && !this.#waits.has(tag)) return;
    this.abandon(tag);
    const error = new ClusterError('ERR_CANCELLED', 'The wait was cancelled by the client');
    // Waits and reads change nothing, so the effect is known.
    this.#answer({ ...errorReply(this.client.node, tag, error), effect: 'none' });
  }

  /**
   * Fails all waits, because the node's state has diverged or the client's permissions were
   * revoked.
   */
  #endWaits(why: ClusterError): void {
    for (const { request, wait } of [...this.#waits.values()]) {
      try {
        wait.abandon();
        this.client.release(wait);
        this.refuse(request, why);
      } catch (error) {
        this.threw(request, error, 'none');
      }
    }
  }

  async #afterChange(request: ChangeRequest, changed: Promise<void>): Promise<void> {
    this.client.begin();
    let error: ClusterError | null = null;
    try {
      await changed;
    } catch (cause) {
      if (!(cause instanceof ClusterError)) throw cause;
      error = cause;
    } finally {
      this.client.end();
    }
    this.client.audit(wordsFor(request), error?.code);
    if (this.client.closed) return;
    if (error !== null) this.refuse(request, error);
    else this.#answer(membersReply(request.tag, this.client.node.status()));
  }

  #may(request: NativeRequest, what: Parameters<ClientConnection['refusalTo']>[0]): boolean {
    const why = this.client.refusalTo(what);
    if (why !== null) this.refuse(request, why);
    return why === null;
  }

  /**
   * Returns the unrestricted node. If the client is not an operator, rejects the request and
   * returns `null`.
   */
  #operated(request: NativeRequest): NodeHandle | null {
    return this.#may(request, 'operate') ? this.client.operated : null;
  }

  /** Registers a wait that is still open, so that it can be cancelled. */
  #keep(request: NativeRequest, wait: Abandonable | null): void {
    if (wait !== null) this.#waits.set(request.tag, { request, wait });
  }

  /**
   * Unregisters `request` after its final response. Another request's wait with the same tag is
   * left alone.
   */
  #over(request: NativeRequest): void {
    if (this.#waits.size === 0 || this.#waits.get(request.tag)?.request !== request) return;
    this.#waits.delete(request.tag);
    this.#watches.delete(request.tag);
  }

  // Responses

  wrote(request: NativeRequest, reply: Reply): void {
    assert('session' in request, 'only writes are proposed');
    this.#answer(wroteReply(request, reply));
  }

  viewed(request: NativeRequest, view: View): void {
    this.#over(request);
    // The member list also waits for the read barrier, because this node may be about to set its
    // data aside.
    if (request.kind === 'members') {
      return this.#answer(membersReply(request.tag, this.client.node.status()));
    }
    this.#reads.add(request, view);
  }

  happened(request: NativeRequest, event: Event): void {
    this.#over(request);
    const { body } = event;
    this.#parts.sink.answer(
      { kind: 'event', tag: request.tag, event: eventFor(event, false) },
      body.length,
    );
  }

  refuse(request: NativeRequest, error: ClusterError): void {
    this.#over(request);
    const reply = errorReply(this.client.node, request.tag, error);
    // Older clients treat an unknown code as ERR_BAD_ARGUMENT, which permanently ends their service
    // registrations.
    const isUnknown = error.code === 'ERR_QUOTA_EXCEEDED' && this.#version < quotaVersion;
    this.#answer(isUnknown ? { ...reply, code: 'ERR_DISK_FULL' } : reply);
  }

  threw(request: NativeRequest, error: unknown, effect: Effect): void {
    this.client.errors.report('native', error, request.kind);
    this.#guard(request.kind, () => {
      // A credit carries the tag of the watch that it resumes.
      const isOwn = this.#waits.get(request.tag)?.request === request;
      if (isOwn || request.kind === 'credit') this.abandon(request.tag);
      if (!this.client.closed) this.refuse(request, internalError(effect));
    });
  }

  /** Ends the wait or watch with this tag, if there is one, without a response. */
  abandon(tag: number): void {
    const kept = this.#waits.get(tag);
    if (kept === undefined) return;
    this.#over(kept.request);
    this.client.release(kept.wait);
    kept.wait.abandon();
  }

  /** For work that has no request left to fail. */
  #guard(what: string, task: () => void): void {
    this.client.errors.guard('native', what, task, () => {});
  }

  #sendEvents(tag: number, events: readonly Event[], progress: Revision, previous: boolean): void {
    const all = events.map((event) => eventFor(event, previous));
    const bytes = all.reduce((sum, it) => sum + it.body.length + (it.previous?.length ?? 0), 0);
    this.#parts.sink.answer({ kind: 'events', tag, progress, events: all }, bytes);
  }

  #answer(reply: NativeReply): void {
    this.#parts.sink.answer(reply, 0);
  }
}
