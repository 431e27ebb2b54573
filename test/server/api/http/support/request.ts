import {
  type ClientRequest,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  request,
} from 'node:http';
import { connect } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { rejectUnknownOptions } from '../../../../support/options.ts';
import { until } from '../../../../support/until.ts';

export type TestResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly text: string;
  /** The body parsed as JSON. */
  readonly json: any;
};

/** A node, or a proxy in front of it. */
type Endpoint = { readonly port: number };

type RequestOptions = {
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Uint8Array | string;
};

/**
 * Sends a request such as `PUT /v1/tree/a` without normalising the path, and waits for the whole
 * response.
 */
export function sendRequest(
  { port }: Endpoint,
  requestLine: string,
  { headers = {}, body, ...unknown }: RequestOptions = {},
): Promise<TestResponse> {
  rejectUnknownOptions(unknown);
  const [method = '', path = ''] = requestLine.split(' ');
  return new Promise((resolve, reject) => {
    const outgoing = request({
      host: '127.0.0.1',
      port,
      method,
      path,
      headers,
      agent: false,
    });
    outgoing.on('error', reject);
    outgoing.on('response', async (response) => {
      const bytes = await buffer(response);
      resolve({
        status: response.statusCode ?? 0,
        headers: response.headers,
        body: bytes,
        text: bytes.toString(),
        get json() {
          return JSON.parse(this.text);
        },
      });
    });
    outgoing.end(body);
  });
}

/** Sends raw bytes and returns everything received until the node closes the connection. */
export function sendRaw({ port }: Endpoint, bytes: string | Uint8Array): Promise<string> {
  const socket = connect({ port, host: '127.0.0.1' });
  socket.on('error', () => {});
  socket.write(bytes);
  return text(socket);
}

/** A streaming response that collects its body as it arrives. */
export class ResponseStream {
  text = '';
  isOver = false;
  status = 0;
  headers: IncomingHttpHeaders = {};
  readonly #request: ClientRequest;

  constructor({ port }: Endpoint, path: string, headers: OutgoingHttpHeaders = {}) {
    this.#request = request({ host: '127.0.0.1', port, path, headers, agent: false });
    this.#request.on('error', () => {});
    this.#request.on('close', () => {
      this.isOver = true;
    });
    this.#request.on('response', (response) => {
      this.status = response.statusCode ?? 0;
      this.headers = response.headers;
      response.on('data', (chunk: Buffer) => {
        this.text += chunk.toString();
      });
      response.on('error', () => {});
    });
    this.#request.end();
    onTestFinished(() => this.leave());
  }

  /** The complete lines received so far, parsed as JSON. */
  get values(): any[] {
    const whole = this.text.slice(0, this.text.lastIndexOf('\n') + 1);
    return whole.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
  }

  async has(count: number): Promise<any[]> {
    await until(() => this.values.length >= count || this.isOver);
    return this.values;
  }

  leave(): void {
    this.#request.destroy();
  }
}
