import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { observeProgress } from '../../../base/index.ts';
import { handshakeReason, systemReason } from '../../../io/tls/index.ts';
import { PeerLink, type PeerLinkDeps } from '../index.ts';

/**
 * Creates a link over a WebSocket and subscribes to the socket's events.
 *
 * @param accepted the underlying connection if the peer opened the WebSocket; `null` if this node
 * dials.
 */
export function createWebSocketLink(
  socket: WebSocket,
  accepted: Duplex | null,
  deps: Omit<PeerLinkDeps, 'wire'>,
): PeerLink {
  const link = new PeerLink({
    ...deps,
    wire: {
      get isOpen() {
        return socket.readyState === socket.OPEN;
      },
      get unsentBytes() {
        return socket.bufferedAmount;
      },
      // Send each frame as one unfragmented write.
      send: (bytes) => socket.send(bytes, { binary: true, compress: false, fin: true }),
      ping: () => socket.ping(),
      close: (code, reason) => socket.close(code, truncateReason(reason)),
      cut: () => socket.terminate(),
    },
  });
  socket.binaryType = 'nodebuffer';
  socket.on('message', (data, isBinary) => {
    const isBytes = isBinary && Buffer.isBuffer(data);
    // Pass a plain Uint8Array, because `Buffer.slice` shares memory where callers expect a copy.
    link.received(isBytes ? new Uint8Array(data.buffer, data.byteOffset, data.length) : null);
  });
  socket.on('ping', () => link.onHeartbeat());
  socket.on('pong', () => link.onHeartbeat());
  socket.on('error', (error: NodeJS.ErrnoException) => {
    // A host with several addresses fails with an AggregateError that has one error per address.
    const isUnreachable = error.syscall === 'connect' || error instanceof AggregateError;
    link.failed(handshakeReason(error) ?? systemReason(error), isUnreachable);
  });
  socket.on('unexpected-response', (_request, { statusCode, statusMessage }) => {
    link.end(`refused: ${statusCode} ${statusMessage}`);
  });
  socket.on('close', (code, reason) => link.closed(code, reason.toString()));
  const observe = (stream: Duplex): void =>
    observeProgress(socket, stream, {
      now: () => deps.clock.now(),
      progress: (direction) => link.progressed(direction),
    });
  if (accepted !== null) observe(accepted);
  socket.once('upgrade', (response) => {
    socket.once('open', () => {
      observe(response.socket);
      link.opened();
    });
  });
  return link;
}

/** Truncates the reason to 123 bytes, the limit of a close frame. */
function truncateReason(reason: string): string {
  let text = reason;
  while (Buffer.byteLength(text) > 123) text = text.slice(0, -1);
  return text;
}
