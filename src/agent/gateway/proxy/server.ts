import { createServer, type IncomingMessage, type Server, type ServerOptions } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';
import type { CertificateSet } from '../certificates.ts';
import type { ProxyRejection } from './head.ts';
import { rejectSocket, writeAndClose } from './reject.ts';
import type { ProxyTimeouts } from './times.ts';
import { requestedUpgrade } from './upgrade.ts';

/** Creates the server for one listen address, with the gateway's limits and no request handlers. */
export function createProxyServer(
  certificates: CertificateSet | null,
  times: ProxyTimeouts,
): Server {
  const options: ServerOptions = {
    maxHeaderSize: limits.proxyHeadBytesMax,
    headersTimeout: times.headMs,
    // Uploads have no time limit.
    requestTimeout: 0,
    connectionsCheckingInterval: Math.min(times.headMs, 5000),
    keepAliveTimeout: limits.proxyKeepAliveMs,
    // TCP keep-alive detects clients that vanished without closing.
    keepAlive: true,
    keepAliveInitialDelay: limits.proxyKeepAliveMs,
    requireHostHeader: false,
    // Headers are forwarded as parsed, so NODE_OPTIONS must not relax the parser.
    insecureHTTPParser: false,
    shouldUpgradeCallback: (request: IncomingMessage) => requestedUpgrade(request) !== null,
  };
  const server =
    certificates === null
      ? createServer(options)
      : createSecureServer({ ...options, ...certificates.serverOptions() });
  certificates?.onChange(() => {
    (server as ReturnType<typeof createSecureServer>).setSecureContext(
      certificates.serverOptions(),
    );
  });
  // Node would silently drop headers beyond a count limit. `maxHeaderSize` bounds them instead.
  server.maxHeadersCount = 0;
  server.maxConnections = limits.proxyConnectionsMax;
  // Without this undocumented property, Node drops the response to a half-closed client.
  Object.assign(server, { httpAllowHalfOpen: true });
  return server;
}

// Responds to input that Node's HTTP parser rejects.

/** An error of Node's HTTP parser, with the last packet read, or a socket error. */
export type ParserError = NodeJS.ErrnoException & { readonly rawPacket?: Buffer };

/** Sends an error response if possible, and closes the connection. */
export function rejectMalformed(error: ParserError, socket: Duplex): void {
  if (!socket.writable || error.code === 'ECONNRESET') socket.destroy();
  else if (error.rawPacket?.toString('latin1', 0, 14) !== 'PRI * HTTP/2.0') {
    rejectSocket(socket, toRejection(error));
  } else writeAndClose(socket, http1RequiredFrames);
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
