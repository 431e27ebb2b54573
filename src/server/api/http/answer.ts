import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';

export const mediaTypes = {
  json: 'application/json',
  /** One value a line. */
  lines: 'application/x-ndjson',
  bytes: 'application/octet-stream',
  text: 'text/plain',
  events: 'text/event-stream',
} as const;

/** Of every answer: it is what it says it is, nobody packs it, and no page of another site embeds it. */
export const common = {
  'cache-control': 'no-cache, no-transform',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
} as const;

/** Answers whole. */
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
    ...common,
    ...headers,
  });
  response.end(body);
}

/** An answer that comes in parts, as fast as its client reads. Until the first has left, it may become a refusal. */
export class Parts {
  readonly #response: ServerResponse;
  readonly #type: string;
  readonly #headers: OutgoingHttpHeaders;
  /** Until what was written has left; `null`: there is room. */
  #full: Promise<void> | null = null;

  constructor(response: ServerResponse, type: string, headers: OutgoingHttpHeaders = {}) {
    this.#response = response;
    this.#type = type;
    this.#headers = headers;
  }

  /** Resolves when there is room for more. */
  write(text: string): Promise<void> | null {
    const response = this.#response;
    if (!response.headersSent) {
      response.writeHead(200, { 'content-type': this.#type, ...common, ...this.#headers });
    }
    if (response.write(text)) return null;
    this.#full ??= new Promise<void>((resolve) => {
      response.once('drain', () => {
        this.#full = null;
        resolve();
      });
    });
    return this.#full;
  }

  end(text: string): void {
    if (this.#response.headersSent) this.#response.end(text);
    else send(this.#response, 200, this.#type, text, this.#headers);
  }
}
