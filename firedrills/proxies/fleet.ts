import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type Client, connect, type Registration } from '../../src/client/connect/index.ts';
import { freePorts, type Scratch } from '../support/processes.ts';

/** Long enough that no lease expires on a busy machine. */
const lengthMs = 60_000;

export type FleetInstance = {
  readonly address: string;
  readonly registration: Registration;
  /** Stops accepting connections and finishes the requests in flight. */
  readonly stop: () => Promise<void>;
};

/**
 * The instances of the service `web`: HTTP servers in this process that share one client. Each has
 * its own loopback address and the same port, so that address records can describe them.
 */
export class Fleet {
  /** The number of requests that each address has received, other than for `/metrics` and `/missing`. */
  readonly requests = new Map<string, number>();
  readonly port: number;
  readonly #client: Client;
  readonly #tags: readonly string[];
  readonly #servers = new Set<Server>();

  private constructor(client: Client, tags: readonly string[], port: number) {
    this.port = port;
    this.#client = client;
    this.#tags = tags;
  }

  static async open(scratch: Scratch, node: string, tags: readonly string[]): Promise<Fleet> {
    const [port = 0] = await freePorts(1);
    const fleet = new Fleet(await connect({ addresses: [node] }), tags, port);
    scratch.atEnd(async () => {
      for (const server of fleet.#servers) server.close().closeAllConnections();
      await fleet.#client.close();
    });
    return fleet;
  }

  /** Starts a server on an address that the fleet has not used yet, and registers it. */
  async add(): Promise<FleetInstance> {
    // The process id keeps concurrent drills apart.
    const host = `127.${1 + (process.pid % 250)}.0.${this.requests.size + 1}`;
    const address = `${host}:${this.port}`;
    this.requests.set(address, 0);
    const server = createServer((request, response) => {
      if (request.url === '/missing') return void response.writeHead(404).end();
      const isScrape = request.url === '/metrics';
      if (!isScrape) this.requests.set(address, (this.requests.get(address) ?? 0) + 1);
      response.setHeader('content-type', 'text/plain; version=0.0.4');
      request.resume().once('end', () => response.end(isScrape ? 'web_ready 1\n' : address));
    });
    // A server that closes idle connections races with the proxy that reuses them.
    server.keepAliveTimeout = 0;
    this.#servers.add(server);
    await once(server.listen(this.port, host), 'listening');
    const stop = async (): Promise<void> => {
      this.#servers.delete(server);
      server.close();
    };
    const tags = this.#tags;
    const registration = await this.#client.register('web', { address, tags, lengthMs });
    return { address, registration, stop };
  }
}
