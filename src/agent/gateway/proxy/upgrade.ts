import type { IncomingMessage, Server } from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import { clientResponseHeaders } from './headers.ts';

/**
 * Returns the protocol that a request wants to upgrade to, or `null` if the upgrade cannot be
 * forwarded. Such a request is served as plain HTTP/1.1, which RFC 9110, 7.8 allows. Java's client
 * and `curl --http2` offer HTTP/2 with every request.
 */
export function requestedUpgrade({ headers, httpVersion, method }: IncomingMessage): string | null {
  const { upgrade } = headers;
  const hasBody =
    headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0;
  if (upgrade === undefined || method !== 'GET' || hasBody || httpVersion !== '1.1') return null;
  return /\bh2c\b|\btls\b/i.test(upgrade) ? null : upgrade;
}

/**
 * Feeds the request to the server again without its Upgrade header. Node's parser has already
 * detached from the socket, perhaps in the middle of a body.
 */
export function declineUpgrade(
  server: Server,
  { headers, httpVersion, method, rawHeaders, url }: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): void {
  // Keep the original value, which may list further hop-by-hop headers.
  const connection = `Connection: close, ${headers.connection}`;
  const lines = [`${method} ${url} HTTP/${httpVersion}`, connection];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const [name = '', value] = rawHeaders.slice(i, i + 2);
    if (!/^(?:upgrade|connection)$/i.test(name)) lines.push(`${name}: ${value}`);
  }
  // Pause the socket, or the unshifted bytes would be emitted before the server has attached its
  // listener.
  socket.pause();
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
  server.emit('encrypted' in socket ? 'secureConnection' : 'connection', socket);
  socket.resume();
}

/** Forwards the instance's 101 response, then pipes bytes in both directions. */
export function completeUpgrade(
  client: Duplex,
  early: Buffer,
  answer: IncomingMessage,
  instance: Duplex,
  first: Buffer,
): void {
  const headers = [...clientResponseHeaders(answer, false), 'Connection', 'Upgrade'];
  headers.push('Upgrade', answer.headers.upgrade ?? '');
  let text = 'HTTP/1.1 101 Switching Protocols\r\n';
  for (let i = 0; i < headers.length; i += 2) text += `${headers[i]}: ${headers[i + 1]}\r\n`;
  client.write(Buffer.concat([Buffer.from(`${text}\r\n`, 'latin1'), first]));
  if (early.length > 0) instance.write(early);
  // Node has removed its own error listener.
  instance.on('error', () => instance.destroy());
  pipeline(client, instance, () => {});
  pipeline(instance, client, () => {});
}
