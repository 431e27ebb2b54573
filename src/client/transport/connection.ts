import { assert, ClusterError, diagnoseSecret, limits } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Dial, Socket, Timer } from '../../io/interfaces/index.ts';
import {
  type ClientHello,
  decodeReplies,
  decodeServerHello,
  encodeClientHello,
  encodeRequests,
  type NativeReply,
  type NativeRequest,
  type ServerHello,
} from '../../protocol/native/index.ts';
import { startDeadline } from './with-timeout.ts';

type Welcome = Extract<ServerHello, { kind: 'welcome' }>;

/**
 * A request and its callbacks, across all connections that it is sent over. A connection calls
 * `reply` until that returns `done`, or `lost` if it closes first. It calls neither after that.
 */
export type PendingRequest = {
  /** True if a response is expected promptly, so that silence suggests a dead connection. */
  readonly expectsPromptReply: boolean;
  /** Sends the request even when the connection is full, ahead of queued requests. */
  readonly isUrgent?: boolean;
  /** The approximate encoded size in bytes. */
  readonly sizeBytes: number;
  /** Builds the request to send over `connection` with `tag`. Called once for each attempt. */
  readonly createRequest: (tag: number, connection: Connection) => NativeRequest;
  /** Handles a reply. Returns `done` if no more replies will follow. */
  readonly onReply: (reply: NativeReply) => 'more' | 'done';
  /**
   * Called when the connection is lost. `taken` says whether the node may have accepted the
   * request.
   */
  readonly onConnectionLost: (failure: ClusterError, taken: 'maybe' | 'no') => void;
  /** Called when the request is removed from the queue because no node can accept it. */
  readonly onRefused: (failure: ClusterError) => void;
};

/** The maximum number of requests in one message. */
const batchRequestsMax = 512;
/**
 * The tag of pings and unsolicited messages. The client does not wait for a pong, since any message
 * proves liveness.
 */
const pingTag = 0;

/**
 * A stopping node responds to the requests that it accepted and then sends this message with the
 * ping tag. Requests without a response by then were never accepted.
 */
const isShutdownNotice = (reply: NativeReply): reply is Extract<NativeReply, { kind: 'error' }> =>
  reply.tag === pingTag && reply.kind === 'error' && reply.code === 'ERR_STOPPED';

type ConnectionHandlers = {
  /** The connection has capacity for more requests. */
  readonly onCapacity: () => void;
  /** The node is not serving well, so the client should switch to another. */
  readonly onUnhealthy: () => void;
  /** The node pushed a new member list. */
  readonly onMembers: (addresses: readonly string[]) => void;
  /** The connection closed. Its requests are notified afterwards. */
  readonly onClosed: (failure: ClusterError) => void;
};

/** An established connection to one node, and the requests in flight on it. */
export class Connection {
  readonly address: string;
  readonly welcome: Welcome;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #secretAdvice: string;
  readonly #inFlight = new Map<number, PendingRequest>();
  readonly #liveness = new ConnectionLiveness();
  /** Requests collected in this event loop iteration, to be sent as one message. */
  #outbox: NativeRequest[] = [];
  #outboxBytes = 0;
  #isFlushScheduled = false;
  #lastTag = pingTag;
  #promptRequestCount = 0;
  #bytesInFlight = 0;
  /** A request timed out, and no successful response has arrived since. */
  #hasRecentTimeout = false;
  #transferProgressAtMs = Number.NEGATIVE_INFINITY;
  #livenessTimer: Timer | null = null;
  #closeReason: ClusterError | null = null;
  #retireReason: ClusterError | null = null;
  #handlers: ConnectionHandlers | null = null;

  constructor(
    address: string,
    welcome: Welcome,
    socket: Socket,
    clock: Clock,
    secretAdvice: string,
  ) {
    this.#secretAdvice = secretAdvice;
    this.address = address;
    this.welcome = welcome;
    this.#socket = socket;
    this.#clock = clock;
  }

