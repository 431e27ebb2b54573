import { Agent, type AgentOptions, request } from 'node:https';
import { text } from 'node:stream/consumers';

export type HttpsResponse = { readonly status: number; readonly body: string };

const timeoutMs = 70_000;

/** Sends JSON requests to one server. A `kubectl` process for each would cost too much CPU time. */
export class HttpsClient {
  readonly #url: string;
  readonly #agent: Agent;

  constructor(url: string, tls: Pick<AgentOptions, 'ca' | 'cert' | 'key'>) {
    this.#url = url;
    this.#agent = new Agent({ ...tls, keepAlive: true });
  }

  send(method: string, path: string, body?: unknown): Promise<HttpsResponse> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const options = {
      method,
      agent: this.#agent,
      headers: { 'content-type': type },
      signal: AbortSignal.timeout(timeoutMs),
    };
    return new Promise((resolve, reject) => {
      request(`${this.#url}${path}`, options, (response) => {
        const status = response.statusCode ?? 0;
        text(response).then((received) => resolve({ status, body: received }), reject);
      })
        .on('error', reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  }

  /** Returns the parsed response. @throws unless its status is 2xx. */
  async json<T>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.send(method, path, body);
    if (response.status < 300) return JSON.parse(response.body);
    throw new Error(`${method} ${path}: status ${response.status}: ${response.body.slice(0, 300)}`);
  }
}
