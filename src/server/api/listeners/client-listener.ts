import type { Server as HttpServer } from 'node:http';
import { Socket } from 'node:net';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { isCertified } from '../../../io/tls/index.ts';
import { type BrowserRules, HttpInterface, type NotWelcome } from '../http/index.ts';
import { endAll, type Server } from '../rpc/index.ts';
import { admit, secretIn } from './admission.ts';
import { Clients } from './clients.ts';
import { createHttp, refuse, type Upgrade } from './http.ts';
import { Metrics, type MetricsParts } from './metrics.ts';
import { Places } from './places.ts';
import { Port } from './port.ts';
import { certificateWanted, type ListenerTls } from './tls.ts';

export type ClientListenerParts = {
  /** host:port. Port 0 selects a free port. */
  readonly address: string;
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Handles a peer's upgrade request on `/peer`. Returns `null` if the transport has taken over the
   * socket, or the HTTP status with which to reject the request.
   */
  readonly peers: (...upgrade: Parameters<Upgrade>) => string | null;
  /** Defaults to plain TCP. */
  readonly tls?: ListenerTls | null;
  /** The additional sources for /metrics. If omitted, /metrics is disabled. */
  readonly meters?: Pick<MetricsParts, 'links' | 'saveSeconds' | 'ofProcess'>;
  /** The allowed origins and host names. If omitted, only the safe defaults are allowed. */
  readonly browsers?: BrowserRules;
  /** The connection limiter that is shared with the web view's listener, if there is one. */
  readonly places?: Places;
  /** Overrides for tests. */
  readonly unsentBytesMax?: number;
  readonly unsentTogetherBytesMax?: number;
  readonly unfinishedBytesMax?: number;
  readonly unfinishedMs?: number;
};

/** Serves every protocol on the node's main address. */
export class ClientListener {
  readonly #parts: ClientListenerParts;
  readonly #places: Places;
  readonly #clients: Clients;
  readonly #tree: HttpInterface;
  readonly #http: HttpServer;
  readonly metrics: Metrics | null;
  readonly #port: Port;
  #stopped: Promise<void> | null = null;

  constructor(parts: ClientListenerParts) {
    this.#parts = parts;
    const { server, clock, logger } = parts;
    this.#places = parts.places ?? new Places();
    this.#clients = new Clients(parts);
    const { unfinished, unsent } = this.#clients;
    this.#tree = new HttpInterface({
      ...{ server, clock, unfinished, unsent, secretIn },
      browsers: parts.browsers ?? { origins: [], hosts: [], webPort: () => null },
      welcome: (socket) => this.#welcome(socket),
    });
    const connections = () => this.#port.figures();
    this.metrics = parts.meters ? new Metrics({ server, connections, ...parts.meters }) : null;
    this.#http = createHttp({
      errors: server.errors,
      upgrades: new Map<string, Upgrade>([
        ['/peer', (request, socket, head) => this.#peer(request, socket, head)],
        ['/client', (request, socket, head) => this.#client(request, socket, head)],
      ]),
      unready: () => server.unready(),
      metrics: this.metrics,
      admit: (request, response, then) => admit({ server, clock }, request, response, then),
      tree: this.#tree.take,
      page: null,
    });
    this.#port = new Port({
      errors: server.errors,
      clock,
      logger,
      doozer: (socket, first) => this.#clients.accept(socket, first),
      http: this.#http,
      places: this.#places,
      tls: parts.tls ?? null,
      use: (socket) =>
        (this.#clients.connections.get(socket) ?? this.#tree.connections.get(socket))?.use ?? null,
    });
    server.ports.add(this.#port);
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  start(): Promise<void> {
    return this.#port.listen(this.#parts.address);
  }

  /** The resolved numeric address, which the node publishes. */
  address(): string {
    return this.#port.address;
  }

  /** The number of open client connections. */
  get connections(): number {
    return this.#port.connections;
  }

  /**
   * Stops accepting connections and requests, gives pending requests up to `limits.drainMs` to
   * finish, and closes. Waits end with their connection and do not delay the shutdown. Peer
   * connections stay open, because the transport owns them. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#port.close();
    const all = () => [...this.#clients.connections.values(), ...this.#tree.connections.values()];
    await endAll(all, this.#parts.clock, () => this.#port.connections === 0);
    this.#port.destroyAll();
  }

  readonly #peer: Upgrade = (request, socket, head) => {
    if (socket instanceof Socket) this.#port.release(socket);
    const refusal = this.#parts.peers(request, socket, head);
    if (refusal !== null) refuse(socket, refusal);
  };

  readonly #client: Upgrade = (request, socket, head) => {
    const refusal = this.#welcome(request.socket);
    if (refusal !== null) refuse(socket, `${refusal.status} ${refusal.why}`);
    else this.#clients.upgrade(request, socket, head);
  };

  /**
   * Admits the socket as a client connection and returns `null`, or returns the reason to reject
   * it.
   */
  #welcome(socket: Socket): NotWelcome | null {
    if (this.#parts.tls?.clientsCertified === true && !isCertified(socket)) {
      return { status: 403, why: certificateWanted };
    }
    const why = this.#places.refusal(socket);
    if (why !== null) return { status: 503, why };
    this.#port.settle(socket);
    return null;
  }
}
