import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';
import type { ProxyRejection } from './head.ts';

const rejectionHeaders = ({ location, status, text }: ProxyRejection): string[] => [
  ...['Content-Type', 'text/plain; charset=utf-8'],
  ...['Content-Length', String(Buffer.byteLength(text) + 1)],
  ...['Cache-Control', 'no-store'],
  ...(status === 503 ? ['Retry-After', '1'] : []),
  ...(location === undefined ? [] : ['Location', location]),
];

/** Sends a response from the gateway itself. */
export function rejectRequest(
  request: IncomingMessage,
  response: ServerResponse,
  rejection: ProxyRejection,
  restMs: number,
): void {
  if (response.headersSent || response.destroyed) return;
  response.writeHead(rejection.status, rejectionHeaders(rejection));
  response.end(`${rejection.text}\n`);
  discardRemainingBody(request, restMs);
}

/**
 * Discards the rest of a request body, and destroys the request if that takes longer than `restMs`.
 */
export function discardRemainingBody(request: IncomingMessage, restMs: number): void {
  request.resume();
  if (request.complete) return;
  const timer = setTimeout(() => {
    if (!request.complete) request.destroy();
  }, restMs);
  request.once('close', () => clearTimeout(timer));
}

/** Sends an error response on a raw socket, and closes it. */
export function rejectSocket(socket: Duplex, rejection: ProxyRejection): void {
  const { status, text } = rejection;
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, 'Connection: close'];
  const headers = rejectionHeaders(rejection);
  for (let i = 0; i < headers.length; i += 2) lines.push(`${headers[i]}: ${headers[i + 1]}`);
  writeAndClose(socket, `${lines.join('\r\n')}\r\n\r\n${text}\n`);
}

/**
 * Writes the final bytes and closes the socket, waiting only briefly for the peer to close its
 * side.
 */
export function writeAndClose(socket: Duplex, finalBytes: string | Uint8Array): void {
  const timer = setTimeout(() => socket.destroy(), limits.closeGraceMs);
  socket.once('close', () => clearTimeout(timer));
  socket.on('error', () => socket.destroy());
  socket.end(finalBytes);
  // Unread input would hide the peer's close.
  socket.resume();
}
