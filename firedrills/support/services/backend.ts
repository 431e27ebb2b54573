import type { ChildProcess } from 'node:child_process';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Scratch } from '../processes.ts';
import { until } from '../wait.ts';
import { endWith, startLogged } from './program.ts';

/** Responses are delayed by up to this long, so that some requests are always in flight. */
const answerMsMax = 30;

/** A server behind a gateway, and the `doozer register` process that registers it. */
export class Backend {
  readonly address: string;
  readonly #port: number;
  #server: Server | null = null;
  #answers = 0;
  /** The number of client requests received through a gateway. */
  #asked = 0;
  #registrar: ChildProcess | null = null;

  constructor(port: number) {
    this.#port = port;
    this.address = `127.0.0.1:${port}`;
  }

  start(): Promise<void> {
    const server = createServer((request, response) => this.#answer(request, response));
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
  async isAsked(): Promise<void> {
    const before = this.#asked;
    const what = `${this.address} to receive a request again`;
    await until(what, 20_000, () => (this.#asked > before ? true : null));
  }

  /** Keeps the server registered as an instance of `service` until `deregister` is called. */
  register(scratch: Scratch, uri: string, service: string, length: string): void {
    const words = ['register', '-length', length, '-check', 'http:/', service, this.address];
    this.#registrar = startLogged(scratch, uri, words, `register-${this.#port}`);
  }

  /** Stops `doozer register`, which deregisters the server if the cluster is reachable. */
  async leave(): Promise<void> {
    await endWith(this.#registrar, 'SIGTERM');
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const afterMs = this.#answers++ % answerMsMax;
    if (request.headers['x-forwarded-for'] !== undefined) this.#asked++;
    request.resume();
    request.once('end', () => setTimeout(() => response.end(this.address), afterMs));
  }
}
