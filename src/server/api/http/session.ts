import { type ChangePurpose, type LeaseId, limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import {
  type NativeReply,
  type NativeRequest,
  nativeProtocol,
} from '../../../protocol/native/index.ts';
import { estimates, type NativeSession, type Reservation, type Server } from '../rpc/index.ts';
import { Problem } from './problem.ts';
import type { SocketMemory } from './socket-memory.ts';

/** Maps each request kind that the HTTP API uses to its reply kind. */
type ReplyKinds = {
  readonly get: 'value';
  readonly stat: 'stat';
  readonly list: 'names';
  readonly walk: 'files';
  readonly rev: 'revision';
  readonly set: 'revision';
  readonly delete: 'revision';
  readonly deleteTree: 'deleted';
  readonly transact: 'decided';
  readonly grant: 'lease';
  readonly revoke: 'revision';
  readonly keys: 'keys';
  readonly keepAlive: 'leases';
  readonly lease: 'leaseFiles';
  readonly health: 'health';
  readonly usage: 'usage';
};

type OfKind<Kind> = Extract<NativeRequest, { readonly kind: Kind }>;
type SessionRequest = OfKind<keyof ReplyKinds>;
export type Reply<Kind extends keyof ReplyKinds> = Extract<
  NativeReply,
  { readonly kind: ReplyKinds[Kind] }
>;
type ErrorReply = Extract<NativeReply, { readonly kind: 'error' }>;

export type HttpSessionDeps = {
  readonly server: Pick<Server, 'openNativeSession' | 'node'>;
  readonly clock: Clock;
};

type ReplyHandlers = Map<number, (reply: NativeReply) => void>;

/** The same authentication challenge as the web view sends. */
export const authChallengeHeaders = {
  'www-authenticate': 'Basic realm="doozer", charset="UTF-8"',
} as const;

/**
 * Authenticates `secret` and opens a session.
 *
 * @throws Problem if authentication fails, after the delay that the server imposes.
 */
export async function openSession(
  { server, clock }: HttpSessionDeps,
  secret: string,
  { address, program }: { readonly address: string; readonly program: string },
  connection: { readonly hasCapacity: boolean; readonly memory: SocketMemory },
): Promise<HttpSession> {
  const handlers: ReplyHandlers = new Map();
  const sink = {
    sendReply: (reply: NativeReply) => handlers.get(reply.tag)?.(reply),
    hasCapacity: () => connection.hasCapacity,
  };
  const { newest: version } = nativeProtocol;
  const hello = { version, clusterName: null, secret, client: program || 'http' };
  const { shares, unwrittenOutput } = connection.memory;
  const open = () => server.openNativeSession(hello, sink, () => {}, address, shares);
  let opened = open();
  while (opened.session === null && opened.wait) {
    await new Promise<void>(opened.wait);
    opened = open();
  }
  const session =
    opened.session === null
      ? null
      : new HttpSession(clock, secret, opened.session, handlers, server.node, unwrittenOutput);
  if (session !== null) return session;
  const { delayMs = 0, hello: refused } = opened as Extract<typeof opened, { session: null }>;
  if (delayMs > 0) await new Promise<void>((resolve) => void clock.after(delayMs, resolve));
  const { code, detail } = refused;
  // ERR_OVERLOADED means too many failed authentication attempts, or too many connections of the
  // account. After any other error, the request may succeed on another node.
  if (code === 'ERR_OVERLOADED')
    throw new Problem(code, detail, { status: 429, headers: { connection: 'close' } });
  if (code !== 'ERR_ACCESS_DENIED') throw new Problem(code, detail);
  throw new Problem(code, detail, { status: 401, headers: authChallengeHeaders });
}

export type ChangeFields = { readonly changeId: string; readonly purpose: ChangePurpose };

/** An authenticated native-protocol session with a promise-based interface. */
export class HttpSession {
  readonly secret: string;
  readonly #clock: Clock;
  readonly #nativeSession: NativeSession;
  readonly #replyHandlerByTag: ReplyHandlers;
  readonly #unwrittenOutput: Reservation;
  readonly #node: Server['node'];
  #cachedClusterEpochId = '';
  #lastTag = 0;
  /**
   * The number of writes sent so far. If an exception occurs after a write was sent, the outcome of
   * the HTTP request is unknown.
   */
  sentWriteCount = 0;
  /** The change that the writes of the current HTTP request belong to. */
  change: ChangeFields | null = null;

  constructor(
    clock: Clock,
    secret: string,
    nativeSession: NativeSession,
    replyHandlerByTag: ReplyHandlers,
    node: Server['node'],
    unwrittenOutput: Reservation,
  ) {
    this.secret = secret;
    this.#clock = clock;
    this.#nativeSession = nativeSession;
    this.#replyHandlerByTag = replyHandlerByTag;
    this.#node = node;
    this.#unwrittenOutput = unwrittenOutput;
  }

  /**
   * Identifies the cluster and its epoch. Empty while the node has no cluster, for example while it
   * is joining.
   */
  get clusterEpochId(): string {
    if (this.#cachedClusterEpochId === '') {
      const { lineage } = this.#node.status();
      if (lineage !== null) {
        this.#cachedClusterEpochId = `${lineage.clusterId}-${lineage.epoch}${lineage.epochId}`;
      }
    }
    return this.#cachedClusterEpochId;
  }

  get client(): NativeSession['client'] {
    return this.#nativeSession.client;
  }

  /** Returns the id of a revision in this cluster's history. A watch can resume from this id. */
  formatResumeId(revision: number, scopeId?: number): string {
    const scope = scopeId === undefined ? '' : `.${scopeId.toString(16)}`;
    return `${this.clusterEpochId}${scope}-${revision}`;
  }

  /** Returns the tag for the next request. */
  nextTag(): number {
    this.#lastTag += 1;
    return this.#lastTag;
  }

  /** @throws Problem if the request is rejected or its outcome is unknown. */
  request<Q extends SessionRequest>(request: Q): Promise<Reply<Q['kind']>> {
    if ('session' in request) this.sentWriteCount += 1;
    // The session may wait for this memory.
    this.#unwrittenOutput.release();
    return new Promise((resolve, reject) => {
      this.#replyHandlerByTag.set(request.tag, (reply) => {
        this.#replyHandlerByTag.delete(request.tag);
        this.#unwrittenOutput.setBytes(estimateReply(reply));
        if (reply.kind === 'error') reject(toProblem(reply));
        else resolve(reply as Reply<Q['kind']>);
      });
      const { change } = this;
      this.#nativeSession.handle(
        change && 'session' in request ? { ...request, ...change } : request,
      );
    });
  }

  /**
   * Sends a read. It has a timeout, because it may name a revision that the cluster never reaches.
   */
  async read<Q extends OfKind<'get' | 'stat' | 'list' | 'walk'>>(
    request: Q,
  ): Promise<Reply<Q['kind']>> {
    const { rev, tag } = request;
    // A read of a past revision can only be waiting for memory.
    if (rev === null || rev <= this.#node.view().revision) return this.request(request);
    const { requestTimeoutMs } = limits;
    const end = this.#clock.after(requestTimeoutMs, () => this.cancel(tag));
    try {
      return await this.request(request);
    } catch (error) {
      if (!(error instanceof Problem) || error.code !== 'ERR_CANCELLED') throw error;
      const detail = `Revision ${rev} was not reached within ${requestTimeoutMs} ms`;
      throw new Problem('ERR_TIMEOUT', detail);
    } finally {
      end.cancel();
    }
  }

  /** Keeps a lease alive until `write` ends, which may wait for its account's rate for longer than the lease lasts. */
  renewDuring<T>(write: Promise<T>, lease: LeaseId, lengthMs: number): Promise<T> {
    const renew = (): void => {
      // The write of a closed session never ends.
      if (this.client.isClosed) return;
      timer = this.#clock.after(lengthMs / 3, renew);
      // The reply has no handler. If the lease is lost, the write reports it.
      this.#nativeSession.handle({
        kind: 'keepAlive',
        tag: this.nextTag(),
        leases: [lease],
        renew: true,
      });
    };
    let timer = this.#clock.after(lengthMs / 3, renew);
    return write.finally(() => timer.cancel());
  }

  /** Starts a watch and passes every reply to `onReply`. */
  watch(request: OfKind<'watch'>, onReply: (reply: NativeReply) => void): void {
    this.#replyHandlerByTag.set(request.tag, onReply);
    this.#nativeSession.handle(request);
  }

  /**
   * Cancels a watch and drops its remaining replies. Do not call it from the watch's own callback.
   */
  unwatch(tag: number): void {
    this.#replyHandlerByTag.delete(tag);
    this.cancel(tag);
  }

  /** Cancels a wait or a watch. */
  cancel(tag: number): void {
    this.#nativeSession.handle({ kind: 'cancel', tag, isQuiet: false });
  }

  /** Resumes reads and watches after the socket has drained. */
  onDrain(): void {
    this.#nativeSession.onDrained();
  }

  close(): void {
    this.#replyHandlerByTag.clear();
    this.#nativeSession.close();
  }
}

/** Returns the memory of a read's reply, until the handler has written it. */
function estimateReply(reply: NativeReply): number {
  if (reply.kind === 'value') return reply.body.length;
  if (reply.kind === 'names') return reply.names.reduce((sum, name) => sum + name.length + 16, 0);
  if (reply.kind !== 'files') return 0;
  return reply.files.reduce(
    (sum, { path, body }) => sum + estimates.responseItem + path.length + body.length,
    0,
  );
}

export const toProblem = ({ code, detail, effect, oldest: oldestRevision }: ErrorReply): Problem =>
  new Problem(code, detail, { effect, ...(oldestRevision !== null && { oldestRevision }) });
