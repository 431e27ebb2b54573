import {
  ClusterError,
  internalError,
  limits,
  sanitiseProgramName,
} from '../../../../base/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import {
  type ClientHello,
  decodeClientHello,
  decodeRequestsLazily,
  encodeReplies,
  encodeServerHello,
  getRecycler,
  type NativeReply,
  type NativeRequest,
  nativeProtocol,
  type ServerHello,
  sizeHint,
} from '../../../../protocol/native/index.ts';
import type { Connection, ConnectionUsage, Wire } from '../connections.ts';
import { FlowControl } from '../flow/flow-control.ts';
import type { Server } from '../server.ts';
import type { NativeSession, PageAccess } from './session.ts';
import { estimateReply } from './sizes.ts';

export type NativeConnectionDeps = {
  readonly server: Pick<Server, 'openNativeSession' | 'errors' | 'memory' | 'notReadyReason'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly page?: PageAccess | undefined;
  /** Overrides the default limit in tests. */
  readonly partialMessageTimeoutMs?: number | undefined;
};

/** WebSocket close codes from RFC 6455. */
export const closeCodes = {
  goingAway: 1001,
  protocolError: 1002,
  unsupported: 1003,
  refused: 1008,
  internalError: 1011,
} as const;

/**
 * Handles the handshake, encoding and flow control for a native client's connection. One transport
 * message is one protocol message.
 */
export class NativeConnection implements Connection {
  readonly #deps: NativeConnectionDeps;
  readonly #wire: Wire;
  /** First the timeout for the client's hello, then the wait for a password check or a delayed rejection. */
  #handshakeTimer: Timer;
  readonly #flow: FlowControl<NativeRequest, NativeReply>;
  /** `null` until the handshake has succeeded. */
  #session: NativeSession | null = null;
  /** The protocol version negotiated in the handshake. */
  #protocolVersion: number = nativeProtocol.oldest;
  #programName = '';
  #isVerifyingPassword = false;

