import { Agent, request } from 'node:http';
import { nowMs, pause } from '../wait.ts';

/** A request that takes longer counts as failed. */
const timeoutMs = 15_000;
/** The delay between a client's requests, which leaves CPU time for starting programs. */
const betweenMs = 100;
const methods = ['GET', 'GET', 'GET', 'PUT', 'DELETE'];

/** Clients that send idempotent requests to a service, and try the next gateway if one is down. */
export class HttpLoad {
  count = 0;
  longestMs = 0;
  /** The reasons why requests failed. */
  readonly failures: string[] = [];
  readonly #gateways: readonly string[];
  readonly #host: string;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #clients: Promise<void>[];
  #isOver = false;

  constructor(gateways: readonly string[], service: string, clients: number) {
    this.#gateways = gateways;
    this.#host = `${service}.localhost`;
    this.#clients = Array.from({ length: clients }, (_, i) => this.#client(i));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
    this.#agent.destroy();
  }

  async #client(first: number): Promise<void> {
    for (let n = first; !this.#isOver; n++) {
      const startMs = nowMs();
      const failure = await this.#request(n);
      const tookMs = Math.round(nowMs() - startMs);
      this.count++;
      this.longestMs = Math.max(this.longestMs, tookMs);
      if (failure !== null) this.failures.push(`${failure} after ${tookMs} ms`);
      await pause(betweenMs);
    }
  }

  /** Returns the reason for the failure, or `null` on success. */
  async #request(n: number): Promise<string | null> {
    const method = methods[n % methods.length] ?? '';
    let failure = '';
    for (let i = 0; i < this.#gateways.length; i++) {
      const gateway = this.#gateways[(n + i) % this.#gateways.length] ?? '';
      try {
        const status = await this.#send(gateway, method);
        return status === 200 ? null : `${method}: status ${status}`;
      } catch (error) {
        failure = `${method}: ${error instanceof Error ? error.message : String(error)}`;
      }
    }
    return failure;
  }

  #send(gateway: string, method: string): Promise<number> {
    const [host, port] = gateway.split(':');
    return new Promise((resolve, reject) => {
      const sent = request({
        ...{ host, port, method, path: '/', agent: this.#agent },
        headers: { host: this.#host },
        signal: AbortSignal.timeout(timeoutMs),
      });
      sent.once('error', reject);
      sent.once('response', (response) => {
        response.once('error', reject);
        response.once('end', () => resolve(response.statusCode ?? 0));
        response.resume();
      });
      sent.end(method === 'PUT' ? 'x'.repeat(1000) : undefined);
    });
  }
}
