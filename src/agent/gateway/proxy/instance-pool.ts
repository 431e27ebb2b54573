import type { Socket } from 'node:net';
import { limits } from '../../../base/index.ts';
import { type ConnectionOwner, InstanceConnection } from './instance-connection.ts';
import type { ProxyTimeouts } from './times.ts';

/** How long Linux keeps the local port of a closed connection in TIME_WAIT. */
const timeWaitMs = 60_000;

/**
 * Which connection a request needs. An instance may close an idle connection just as a request is
 * sent on it, so a request that cannot be retried takes only a `recent` one.
 */
export type ConnectionNeed = 'any' | 'recent' | 'new' | 'upgrade';

/**
 * The connection pool of one instance. It holds as many connections as the instance recently had concurrent
 * requests, because many servers accept only a few (waitress: 100) and count the idle ones. Only clients that keep
 * sending bodies can add to that number.
 */
export class InstancePool {
  readonly #host: string;
  readonly #port: number;
  readonly #timeouts: ProxyTimeouts;
  readonly #connections = new Set<InstanceConnection>();
  /** The most recently used connection is last. */
  readonly #idleConnections: InstanceConnection[] = [];
  /** How many bodies each client connection has sent over bound connections. */
  readonly #bodyCounts = new WeakMap<Socket, number>();
  #idleTimer: NodeJS.Timeout | null = null;
  #isClosed = false;
  /** Until then no connection counts as recent, because the instance closed a recent one. */
  #distrustIdleUntilMs = 0;
  #recentCloses = { sinceMs: 0, count: 0 };
  readonly #connectionCallbacks: ConnectionOwner = {
    release: (connection, isReusable) => this.#release(connection, isReusable),
    onKeptConnectionLost: (connection) => {
      const nowMs = performance.now();
      const isIdle = this.#removeIdle(connection);
      // The factor covers an idle timeout that is close to the limit.
      if (isIdle && idleMs(connection, nowMs) > 2 * this.#timeouts.recentMs) return;
      this.#distrustIdleUntilMs = nowMs + limits.proxyNoReuseMs;
    },
    onClose: (connection) => {
      this.#connections.delete(connection);
      this.#removeIdle(connection);
    },
  };

  constructor(host: string, port: number, timeouts: ProxyTimeouts) {
    this.#host = host;
    this.#port = port;
    this.#timeouts = timeouts;
  }

  /** The number of open connections, including upgraded ones. */
  get connectionCount(): number {
    return this.#connections.size;
  }

  get hasFiniteRequests(): boolean {
    for (const connection of this.#connections) if (connection.hasFiniteRequest) return true;
    return false;
  }

  /** Returns an idle connection that may serve `client`, or a new one that replaces an idle one. */
  acquire(need: ConnectionNeed, client: Socket): InstanceConnection {
    const idle =
      (this.#bodyCounts.has(client) ? this.#takeIdle(client, need) : null) ??
      this.#takeIdle(null, need);
    if (idle !== null) return idle;
    this.#discardOldestIdle(client);
    const created = new InstanceConnection(
      this.#host,
      this.#port,
      need === 'upgrade',
      this.#connectionCallbacks,
    );
    this.#connections.add(created);
    return created;
  }

  /**
   * Reserves a connection that carries a body for `client`, for good. An instance that leaves the body
   * unread takes it for the start of the next request, and may quote it in the response.
   */
  bind(connection: InstanceConnection, client: Socket): void {
    connection.boundClient = client;
    this.#bodyCounts.set(client, (this.#bodyCounts.get(client) ?? 0) + 1);
  }

  /** Closes the idle connections, and fails those still connecting, which have sent nothing. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer ?? undefined);
    for (const connection of this.#idleConnections.splice(0)) connection.destroy();
    for (const { socket } of this.#connections)
      if (socket.connecting) socket.destroy(new Error('the instance has left'));
  }

  /** Destroys all connections, which fails their requests. */
  destroyAll(): void {
    for (const { socket } of this.#connections)
      socket.destroy(new Error('the host is unreachable'));
  }

  /** Removes and returns the latest idle connection with this binding, if it satisfies `need`. */
  #takeIdle(boundClient: Socket | null, need: ConnectionNeed): InstanceConnection | null {
    const idle = this.#idleConnections;
    const index = idle.findLastIndex((each) => each.boundClient === boundClient);
    const latest = index === -1 ? undefined : idle[index];
    if (latest === undefined || !this.#satisfies(latest, need)) return null;
    if (index === idle.length - 1) idle.pop();
    else idle.splice(index, 1);
    return latest;
  }

  /** Spares the connections of other clients that keep sending bodies, which would otherwise displace each other. */
  #discardOldestIdle(client: Socket): void {
    const maySpare = this.#idleConnections.length <= limits.proxyBoundIdleMax;
    const oldest = this.#idleConnections.find(
      (each) => !maySpare || each.boundClient === client || !this.#expectsBody(each),
    );
    if (oldest === undefined) return;
    this.#removeIdle(oldest);
    this.#discard(oldest);
  }

  #expectsBody(connection: InstanceConnection): boolean {
    const client = connection.boundClient;
    if (client === null || client.destroyed) return false;
    return (this.#bodyCounts.get(client) ?? 0) > 1 && this.#satisfies(connection, 'recent');
  }

  #satisfies(connection: InstanceConnection, need: ConnectionNeed): boolean {
    if (need !== 'recent') return need === 'any';
    const nowMs = performance.now();
    return (
      nowMs >= this.#distrustIdleUntilMs && idleMs(connection, nowMs) < this.#timeouts.recentMs
    );
  }

  #release(connection: InstanceConnection, isReusable: boolean): void {
    if (!isReusable || this.#isClosed || this.#idleConnections.length >= limits.proxyIdleMax) {
      return this.#discard(connection);
    }
    connection.idleSinceMs = performance.now();
    this.#idleConnections.push(connection);
    this.#idleTimer ??= setTimeout(() => this.#closeExpired(), this.#timeouts.idleMs).unref();
  }

  #closeExpired(): void {
    this.#idleTimer = null;
    const nowMs = performance.now();
    for (
      let oldest = this.#idleConnections[0];
      oldest !== undefined;
      oldest = this.#idleConnections[0]
    ) {
      const leftMs = Math.ceil(this.#timeouts.idleMs - idleMs(oldest, nowMs));
      if (leftMs > 0) {
        this.#idleTimer = setTimeout(() => this.#closeExpired(), leftMs).unref();
        return;
      }
      this.#idleConnections.shift();
      this.#discard(oldest);
    }
  }

  #removeIdle(connection: InstanceConnection): boolean {
    const index = this.#idleConnections.indexOf(connection);
    if (index !== -1) this.#idleConnections.splice(index, 1);
    return index !== -1;
  }

  /** A normal close blocks one of about 28,000 local ports for a minute. A reset does not, but some servers log it. */
  #discard(connection: InstanceConnection): void {
    const nowMs = performance.now();
    if (nowMs - this.#recentCloses.sinceMs > timeWaitMs)
      this.#recentCloses = { sinceMs: nowMs, count: 0 };
    if (++this.#recentCloses.count > limits.proxyClosesPerMinuteMax)
      connection.socket.resetAndDestroy();
    connection.destroy();
  }
}

const idleMs = ({ idleSinceMs }: InstanceConnection, nowMs: number): number =>
  nowMs - (idleSinceMs ?? nowMs);