  start(handlers: ConnectionHandlers): void {
    this.#handlers = handlers;
    if (this.#closeReason === null) this.#scheduleLivenessCheck();
    else handlers.onClosed(this.#closeReason);
  }

  /**
   * True if another prompt request may be sent. Requests in flight are limited in number and bytes.
   */
  get hasCapacity(): boolean {
    return (
      this.#promptRequestCount < limits.requestsPerConnectionMax &&
      this.#bytesInFlight < limits.unsentBytesMax
    );
  }

  /** Sends the request in a batch with the others of this event loop iteration. */
  send(pending: PendingRequest): void {
    assert(this.#closeReason === null, 'requests must not be sent over a closed connection');
    assert(this.#retireReason === null, 'requests must not be sent over a retired connection');
    const tag = this.#nextTag();
    const request = pending.createRequest(tag, this);
    this.#inFlight.set(tag, pending);
    if (pending.expectsPromptReply) this.#promptRequestCount += 1;
    this.#bytesInFlight += pending.sizeBytes;
    this.#enqueue(request, pending.sizeBytes);
  }

  /** Sends a request that has no reply. */
  sendWithoutReply(request: NativeRequest): void {
    if (this.#closeReason === null) this.#enqueue(request, 0);
  }

  /** Stops waiting for the response to `tag`. A watch is also cancelled on the node. */
  abandonRequest(tag: number): void {
    const hadCapacity = this.hasCapacity;
    const pending = this.#removeRequest(tag);
    if (pending !== null && !pending.expectsPromptReply)
      this.sendWithoutReply({ kind: 'cancel', tag, isQuiet: true });
    // Deferred, because the signal that cancelled this request may also cancel the queued ones.
    if (!hadCapacity && this.hasCapacity) this.#clock.soon(() => this.#handlers?.onCapacity());
  }

  /**
   * Sends new requests to another node. Requests in flight may still complete on this connection.
   */
  markUnhealthy(): void {
    if (this.#closeReason === null && this.#retireReason === null) this.#handlers?.onUnhealthy();
  }

  /**
   * Records that a request timed out. `isLong` means that a healthy node would have responded in
   * that time.
   */
  recordTimeout(isLong: boolean): void {
    // Two timeouts in a row also count. Otherwise requests with short timeouts would never detect a
    // partitioned node.
    if (isLong || this.#hasRecentTimeout) this.markUnhealthy();
    this.#hasRecentTimeout = true;
  }

  /**
   * Stops accepting requests. Watches are lost immediately. The connection stays open for the other
   * requests in flight, because only their responses reveal their effect.
   */
  retire(failure: ClusterError): void {
    if (this.#closeReason !== null || this.#retireReason !== null) return;
    if (this.#promptRequestCount === 0) return this.close(failure);
    this.#retireReason = failure;
    const watches = [...this.#inFlight].filter(([, { expectsPromptReply }]) => !expectsPromptReply);
    for (const [tag] of watches) this.#removeRequest(tag);
    for (const [, watch] of watches) watch.onConnectionLost(failure, 'no');
  }

  /**
   * Reports all requests in flight as lost, but stays open for the final requests of a closing
   * client.
   */
  failInFlight(failure: ClusterError): void {
    const lost = [...this.#inFlight];
    for (const [tag] of lost) this.#removeRequest(tag);
    for (const [, pending] of lost) pending.onConnectionLost(failure, 'maybe');
  }

  /** Closes the connection and reports the requests in flight as lost. Idempotent. */
  close(failure: ClusterError, taken: 'maybe' | 'no' = 'maybe'): void {
    if (this.#closeReason !== null) return;
    this.#closeReason = failure;
    this.#livenessTimer?.cancel();
    this.#socket.close();
    const lost = [...this.#inFlight.values()];
    this.#inFlight.clear();
    this.#outbox = [];
    // Notify the manager first, because a lost request immediately asks for the next connection.
    this.#handlers?.onClosed(failure);
    for (const pending of lost) pending.onConnectionLost(failure, taken);
  }

  /** When a slow message last made progress in either direction, or `-Infinity` if none has. */
  get progressAtMs(): number {
    return this.#transferProgressAtMs;
  }

  /**
   * Records that a slow transfer made progress. That counts as a sign of life, because pings and
   * replies may be queued behind it.
   */
  onProgress(): void {
    this.#liveness.recordActivity();
    this.#transferProgressAtMs = this.#clock.now();
  }

  onMessage(bytes: Uint8Array): void {
    if (this.#closeReason !== null) return;
    this.#liveness.recordActivity();
    try {
      for (const reply of decodeReplies(bytes)) {
        this.#onReply(reply);
        // The reply may have been the node's shutdown notice.
        if (this.#closeReason !== null) return;
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.close(connectionLost(this.address, error.message));
      return;
    }
    // Always notify: requests triggered by the first replies may have used up capacity that the
    // last replies freed.
    if (this.hasCapacity && this.#closeReason === null) this.#handlers?.onCapacity();
  }

  #onReply(reply: NativeReply): void {
    // A reply without a pending request is a pong, or the response to an abandoned request.
    const pending = this.#inFlight.get(reply.tag);
    if (reply.kind !== 'error' && reply.tag !== pingTag) this.#hasRecentTimeout = false;
    if (isShutdownNotice(reply)) {
      return this.close(connectionLost(this.address, reply.detail), 'no');
    }
    if (reply.tag === pingTag && reply.kind === 'members') {
      return this.#handlers?.onMembers([...reply.membership.addresses.values()]);
    }
    if (pending?.onReply(this.#withAdvice(reply)) === 'done') this.#removeRequest(reply.tag);
  }

  #withAdvice(reply: NativeReply): NativeReply {
    if (reply.kind !== 'error' || reply.code !== 'ERR_ACCESS_DENIED') return reply;
    return { ...reply, detail: reply.detail && reply.detail + this.#secretAdvice };
  }

  #removeRequest(tag: number): PendingRequest | null {
    const pending = this.#inFlight.get(tag);
    if (pending === undefined) return null;
    this.#inFlight.delete(tag);
    if (pending.expectsPromptReply) this.#promptRequestCount -= 1;
    this.#bytesInFlight -= pending.sizeBytes;
    assert(this.#promptRequestCount >= 0, 'the count of requests in flight must not be negative');
    if (this.#retireReason !== null && this.#promptRequestCount === 0)
      this.close(this.#retireReason);
    return pending;
  }

  /** Tags increase and wrap around at 2^31. */
  #nextTag(): number {
    do this.#lastTag = this.#lastTag >= 0x7fff_ffff ? pingTag + 1 : this.#lastTag + 1;
    while (this.#inFlight.has(this.#lastTag));
    return this.#lastTag;
  }

  #enqueue(request: NativeRequest, size: number): void {
    this.#outbox.push(request);
    this.#outboxBytes += size;
    if (this.#outbox.length >= batchRequestsMax || this.#outboxBytes >= limits.batchBytesMax) {
      this.#flush();
    } else if (!this.#isFlushScheduled) {
      this.#isFlushScheduled = true;
      this.#clock.soon(() => {
        this.#isFlushScheduled = false;
        this.#flush();
      });
    }
  }

  #flush(): void {
    const requests = this.#outbox;
    if (requests.length === 0 || this.#closeReason !== null) return;
    this.#outbox = [];
    this.#outboxBytes = 0;
    this.#socket.send(encodeRequests(requests, this.welcome.version));
  }

  #scheduleLivenessCheck(): void {
    this.#livenessTimer = this.#clock.after(livenessTickMs, () => {
      const state = this.#liveness.tickAndEvaluate(this.#promptRequestCount > 0);
      if (state === 'dead') {
        return this.close(connectionLost(this.address, 'the node stopped responding'));
      }
      if (state === 'ping') this.#enqueue({ kind: 'ping', tag: pingTag }, 0);
      this.#scheduleLivenessCheck();
    });
  }
}

type OpenConnectionOptions = {
  /** True if a node has accepted this client's secret before. */
  readonly wasSecretAccepted?: boolean;
  readonly dial: Dial;
  readonly clock: Clock;
  readonly hello: ClientHello;
  /** The timeout for connecting and exchanging hellos together. */
  readonly timeoutMs: number;
  /** Ends the attempt. It has no effect on an established connection. */
  readonly signal: AbortSignal;
  readonly secretAdvice: string;
};

/**
 * Connects to `address` and exchanges hellos.
 *
 * @throws ERR_UNREACHABLE by the timeout at the latest, or the node's rejection (ERR_ACCESS_DENIED,
 * ERR_WRONG_CLUSTER).
 */
export async function openConnection(
  address: string,
  { clock, dial, hello, secretAdvice, signal, timeoutMs, wasSecretAccepted }: OpenConnectionOptions,
): Promise<Connection> {
  const closed = (): ClusterError => unreachable(address, 'the client is closed');
  if (signal.aborted) throw closed();
  const startedAt = clock.now();
  const socket = await dial.connect(address, timeoutMs, signal);
  const leftMs = Math.max(1, timeoutMs - (clock.now() - startedAt));
  return new Promise((opened, failed) => {
    let connection: Connection | null = null;
    const cancel = (): void => fail(closed());
    const fail = (failure: ClusterError): void => {
      timer.cancel();
      offAbort(signal, cancel);
      socket.close();
      failed(failure);
    };
    const timer = startDeadline(clock, leftMs, () => {
      // A node delays its refusal of a secret only briefly, so a longer silence has another cause.
      const mayBeRefusal =
        hello.secret !== '' && !wasSecretAccepted && leftMs < 2 * limits.wrongSecretMsMax;
      const hint = mayBeRefusal
        ? ' in time; the node may be slow, or may delay a wrong secret'
        : '';
      if (connection === null) fail(unreachable(address, `no response${hint}`));
    });
    socket.onClose((reason) => {
      if (connection === null) fail(unreachable(address, reason));
      else connection.close(connectionLost(address, reason));
    });
    socket.onProgress?.(() => connection?.onProgress());
    socket.onMessage((bytes) => {
      if (connection !== null) return connection.onMessage(bytes);
      const serverHello = readHello(address, bytes, hello.secret);
      if (serverHello instanceof ClusterError) return fail(serverHello);
      timer.cancel();
      offAbort(signal, cancel);
      connection = new Connection(address, serverHello, socket, clock, secretAdvice);
      opened(connection);
    });
    socket.send(encodeClientHello(socket.withholdsSecret ? { ...hello, secret: '' } : hello));
    onAbort(signal, cancel);
  });
}

const connectionLost = (address: string, reason: string): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', `Lost the connection to ${address}: ${reason}`);

const unreachable = (address: string, reason: string): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: ${reason}`);

/** Returns a hint at a likely mistake in a rejected secret, or an empty string. */
function secretHint(secret: string): string {
  const blank = 'it contains a space (in a URI, "+" means a space; write "%2B" for a plus)';
  const secretProblem = diagnoseSecret(secret) ?? (secret.includes(' ') ? blank : null);
  return secretProblem === null ? '' : `; check the secret: ${secretProblem}`;
}

function readHello(address: string, bytes: Uint8Array, secret: string): Welcome | ClusterError {
  try {
    const hello = decodeServerHello(bytes);
    if (hello.kind === 'welcome') return hello;
    const detail = `${address} refused this client: ${hello.detail}`;
    const hint = hello.code === 'ERR_ACCESS_DENIED' ? secretHint(secret) : '';
    return new ClusterError(hello.code, detail + hint);
  } catch (error) {
    if (error instanceof ClusterError) return unreachable(address, error.message);
    throw error;
  }
}

/** The interval between liveness checks of a connection. */
const livenessTickMs = 250;

/**
 * An idle connection is pinged after two seconds of silence, and is dead after two pings without a
 * response.
 */
const idlePingTicks = [8, 11];
const idleDeadTicks = 14;
/** With a request in flight, the client pings sooner and gives up sooner. */
const promptPingTicks = 2;
const promptDeadTicks = 6;

/**
 * Distinguishes a dead connection from an idle one. A suspended process keeps its sockets open, and
 * a network failure does not close them, so only a received message proves liveness.
 *
 * Time is counted in ticks rather than read from a clock. A stall of this process is then one late
 * tick, and messages that arrived meanwhile are read before the next, so the stall never counts
 * against the node.
 */
class ConnectionLiveness {
  #silentTicks = 0;
  /** The silent ticks during which a prompt request was in flight. */
  #awaitingReplyTicks = 0;

  recordActivity(): void {
    this.#silentTicks = 0;
    this.#awaitingReplyTicks = 0;
  }

  /** Advances by one tick. `owed` is true if requests are in flight that need a prompt response. */
  tickAndEvaluate(owed: boolean): 'fine' | 'ping' | 'dead' {
    this.#silentTicks += 1;
    this.#awaitingReplyTicks = owed ? this.#awaitingReplyTicks + 1 : 0;
    if (this.#awaitingReplyTicks >= promptDeadTicks || this.#silentTicks >= idleDeadTicks)
      return 'dead';
    const due =
      idlePingTicks.includes(this.#silentTicks) || this.#awaitingReplyTicks === promptPingTicks;
    return due ? 'ping' : 'fine';
  }
}
