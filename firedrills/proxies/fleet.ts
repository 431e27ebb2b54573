import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Client, connect, type Registration } from '../../src/client/connect/index.ts';
import type { Scratch } from '../support/processes.ts';

/** Long enough that no lease expires on a busy machine. */
const lengthMs = 60_000;

export type FleetInstance = {
  readonly address: string;
  readonly registration: Registration;
  /** Stops accepting connections and finishes the requests in flight. */
  readonly stop: () => Promise<void>;
};

/** The instances of the service `web`: HTTP servers in this process that share one client. */
export class Fleet {
  /** The number of requests that each address has received, other than for `/metrics`. */
  readonly requests = new Map<string, number>();
  readonly #client: Client;
  readonly #tags: readonly string[];
  readonly #servers = new Set<Server>();

  private constructor(client: Client, tags: readonly string[]) {
    this.#client = client;
    this.#tags = tags;
  }

  static async open(scratch: Scratch, node: string, tags: readonly string[]): Promise<Fleet> {
    const fleet = new Fleet(await connect({ addresses: [node] }), tags);
    scratch.atEnd(async () => {
      for (const server of fleet.#servers) server.close().closeAllConnections();
      await fleet.#client.close();
    });
    return fleet;
  }

  /** Starts a server on a port that the fleet has not used yet, and registers it. */
  async add(): Promise<FleetInstance> {
    let address = '';
    const server = createServer((request, response) => {
      const isScrape = request.url === '/metrics';
      if (!isScrape) this.requests.set(address, (this.requests.get(address) ?? 0) + 1);
      response.setHeader('content-type', 'text/plain; version=0.0.4');
      request.resume().once('end', () => response.end(isScrape ? 'web_ready 1\n' : address));
    });
    // A server that closes idle connections races with the proxy that reuses them.
    server.keepAliveTimeout = 0;
    this.#servers.add(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const stop = async (): Promise<void> => {
      this.#servers.delete(server);
      server.close();
    };
    if (this.requests.has(address)) return stop().then(() => this.add());
    this.requests.set(address, 0);
    const tags = this.#tags;
    const registration = await this.#client.register('web', { address, tags, lengthMs });
    return { address, registration, stop };
  }
}
