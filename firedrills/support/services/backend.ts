import type { ChildProcess } from 'node:child_process';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Scratch } from '../processes.ts';
import { until } from '../wait.ts';
import { startLogged, stopProcess } from './program.ts';

/** Responses are delayed by up to this long, so that some requests are always in flight. */
const responseDelayMsMax = 30;

/** A server behind a gateway, and the `doozer register` process that registers it. */
export class Backend {
  readonly address: string;
  readonly #port: number;
  #server: Server | null = null;
  #responses = 0;
  /** The number of client requests received through a gateway. */
  #proxiedRequests = 0;
  #registrar: ChildProcess | null = null;

  constructor(port: number) {
    this.#port = port;
    this.address = `127.0.0.1:${port}`;
  }

  start(): Promise<void> {
    const server = createServer((request, response) => this.#respond(request, response));
    this.#server = server;
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen(this.#port, '127.0.0.1', resolve);
    });
  }

  /** Stops accepting connections and finishes the requests in flight. */
  stop(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    return new Promise((resolve) => {
      if (server === null) return resolve();
      server.close(() => resolve());
      server.closeIdleConnections();
    });
  }

  /** Drops every connection, as a killed process would. */
  async kill(): Promise<void> {
    const server = this.#server;
    const stopped = this.stop();
    server?.closeAllConnections();
    await stopped;
  }

  /** Waits for the next request from a gateway. */
  async waitForRequest(): Promise<void> {
    const before = this.#proxiedRequests;
    const what = `${this.address} to receive a request again`;
    await until(what, 20_000, () => (this.#proxiedRequests > before ? true : null));
  }

  /** Keeps the server registered as an instance of `service` until `deregister` is called. */
  register(scratch: Scratch, uri: string, service: string, length: string): void {
    const argv = ['register', '-length', length, '-check', 'http:/', service, this.address];
    this.#registrar = startLogged(scratch, uri, argv, `register-${this.#port}`);
  }

  /** Stops `doozer register`, which deregisters the server if the cluster is reachable. */
  async deregister(): Promise<void> {
    await stopProcess(this.#registrar, 'SIGTERM');
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    const afterMs = this.#responses++ % responseDelayMsMax;
    if (request.headers['x-forwarded-for'] !== undefined) this.#proxiedRequests++;
    request.resume();
    request.once('end', () => setTimeout(() => response.end(this.address), afterMs));
  }
}
