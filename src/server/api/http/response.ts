import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';

export const mediaTypes = {
  json: 'application/json',
  /** One JSON value per line. */
  lines: 'application/x-ndjson',
  bytes: 'application/octet-stream',
  text: 'text/plain',
  events: 'text/event-stream',
} as const;

/**
 * Headers of every response. They forbid content sniffing, transformation by proxies and embedding
 * in pages of other origins.
 */
export const commonHeaders = {
  'cache-control': 'no-cache, no-transform',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
} as const;

/** Sends a complete response. */
export function send(
  response: ServerResponse,
  status: number,
  type: string,
  body: Uint8Array | string,
  headers: OutgoingHttpHeaders = {},
): void {
  response.writeHead(status, {
    'content-type': type,
    'content-length': typeof body === 'string' ? Buffer.byteLength(body) : body.length,
    ...commonHeaders,
    ...headers,
  });
  response.end(body);
}

/**
 * A response that is streamed at the rate at which the client reads. Headers are sent with the
 * first chunk, so until then the handler can still send an error instead.
 */
export class StreamedResponse {
  readonly #response: ServerResponse;
  readonly #contentType: string;
  readonly #headers: OutgoingHttpHeaders;
  /** Resolves when the socket drains. `null` when there is no backpressure. */
  #drainPromise: Promise<void> | null = null;

  constructor(response: ServerResponse, contentType: string, headers: OutgoingHttpHeaders = {}) {
    this.#response = response;
    this.#contentType = contentType;
    this.#headers = headers;
  }

  /**
   * Writes a chunk. Returns a promise that resolves on drain, or `null` if the caller can write
   * again immediately.
   */
  write(text: string | Uint8Array): Promise<void> | null {
    const response = this.#response;
    if (!response.headersSent) {
      response.writeHead(200, {
        'content-type': this.#contentType,
        ...commonHeaders,
        ...this.#headers,
      });
    }
    if (response.write(text)) return null;
    this.#drainPromise ??= new Promise<void>((resolve) => {
      response.once('drain', () => {
        this.#drainPromise = null;
        resolve();
      });
    });
    return this.#drainPromise;
  }

  end(text: string): void {
    if (this.#response.headersSent) this.#response.end(text);
    else send(this.#response, 200, this.#contentType, text, this.#headers);
  }
}
