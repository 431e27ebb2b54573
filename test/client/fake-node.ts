// A node of a fake cluster, with injectable faults.
import {
  bootNumber,
  ClusterError,
  clusterId,
  type ErrorCode,
  errorCodes,
  type LeaseId,
  limits,
  logIndex,
  type NodeId,
  nodeId,
  revision,
  soleMembership,
  term,
} from '../../src/base/index.ts';
import { compileGlob, type Path } from '../../src/core/paths/index.ts';
import { CursorCache, leaseKey, newestVersion } from '../../src/core/tree/index.ts';
import { systemRandom } from '../../src/io/system/index.ts';
import {
  decodeClientHello,
  decodeRequests,
  encodeReplies,
  encodeServerHello,
  type NativeEvent,
  type NativeReply,
  type NativeRequest,
} from '../../src/protocol/native/index.ts';
import { toWriteReply } from '../../src/server/api/rpc/native/answers.ts';
import { scanNativeRead } from '../../src/server/api/rpc/native/reads.ts';
import { toCommand, type WriteRequest } from '../../src/server/api/rpc/native/writes.ts';

import { finish } from '../support/scan.ts';
import type { FakeCluster } from './fake-cluster.ts';

type ErrorReply = Extract<NativeReply, { kind: 'error' }>;
type InjectedError = ErrorCode | Partial<ErrorReply>;
type OfKind<Kind> = Extract<NativeRequest, { kind: Kind }>;

/** How the node handles one attempt of a request. */
export type Fate =
  | 'answer'
  /** Applied, but no response is sent. */
  | 'mute'
  /** The connection breaks after or before the request is applied. */
  | 'cutAfter'
  | 'cutBefore'
  /** Applied only by `applyDeferred()`. The connection breaks, or stays open without a response. */
  | 'cutLater'
  | 'muteLater'
  /** Applied immediately, but the response waits for `sendDelayedResponses()`. */
  | 'slow'
  /** Proposed twice, with one response. */
  | 'twice'
  /** The node reports an unknown outcome, with or without applying the request. */
  | 'unknownDone'
  | 'unknownUndone'
  /** Rejected without effect. */
  | 'noLeader'
  | 'overloaded';

const refusals: Partial<Record<Fate, ErrorCode>> = {
  unknownDone: 'ERR_OUTCOME_UNKNOWN',
  unknownUndone: 'ERR_OUTCOME_UNKNOWN',
  noLeader: 'ERR_NO_LEADER',
  overloaded: 'ERR_OVERLOADED',
};

type FakeConnection = {
  readonly send: (bytes: Uint8Array) => void;
  readonly close: (reason: string) => void;
};
type FakeWatch = OfKind<'watch'> & { next: number; credits: number };

export class FakeNode {
  readonly cluster: FakeCluster;
  readonly id: NodeId;
  readonly address: string;
  /**
   * A `down` node refuses connections. A `frozen` one accepts them but never responds, like a
   * suspended process.
   */
  mood: 'up' | 'down' | 'frozen' = 'up';
  /** Chooses which fault, if any, to inject for each incoming request. */
  fate: (request: NativeRequest) => Fate = () => 'answer';
  /** Selects requests that are applied without a response. */
  mute: (request: NativeRequest) => boolean = () => false;
  /** Selects requests that are rejected with an error. */
  refuse: (request: NativeRequest) => InjectedError | null = () => null;
  /** Requests of this kind are handled after the others in the same message. */
  handledLast: NativeRequest['kind'] | null = null;
  /** Watches start this many revisions earlier than requested. */
  repeats = 0;
  /** Whether watches receive progress notifications when no event matches. */
  reportsProgress = false;
  /** The last revision that this node has applied. */
  appliedThrough = Number.POSITIVE_INFINITY;
  /** The number of hellos received. */
  hellos = 0;
  isFull = false;
  readonly requests: NativeRequest[] = [];
  readonly sessions = new Set<FakeSession>();
  readonly #slow: (() => void)[] = [];

