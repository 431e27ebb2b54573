import type { IncomingMessage } from 'node:http';

/** The head of a request over any version of HTTP. */
export type HttpRequestHead = Pick<IncomingMessage, 'headers' | 'method' | 'socket' | 'url'>;

/** The part of `ServerResponse` that a response in one piece needs, over any version of HTTP. */
export type TextResponse = {
  setHeader(name: string, value: string): void;
  hasHeader(name: string): boolean;
  writeHead(status: number, headers?: Record<string, string | number>): void;
  end(body: string | Uint8Array): void;
  once(event: 'close', listener: () => void): void;
};

/** Sends a complete, uncacheable text response. */
export function sendText(
  response: TextResponse,
  status: number,
  text: string | Uint8Array,
  type = 'text/plain; charset=utf-8',
): void {
  response.writeHead(status, {
    'content-type': type,
    'content-length': Buffer.byteLength(text),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(text);
}
