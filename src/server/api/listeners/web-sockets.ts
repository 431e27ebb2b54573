import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type RawData, type WebSocket, WebSocketServer } from 'ws';
import { limits, plainAddress } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { isCertified } from '../../../io/tls/index.ts';
import type { Rights, Server } from '../rpc/index.ts';
import { type LiveView, OldStream, oldGlob, type WebSink } from '../web/index.ts';
import { secretIn } from './admission.ts';
import { refuse, type Upgrade } from './http.ts';
import type { Places } from './places.ts';
import type { Tickets } from './tickets.ts';
import { certificateWanted, type ListenerTls } from './tls.ts';

export type WebSocketsParts = {
  readonly server: Server;
  readonly clock: Clock;
  readonly live: LiveView;
  readonly tickets: Tickets;
  readonly isHostAllowed: (request: IncomingMessage) => boolean;
  readonly places: Places;
  readonly tls: ListenerTls | null;
};

/**
 * The path of the live page's stream, followed by the path prefix of the legacy doozerd streams.
 */
export const livePath = '/$live';
const oldPath = '/$events/';

const goingAway = 1001;
const policy = 1008;
/** The largest request contains one path. */
const requestBytesMax = limits.pathBytesMax + 1024;

/** The WebSocket streams of live pages and legacy dashboards. */
export class WebSockets {
  readonly #parts: WebSocketsParts;
  readonly #open = new Set<WebSocket>();
  #old = 0;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    // A message for many pages is encoded once, whereas compression would run once per page.
    perMessageDeflate: false,
    maxPayload: requestBytesMax,
    clientTracking: false,
  });

  constructor(parts: WebSocketsParts) {
    this.#parts = parts;
  }

  get open(): number {
    return this.#open.size;
  }

  /** Returns the upgrade handler for `path`, if there is one. */
  readonly upgradeOf = (path: string): Upgrade | undefined => {
    if (path === livePath) {
      return this.#admitted(0, (socket, rights) => this.#live(socket, rights));
    }
    if (!path.startsWith(oldPath)) return undefined;
    const directory = decoded(path.slice(oldPath.length - 1));
    return this.#admitted(
      this.#old - limits.webOldViewsMax + 1,
      (socket, rights) => this.#follow(socket, rights, directory ?? ''),
      () => directory !== null && oldGlob(directory) !== null,
    );
  };

  /** Closes all streams. */
  stop(): void {
    for (const socket of this.#open) {
      socket.close(goingAway, 'this node is shutting down');
      socket.terminate();
    }
  }

  /**
   * Creates an upgrade handler that checks limits and credentials. `excess` is the number of
   * streams by which this one would exceed its limit. `isValid` runs only for authorised clients.
   */
  #admitted(
    over: number,
    then: (socket: WebSocket, rights: Rights) => void,
    isValid = () => true,
  ): Upgrade {
    return (request, socket, head) => {
      const { places, tls } = this.#parts;
      const isFull = over > 0 || this.#open.size >= limits.webViewsMax;
      if (tls?.clientsCertified === true && !isCertified(request.socket)) {
        refuse(socket, `403 ${certificateWanted}`);
      } else if (!this.#parts.isHostAllowed(request)) {
        refuse(socket, '403 Forbidden');
      } else if (isFull || places.refusal(request.socket) !== null) {
        refuse(socket, '503 Service Unavailable');
      } else {
        this.#judge(request, socket, (rights) => {
          if (!isValid()) return refuse(socket, '400 Bad Request');
          this.#take(request, socket, head, (webSocket) => {
            this.#endWith(rights, webSocket, request);
            then(webSocket, rights);
          });
        });
      }
    };
  }

  /**
   * Authenticates a request by ticket or secret and calls `onAuthenticated` on success, or
   * immediately if the cluster has no secret.
   */
  #judge(request: IncomingMessage, socket: Duplex, then: (rights: Rights) => void): void {
    const { server, tickets, clock } = this.#parts;
    const query = new URLSearchParams((request.url ?? '').split('?', 2)[1] ?? '');
    const ticket = query.get('ticket');
    const holder = ticket === null ? null : tickets.redeem(ticket);
    if (holder !== null && holder.refusal() === null) return then(holder);
    if (!server.guarded) return then(server.anonymous);
    const secret = secretIn(request);
    if (secret === '') return refuse(socket, '401 Unauthorized');
    const { remoteAddress = '' } = request.socket;
    const verdict = server.judge(secret, remoteAddress, request.headers['user-agent']);
    if (verdict.kind === 'right') return then(verdict.rights);
    if (verdict.kind === 'unheard') return refuse(socket, '429 Too Many Requests');
    if (verdict.kind === 'unknown') return refuse(socket, '503 Service Unavailable');
    const timer = clock.after(verdict.afterMs, () => refuse(socket, '401 Unauthorized'));
    socket.once('close', () => timer.cancel());
  }

  #take(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    then: (socket: WebSocket) => void,
  ): void {
    this.#sockets.handleUpgrade(request, socket, head, (webSocket) => {
      this.#open.add(webSocket);
      webSocket.once('close', () => this.#open.delete(webSocket));
      webSocket.on('error', () => webSocket.terminate());
      then(webSocket);
    });
  }

  /**
   * Closes the stream when its permissions change, so that the page reconnects and drops data that
   * it may no longer read.
   */
  #endWith(rights: Rights, webSocket: WebSocket, { headers, socket }: IncomingMessage): void {
    const end = () => webSocket.close(policy, 'permissions changed');
    const address = plainAddress(socket.remoteAddress ?? '');
    const cancel = this.#parts.server.follow(rights, address, end, headers['user-agent']);
    webSocket.once('close', cancel);
  }

  #live(webSocket: WebSocket, { node }: Rights): void {
    const stream = this.#parts.live.open(sinkOf(webSocket), node);
    webSocket.once('close', () => stream.closed());
    webSocket.on('message', (data: RawData, isBinary) => {
      if (isBinary || !(data instanceof Buffer))
        webSocket.close(policy, 'only text messages are supported');
      else stream.receive(data.toString('utf8'));
    });
  }

  #follow(webSocket: WebSocket, { node }: Rights, directory: string): void {
    const stream = new OldStream({
      node,
      clock: this.#parts.clock,
      errors: this.#parts.server.errors,
      sink: sinkOf(webSocket),
      directory,
    });
    this.#old += 1;
    webSocket.once('close', () => {
      this.#old -= 1;
      stream.stop();
    });
    stream.start();
  }
}

const sinkOf = (webSocket: WebSocket): WebSink => ({
  send: (message) => webSocket.send(message, { binary: false }, () => {}),
  unsentBytes: () => webSocket.bufferedAmount,
  close: (why) => {
    webSocket.close(policy, why);
    // A client that does not read will not complete the closing handshake.
    if (webSocket.bufferedAmount > limits.webUnsentBytesMax) webSocket.terminate();
  },
});

function decoded(path: string): string | null {
  try {
    return decodeURIComponent(path);
  } catch {
    return null;
  }
}
