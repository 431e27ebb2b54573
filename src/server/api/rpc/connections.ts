import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { PossibleNode } from './auth/node-admission.ts';
import type { ClientConnection } from './common/client-connection.ts';

/** A client's transport: a WebSocket, a TCP socket or a simulated connection. */
export type Wire = {
  /** The remote address. */
  readonly address: string | undefined;
  readonly possibleNode?: PossibleNode;
  /** The number of bytes in the send buffer. */
  readonly unsentBytes: number;
  /**
   * True while the send buffer is full. The transport's owner calls `onDrained` once it has space
   * again.
   */
  readonly isSendBufferFull: boolean;
  /** Changes whenever the client reads, even within one large write. Default: `unsentBytes`. */
  readonly readProgress?: number | null;
  readonly isClosed: boolean;
  readonly isPaused: () => boolean;
  /** A transport may call `onWritten` once it no longer reads `bytes`. */
  readonly send: (bytes: Uint8Array, onWritten?: () => void) => void;
  readonly pause: () => void;
  /** Tells the client that the node is alive, although it does not answer pings while it is paused. */
  readonly reportProgress?: () => void;
  readonly resume: () => void;
  /**
   * Closes after flushing the send buffer. The code and reason follow RFC 6455, if the transport
   * supports them.
   */
  readonly close: (code: number, reason: string) => void;
  /** Closes immediately and discards the send buffer. */
  readonly destroy: () => void;
};

/** The details of a connection that are shown to operators. */
export type ConnectionUsage = {
  readonly protocol: 'doozer' | 'native' | 'http' | 'etcd' | 'etcd-json';
  /** `null` until the client has identified itself. */
  readonly client: ClientConnection | null;
  /** The name that the client reports for itself, or an empty string. */
  readonly program: string;
  readonly requestCount: number;
  readonly unsentBytes: number;
};

/**
 * A client connection of either protocol. The transport's owner forwards its events to these
 * methods.
 */
export type Connection = {
  readonly usage: ConnectionUsage;
  readonly onData: (bytes: Uint8Array) => void;
  readonly onDrained: () => void;
  readonly onClosed: () => void;
  /** True if every accepted request has a response and all responses have been sent. */
  readonly isIdle: boolean;
  /** Stops reading requests. */
  readonly stopReadingRequests: () => void;
  /** Ends all waits and closes after flushing buffered output. */
  readonly end: () => void;
};

/** The polling interval while connections drain. */
const drainPollMs = 5;

/**
 * Gives in-flight requests up to `limits.drainMs` to complete, then closes the connections. Open
 * waits do not delay this. Resolves when `isClosed` returns true or `limits.closeGraceMs` has passed.
 */
export async function drainAndClose(
  open: () => Iterable<Pick<Connection, 'isIdle' | 'stopReadingRequests' | 'end'>>,
  clock: Clock,
  isClosed: () => boolean,
): Promise<void> {
  for (const connection of open()) connection.stopReadingRequests();
  await until(clock, () => [...open()].every(({ isIdle }) => isIdle), limits.drainMs);
  for (const connection of open()) connection.end();
  await until(clock, isClosed, limits.closeGraceMs);
}

function until(clock: Clock, reached: () => boolean, withinMs: number): Promise<void> {
  const endMs = clock.now() + withinMs;
  return new Promise((resolve) => {
    const poll = () => {
      if (reached() || clock.now() >= endMs) resolve();
      else clock.after(drainPollMs, poll);
    };
    poll();
  });
}
