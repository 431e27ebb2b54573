import type { ServerResponse } from 'node:http';

/** Sends a complete, uncacheable text response. */
export function sendText(
  response: ServerResponse,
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
