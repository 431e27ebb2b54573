import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { WebSocket, WebSocketServer } from 'ws';
import { AuthThrottle, limits } from '../../../base/index.ts';
import { checkPeerCertificate, checkPeerName, connectionOptions } from '../../../io/tls/index.ts';
import { createHello, type LinkEvents, Links, type PeerLink, type SecretProver } from '../index.ts';
import { createWebSocketLink } from './link.ts';
import type { PeerTls, PeerTransportOptions } from './options.ts';
import { createNonce, createProvers } from './proofs.ts';

/** The URL path of peer links. */
export const peerUrlPath = '/peer';

/** Peer links over WebSocket, on the node's single listening port. */
export class PeerTransport extends Links {
  readonly #options: PeerTransportOptions;
  /** Creates the handshake options for a new link. */
  readonly #handshakeOptions: () => ReturnType<typeof createHandshakeOptions>;
  readonly #authThrottle = new AuthThrottle();
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: limits.frameBytesMax,
  });

  constructor(options: PeerTransportOptions) {
    const { tls = null } = options;
    const proofs = createProvers(options.secret, options.oldSecret ?? '', options.clusterName);
    /** Addresses that just rejected the new secret. The next attempt there uses the old one. */
    const rejectedNewSecret = new Set<string>();
    super({
      ...options,
      dial: (address, expect, events) => {
        const socket = dialSocket(address, tls);
        if (socket === null) return null;
        const offered = rejectedNewSecret.delete(address) ? proofs.slice(1) : proofs;
        const down: LinkEvents['down'] = (_, reason, isExpected) => {
          const hasFallback = link.isProofRefused && offered.length > 1;
          if (hasFallback && rejectedNewSecret.size < limits.peerAddressesMax)
            rejectedNewSecret.add(address);
          events.down(link, reason, isExpected || hasFallback);
        };
        const link: PeerLink = createWebSocketLink(socket, null, {
          ...createHandshakeOptions(options, offered),
          dialled: true,
          // No delay is needed on outbound links, since the listening end cannot initiate attempts
          // to guess the secret.
          wrongProof: () => 0,
          expect,
          events: { ...events, down },
        });
        return link;
      },
    });
    this.#options = options;
    this.#handshakeOptions = () => createHandshakeOptions(options, proofs);
  }

  /**
   * Takes over a connection that requests an upgrade on `/peer`. Returns `null` if it did, or the
   * HTTP status with which the caller must reject the request.
   */
  handleUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): string | null {
    const from = request.socket.remoteAddress ?? 'somewhere';
    const events = this.inboundEvents(from);
    // Attempts with a wrong secret are throttled, but their address is never blocked, because a
    // real peer may share it.
    if (this.isFull) return '503 too many links to this node';
    if (!this.isRunning) {
      socket.destroy();
      return null;
    }
    const mutual = this.#options.tls?.mutual === true;
    const refusal = mutual ? checkPeerCertificate(socket) : null;
    if (refusal !== null) {
      this.linkLogger.down(null, refusal, from);
      return `403 ${refusal}`;
    }
    this.#server.handleUpgrade(request, socket, head, (webSocket) => {
      const link = createWebSocketLink(webSocket, socket, {
        ...this.#handshakeOptions(),
        wrongProof: () => this.#authThrottle.recordFailure(from, this.#options.clock.now()),
        dialled: false,
        expect: ({ address }) => (mutual ? checkPeerName(socket, address) : null),
        events,
      });
      this.accept(link);
    });
    return null;
  }
}

function createHandshakeOptions(options: PeerTransportOptions, proofs: readonly SecretProver[]) {
  const nonce = createNonce(proofs);
  return {
    clock: options.clock,
    hello: () => createHello(options, nonce),
    proofs,
    helloTimeoutMs: options.peerHelloTimeoutMs,
  };
}

/** Opens a WebSocket. Returns `null` if the address is not valid in a URL. */
function dialSocket(address: string, tls: PeerTls | null): WebSocket | null {
  try {
    return new WebSocket(`${tls === null ? 'ws' : 'wss'}://${address}${peerUrlPath}`, {
      ...connectionOptions(tls?.dialTexts() ?? null),
      perMessageDeflate: false,
      maxPayload: limits.frameBytesMax,
      followRedirects: false,
      // Masking protects proxies from browser scripts, and peer links involve neither. An all-zero
      // mask is valid and costs nothing.
      generateMask: () => {},
    });
  } catch {
    return null;
  }
}