  constructor(cluster: FakeCluster, address: string, i: number) {
    this.cluster = cluster;
    this.address = address;
    this.id = nodeId(`NODE${'ABCDEFGH'[i]}`.padEnd(16, 'X'));
  }

  get revision(): number {
    return Math.min(this.cluster.revision, this.appliedThrough);
  }

  /** Returns the received requests of one kind. */
  of<Kind extends NativeRequest['kind']>(kind: Kind): OfKind<Kind>[] {
    return this.requests.filter((request): request is OfKind<Kind> => request.kind === kind);
  }

  count(kind: NativeRequest['kind']): number {
    return this.of(kind).length;
  }

  connect(connection: FakeConnection): FakeSession {
    const session = new FakeSession(this, connection);
    this.sessions.add(session);
    return session;
  }

  /** Sends an error reply on every connection. */
  sendError(reply: Partial<ErrorReply>): void {
    for (const session of this.sessions) session.send(errorReply(reply));
  }

  /** Sends a progress notification to a watch. */
  sendProgress(tag: number, progress: number): void {
    for (const session of this.sessions) {
      session.send({ kind: 'events', tag, progress: revision(progress), events: [] });
    }
  }

  /** Breaks all connections and refuses new ones. */
  die(): void {
    this.mood = 'down';
    this.cut();
  }

  cut(reason = 'connection reset'): void {
    for (const session of [...this.sessions]) session.close(reason);
  }

  sendDelayedResponses(): void {
    for (const answer of this.#slow.splice(0)) answer();
  }

  /** Pushes the member list to all clients. */
  pushMembers(): void {
    for (const session of this.sessions) session.send(membersReply(this, 0));
  }

  deliverEvents(): void {
    for (const session of this.sessions) session.deliver();
  }

  slow(answer: () => void): void {
    this.#slow.push(answer);
  }
}

export class FakeSession {
  readonly #node: FakeNode;
  readonly #connection: FakeConnection;
  readonly #watches = new Map<number, FakeWatch>();
  #greeted = false;

  constructor(node: FakeNode, connection: FakeConnection) {
    this.#node = node;
    this.#connection = connection;
  }

  get watches(): number {
    return this.#watches.size;
  }

  close(reason: string): void {
    this.gone();
    this.#connection.close(reason);
  }

  gone(): void {
    this.#node.sessions.delete(this);
  }

