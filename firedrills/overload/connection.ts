import { connect, type Socket } from 'node:net';

export type Ports = { readonly main: number; readonly etcd: number; readonly web: number };

/** Receives the result of one call: `null` for success, and otherwise the error. */
export type OnResult = (error: string | null) => void;

/** A connection that makes one kind of call. It discards the responses. */
export type Connection = {
  /** The result of a stream is its first message. */
  readonly call: (onResult: OnResult) => void;
  /** Sends most of a request, and never the rest. */
  readonly beginCall: () => void;
  readonly stopReading: () => void;
  /** Cancels all calls, if the protocol can do that without closing. */
  readonly cancelCalls?: () => void;
  readonly close: () => void;
};

export type CallTraits = {
  /** The call stays open until the client ends it. */
  readonly isStream?: boolean;
  /** The call has no response, or one that takes longer than a case. */
  readonly mayHaveNoResult?: boolean;
  /** The errors that are correct results of this call. */
  readonly allowedErrors?: RegExp;
};

/** One row of the drill's table. */
export type Call = CallTraits & {
  readonly name: string;
  /** True if one connection carries many calls at once. */
  readonly isMultiplexed: boolean;
  /** Thousands of such connections would exhaust the kernel's memory for TCP. */
  readonly isLargeUpload?: boolean;
  /** `revision` is the node's current one. */
  readonly connect: (ports: Ports, revision: number) => Promise<Connection>;
};

export const host = '127.0.0.1';
export const closedError = 'the node closed the connection';
export const ignore = (): void => {};

export const dial = (port: number): Promise<Socket> =>
  new Promise((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true }, () => resolve(socket));
    socket.on('error', reject);
  });

/** Closes without leaving unsent data or a port in TIME_WAIT behind. */
export function reset(socket: Socket): void {
  if (socket.writable) socket.resetAndDestroy();
  else socket.destroy();
}

type Encoder = (tag: number, revision: number) => Uint8Array;

/** Caches encoded requests while they are in use, so that connections share the large ones. */
export function shareEncodings(encode: Encoder): Encoder {
  const cache = new Map<string, WeakRef<Uint8Array>>();
  return (tag, revision) => {
    const key = `${tag} ${revision}`;
    const bytes = cache.get(key)?.deref() ?? encode(tag, revision);
    cache.set(key, new WeakRef(bytes));
    return bytes;
  };
}

/** The calls of a connection that have no result yet, by tag. */
export class PendingCalls {
  readonly #callbackByTag = new Map<number, OnResult>();
  lastTag = 0;

  add(onResult: OnResult): number {
    this.#callbackByTag.set(++this.lastTag, onResult);
    return this.lastTag;
  }

  settle(tag: number, error: string | null): void {
    this.#callbackByTag.get(tag)?.(error);
    this.#callbackByTag.delete(tag);
  }

  readonly onClosed = (): void => {
    for (const tag of this.#callbackByTag.keys()) this.settle(tag, closedError);
  };
}
