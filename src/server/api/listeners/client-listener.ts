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
  /** host:port; port 0 takes a free one. */
  readonly address: string;
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Takes an upgrade request of a peer, on `/peer`: the socket is the transport's from there on. Or returns the HTTP
   * status with which it is refused.
   */
  readonly peers: (...upgrade: Parameters<Upgrade>) => string | null;
  /** Absent: plain TCP. */
  readonly tls?: ListenerTls | null;
  /** What /metrics tells besides server and connections; absent: there is no /metrics. */
  readonly meters?: Pick<MetricsParts, 'links' | 'saveSeconds' | 'ofProcess'>;
  /** Which pages and names of this node are safe; absent: only those that are safe anywhere. */
  readonly browsers?: BrowserRules;
  /** Shared with the web view's listener; absent: there is none. */
  readonly places?: Places;
  /** Other than the usual, for tests. */
  readonly unsentBytesMax?: number;
  readonly unsentTogetherBytesMax?: number;
  readonly unfinishedBytesMax?: number;
  readonly unfinishedMs?: number;
};

/** Everything that listens on a node's one address. */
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

  /** @throws ERR_ADDRESS_IN_USE, ERR_BAD_ARGUMENT, both naming the address. */
  start(): Promise<void> {
    return this.#port.listen(this.#parts.address);
  }

  /** Resolved and numeric: what the node publishes of itself. */
  address(): string {
    return this.#port.address;
  }

  /** Open connections of clients. */
  get connections(): number {
    return this.#port.connections;
  }

  /**
   * Takes no new connection and no new request, lets what was asked be answered, within
   * `limits.drainMs`, and closes. Waits are not waited for: they go with their connection. Links of
   * peers stay; they are the transport's. May be called twice.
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

  /** `null`: this connection is a client's from now on. */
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