  received(bytes: Uint8Array): void {
    if (this.#node.mood === 'frozen') return;
    if (!this.#greeted) return this.#greet(bytes);
    const isLast = ({ kind }: NativeRequest) => (kind === this.#node.handledLast ? 1 : 0);
    for (const request of [...decodeRequests(bytes)].sort((a, b) => isLast(a) - isLast(b))) {
      if (!this.#node.sessions.has(this)) return;
      if (
        this.#node.cluster.state.behaviourVersion < 9 &&
        JSON.stringify(request).includes('"ttlMs":')
      ) {
        this.send(errorReply({ tag: request.tag, code: 'ERR_UNKNOWN_VERB' }));
        continue;
      }
      this.#node.requests.push(request);
      this.#handle(request);
    }
    this.deliver();
  }

  /** Sends pending events to the watches. */
  deliver(): void {
    if (this.#node.mood === 'frozen') return;
    const { cluster, reportsProgress, revision: last } = this.#node;
    for (const watch of this.#watches.values()) {
      const glob = compileGlob(watch.glob);
      const events: NativeEvent[] = [];
      while (watch.next <= last && watch.credits > 0) {
        const event = cluster.events[watch.next - 1];
        watch.next += 1;
        if (event === undefined || glob?.matches(event.path as Path) !== true) continue;
        events.push(watch.previous ? event : { ...event, previous: null });
        watch.credits -= 1;
      }
      if (events.length === 0 && !reportsProgress) continue;
      const entryEnds = cluster.entryEnds && events.map((one) => cluster.entryEnds[one.revision]);
      const reply = { tag: watch.tag, progress: revision(watch.next - 1), events };
      this.send({ kind: 'events', ...reply, ...(entryEnds && { entryEnds }) });
    }
  }

  send(reply: NativeReply | null): void {
    if (reply !== null) this.#connection.send(encodeReplies([reply]));
  }

  #handle(request: NativeRequest): void {
    const fate = this.#node.mute(request) ? 'mute' : this.#node.fate(request);
    const { cluster } = this.#node;
    const code = refusals[fate];
    if (fate.endsWith('Later') && 'session' in request) cluster.defer(() => this.#write(request));
    const isDone = !/^cutBefore|Later$|Undone$|^noLeader|^overloaded/.test(fate);
    if (fate === 'twice') this.#answer(request);
    const reply = isDone ? this.#answer(request) : null;
    if (fate.startsWith('cut')) this.close('connection reset');
    else if (fate === 'slow') this.#node.slow(() => this.send(reply));
    else if (code !== undefined) this.send(errorReply({ tag: request.tag, code }));
    else if (!fate.startsWith('mute')) this.send(reply);
  }

  #greet(bytes: Uint8Array): void {
    const { clusterName, secret, version } = decodeClientHello(bytes);
    const { cluster, id } = this.#node;
    this.#node.hellos += 1;
    this.#greeted = true;
    const refuse = (code: ErrorCode, detail: string): void => {
      this.#connection.send(encodeServerHello({ kind: 'refused', version, code, detail }));
      this.close('refused');
    };
    if (clusterName !== null && clusterName !== cluster.name) {
      return refuse('ERR_WRONG_CLUSTER', `this is cluster "${cluster.name}"`);
    }
    if (this.#node.isFull) return refuse('ERR_OVERLOADED', 'too many connections');
    if (secret !== cluster.secret) return refuse('ERR_ACCESS_DENIED', 'permission denied');
    this.#connection.send(
      encodeServerHello({
        kind: 'welcome',
        version,
        clusterName: cluster.name,
        clusterId: clusterId(cluster.id),
        epoch: cluster.epoch,
        epochId: cluster.epochId,
        behaviourVersion: newestVersion,
        revision: cluster.revision,
        nodeId: id,
        boot: bootNumber(1),
        leaderAddress: null,
        members: cluster.nodes.map((node) => ({ id: node.id, address: node.address })),
      }),
    );
  }

  #answer(request: NativeRequest): NativeReply | null {
    const { cluster } = this.#node;
    const { tag } = request;
    const refusal = this.#node.refuse(request);
    if (refusal !== null) {
      return errorReply({ tag, ...(typeof refusal === 'string' ? { code: refusal } : refusal) });
    }
    if ('session' in request) return this.#write(request);
    switch (request.kind) {
      case 'get':
      case 'stat':
      case 'list':
      case 'walk':
      case 'lease':
      case 'rev':
        return this.#read(request);
      case 'watch':
        return this.#watch(request);
      case 'credit': {
        const watch = this.#watches.get(tag);
        if (watch !== undefined) watch.credits += request.more;
        return null;
      }
      case 'cancel': {
        const isReported = this.#watches.delete(tag) && !request.isQuiet;
        return isReported ? errorReply({ tag, code: 'ERR_CANCELLED' }) : null;
      }
      case 'keepAlive': {
        const lengthOf = (id: LeaseId) => cluster.state.leases.get(leaseKey(id))?.lengthMs ?? 0;
        const leftMs = request.leases.map((id) => cluster.leftMs(lengthOf(id)));
        return { kind: 'leases', tag, leftMs };
      }
      case 'history': {
        // The events are only available to watches.
        const [after, through] = [cluster.oldest - 1, cluster.revision];
        if (request.unit === 'revision' && request.after < after)
          return errorReply({ tag, code: 'ERR_COMPACTED' });
        const reader = { name: '', address: '' };
        return { kind: 'history', tag, after, through, changes: [], completeAfter: after, reader };
      }
      case 'leaseList':
        return { kind: 'leaseList', tag, leases: [], next: null };
      case 'ping':
        return { kind: 'pong', tag };
      case 'self':
        return { kind: 'self', tag, nodeId: this.#node.id };
      case 'status':
        return { kind: 'status', tag, report: createReport(this.#node) };
      case 'members':
      case 'join':
      case 'change':
        return membersReply(this.#node, tag);
      default:
        return errorReply({ tag, code: 'ERR_UNKNOWN_VERB' });
    }
  }

  #write(request: WriteRequest): NativeReply {
    const { cluster } = this.#node;
    const server = { ...limits, watchersPerConnectionMax: 9 };
    const command = toCommand(request, { server, tree: cluster.state.limits }, systemRandom());
    if (command instanceof ClusterError) return refused(request.tag, command);
    const { ackedBelow, seq, session } = request;
    return toWriteReply(request, cluster.do(command, { session, seq, ackedBelow }));
  }

  #read(request: OfKind<'get' | 'stat' | 'list' | 'walk' | 'lease' | 'rev'>): NativeReply {
    const { tag } = request;
    const { cluster, revision: newest } = this.#node;
    const rev = ('rev' in request ? request.rev : null) ?? newest;
    if (rev < newest && rev < cluster.oldest) return this.#compacted(tag);
    if ('glob' in request && compileGlob(request.glob) === null) return badGlob(request);
    const ageMs = 'least' in request && request.least !== null ? 7 : null;
    const view = cluster.stateAt(rev);
    if (request.kind === 'rev') return { kind: 'revision', tag, revision: view.revision };
    const page = {
      entriesMax: limits.pageEntriesMax,
      isPastDeadline: () => false,
    };
    const read = {
      view,
      scope: null,
      cursors: new CursorCache(1),
      getViewAgeMs: () => ageMs,
      node: { estimateExpiryTime: () => cluster.state.clusterTime },
      ...page,
    };
    const outcome = finish(scanNativeRead(request, read));
    const reply = 'build' in outcome ? outcome.build() : outcome;
    return reply instanceof ClusterError ? refused(tag, reply) : reply;
  }

  #watch(request: OfKind<'watch'>): NativeReply | null {
    const { tag } = request;
    if (compileGlob(request.glob) === null) return badGlob(request);
    const from = Math.max(1, request.from);
    if (from < this.#node.cluster.oldest) return this.#compacted(tag);
    this.#watches.set(tag, { ...request, next: Math.max(1, from - this.#node.repeats) });
    return null;
  }

  #compacted(tag: number): NativeReply {
    const oldest = revision(this.#node.cluster.oldest);
    return errorReply({ tag, code: 'ERR_COMPACTED', oldest });
  }
}

function errorReply(fields: Partial<ErrorReply>): ErrorReply {
  const { code = 'ERR_BAD_ARGUMENT', tag = 0 } = fields;
  const { effect } = errorCodes[code];
  const rest = { detail: '', leaderAddress: null, oldest: null, revision: null };
  return { kind: 'error', effect, ...rest, ...fields, tag, code };
}

const refused = (tag: number, { code, message: detail }: ClusterError): NativeReply =>
  errorReply({ tag, code, detail });

const badGlob = ({ glob, tag }: { readonly glob: string; readonly tag: number }): NativeReply =>
  errorReply({ tag, code: 'ERR_BAD_GLOB', detail: `invalid glob pattern: ${glob}` });

function membersReply({ address, cluster, id }: FakeNode, tag: number): NativeReply {
  const [first = { id, address }, ...rest] = cluster.nodes;
  const addresses = new Map(cluster.nodes.map((node) => [node.id, node.address]));
  const learners = rest.map((node) => node.id);
  return {
    kind: 'members',
    tag,
    clusterName: cluster.name,
    lineage: null,
    membership: { ...soleMembership(first.id, first.address), learners, addresses },
    membershipAt: { index: logIndex(1), term: term(1) },
  };
}

const createReport = ({ address, id, revision: at }: FakeNode) => ({
  nodeId: id,
  boot: bootNumber(1),
  address,
  version: '0.0.0',
  life: 'ready' as const,
  role: 'follower' as const,
  leader: null,
  term: term(1),
  commitIndex: logIndex(9),
  appliedIndex: logIndex(9),
  revision: revision(at),
});
