import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { limits, observeProgress, reportProgress } from '../../../base/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import {
  DoozerFramer,
  decodeDoozerRequest,
  doozerErrors,
  emptyDoozerResponse,
  encodeDoozerResponse,
} from '../../../protocol/legacy/index.ts';
import { SocketState } from '../http/index.ts';
import {
  type Connection,
  closeCodes,
  LegacyConnection,
  NativeConnection,
  type PageAccess,
  type PossibleNode,
  type Server,
  type Wire,
} from '../rpc/index.ts';
import { closeGracefully } from './http-server.ts';

export type ClientConnectionsDeps = {
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Overrides the default limit in tests. */
  readonly partialMessageTimeoutMs?: number | undefined;
};

/** The native and legacy client connections of one port. */
export class ClientConnections {
  readonly #deps: ClientConnectionsDeps;
  readonly connections = new Map<Duplex, Connection>();
  readonly #webSocketServer = new WebSocketServer({
    noServer: true,
    // Compression costs more than it saves on small messages, and allocates a window per
    // connection.
    perMessageDeflate: false,
    maxPayload: limits.requestFrameBytesMax,
    clientTracking: false,
    autoPong: false,
  });

  constructor(deps: ClientConnectionsDeps) {
    this.#deps = deps;
  }

  /** Handles an upgrade request for the native protocol. */
  readonly handleUpgrade = (
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    possibleNode: PossibleNode,
    page?: PageAccess,
  ): void => {
    this.#webSocketServer.handleUpgrade(request, socket, head, (webSocket) => {
      const connection = new NativeConnection(
        { ...this.#deps, page },
        overWebSocket(webSocket, request.socket, possibleNode),
      );
      this.#track(connection, socket, webSocket);
      answerPings(webSocket, socket);
      observeProgress(webSocket, socket, {
        now: () => this.#deps.clock.now(),
        onPendingBytes: (bytes) => connection.onPartialMessage(bytes),
      });
      webSocket.on('message', (data, isBinary) => {
        // With the default `binaryType`, a message is a single Buffer.
        if (isBinary) connection.onData(data as Buffer);
        else connection.drop(closeCodes.unsupported, 'only binary messages are supported');
      });
      // ws closes the connection itself, so the error is only logged.
      webSocket.on('error', (error) => {
        this.#deps.logger.debug({ reason: error.message }, 'native connection failed');
      });
    });
  };

  /**
   * Takes over the socket of a legacy client. `first` contains the bytes that were already read.
   */
  acceptLegacyClient(socket: Socket, first: Uint8Array): void {
    const connection = new LegacyConnection(this.#deps, overTcp(socket));
    this.#track(connection, socket, socket);
    socket.allowHalfOpen = true;
    socket.once('end', () => connection.onHalfClosed());
    socket.on('data', (chunk: Buffer) => connection.onData(chunk));
    connection.onData(first);
  }

  #track(connection: Connection, socket: Duplex, closes: WebSocket | Socket): void {
    this.connections.set(socket, connection);
    socket.on('drain', () => connection.onDrained());
    closes.once('close', () => {
      this.connections.delete(socket);
      connection.onClosed();
    });
  }
}

/**
 * While the send buffer is full, only the latest ping gets a response (RFC 6455, 5.5.3). Otherwise
 * pongs would pile up for a client that does not read.
 */
function answerPings(webSocket: WebSocket, socket: Duplex): void {
  let unanswered: Buffer | null = null;
  const answer = (): void => {
    if (unanswered !== null) webSocket.pong(unanswered);
    unanswered = null;
  };
  webSocket.on('ping', (payload) => {
    unanswered = Buffer.from(payload);
    if (!socket.writableNeedDrain) answer();
  });
  socket.on('drain', answer);
}

const overWebSocket = (webSocket: WebSocket, socket: Socket, possibleNode: PossibleNode): Wire =>
  Object.assign(new SocketState(socket), {
    possibleNode,
    address: socket.remoteAddress,
    isPaused: () => webSocket.isPaused,
    send: (bytes: Uint8Array, onWritten?: () => void) =>
      webSocket.send(bytes, onWritten && ((error) => (error ? undefined : onWritten()))),
    pause: () => webSocket.pause(),
    reportProgress: () => reportProgress(webSocket),
    resume: () => webSocket.resume(),
    close: (code: number, reason: string) => webSocket.close(code, truncateCloseReason(reason)),
    destroy: () => webSocket.terminate(),
  });

const overTcp = (socket: Socket): Wire =>
  Object.assign(new SocketState(socket), {
    address: socket.remoteAddress,
    isPaused: () => socket.isPaused(),
    send: (bytes: Uint8Array) => void socket.write(bytes),
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    close: () => void socket.end(),
    destroy: () => void socket.destroy(),
  });

/** A close reason is limited to 123 bytes (RFC 6455, 5.5). */
const truncateCloseReason = (reason: string): string =>
  Buffer.from(reason)
    .subarray(0, 120)
    .toString('latin1')
    .replace(/[^ -~]/g, '?');

/**
 * Rejects a legacy connection. If its first request is complete, the client receives `errDetail` as
 * the response.
 */
export function rejectLegacyClient(socket: Socket, first: Uint8Array, errDetail: string): void {
  const [frame] = new DoozerFramer().push(first);
  const tag = frame === undefined ? null : (decodeDoozerRequest(frame)?.tag ?? null);
  if (tag === null) {
    socket.destroy();
    return;
  }
  const errCode = doozerErrors.OTHER;
  closeGracefully(
    socket,
    encodeDoozerResponse({ ...emptyDoozerResponse, tag, errCode, errDetail }),
  );
}
