import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type RawData, type WebSocket, WebSocketServer } from 'ws';
import { limits, unmapIpv4Address } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { getSocketMemory } from '../../http/index.ts';
import {
  type ConnectionLimiter,
  certificateRequiredMessage,
  extractSecret,
  type ListenerTls,
  rejectSocket,
  type UpgradeHandler,
} from '../../listeners/index.ts';
import { type ClientPermissions, estimates, type Server } from '../../rpc/index.ts';
import { compileLegacyGlob, LegacyEventStream, type LiveView, type WebSink } from '../index.ts';
import type { AccountSockets } from './account-sockets.ts';
import type { TicketStore } from './ticket-store.ts';

export type WebViewSocketsDeps = {
  readonly server: Server;
  readonly clock: Clock;
  readonly liveView: LiveView;
  readonly tickets: TicketStore;
  readonly accountSockets: AccountSockets;
  readonly isHostAllowed: (request: IncomingMessage) => boolean;
  readonly limiter: ConnectionLimiter;
  readonly tls: ListenerTls | null;
  /** Takes over an upgrade to the native protocol. */
  readonly serveClient: (
    upgrade: Parameters<UpgradeHandler>,
    permissions: ClientPermissions,
  ) => void;
};

/**
 * The path of the live page's stream, followed by the path prefix of the legacy doozerd streams.
 */
export const livePath = '/$live';
/** The native protocol, for the operations that a page runs as a client. */
const clientPath = '/$client';
const legacyPathPrefix = '/$events/';

const goingAway = 1001;
const policyViolation = 1008;
/** The largest request contains one path. */
const requestBytesMax = limits.pathBytesMax + 1024;

