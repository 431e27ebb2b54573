import {
  assert,
  ClusterError,
  type Effect,
  internalError,
  type LeaseId,
} from '../../../../base/index.ts';
import {
  compileGlob,
  type Glob,
  type Path,
  parsePath,
  rootPath,
} from '../../../../core/paths/index.ts';
import {
  type CursorCache,
  type Event,
  fileAt,
  findRaiseObstacle,
  type Reply,
  type View,
} from '../../../../core/tree/index.ts';
import type { Clock, Random } from '../../../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Cancel, NodeHandle } from '../../../node/index.ts';
import { UnacceptedWriteError } from '../account-limits/refusal.ts';
import { candidateName, joinRequirementText, type NodeAdmission } from '../auth/node-admission.ts';
import type { ClientPermissions } from '../auth/permissions.ts';
import { permissionDenied } from '../auth/scope.ts';
import type { AbandonableWait, ClientConnection, Responder } from '../common/client-connection.ts';
import {
  type ChangeRequest,
  describeClusterChange,
  performClusterChange,
} from '../common/cluster-changes.ts';
import { EventStream } from '../common/event-stream.ts';
import { awaitEvent } from '../common/event-wait.ts';
import { FeedReaders, type ReplicaByConnection } from '../common/feed-readers.ts';
import {
  awaitLocalState,
  clampRevision,
  estimateWait,
  propose,
  readAt,
  readAtLeast,
  tooManyWaitsError,
} from '../common/pending-requests.ts';
import { proposeRelayedWrite, type RelayDeps, serveReadBarrier } from '../common/relay.ts';
import type { RequestCounts } from '../common/request-counts.ts';
import { checkGlob, checkPath } from '../common/validation.ts';
import type { LeaseHolder, LeaseHolders } from '../config/lease-holders.ts';
import { ResponseGate } from '../flow/response-gate.ts';
import {
  compactedReply,
  divergedError,
  errorReply,
  membersReply,
  toNativeEvent,
  toWriteReply,
  unsolicitedTag,
} from './answers.ts';
import { toLabel } from './change-label.ts';
import { type ConfigRequestDeps, ConfigRequests } from './config-requests.ts';
import { KeepAliveHandler } from './keep-alive.ts';
import { handleLocalRequest, type LocalRequestDeps } from './local-requests.ts';
import { ProgressNotifier } from './progress-notifier.ts';
import { checkReadable, NativeReadQueue } from './reads.ts';
import { checkPermission, requestRules } from './request-rules.ts';
import { estimateNativeRequest, estimateReply } from './sizes.ts';
import { toCommand, type WriteRequest } from './writes.ts';

/** Receives a session's replies. Its callbacks must not re-enter the session. */
export type NativeSink = {
  /** The sink must count what it retains in the connection's `responses`. */
  readonly sendReply: (reply: NativeReply) => void;
  /** Returns false while the send buffer is full. Reads and watches then pause until `onDrained`. */
  readonly hasCapacity: () => boolean;
  /** True if a stopping node tells the client that the requests without a response were not accepted. */
  readonly announcesShutdown?: boolean;
};

/** A session of the web view. Its permissions come from a ticket, and it reads this node's own state. */
export type PageAccess = {
  readonly permissions: ClientPermissions;
  /** Returns the refusal of a request that the web port does not serve. */
  readonly checkRequest: (request: NativeRequest) => ClusterError | null;
};

export type NativeSessionDeps = RelayDeps &
  LocalRequestDeps &
  ConfigRequestDeps & {
    readonly client: ClientConnection;
    /** The latest protocol version that the client supports. */
    readonly protocolVersion: number;
    /** Empty if the client has not named its process. */
    readonly processName: string;
    readonly leaseHolders: LeaseHolders;
    readonly cursors: CursorCache;
    readonly nodeAdmission: NodeAdmission;
    readonly requestCounts: RequestCounts;
    readonly replicas: ReplicaByConnection;
    readonly clock: Clock;
    readonly random: Random;
    readonly sink: NativeSink;
    readonly page?: PageAccess | undefined;
  };

