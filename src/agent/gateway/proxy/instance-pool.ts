import { limits } from '../../../base/index.ts';
import { type ConnectionOwner, InstanceConnection } from './instance-connection.ts';
import type { ProxyTimes } from './times.ts';

/** How long Linux keeps the local port of a closed connection in TIME_WAIT. */
const timeWaitMs = 60_000;

/**
 * Which connection a request needs. An instance may close an idle connection just as a request is
 * sent on it, so a request that cannot be retried takes only a `recent` one.
 */
export type ConnectionNeed = 'any' | 'recent' | 'new' | 'upgrade';

/**
 * The connection pool of one instance. It never holds more connections than the instance recently had concurrent
 * requests, because many servers accept only a few (waitress: 100) and count the idle ones.
 */
export class InstancePool {
  readonly #host: string;
  readonly #port: number;
  readonly #times: ProxyTimes;
  readonly #all = new Set<InstanceConnection>();
  /** The most recently used connection is last. */
  readonly #idle: InstanceConnection[] = [];
  #idleTimer: NodeJS.Timeout | null = null;
  #isClosed = false;
  /** Until then no connection counts as recent, because the instance closed a recent one. */
  #cautiousUntilMs = 0;
  #closes = { sinceMs: 0, count: 0 };
  readonly #owner: ConnectionOwner = {
    release: (connection, isReusable) => this.#release(connection, isReusable),
    onLost: (connection) => {
      const nowMs = performance.now();
      const isIdle = this.#removeIdle(connection);
      // The factor covers an idle timeout that is close to the limit.
      if (isIdle && idleMs(connection, nowMs) > 2 * this.#times.recentMs) return;
      this.#cautiousUntilMs = nowMs + limits.proxyNoReuseMs;
    },
    onClose: (connection) => {
      this.#all.delete(connection);
      this.#removeIdle(connection);
    },
  };

  constructor(host: string, port: number, times: ProxyTimes) {
    this.#host = host;
    this.#port = port;
    this.#times = times;
  }

  /** The number of open connections, including upgraded ones. */
  get count(): number {
    return this.#all.size;
  }

  /** Returns an idle connection, or a new one that replaces the oldest idle one. */
  acquire(need: ConnectionNeed): InstanceConnection {
    const latest = this.#idle.at(-1);
    if (latest !== undefined && this.#satisfies(latest, need)) {
      this.#idle.pop();
      return latest;
    }
    const oldest = this.#idle.shift();
    if (oldest !== undefined) this.#discard(oldest);
    const created = new InstanceConnection(this.#host, this.#port, need === 'upgrade', this.#owner);
    this.#all.add(created);
    return created;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer ?? undefined);
    for (const connection of this.#idle.splice(0)) connection.destroy();
  }

  /** Destroys all connections, which fails their requests. */
  destroyAll(): void {
    for (const { socket } of this.#all) socket.destroy(new Error('the host is unreachable'));
  }

  #satisfies(connection: InstanceConnection, need: ConnectionNeed): boolean {
    if (need !== 'recent') return need === 'any';
    const nowMs = performance.now();
    return nowMs >= this.#cautiousUntilMs && idleMs(connection, nowMs) < this.#times.recentMs;
  }

  #release(connection: InstanceConnection, isReusable: boolean): void {
    if (!isReusable || this.#isClosed || this.#idle.length >= limits.proxyIdleMax) {
      return this.#discard(connection);
    }
    connection.idleSinceMs = performance.now();
    this.#idle.push(connection);
    this.#idleTimer ??= setTimeout(() => this.#closeExpired(), this.#times.idleMs).unref();
  }

  #closeExpired(): void {
    this.#idleTimer = null;
    const nowMs = performance.now();
    for (let oldest = this.#idle[0]; oldest !== undefined; oldest = this.#idle[0]) {
      const leftMs = Math.ceil(this.#times.idleMs - idleMs(oldest, nowMs));
      if (leftMs > 0) {
        this.#idleTimer = setTimeout(() => this.#closeExpired(), leftMs).unref();
        return;
      }
      this.#idle.shift();
      this.#discard(oldest);
    }
  }

  #removeIdle(connection: InstanceConnection): boolean {
    const index = this.#idle.indexOf(connection);
    if (index !== -1) this.#idle.splice(index, 1);
    return index !== -1;
  }

  /** A normal close blocks one of about 28,000 local ports for a minute. A reset does not, but some servers log it. */
  #discard(connection: InstanceConnection): void {
    const nowMs = performance.now();
    if (nowMs - this.#closes.sinceMs > timeWaitMs) this.#closes = { sinceMs: nowMs, count: 0 };
    if (++this.#closes.count > limits.proxyClosesPerMinuteMax) connection.socket.resetAndDestroy();
    connection.destroy();
  }
}

const idleMs = ({ idleSinceMs }: InstanceConnection, nowMs: number): number =>
  nowMs - (idleSinceMs ?? nowMs);
