import { isIP, type LookupFunction } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { Duplex } from 'node:stream';
import WebSocket from 'ws';
import { ClusterError, limits, observeProgress } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Dial, Socket, TlsTexts } from '../../io/interfaces/index.ts';
import {
  connectionOptions,
  describeHandshakeError,
  describeSystemError,
  networkReasons,
} from '../../io/tls/index.ts';
import { clearTimeout, setTimeout } from './timers.ts';

/** The URL path of the native protocol. */
const clientPath = '/client';
/** The timeout of the closing handshake, which a suspended node never completes. */
const closeTimeoutMs = 250;

/** Dials over WebSockets. If `tls` is given, it is called for each connection. `ip` replaces the lookup of a name. */
export const webSocketDial = (
  tls: (() => TlsTexts) | null,
  headers: Record<string, string> = {},
  ip?: string,
): Dial => ({
  connect: (address, timeoutMs, signal) =>
    new Promise<Socket>((opened, failed) => {
      const socket = new WebSocket(`${tls === null ? 'ws' : 'wss'}://${address}${clientPath}`, {
        ...connectionOptions(tls?.() ?? null),
        ...(ip !== undefined && { lookup: resolveTo(ip) }),
        headers,
        // Compression must be disabled at both ends, or every message passes through zlib.
        perMessageDeflate: false,
        maxPayload: limits.nodeFrameBytesMax,
        handshakeTimeout: Math.max(1, Math.ceil(timeoutMs)),
        followRedirects: false,
      });
      socket.binaryType = 'nodebuffer';
      socket.on('error', failed);
      const cancel = (): void => socket.terminate();
      socket.once('close', () => offAbort(signal, cancel));
      onAbort(signal, cancel);
      // The status message gives the reason, such as that TLS or a client certificate is required.
      socket.once('unexpected-response', (_request, { statusCode, statusMessage }) => {
        failed(new Error(statusMessage || `unexpected HTTP status ${statusCode}`));
        socket.terminate();
      });
      socket.once('upgrade', (response) => {
        socket.once('open', () => {
          socket.off('error', failed);
          offAbort(signal, cancel);
          opened(wrapWebSocket(socket, response.socket));
        });
      });
    }).catch((error: Error) => {
      // This also catches a discovered address that is not valid in a URL, and invalid
      // certificates.
      throw unreachable(address, error);
    }),
});

const resolveTo =
  (address: string): LookupFunction =>
  (_name, _options, done) =>
    process.nextTick(done, null, [{ address, family: isIP(address) }]);

function unreachable(address: string, error: NodeJS.ErrnoException): ClusterError {
  const timeoutReason = error.message.includes('timed out') ? 'no response' : null;
  const reason =
    describeHandshakeError(error) ??
    timeoutReason ??
    networkReasons[error.code ?? ''] ??
    describeSystemError(error);
  return new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: ${reason || 'failed'}`, {
    cause: error,
  });
}

function wrapWebSocket(socket: WebSocket, stream: Duplex): Socket {
  let reason: string | null = null;
  let closed: ((reason: string) => void) | null = null;
  let isClosed = false;
  // The first frame can arrive with the handshake response, before a listener is attached.
  let earlyFrames: Buffer[] | null = [];
  let listener: ((bytes: Uint8Array) => void) | null = null;
  socket.on('message', (data: Buffer) => {
    if (listener === null) earlyFrames?.push(data);
    else listener(data);
  });
  let progressed: (() => void) | null = null;
  observeProgress(socket, stream, {
    now: () => performance.now(),
    onProgress: () => progressed?.(),
  });
  socket.on('error', (error) => {
    reason = error.message;
  });
  socket.on('close', (code, text) => {
    isClosed = true;
    closed?.(reason ?? (text.length > 0 ? text.toString('utf8') : `closed with code ${code}`));
  });
  return {
    send: (bytes) => {
      // A frame for a closing connection is dropped; `onClose` reports the closure.
      if (socket.readyState === WebSocket.OPEN) socket.send(bytes, { binary: true });
    },
    onMessage: (handler) => {
      listener = handler;
      for (const data of earlyFrames ?? []) handler(data);
      earlyFrames = null;
    },
    onProgress: (handler) => {
      progressed = handler;
    },
    onClose: (handler) => {
      closed = handler;
      if (isClosed) handler(reason ?? 'closed');
    },
    close: () => {
      socket.close(1000);
      const timer = setTimeout(() => socket.terminate(), closeTimeoutMs);
      socket.once('close', () => clearTimeout(timer));
    },
  };
}
