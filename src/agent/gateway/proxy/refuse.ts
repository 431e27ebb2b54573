import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';
import type { Refusal } from './head.ts';

const headersOf = ({ status, text }: Refusal): string[] => [
  ...['Content-Type', 'text/plain; charset=utf-8'],
  ...['Content-Length', String(Buffer.byteLength(text) + 1)],
  ...['Cache-Control', 'no-store'],
  ...(status === 503 ? ['Retry-After', '1'] : []),
];

/** Answers instead of a service. */
export function refuse(
  request: IncomingMessage,
  response: ServerResponse,
  refusal: Refusal,
  restMs: number,
): void {
  if (response.headersSent || response.destroyed) return;
  response.writeHead(refusal.status, headersOf(refusal));
  response.end(`${refusal.text}\n`);
  limitRest(request, restMs);
}

/** Throws away what still comes of a request, for `restMs` at most. */
export function limitRest(request: IncomingMessage, restMs: number): void {
  request.resume();
  if (request.complete) return;
  const timer = setTimeout(() => {
    if (!request.complete) request.destroy();
  }, restMs);
  request.once('close', () => clearTimeout(timer));
}

/** The same on a connection that is HTTP no more, or never was. */
export function hangUp(socket: Duplex, refusal: Refusal): void {
  const { status, text } = refusal;
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, 'Connection: close'];
  const headers = headersOf(refusal);
  for (let i = 0; i < headers.length; i += 2) lines.push(`${headers[i]}: ${headers[i + 1]}`);
  endWith(socket, `${lines.join('\r\n')}\r\n\r\n${text}\n`);
}

/** Closes after the last words, and does not wait long for the other side to do the same. */
export function endWith(socket: Duplex, lastWords: string | Uint8Array): void {
  const timer = setTimeout(() => socket.destroy(), limits.farewellMs);
  socket.once('close', () => clearTimeout(timer));
  socket.on('error', () => socket.destroy());
  socket.end(lastWords);
  // Unread, what still comes would hide that the other side has closed.
  socket.resume();
}
