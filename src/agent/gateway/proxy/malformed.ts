// Responds to input that Node's HTTP parser rejects.
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';
import type { ProxyRejection } from './head.ts';
import { endWith, rejectSocket } from './reject.ts';

/** An error of Node's HTTP parser, with the last packet read, or a socket error. */
export type ParserError = NodeJS.ErrnoException & { readonly rawPacket?: Buffer };

/** Sends an error response if possible, and closes the connection. */
export function rejectMalformed(error: ParserError, socket: Duplex): void {
  if (!socket.writable || error.code === 'ECONNRESET') socket.destroy();
  else if (error.rawPacket?.toString('latin1', 0, 14) !== 'PRI * HTTP/2.0') {
    rejectSocket(socket, toRejection(error));
  } else endWith(socket, http1RequiredFrames);
}

function toRejection({ code = '', rawPacket }: ParserError): ProxyRejection {
  if (code === 'HPE_HEADER_OVERFLOW') {
    const text = `The request headers exceed ${limits.proxyHeadBytesMax} bytes.`;
    return { status: 431, text };
  }
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    return { status: 408, text: 'Timed out waiting for the request headers.' };
  }
  const isOtherMethod = /^[A-Z]+ \S+ HTTP\/1\.[01]\r\n/.test(rawPacket?.toString('latin1') ?? '');
  if (code === 'HPE_INVALID_METHOD' && isOtherMethod) {
    return { status: 501, text: 'The request method is not supported.' };
  }
  return { status: 400, text: 'The request is not valid HTTP/1.1.' };
}

/**
 * HTTP/2 and gRPC clients get the error as HTTP/2 frames: SETTINGS, then GOAWAY with
 * HTTP_1_1_REQUIRED and this text.
 */
const goAwayText = Buffer.from('doozer gateway: HTTP/2 and gRPC are not supported, only HTTP/1.1');
const http1RequiredFrames = Buffer.concat([
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
  Buffer.from([0, 0, 8 + goAwayText.length, 7, 0, 0, 0, 0, 0]),
  Buffer.from([0, 0, 0, 0, 0, 0, 0, 0x0d]),
  goAwayText,
]);
