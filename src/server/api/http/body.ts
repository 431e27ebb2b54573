import type { IncomingMessage, ServerResponse } from 'node:http';
import { ByteCollector, limits } from '../../../base/index.ts';
import { Problem } from './problem.ts';
import { getRequestMemory, reserve } from './socket-memory.ts';

/**
 * Reads the whole request body, and waits for its admission. If the upload is interrupted, the
 * promise never settles, so a partial body is never used.
 *
 * @throws Problem as soon as the body is known to exceed `bytesMax`, or if it is compressed or
 * partial.
 */
export function readBody(
  request: IncomingMessage,
  response: ServerResponse,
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
  const memory = getRequestMemory(request);
  return new Promise((resolve, reject) => {
    receiveBody(request, bytesMax, (body) => {
      if (body === null) return reject(tooLarge('more'));
      // The body is copied when it is parsed or proposed.
      reserve(memory.admittedBody, 2 * body.length, () => {
        memory.releaseBody();
        resolve(body);
      });
    });
  });
}

/**
 * Receives a body as fast as the memory account allows, and passes it to `onBody`, which must
 * release it. It passes `null` if the body exceeds `bytesMax`. Returns a function that cancels.
 */
export function receiveBody(
  request: IncomingMessage,
  bytesMax: number,
  onBody: (body: Uint8Array | null) => void,
): () => void {
  const memory = getRequestMemory(request);
  const fullBytes = Math.min(Number(request.headers['content-length'] ?? bytesMax), bytesMax);
  const body = new ByteCollector(fullBytes);
  const resume = (): void => void request.resume();
  const stop = (): Uint8Array => {
    request.off('data', onData).off('end', onEnd);
    return body.take();
  };
  const onData = (chunk: Buffer): void => {
    if (body.length + chunk.length > fullBytes) {
      stop();
      return onBody(null);
    }
    body.append(chunk);
    if (body.length < fullBytes && !memory.tryReserveArrivingBody(body.length, fullBytes, resume))
      request.pause();
  };
  const onEnd = (): void => {
    memory.chargeArrivedBody(body.length);
    onBody(stop());
  };
  request.on('data', onData).on('end', onEnd);
  return stop;
}

/**
 * Discards the rest of a request body, so that the client can finish sending and read the response.
 * Closes the connection if the rest is too large.
 */
export function discardBody(request: IncomingMessage): void {
  if (request.complete) return;
  let left: number = limits.requestFrameBytesMax;
  request.on('data', (chunk: Buffer) => {
    left -= chunk.length;
    if (left < 0) request.socket.destroy();
  });
}