type OpenWait = { readonly request: NativeRequest; readonly wait: AbandonableWait };
type OfKind<Kind extends NativeRequest['kind']> = Extract<NativeRequest, { readonly kind: Kind }>;
type HoldOptions = { readonly path?: Path | null; readonly isBrief?: boolean };
type ReadRequest = OfKind<'get' | 'stat' | 'list' | 'walk'>;

/** Returns the path at or below which a read finds its result, or `null` if it is invalid. */
function getReadRoot(request: ReadRequest): Path | null {
  if (request.kind !== 'walk') return parsePath(request.path);
  const glob = compileGlob(request.glob);
  return glob && (glob.exactPath ?? glob.baseDirectory);
}

/**
 * Handles the requests of one native protocol connection. Replies may be sent in any order and are
 * matched by tag.
 */
export class NativeSession implements Responder<NativeRequest> {
  readonly client: ClientConnection;
  readonly responseGate: ResponseGate;
  #leaseHolder: LeaseHolder | null = null;
  readonly #keepAlives: KeepAliveHandler;
  readonly #clientProtocolVersionMax: number;
  readonly #readQueue: NativeReadQueue;
  readonly #deps: NativeSessionDeps;
  /** The cancellable waits and watches, by tag. The client's limit on waits bounds this map. */
  readonly #waitByTag = new Map<number, OpenWait>();
  readonly #watchByTag = new Map<number, EventStream>();
  readonly #feedReaders: FeedReaders;
  /** Created on first use, because most connections need none. */
  #configRequests: ConfigRequests | null = null;
  readonly #progressNotifier: ProgressNotifier;
  readonly #unsubscribeDiverged: Cancel;
  readonly #unsubscribeMembers: Cancel;

