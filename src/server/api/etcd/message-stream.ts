import type { Scan } from '../../../core/tree/index.ts';
import type { EtcdError, Method, ResponsePart } from '../../../protocol/etcd/index.ts';
import type { MemoryShare } from '../rpc/index.ts';

/** The remote end of a connection. */
export type EtcdPeer = {
  /** Closes the connection. */
  readonly disconnect?: () => void;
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
  /** Encodes the message and counts it in `responses` before it returns, as does `sendPart`. */
  readonly send: (message: unknown) => void;
  /** Starts a large response. Its parts follow through `sendPart`, unless the call fails first. */
  readonly splitResponse: (message: unknown) => Scan<Iterable<ResponsePart>>;
  readonly sendPart: (bytes: Uint8Array, isLast: boolean) => void;
  /** Stops or resumes a stream of requests. Resuming may deliver some before it returns. */
  readonly setRequestsPaused: (isPaused: boolean) => void;
  /** Returns false while the send buffer is full. Call `drain` once it has space again. */
  readonly hasCapacity: () => boolean;
  /** Returns the flow-control window that queued responses leave, if the transport has one. */
  readonly getSendableBytes?: () => number;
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
  /**
   * Reserves memory for the next message. If it returns false, the transport must wait for
   * `onAdmitted` or the end of the call before it decodes the message.
   */
  readonly admit: (messageBytes: number, onAdmitted: () => void) => boolean;
  readonly message: (request: unknown) => void;
  readonly halfClose: () => void;
  /** @param reason The error that the transport itself has sent, if any. */
  readonly cancel: (reason?: EtcdError) => void;
  readonly drain: () => void;
  /** Moves the memory of a call whose client has paused. Returns false if `share` is full. */
  readonly tryMoveMemory: (share: MemoryShare) => boolean;
};
