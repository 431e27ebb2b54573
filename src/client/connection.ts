import { assert, ClusterError, limits, oddityOf } from '../base/index.ts';
import type { Clock, Dial, Socket, Timer } from '../io/interfaces/index.ts';
import type {
  ClientHello,
  NativeReply,
  NativeRequest,
  ServerHello,
} from '../protocol/native/index.ts';
import {
  decodeReplies,
  decodeServerHello,
  encodeClientHello,
  encodeRequests,
} from '../protocol/native/index.ts';
import { deadline } from './deadline.ts';
import { beatMs, Liveness } from './liveness.ts';

type Welcome = Extract<ServerHello, { kind: 'welcome' }>;

/**
 * A request and what comes back for it, from the first connection it is sent over to the last. A connection
 * calls `reply` until that returns `done`, or `lost` if it ends before; never both after that.
 */
export type PendingRequest = {
  /** Whether it is to be answered promptly: then silence while it is open speaks against the connection. */
  readonly prompt: boolean;
  /** It is sent even when the connection is full, ahead of requests that wait for room. */
  readonly isUrgent?: boolean;
  /** About how many bytes it takes to send. */
  readonly size: number;
  /** The request as it is to be sent now, over `connection` under `tag`. Asked for once a connection. */
  readonly request: (tag: number, connection: Connection) => NativeRequest;
  /** What came for it; `done`: nothing more will. */
  readonly reply: (reply: NativeReply) => 'more' | 'done';
  /** The connection it was sent over is gone; `taken`: whether the node may have begun with it. */
  readonly lost: (why: ClusterError, taken: 'maybe' | 'no') => void;
  /** No node is to be had, for a reason that will not pass. It waits for a connection no more. */
  readonly refused: (why: ClusterError) => void;
};

/** Requests of one message, at most; what is more goes into the next one. */
const requestsTogether = 512;
/** Tag of pings, and of what a node sends unasked. A pong is not waited for: any message proves life. */
const pingTag = 0;

/**
 * A node that stops answers what it took and then sends this under the tag that no request has: what is
 * unanswered by then it never took.
 */
const isGoodbye = (reply: NativeReply): reply is Extract<NativeReply, { kind: 'error' }> =>
  reply.tag === pingTag && reply.kind === 'error' && reply.code === 'ERR_STOPPED';

type Handlers = {
  /** More requests are taken again. */
  readonly room: () => void;
  /** The node serves badly: others should be asked. */
  readonly avoid: () => void;
  /** The node names the members, unasked, since they changed. */
  readonly members: (addresses: readonly string[]) => void;
  /** The connection ended; its requests are notified after that. */
  readonly over: (why: ClusterError) => void;
};

/** A connection to one node, past the handshake, with the requests that are open on it. */
export class Connection {
  readonly address: string;
  readonly welcome: Welcome;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #open = new Map<number, PendingRequest>();
  readonly #liveness = new Liveness();
  /** Gathered in this turn, to leave together. */
  #outbox: NativeRequest[] = [];
  #outboxBytes = 0;
  #flushing = false;
  #lastTag = pingTag;
  #promptOpen = 0;
  #bytesOpen = 0;
  /** The last request that was given up has had no answer since. */
  #wasLate = false;
  #progressAtMs = Number.NEGATIVE_INFINITY;
  #beat: Timer | null = null;
  #over: ClusterError | null = null;
  #retired: ClusterError | null = null;
  #handlers: Handlers | null = null;

  constructor(address: string, welcome: Welcome, socket: Socket, clock: Clock) {
    this.address = address;
    this.welcome = welcome;
    this.#socket = socket;
    this.#clock = clock;
  }