/** The WebSocket streams of live pages and legacy dashboards. */
export class WebViewSockets {
  readonly #deps: WebViewSocketsDeps;
  readonly #openSockets = new Set<WebSocket>();
  #legacyStreamCount = 0;
  readonly #webSocketServer = new WebSocketServer({
    noServer: true,
    // A message for many pages is encoded once, whereas compression would run once per page.
    perMessageDeflate: false,
    maxPayload: requestBytesMax,
    clientTracking: false,
  });

  constructor(deps: WebViewSocketsDeps) {
    this.#deps = deps;
  }

  get openCount(): number {
    return this.#openSockets.size;
  }

  /** Returns the upgrade handler for `path`, if there is one. */
  readonly findUpgradeHandler = (path: string): UpgradeHandler | undefined => {
    if (path === clientPath) return this.#upgradeClient;
    if (path === livePath) {
      return this.#createUpgradeHandler(0, (socket, sink, permissions) =>
        this.#serveLive(socket, sink, permissions),
      );
    }
    if (!path.startsWith(legacyPathPrefix)) return undefined;
    const directory = tryDecode(path.slice(legacyPathPrefix.length - 1));
    return this.#createUpgradeHandler(
      this.#legacyStreamCount - limits.webLegacyViewsMax + 1,
      (socket, sink, permissions) => this.#serveLegacy(socket, sink, permissions, directory ?? ''),
      () => directory !== null && compileLegacyGlob(directory) !== null,
    );
  };

  /** Closes all streams. */
  stop(): void {
    for (const socket of this.#openSockets) {
      socket.close(goingAway, 'this node is shutting down');
      socket.terminate();
    }
  }

  /** Only a ticket opens it: a browser would add a cached password to the request of any site. */
  readonly #upgradeClient: UpgradeHandler = (request, socket, head) => {
    if (!this.#admit(request, socket, false)) return;
    const permissions = this.#redeemTicket(request);
    if (permissions === null) rejectSocket(socket, '401 Unauthorized');
    else this.#deps.serveClient([request, socket, head], permissions);
  };

  /** Rejects the socket and returns false, unless its certificate, its host name and the limits allow it. */
  #admit(request: IncomingMessage, socket: Duplex, isFull: boolean): boolean {
    const { isHostAllowed, limiter, tls } = this.#deps;
    if (tls?.clientsCertified === true && !tls.certificates.admitsClient(request.socket))
      rejectSocket(socket, `403 ${certificateRequiredMessage}`);
    else if (!isHostAllowed(request)) rejectSocket(socket, '403 Forbidden');
    else if (isFull || limiter.admitClient(request.socket) !== null)
      rejectSocket(socket, '503 Service Unavailable');
    else return true;
    return false;
  }

  #redeemTicket({ url = '' }: IncomingMessage): ClientPermissions | null {
    const ticket = new URLSearchParams(url.split('?', 2)[1] ?? '').get('ticket');
    const holder = ticket === null ? null : this.#deps.tickets.redeem(ticket);
    return holder?.getAccessError() === null ? holder : null;
  }

  /**
   * Creates an upgrade handler that checks limits and credentials. `excess` is the number of
   * streams by which this one would exceed its limit. `isValid` runs only for authorised clients.
   */
  #createUpgradeHandler(
    excess: number,
    onAuthenticated: (socket: WebSocket, sink: WebSink, permissions: ClientPermissions) => void,
    isValid = () => true,
  ): UpgradeHandler {
    return (request, socket, head) => {
      const isFull = excess > 0 || this.#openSockets.size >= limits.webViewsMax;
      if (this.#admit(request, socket, isFull)) {
        this.#authenticate(request, socket, (permissions) => {
          if (!isValid()) return rejectSocket(socket, '400 Bad Request');
          const refusal = this.#deps.accountSockets.admit(request.socket, permissions);
          if (refusal !== null) return rejectSocket(socket, `429 ${refusal.message}`);
          this.#upgrade(request, socket, head, (webSocket) => {
            this.#closeOnPermissionChange(permissions, webSocket, request);
            onAuthenticated(
              webSocket,
              createSink(this.#deps, webSocket, request.socket),
              permissions,
            );
          });
        });
      }
    };
  }

  /**
   * Authenticates a request by ticket or secret and calls `onAuthenticated` on success, or
   * immediately if the cluster has no secret.
   */
  #authenticate(
    request: IncomingMessage,
    socket: Duplex,
    onAuthenticated: (permissions: ClientPermissions) => void,
  ): void {
    const { server, clock } = this.#deps;
    const holder = this.#redeemTicket(request);
    if (holder !== null) return onAuthenticated(holder);
    if (!server.requiresSecret) return onAuthenticated(server.anonymousPermissions);
    const secret = extractSecret(server, request);
    if (secret === '') return rejectSocket(socket, '401 Unauthorized');
    const { remoteAddress = '' } = request.socket;
    const result = server.authenticate(secret, remoteAddress, request.headers['user-agent']);
    if (result.kind === 'accepted') return onAuthenticated(result.permissions);
    if (result.kind === 'pending')
      return void socket.once(
        'close',
        result.wait(() => this.#authenticate(request, socket, onAuthenticated)),
      );
    if (result.kind === 'throttled') return rejectSocket(socket, '429 Too Many Requests');
    if (result.kind === 'unverifiable') return rejectSocket(socket, '503 Service Unavailable');
    const timer = clock.after(result.delayMs, () => rejectSocket(socket, '401 Unauthorized'));
    socket.once('close', () => timer.cancel());
  }

  #upgrade(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    onAuthenticated: (socket: WebSocket) => void,
  ): void {
    this.#webSocketServer.handleUpgrade(request, socket, head, (webSocket) => {
      this.#openSockets.add(webSocket);
      webSocket.once('close', () => this.#openSockets.delete(webSocket));
      webSocket.on('error', () => webSocket.terminate());
      onAuthenticated(webSocket);
    });
  }

  /**
   * Closes the stream when its permissions change, so that the page reconnects and drops data that
   * it may no longer read.
   */
  #closeOnPermissionChange(
    permissions: ClientPermissions,
    webSocket: WebSocket,
    { headers, socket }: IncomingMessage,
  ): void {
    const end = () => webSocket.close(policyViolation, 'permissions changed');
    const address = unmapIpv4Address(socket.remoteAddress ?? '');
    const cancel = this.#deps.server.watchPermissions(
      permissions,
      address,
      end,
      headers['user-agent'],
    );
    webSocket.once('close', cancel);
  }

  #serveLive(webSocket: WebSocket, sink: WebSink, permissions: ClientPermissions): void {
    const stream = this.#deps.liveView.open(sink, permissions.node);
    webSocket.once('close', () => stream.onClosed());
    webSocket.on('message', (data: RawData, isBinary) => {
      if (isBinary || !(data instanceof Buffer))
        webSocket.close(policyViolation, 'only text messages are supported');
      else stream.onMessage(data.toString('utf8'));
    });
  }

  #serveLegacy(
    webSocket: WebSocket,
    sink: WebSink,
    { node }: ClientPermissions,
    directory: string,
  ): void {
    const stream = new LegacyEventStream({
      node,
      clock: this.#deps.clock,
      errors: this.#deps.server.errors,
      sink,
      lane: this.#deps.server.scheduler.createLane(),
      loadValues: this.#deps.liveView.loadValues,
      directory,
    });
    this.#legacyStreamCount += 1;
    webSocket.once('close', () => {
      this.#legacyStreamCount -= 1;
      stream.stop();
    });
    stream.start();
  }
}

function createSink(
  { clock, server }: WebViewSocketsDeps,
  webSocket: WebSocket,
  socket: Socket,
): WebSink {
  const memory = getSocketMemory({ clock, memory: server.memory }, socket);
  memory.shares.streams.charge(estimates.httpSession);
  // Requests and pings have responses, so a client that does not read must not send either.
  socket.on('data', () => {
    if (socket.writableNeedDrain) webSocket.pause();
  });
  socket.on('drain', () => webSocket.resume());
  webSocket.on('ping', () => memory.sendBuffer.onWrite());
  return {
    send: (message) => {
      webSocket.send(message, { binary: false }, () => {});
      memory.onWrite();
    },
    unsentBytes: () => webSocket.bufferedAmount,
    hasMemoryFor: (bytes) => memory.shares.responses.canReserve(bytes),
    setQueuedBytes: (bytes) => memory.unwrittenOutput.setBytes(bytes),
    close: (reason) => {
      webSocket.close(policyViolation, reason);
      // A client that does not read will not complete the closing handshake.
      if (socket.writableLength > limits.webUnsentBytesMax && !socket.destroyed)
        memory.disconnectUnread(reason);
    },
  };
}

function tryDecode(path: string): string | null {
  try {
    return decodeURIComponent(path);
  } catch {
    return null;
  }
}
