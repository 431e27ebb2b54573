import type { Scan } from '../../../core/tree/index.ts';
import type { EtcdError, Method } from '../../../protocol/etcd/index.ts';

/** The remote end of a connection. */
export type EtcdPeer = {
  /** The address without the port. */
  readonly address: string;
  /** The common name of a verified client certificate, or `null`. */
  readonly commonName: string | null;
};

/**
 * The metadata and the responses of one call, as a transport provides them: an HTTP/2 stream for
 * gRPC, or an HTTP request for JSON. `send` and `end` must not re-enter the call.
 */
export type MessageStream = {
  readonly method: Method;
  /** An empty string if the client sent none. */
  readonly token: string;
  /** True if the client sent `hasleader: true`. */
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly send: (message: unknown) => void;
  /** Returns a scan that encodes a large response in steps, and then sends it. */
  readonly sendInSlices: (message: unknown) => Scan<void>;
  /** Returns false while the send buffer is full. Call `drain` once it has space again. */
  readonly hasCapacity: () => boolean;
  /**
   * Called exactly once, possibly before `openCall` returns. After `cancel`, it is called when the
   * node has finished the call's work.
   */
  readonly end: (error: EtcdError | null) => void;
};

/**
 * Receives the transport's events for one call. Events after the end of the call are ignored.
 * Unless the method streams requests, the transport delivers exactly one message or cancels.
 */
export type CallInput = {
  readonly message: (request: unknown) => void;
  readonly halfClose: () => void;
  readonly cancel: () => void;
  readonly drain: () => void;
};