  constructor(deps: NativeSessionDeps) {
    this.client = deps.client;
    this.responseGate = new ResponseGate(deps.client, deps.sink.hasCapacity);
    this.#keepAlives = new KeepAliveHandler(this, deps.sink.sendReply, (lease) =>
      this.#recordLease(lease),
    );
    this.#clientProtocolVersionMax = deps.protocolVersion;
    this.#readQueue = new NativeReadQueue(this, deps, (reply) => this.#respond(reply));
    this.#deps = deps;
    this.#progressNotifier = new ProgressNotifier(deps.clock, deps.client.node, this.#watchByTag);
    this.#feedReaders = new FeedReaders({
      ...deps,
      sendReply: deps.sink.sendReply,
      responseGate: this.responseGate,
      lane: deps.client.lane,
      registerWait: (request, wait) => this.#registerWait(request, wait),
      unregisterWait: (request) => this.#unregisterWait(request),
      sendError: (request, error) => this.onError(request, error),
      onException: (request, error) => this.onException(request, error, 'none'),
    });
    this.#unsubscribeDiverged = this.client.node.onDiverged(() =>
      this.#failAllWaits(divergedError()),
    );
    this.#unsubscribeMembers = this.client.node.onMembershipChange(() =>
      this.#runGuarded('members', () => this.#pushMembers()),
    );
    this.client.onRevoked = (reason) => this.#failAllWaits(reason);
  }

  estimateRequest(request: NativeRequest): number {
    return estimateNativeRequest(request, this.client.node);
  }

  /** Returns the memory to wait for before `handle`. Keep-alives and health checks need none. */
  getAdmissionBytes(request: NativeRequest): number {
    const isUrgent =
      request.kind === 'keepAlive'
        ? this.#keepAlives.mayNextSkipMemoryWait
        : requestRules[request.kind].isUrgent;
    return isUrgent ? 0 : this.estimateRequest(request);
  }

  handle(request: NativeRequest): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      // A decoder found a payload malformed: that is the client's error.
      if (error instanceof ClusterError) return this.onError(request, error);
      // A write that was already proposed reports its own exceptions.
      this.onException(request, error, requestRules[request.kind].actsAtOnce ? 'unknown' : 'none');
    }
  }

  #dispatch(request: NativeRequest): void {
    this.#deps.requestCounts.countNative(request.kind);
    // Idle clients send a ping every few seconds.
    if (request.kind !== 'ping') this.client.receivedRequestCount += 1;
    this.#route(request);
  }

  #route(request: NativeRequest): void {
    if (!this.client.node.isServing() && requestRules[request.kind].needsTree) {
      return this.onError(request, divergedError());
    }
    const refusal = this.#deps.page?.checkRequest(request) ?? checkPermission(request, this.client);
    if (refusal !== null) return this.onError(request, refusal);
    switch (request.kind) {
      case 'get':
      case 'stat':
      case 'list':
        return this.#read(request);
      case 'history':
      case 'walk':
        return this.#readByGlob(request);
      case 'lease':
      case 'leaseList':
      case 'quotas':
      case 'usage':
      case 'members':
      case 'rev':
        this.#readAt(request, null);
        return;
      case 'set':
      case 'delete':
      case 'deleteTree':
      case 'nop':
      case 'create':
      case 'count':
      case 'expiringCount':
      case 'transact':
      case 'grant':
      case 'enqueue':
      case 'revoke':
      case 'keys':
        return this.#write(request);
      case 'keepAlive':
        return this.#keepAlives.handle(request);
      case 'self':
        return this.#respond({ kind: 'self', tag: request.tag, nodeId: this.client.node.id });
      case 'wait':
        return this.#wait(request);
      case 'watch':
        return this.#watch(request);
      case 'entries':
      case 'state': {
        // The log contains all data regardless of permissions, so only operators may read it.
        const node = this.#requireOperator(request);
        if (node === null || this.#rejectIfTagTaken(request)) return;
        if (this.client.hasUnconfirmedPermissions) this.#hold(request, { isBrief: true });
        else this.#feedReaders.startReader(request, node);
        return;
      }
      case 'relay':
        return proposeRelayedWrite(this, request, this.#deps);
      case 'barrier': {
        const node = this.#requireOperator(request);
        if (node !== null) serveReadBarrier(this, request, node, this.#deps);
        return;
      }
      case 'credit':
        this.#watchByTag.get(request.tag)?.addCredits(request.more);
        this.#feedReaders.addCredits(request.tag, request.more);
        return;
      case 'followConfig':
        return this.#config.follow(request);
      case 'reportConfig':
        return this.#configRequests?.report(request);
      case 'surveyConfig':
        return void this.#config.survey(request);
      case 'cancel':
        this.#configRequests?.cancel(request.tag);
        return this.#cancel(request);
      case 'ping':
        return this.#respond({ kind: 'pong', tag: request.tag });
      case 'unknown': {
        const message = `Cannot handle verb ${request.verb}: this node does not support it`;
        return this.onError(request, new ClusterError('ERR_UNKNOWN_VERB', message));
      }
      case 'join':
      case 'change':
      case 'transfer':
      case 'finishUpgrade':
        return this.#changeCluster(request);
      default: {
        const reply = handleLocalRequest(request, this.client, this.#deps);
        const isLarge = reply.kind === 'connections' || reply.kind === 'lostValues';
        return isLarge ? this.#respondWhenMemoryAllows(reply) : this.#respond(reply);
      }
    }
  }

  get #config(): ConfigRequests {
    this.#configRequests ??= new ConfigRequests(this, this.#deps, this.#deps.sink.sendReply);
    return this.#configRequests;
  }

  #changeCluster(request: ChangeRequest): void {
    const operated = this.#requireOperator(request);
    if (operated === null) return;
    const obstacle = request.kind === 'finishUpgrade' ? findRaiseObstacle(operated.view()) : null;
    // Without a secret, no client could remove the files that become accounts.
    if (obstacle !== null && !this.client.mayManageAccounts)
      return this.onError(request, new ClusterError('ERR_ACCESS_DENIED', obstacle));
    this.#respondAfterChange(
      request,
      performClusterChange(operated, request, this.#clientProtocolVersionMax),
    ).catch((error: unknown) => this.onException(request, error, 'unknown'));
  }

  /**
   * Pushes the member list unsolicited, so that a client that only watches can reconnect after all
   * the nodes it knew were replaced.
   */
  #pushMembers(): void {
    const { node } = this.client;
    if (!node.isServing() || this.client.getRefusal('inspect') !== null) return;
    this.#respond(membersReply(unsolicitedTag, node.status()));
  }

  /** Resumes reads, watches and log readers after the send buffer has drained. */
  onDrained(): void {
    this.responseGate.onDrained();
  }

  /** Releases the session, its waits and its watches after the connection has closed. */
  close(): void {
    if (this.#leaseHolder !== null) this.#leaseHolder.isConnected = false;
    this.#unsubscribeDiverged();
    this.#unsubscribeMembers();
    this.#progressNotifier.stop();
    this.#configRequests?.cancelAll();
    this.#feedReaders.unregisterReplica();
    this.responseGate.close();
    this.client.close();
    this.#readQueue.cancel();
    this.#waitByTag.clear();
    this.#watchByTag.clear();
  }

  // Requests

  #read(request: ReadRequest): void {
    const denial = checkReadable(this.client.scope, request);
    if (denial !== null) return this.onError(request, denial);
    const { rev, least } = request;
    if (least === null) {
      if (rev !== null && this.client.hasUnconfirmedPermissions) return this.#hold(request);
      return this.#registerWait(request, this.#readAt(request, rev));
    }
    if (rev === null) return this.#readLocally(request, least);
    const message = `Cannot read both at revision ${rev} and at ${least} or later: specify only one`;
    this.onError(request, new ClusterError('ERR_BAD_ARGUMENT', message));
  }

  /** A page needs no read barrier, so that it also works on a node without a leader. */
  #readAt(request: NativeRequest, rev: number | null): AbandonableWait | null {
    const { client } = this;
    const isLocal =
      this.#deps.page !== undefined &&
      rev === null &&
      !client.hasUnconfirmedPermissions &&
      client.node.checkLocalRead(rootPath) === null;
    if (!isLocal) return readAt(this, request, rev);
    this.onRead(request, client.node.view());
    return null;
  }

  #readLocally(request: ReadRequest, minRevision: number): void {
    const path = getReadRoot(request);
    if (this.client.node.checkLocalRead(path) !== null)
      this.#hold(request, { path, isBrief: true });
    else this.#registerWait(request, readAtLeast(this, this.#deps.clock, request, minRevision));
  }

  /** Handles `request` again, including its permissions, once the node has loaded its state. */
  #hold(request: NativeRequest, { path = null, isBrief = false }: HoldOptions = {}): void {
    const retry = () => {
      this.#unregisterWait(request);
      this.#route(request);
    };
    this.#registerWait(request, awaitLocalState(this, request, path, isBrief, retry));
  }

  #readByGlob(request: OfKind<'walk' | 'history'>): void {
    const glob = checkGlob(request.glob, this.client.limits);
    if (glob instanceof ClusterError) return this.onError(request, glob);
    if (request.kind === 'walk') this.#read(request);
    else this.#readAt(request, null);
  }

  #write(request: WriteRequest): void {
    const { limits: tree } = this.client.node.view();
    const command = toCommand(request, { server: this.client.limits, tree }, this.#deps.random);
    if (command instanceof ClusterError) return this.onError(request, command);
    const { session, seq, ackedBelow } = request;
    const label = 'changeId' in request ? toLabel(request) : undefined;
    if (label instanceof ClusterError) return this.onError(request, label);
    const inSession = session === 0 ? undefined : { session, seq, ackedBelow };
    propose(this, request, command, inSession, label);
  }

  #wait(request: OfKind<'wait'>): void {
    const glob = this.#admitWaitAndCompileGlob(request);
    if (glob !== null) this.#registerWait(request, awaitEvent(this, request, glob, request.rev));
  }

  #watch(request: OfKind<'watch'>): void {
    const glob = this.#admitWaitAndCompileGlob(request);
    if (glob === null) return;
    const { client } = this;
    const { tag, previous: includesPrevious } = request;
    const stream = new EventStream({
      node: client.node,
      lane: client.lane,
      responseGate: this.responseGate,
      glob,
      fromRevision: clampRevision(request.from),
      includesPrevious,
      marksEntries: request.marksEntries === true,
      checkScope: () => this.#checkScope(request),
      sink: {
        onEvents: (all, progress, entryEnds) => {
          const events = all.map((event) => toNativeEvent(event, includesPrevious));
          this.#respond({ kind: 'events', tag, progress, events, ...(entryEnds && { entryEnds }) });
        },
        onCompacted: (next, oldest) => {
          client.unregisterWait(stream);
          this.#unregisterWait(request);
          this.#respond(compactedReply(tag, next, oldest));
        },
        onError: (error) => {
          client.unregisterWait(stream);
          this.onError(request, error);
        },
        onException: (error) => this.onException(request, error, 'none'),
      },
    });
    if (!client.registerWait(stream, estimateWait<NativeRequest>(this, request))) {
      return this.onError(request, tooManyWaitsError(client));
    }
    this.#registerWait(request, stream);
    this.#watchByTag.set(tag, stream);
    this.#progressNotifier.start();
    stream.addCredits(request.credits);
  }

  /** Returns the error that ends a watch whose client no longer has the scope that it requires. */
  #checkScope(request: OfKind<'watch'>): ClusterError | null {
    const { client } = this;
    if (request.scopeId === undefined || request.scopeId === client.scopeId) return null;
    const message =
      "Cannot continue the watch: the client's permissions have changed; read the files again";
    return (
      client.getRefusal('read') ??
      checkReadable(client.scope, request) ??
      new ClusterError('ERR_COMPACTED', message)
    );
  }

  #admitWaitAndCompileGlob(request: OfKind<'wait'> | OfKind<'watch'>): Glob | null {
    if (this.#rejectIfTagTaken(request)) return null;
    const glob = checkGlob(request.glob, this.client.limits);
    const reason = glob instanceof ClusterError ? glob : checkReadable(this.client.scope, request);
    if (reason !== null) this.onError(request, reason);
    else if (this.client.hasUnconfirmedPermissions) this.#hold(request);
    else return glob as Glob;
    return null;
  }

  #rejectIfTagTaken(request: NativeRequest): boolean {
    if (!this.#waitByTag.has(request.tag)) return false;
    const message = `Cannot wait: tag ${request.tag} is in use by another wait`;
    this.onError(request, new ClusterError('ERR_BAD_ARGUMENT', message));
    return true;
  }

  #cancel({ tag, isQuiet }: OfKind<'cancel'>): void {
    const isRead = this.#readQueue.cancel((request) => request.tag === tag).length > 0;
    if (!isRead && !this.#waitByTag.has(tag)) return;
    this.abandonWait(tag);
    if (isQuiet) return;
    const error = new ClusterError('ERR_CANCELLED', 'The wait was cancelled by the client');
    // Waits and reads change nothing, so the effect is known.
    this.#respond({ ...errorReply(this.client.node, tag, error), effect: 'none' });
  }

  /**
   * Fails all waits, because the node's state has diverged or the client's permissions were
   * revoked.
   */
  #failAllWaits(reason: ClusterError): void {
    for (const tag of this.#configRequests?.cancelAll() ?? [])
      this.#respond(errorReply(this.client.node, tag, reason));
    for (const { request, wait } of [...this.#waitByTag.values()]) {
      try {
        wait.abandon();
        this.client.unregisterWait(wait);
        this.onError(request, reason);
      } catch (error) {
        this.onException(request, error, 'none');
      }
    }
  }

  async #respondAfterChange(request: ChangeRequest, changed: Promise<void>): Promise<void> {
    this.client.beginRequest();
    let error: ClusterError | null = null;
    try {
      await changed;
    } catch (cause) {
      if (!(cause instanceof ClusterError)) throw cause;
      error = cause;
    } finally {
      this.client.endRequest();
    }
    this.client.audit(describeClusterChange(request), error?.code);
    if (this.client.isClosed) return;
    if (error !== null) this.onError(request, error);
    else this.#respond(membersReply(request.tag, this.client.node.status()));
  }

  /** Returns the unrestricted node, or rejects a candidate that may not join and returns `null`. */
  #requireOperator(request: NativeRequest): NodeHandle | null {
    if (request.kind === 'join' && this.client.author.name === candidateName) {
      const node = this.#deps.nodeAdmission.admitJoin(request);
      if (node === null) this.onError(request, permissionDenied(joinRequirementText));
      return node;
    }
    return this.client.operatorNode;
  }

  /** Registers a wait that is still open, so that it can be cancelled. */
  #registerWait(request: NativeRequest, wait: AbandonableWait | null): void {
    if (wait !== null) this.#waitByTag.set(request.tag, { request, wait });
  }

  /**
   * Unregisters `request` after its final response. Another request's wait with the same tag is
   * left alone.
   */
  #unregisterWait(request: NativeRequest): void {
    if (this.#waitByTag.size === 0 || this.#waitByTag.get(request.tag)?.request !== request) return;
    this.#waitByTag.delete(request.tag);
    this.#watchByTag.delete(request.tag);
  }

  // Responses

  /** Acknowledges a write to the client, once it is committed and applied on this node. */
  onWrite(request: NativeRequest, reply: Reply): void {
    assert('session' in request, 'only write requests may be proposed');
    const response = toWriteReply(request, reply);
    if (response.kind === 'lease' || response.kind === 'enqueued')
      this.#recordLease(response.lease);
    if (response.kind === 'decided') this.#respondWhenMemoryAllows(response);
    else if (response.kind === 'revision' && this.#isFileGone(request, response.revision))
      this.#respond({ kind: 'revision', tag: request.tag, revision: reply.revision, isGone: true });
    else this.#respond(response);
  }

  #recordLease(lease: LeaseId): void {
    const { client, leaseHolders, processName: process, programName: name } = this.#deps;
    if (client.isClosed) return;
    if (process !== '')
      this.#leaseHolder ??= { name, process, address: client.author.address, isConnected: true };
    leaseHolders.record(lease, this.#leaseHolder);
  }

  /** Returns true if a local read after a `revoke` would find no file at the request's path. */
  #isFileGone(request: NativeRequest, revision: number): boolean {
    if (request.kind !== 'revoke' || request.path === undefined) return false;
    const { client } = this;
    const path = checkPath(request.path, client.limits);
    if (path instanceof ClusterError || client.getRefusal('read') !== null) return false;
    if (client.scope?.checkVisible('path', path) || client.node.checkLocalRead(path)) return false;
    const view = client.node.view();
    return view.revision >= revision && fileAt(view, path) === null;
  }

  onRead(request: NativeRequest, view: View): void {
    this.#unregisterWait(request);
    // A request for the member list also waits for the read barrier, because this node may be about
    // to move its data aside.
    if (request.kind === 'members') {
      return this.#respond(membersReply(request.tag, this.client.node.status()));
    }
    this.#readQueue.respondOrEnqueue(request, view);
  }

  onEvent(request: NativeRequest, event: Event): void {
    this.#unregisterWait(request);
    this.#respond({ kind: 'event', tag: request.tag, event: toNativeEvent(event, false) });
  }

  onError(request: NativeRequest, error: ClusterError): void {
    this.#unregisterWait(request);
    // After the notice, the library repeats its writes in order. After an error, each has a random delay.
    if (error instanceof UnacceptedWriteError && this.#deps.sink.announcesShutdown) return;
    this.#respond(errorReply(this.client.node, request.tag, error));
  }

  onException(request: NativeRequest, error: unknown, effect: Effect): void {
    this.client.errors.report('native', error, request.kind);
    this.#runGuarded(request.kind, () => {
      // A `credit` request carries the tag of the watch that it resumes, so its failure also
      // ends that watch.
      const isOwn = this.#waitByTag.get(request.tag)?.request === request;
      if (isOwn || request.kind === 'credit') this.abandonWait(request.tag);
      if (!this.client.isClosed) this.onError(request, internalError(effect));
    });
  }

  /** Ends the wait or watch with this tag, if there is one, without a response. */
  abandonWait(tag: number): void {
    const open = this.#waitByTag.get(tag);
    if (open === undefined) return;
    this.#unregisterWait(open.request);
    this.client.unregisterWait(open.wait);
    open.wait.abandon();
  }

  /**
   * Runs a task and reports any exception. Use it for work that does not belong to an open request.
   */
  #runGuarded(what: string, task: () => void): void {
    this.client.errors.runCatching('native', what, task, () => {});
  }

  #respondWhenMemoryAllows(reply: NativeReply): void {
    this.responseGate.sendWhenReady(estimateReply(reply), () => this.#respond(reply));
  }

  #respond(reply: NativeReply): void {
    this.#deps.sink.sendReply(reply);
  }
}
