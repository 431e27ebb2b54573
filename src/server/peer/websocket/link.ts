import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { observeProgress } from '../../../base/index.ts';
import { handshakeReason, systemReason } from '../../../io/tls/index.ts';
import { PeerLink, type PeerLinkParts } from '../index.ts';

/**
 * A link over a WebSocket, whose events it takes over.
 *
 * @param accepted  the connection under a WebSocket that the peer opened; `null` if this node dials.
 */
export function linkOver(
  socket: WebSocket,
  accepted: Duplex | null,
  parts: Omit<PeerLinkParts, 'wire'>,
): PeerLink {
  const link = new PeerLink({
    ...parts,
    wire: {
      get isOpen() {
        return socket.readyState === socket.OPEN;
      },
      get unsentBytes() {
        return socket.bufferedAmount;
      },
      // In one write.
      send: (bytes) => socket.send(bytes, { binary: true, compress: false, fin: true }),
      ping: () => socket.ping(),
      close: (code, reason) => socket.close(code, cut(reason)),
      cut: () => socket.terminate(),
    },
  });
  socket.binaryType = 'nodebuffer';
  socket.on('message', (data, isBinary) => {
    const isBytes = isBinary && Buffer.isBuffer(data);
    // A plain view: no Buffer, whose slices share what they should not, enters the modules below.
    link.received(isBytes ? new Uint8Array(data.buffer, data.byteOffset, data.length) : null);
  });
  socket.on('ping', () => link.sign());
  socket.on('pong', () => link.sign());
  socket.on('error', (error: NodeJS.ErrnoException) => {
    // A host with several addresses fails with one error for each.
    const isUnreachable = error.syscall === 'connect' || error instanceof AggregateError;
    link.failed(handshakeReason(error) ?? systemReason(error), isUnreachable);
  });
  socket.on('unexpected-response', (_request, { statusCode, statusMessage }) => {
    link.end(`refused: ${statusCode} ${statusMessage}`);
  });
  socket.on('close', (code, reason) => link.closed(code, reason.toString()));
  const observe = (stream: Duplex): void =>
    observeProgress(socket, stream, {
      now: () => parts.clock.now(),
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

/** At most 123 bytes of text: what a close frame holds. */
function cut(reason: string): string {
  let text = reason;
  while (Buffer.byteLength(text) > 123) text = text.slice(0, -1);
  return text;
}