  constructor(deps: NativeConnectionDeps, wire: Wire) {
    this.#deps = deps;
    this.#wire = wire;
    this.#handshakeTimer = deps.clock.after(limits.requestTimeoutMs, () => wire.destroy());
    this.#flow = new FlowControl<NativeRequest, NativeReply>({
      account: deps.server.memory,
      clock: deps.clock,
      wire,
      requests: {
        decode: decodeRequestsLazily,
        getAdmissionBytes: (request) => this.#session?.getAdmissionBytes(request) ?? 0,
        handle: (request) => this.#session?.handle(request),
        canHandleRequest: () => this.#session?.client.isAtCapacity !== true,
        onError: (error) => this.#onError(error),
      },
      responses: {
        write: (replies, first) => writeMessage(wire, this.#encode, replies, first),
        onDrained: () => this.#session?.onDrained(),
        onException: (error) => this.#onException(error),
      },
      messageTimeoutMs: deps.partialMessageTimeoutMs,
      onStillPaused: this.#reportProgress,
      onStalled: (reason) => {
        this.drop(closeCodes.refused, reason);
        // A stalled client would not complete the closing handshake.
        wire.destroy();
      },
    });
  }

  readonly #reportProgress = (): void => {
    // The clients of a node that cannot serve should time out and move to another.
    if (this.#deps.server.notReadyReason(['values-damaged', 'repairing-values']) === null)
      this.#wire.reportProgress?.();
  };

  get usage(): ConnectionUsage {
    const client = this.#session?.client ?? null;
    const { unsentBytes } = this.#flow.responses;
    const requestCount = client?.receivedRequestCount ?? 0;
    return {
      protocol: 'native',
      client,
      program: this.#programName,
      requestCount,
      unsentBytes,
    };
  }

  get isIdle(): boolean {
    return (
      (this.#session?.client.pendingRequestCount ?? 0) === 0 &&
      this.#flow.responses.unsentBytes === 0
    );
  }

  stopReadingRequests(): void {
    this.#flow.stopReading();
  }

  /** Ends all waits and closes after flushing buffered output. */
  end(): void {
    // Every accepted request has its response, so the client can safely retry the rest on another
    // node.
    if (this.#session !== null && this.isIdle)
      this.#wire.send(encodeReplies([shutdownReply], this.#protocolVersion));
    this.#handshakeTimer.cancel();
    this.#flow.end();
    this.#session?.close();
    this.#wire.close(closeCodes.goingAway, 'the node is shutting down');
  }

  onDrained(): void {
    this.#flow.responses.onDrained();
  }

  onClosed(): void {
    this.#handshakeTimer.cancel();
    this.#flow.close();
    this.#session?.close();
  }

  onData(bytes: Uint8Array): void {
    try {
      if (this.#flow.requests.isClosed) return;
      if (this.#isVerifyingPassword)
        this.drop(closeCodes.protocolError, 'a request preceded the handshake');
      else if (this.#session === null) this.#handleHello(decodeClientHello(bytes));
      else this.#flow.requests.push(bytes);
    } catch (error) {
      this.#onError(error);
    }
  }

  /** Call after each chunk with the size of the incomplete message, or 0 if there is none. */
  onPartialMessage(bytes: number): void {
    // The input of a closing connection is no longer counted, so it must stay small.
    if (this.#flow.requests.isClosed && bytes > limits.smallMessageBytes) this.#wire.pause();
    this.#flow.setPartialBytes(bytes, bytes === 0);
  }

  #onError(error: unknown): void {
    if (error instanceof ClusterError) this.drop(closeCodes.protocolError, error.message);
    else this.#onException(error);
  }

  /**
   * Closes the connection after an exception, because there is no request tag to send an error
   * reply to.
   */
  #onException(error: unknown): void {
    this.#deps.server.errors.report('native', error, 'connection');
    this.drop(closeCodes.internalError, 'internal error');
  }

  /** A reply that cannot be encoded fails its own request, not the others of its batch. */
  readonly #encode = (replies: readonly NativeReply[]): Uint8Array => {
    try {
      return encodeReplies(replies, this.#protocolVersion);
    } catch {
      return encodeReplies(replies.map(this.#replaceIfUnencodable), this.#protocolVersion);
    }
  };

  readonly #replaceIfUnencodable = (reply: NativeReply): NativeReply => {
    try {
      encodeReplies([reply], this.#protocolVersion);
      return reply;
    } catch (error) {
      this.#deps.server.errors.report('native', error, `${reply.kind} reply`);
      this.#session?.abandonWait(reply.tag);
      const { code, effect, message } = internalError(
        readOnlyReplyKinds.has(reply.kind) ? 'none' : 'unknown',
      );
      return { ...shutdownReply, tag: reply.tag, code, effect, detail: message };
    }
  };

  #handleHello(hello: ClientHello): void {
    this.#programName = sanitiseProgramName(hello.client);
    const opened = this.#deps.server.openNativeSession(
      hello,
      {
        sendReply: (reply) => this.#flow.responses.enqueue(reply, estimateReply(reply)),
        hasCapacity: () => this.#flow.responses.hasCapacity,
        announcesShutdown: true,
      },
      () => this.#flow.requests.wake(),
      this.#wire.address,
      this.#flow.memory,
      this.#wire.possibleNode ?? { certificate: null, proof: 'notExpected' },
      this.#deps.page,
    );
    this.#handshakeTimer.cancel();
    this.#isVerifyingPassword = opened.session === null && opened.wait !== undefined;
    if (opened.session === null) {
      if (opened.wait)
        this.#handshakeTimer = { cancel: opened.wait(() => this.#handleHello(hello)) };
      else this.#rejectHello(opened.hello, opened.delayMs);
      return;
    }
    this.#wire.send(encodeServerHello(opened.hello));
    this.#session = opened.session;
    opened.session.client.onStillDelayed = this.#reportProgress;
    this.#protocolVersion = opened.hello.version;
  }

  /** Stops reading and sends the rejection after `afterMs`, unless the client disconnects first. */
  #rejectHello(hello: Extract<ServerHello, { kind: 'refused' }>, afterMs: number): void {
    this.#flow.requests.close();
    const answer = () => {
      this.#wire.send(encodeServerHello(hello));
      this.drop(closeCodes.refused, hello.detail);
      // A leaking client may never complete the closing handshake.
      if (hello.code === 'ERR_OVERLOADED')
        this.#handshakeTimer = this.#deps.clock.after(
          limits.refusedConnectionMs,
          this.#wire.destroy,
        );
    };
    if (afterMs === 0) answer();
    else this.#handshakeTimer = this.#deps.clock.after(afterMs, answer);
  }

  /** Closes the connection and discards queued requests and replies. */
  drop(code: number, reason: string): void {
    this.#deps.logger.debug({ reason }, 'native connection closed');
    this.#handshakeTimer.cancel();
    this.#flow.end();
    this.#wire.close(code, reason);
  }
}

/** The reply kinds that never belong to a write. */
const readOnlyReplyKinds: ReadonlySet<NativeReply['kind']> = new Set([
  ...(['value', 'stat', 'names', 'files', 'leaseFiles', 'event', 'events'] as const),
  ...(['status', 'health', 'entries', 'piece', 'leaseList', 'usage', 'history'] as const),
  'quotas',
]);

/**
 * Sent on shutdown with a tag that no request uses. It tells the client that requests without a
 * response were not accepted.
 */
const shutdownReply: Extract<NativeReply, { kind: 'error' }> = {
  kind: 'error',
  tag: 0,
  code: 'ERR_STOPPED',
  detail: 'the node is shutting down',
  effect: 'none',
  leaderAddress: null,
  oldest: null,
  revision: null,
};

/** Sends one message with as many replies as the batch limits allow, and returns their number. */
function writeMessage(
  wire: Wire,
  encode: (replies: readonly NativeReply[]) => Uint8Array,
  replies: readonly NativeReply[],
  first: number,
): number {
  let end = first;
  for (let bytes = 0; end < replies.length && bytes < limits.batchBytesMax; end++) {
    if (end - first === limits.batchRepliesMax) break;
    bytes += sizeHint(replies[end] as NativeReply);
  }
  const whole = first === 0 && end === replies.length;
  const message = encode(whole ? replies : replies.slice(first, end));
  wire.send(message, getRecycler(message));
  return end - first;
}