  start(handlers: Handlers): void {
    this.#handlers = handlers;
    if (this.#over === null) this.#nextBeat();
    else handlers.over(this.#over);
  }

  /** Whether another prompt request may be sent now: what is open is bounded in number and bytes. */
  get hasRoom(): boolean {
    return (
      this.#promptOpen < limits.requestsPerConnectionMax && this.#bytesOpen < limits.unsentBytesMax
    );
  }

  /** Sends it with what else there is this turn. */
  send(pending: PendingRequest): void {
    assert(this.#over === null, 'requests are sent over a connection that is up');
    assert(this.#retired === null, 'requests are sent over a connection that takes them');
    const tag = this.#freeTag();
    const request = pending.request(tag, this);
    this.#open.set(tag, pending);
    if (pending.prompt) this.#promptOpen += 1;
    this.#bytesOpen += pending.size;
    this.#post(request, pending.size);
  }

  /** Sends what has no reply of its own. */
  notify(request: NativeRequest): void {
    if (this.#over === null) this.#post(request, 0);
  }

  /** The answer to `tag` is not wanted any more; a watch is cancelled. */
  forget(tag: number): void {
    const hadRoom = this.hasRoom;
    const pending = this.#close(tag);
    if (pending !== null && !pending.prompt) this.notify({ kind: 'cancel', tag });
    // Later: the signal that ended this one may end those that wait, too.
    if (!hadRoom && this.hasRoom) this.#clock.soon(() => this.#handlers?.room());
  }

  /** This node serves badly: new requests go to another one, and what is open here may end here. */
  avoid(): void {
    if (this.#over === null && this.#retired === null) this.#handlers?.avoid();
  }

  /** A request got no answer in its time. `isLong`: who serves would have answered. */
  late(isLong: boolean): void {
    // Of a node that is cut off, requests with a short time would never know.
    if (isLong || this.#wasLate) this.avoid();
    this.#wasLate = true;
  }

  /**
   * Takes no more requests. Watches are lost at once; a request that was sent may still be answered, and
   * what it did is known only then, so it keeps the connection up.
   */
  retire(why: ClusterError): void {
    if (this.#over !== null || this.#retired !== null) return;
    if (this.#promptOpen === 0) return this.end(why);
    this.#retired = why;
    const watches = [...this.#open].filter(([, { prompt }]) => !prompt);
    for (const [tag] of watches) this.#close(tag);
    for (const [, watch] of watches) watch.lost(why, 'no');
  }

  /** Loses what is open, and stays up for the last requests of a client that closes. */
  clear(why: ClusterError): void {
    const lost = [...this.#open];
    for (const [tag] of lost) this.#close(tag);
    for (const [, pending] of lost) pending.lost(why, 'maybe');
  }

  /** Ends the connection; what is open on it is lost. May be called twice. */
  end(why: ClusterError, taken: 'maybe' | 'no' = 'maybe'): void {
    if (this.#over !== null) return;
    this.#over = why;
    this.#beat?.cancel();
    this.#socket.close();
    const lost = [...this.#open.values()];
    this.#open.clear();
    this.#outbox = [];
    // First the manager: a request that is lost looks for the next connection at once.
    this.#handlers?.over(why);
    for (const pending of lost) pending.lost(why, taken);
  }

  /** When a slow message last made progress, in either direction; `-Infinity`: never. */
  get progressAtMs(): number {
    return this.#progressAtMs;
  }

  /** A slow message made progress. Pings and replies may be queued behind it. */
  progressed(): void {
    this.#liveness.heard();
    this.#progressAtMs = this.#clock.now();
  }

  /** A message came. */
  received(bytes: Uint8Array): void {
    if (this.#over !== null) return;
    this.#liveness.heard();
    try {
      for (const reply of decodeReplies(bytes)) {
        this.#handle(reply);
        // It may have been that the node stops.
        if (this.#over !== null) return;
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.end(connectionLost(this.address, error.message));
      return;
    }
    // There may have been room before, taken by what the first answers set off, and given back by the last.
    if (this.hasRoom && this.#over === null) this.#handlers?.room();
  }

  #handle(reply: NativeReply): void {
    if (reply.kind !== 'error' && reply.tag !== pingTag) this.#wasLate = false;
    if (isGoodbye(reply)) {
      return this.end(connectionLost(this.address, reply.detail), 'no');
    }
    if (reply.tag === pingTag && reply.kind === 'members') {
      return this.#handlers?.members([...reply.membership.addresses.values()]);
    }
    // Without one it is a pong, or the answer to a request that was given up.
    if (this.#open.get(reply.tag)?.reply(reply) === 'done') this.#close(reply.tag);
  }

  #close(tag: number): PendingRequest | null {
    const pending = this.#open.get(tag);
    if (pending === undefined) return null;
    this.#open.delete(tag);
    if (pending.prompt) this.#promptOpen -= 1;
    this.#bytesOpen -= pending.size;
    assert(this.#promptOpen >= 0, 'a request is closed once');
    if (this.#retired !== null && this.#promptOpen === 0) this.end(this.#retired);
    return pending;
  }

  /** Tags count up, and begin again at 2^31. */
  #freeTag(): number {
    do this.#lastTag = this.#lastTag >= 0x7fff_ffff ? pingTag + 1 : this.#lastTag + 1;
    while (this.#open.has(this.#lastTag));
    return this.#lastTag;
  }

  #post(request: NativeRequest, size: number): void {
    this.#outbox.push(request);
    this.#outboxBytes += size;
    if (this.#outbox.length >= requestsTogether || this.#outboxBytes >= limits.batchBytesMax) {
      this.#flush();
    } else if (!this.#flushing) {
      this.#flushing = true;
      this.#clock.soon(() => {
        this.#flushing = false;
        this.#flush();
      });
    }
  }

  #flush(): void {
    const requests = this.#outbox;
    if (requests.length === 0 || this.#over !== null) return;
    this.#outbox = [];
    this.#outboxBytes = 0;
    this.#socket.send(encodeRequests(requests, this.welcome.version));
  }

  #nextBeat(): void {
    this.#beat = this.#clock.after(beatMs, () => {
      const state = this.#liveness.beat(this.#promptOpen > 0);
      if (state === 'dead') {
        return this.end(connectionLost(this.address, 'it answers no more'));
      }
      if (state === 'ping') this.#post({ kind: 'ping', tag: pingTag }, 0);
      this.#nextBeat();
    });
  }
}

type OpenOptions = {
  readonly dial: Dial;
  readonly clock: Clock;
  readonly hello: ClientHello;
  /** For connecting and the hellos together. */
  readonly timeoutMs: number;
};

/**
 * Connects to `address` and exchanges hellos.
 *
 * @throws ERR_UNREACHABLE in time, or what the node refused with (ERR_ACCESS_DENIED, ERR_WRONG_CLUSTER).
 */
export async function openConnection(
  address: string,
  { clock, dial, hello, timeoutMs }: OpenOptions,
): Promise<Connection> {
  const startedAt = clock.now();
  const socket = await dial.connect(address, timeoutMs);
  const leftMs = Math.max(1, timeoutMs - (clock.now() - startedAt));
  return new Promise((opened, failed) => {
    let connection: Connection | null = null;
    const fail = (why: ClusterError): void => {
      timer.cancel();
      socket.close();
      failed(why);
    };
    const timer = deadline(clock, leftMs, () => {
      if (connection === null) fail(unreachable(address, 'no answer'));
    });
    socket.onClose((reason) => {
      if (connection === null) fail(unreachable(address, reason));
      else connection.end(connectionLost(address, reason));
    });
    socket.onProgress?.(() => connection?.progressed());
    socket.onMessage((bytes) => {
      if (connection !== null) return connection.received(bytes);
      const answer = readHello(address, bytes, hello.secret);
      if (answer instanceof ClusterError) return fail(answer);
      timer.cancel();
      connection = new Connection(address, answer, socket, clock);
      opened(connection);
    });
    socket.send(encodeClientHello(hello));
  });
}

const connectionLost = (address: string, reason: string): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', `Lost ${address}: ${reason}`);

const unreachable = (address: string, reason: string): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: ${reason}`);

/** What its owner may have meant by a secret that was refused. */
function hintAt(secret: string): string {
  const blank = 'it holds a blank: in a URI "+" is one, and "%2B" a plus';
  const oddity = oddityOf(secret) ?? (secret.includes(' ') ? blank : null);
  return oddity === null ? '' : `; as for the secret given, ${oddity}`;
}

function readHello(address: string, bytes: Uint8Array, secret: string): Welcome | ClusterError {
  try {
    const hello = decodeServerHello(bytes);
    if (hello.kind === 'welcome') return hello;
    const detail = `${address} refused this client: ${hello.detail}`;
    const hint = hello.code === 'ERR_ACCESS_DENIED' ? hintAt(secret) : '';
    return new ClusterError(hello.code, detail + hint);
  } catch (error) {
    if (error instanceof ClusterError) return unreachable(address, error.message);
    throw error;
  }
}
