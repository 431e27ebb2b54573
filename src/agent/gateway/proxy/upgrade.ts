import type { IncomingMessage, Server } from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import { headersBack } from './headers.ts';

/**
 * The protocol that a request wants to go on in. `null`: none that can be passed on; such a request is answered in this
 * one, as it may be (RFC 9110, 7.8). HTTP/2 is what Java's client and `curl --http2` offer with any request.
 */
export function offerOf({ headers, httpVersion, method }: IncomingMessage): string | null {
  const { upgrade } = headers;
  const hasBody =
    headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0;
  if (upgrade === undefined || method !== 'GET' || hasBody || httpVersion !== '1.1') return null;
  return /\bh2c\b|\btls\b/i.test(upgrade) ? null : upgrade;
}

/** Node's parser has let go of the connection, in the middle of a body perhaps: it reads the request again, without the offer. */
export function withoutOffer(
  server: Server,
  { headers, httpVersion, method, rawHeaders, url }: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): void {
  // It may name more headers that are for this connection alone.
  const connection = `Connection: close, ${headers.connection}`;
  const lines = [`${method} ${url} HTTP/${httpVersion}`, connection];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const [name = '', value] = rawHeaders.slice(i, i + 2);
    if (!/^(?:upgrade|connection)$/i.test(name)) lines.push(`${name}: ${value}`);
  }
  // Paused, or the bytes put back would flow before the server listens for them.
  socket.pause();
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
  server.emit('encrypted' in socket ? 'secureConnection' : 'connection', socket);
  socket.resume();
}

/** Hands the instance's consent on, and from then on every byte, both ways. */
export function joinEnds(
  client: Duplex,
  early: Buffer,
  answer: IncomingMessage,
  instance: Duplex,
  first: Buffer,
): void {
  const headers = [...headersBack(answer, false), 'Connection', 'Upgrade'];
  headers.push('Upgrade', answer.headers.upgrade ?? '');
  let text = 'HTTP/1.1 101 Switching Protocols\r\n';
  for (let i = 0; i < headers.length; i += 2) text += `${headers[i]}: ${headers[i + 1]}\r\n`;
  client.write(Buffer.concat([Buffer.from(`${text}\r\n`, 'latin1'), first]));
  if (early.length > 0) instance.write(early);
  // Node has taken its own listener off.
  instance.on('error', () => instance.destroy());
  pipeline(client, instance, () => {});
  pipeline(instance, client, () => {});
}
