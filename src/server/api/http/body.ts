import type { IncomingMessage, ServerResponse } from 'node:http';
import { limits } from '../../../base/index.ts';
import type { HttpConnection } from './connection.ts';
import { Problem } from './problem.ts';

/**
 * Reads the whole request body. If the upload is interrupted, the promise never settles, so a
 * partial body is never used.
 *
 * @throws Problem as soon as the body is known to exceed `bytesMax`, or if it is compressed or
 * partial.
 */
export function readBody(
  request: IncomingMessage,
  response: ServerResponse,
  connection: HttpConnection,
  bytesMax: number,
): Promise<Uint8Array> {
  const { headers } = request;
  const tooLarge = (bytes: string): Problem =>
    new Problem(
      'ERR_TOO_LARGE',
      `The request body is too large: the limit is ${bytesMax} bytes, got ${bytes}`,
    );
  const coding = headers['content-encoding'];
  if (coding !== undefined && coding.toLowerCase() !== 'identity') {
    const detail = `Content-Encoding "${coding.slice(0, 80)}" is not supported: send the body uncompressed`;
    const options = { status: 415, headers: { 'accept-encoding': 'identity' } };
    throw new Problem('ERR_BAD_ARGUMENT', detail, options);
  }
  if (headers['content-range'] !== undefined) {
    throw new Problem('ERR_BAD_ARGUMENT', 'Content-Range is not supported: write the whole file');
  }
  if (Number(headers['content-length'] ?? 0) > bytesMax) {
    throw tooLarge(String(headers['content-length']));
  }
  if (headers.expect !== undefined) {
    response.writeContinue();
    response.shouldKeepAlive = !/\bclose\b/i.test(headers.connection ?? '');
  }
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      if (bytes > bytesMax) return;
      bytes += chunk.length;
      if (bytes > bytesMax) {
        chunks.length = 0;
        connection.setBufferedBytes(0);
        return reject(tooLarge('more'));
      }
      chunks.push(chunk);
      connection.setBufferedBytes(bytes);
    });
    request.once('end', () => {
      connection.setBufferedBytes(0);
      if (bytes <= bytesMax)
        resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks));
    });
  });
}

/**
 * Discards the rest of a request body, so that the client can finish sending and read the response.
 * Closes the connection if the rest is too large.
 */
export function discardBody(request: IncomingMessage): void {
  if (request.complete) return;
  let left: number = limits.frameBytesMax;
  request.on('data', (chunk: Buffer) => {
    left -= chunk.length;
    if (left < 0) request.socket.destroy();
  });
}
