import { createHmac, randomBytes, scryptSync, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { WebSocket, WebSocketServer } from 'ws';
import {
  AuthThrottle,
  ClusterError,
  evictOldest,
  limits,
  type NodeId,
  noBytes,
  observeProgress,
} from '../../../base/index.ts';
import {
  checkPeerCertificate,
  checkPeerName,
  connectionOptions,
  type DialRoute,
  describeHandshakeError,
  describeSystemError,
} from '../../../io/tls/index.ts';
import { proofBytes } from '../../../protocol/index.ts';
import type { Hellos } from '../index.ts';
import {
  createHello,
  type LinkEvents,
  Links,
  PeerLink,
  type PeerLinkDeps,
  type SecretProver,
} from '../index.ts';
import type { PeerTls, PeerTransportOptions } from './options.ts';
import { sendBinary } from './send.ts';

/** The URL path of peer links. */
export const peerUrlPath = '/peer';
/** A node that rejects a link because it is loading its data sends its id in this header. */
export const loadingHeader = 'doozer-loading';
/** Covers the delay between two attempts to connect, and the pauses of a busy process. */
const loadingValidMs = 5 * limits.peerRedialMsMax;

/** Peer links over WebSocket, on the node's single listening port. */
export class PeerTransport extends Links {
  readonly #options: PeerTransportOptions;
  /** Creates the handshake options for a new link. */
  readonly #handshakeOptions: () => ReturnType<typeof createHandshakeOptions>;
  /** When each node last reported that it is loading. */
  readonly #lastLoadingReportAtMsById: Map<string, number>;
  readonly #authThrottle = new AuthThrottle();
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: limits.nodeFrameBytesMax,
  });

  constructor(options: PeerTransportOptions) {
    const { tls = null } = options;
    const proofs = createProvers(options.secret, options.oldSecret ?? '', options.clusterName);
    /** The secrets for the next attempt at an address that has just rejected one: the old one, or none. */
    const fallbackByAddress = new Map<string, readonly SecretProver[]>();
    const loadingAtMsById = new Map<string, number>();
    /** Addresses whose first route has just failed. */
    const failedFirstRoute = new Set<string>();
    const defaultRoute = { getTls: tls?.getDialCertificates ?? null, headers: {} };
    super({
      ...options,
      dial: (address, checkHello, events) => {
        const pause = options.explainPause?.() ?? null;
        if (pause !== null) return pause;
        const [first = defaultRoute, second] = options.listRoutes?.(address) ?? [];
        const route = (failedFirstRoute.delete(address) && second) || first;
        if (second && route === first) {
          evictOldest(failedFirstRoute, limits.peerAddressesMax);
          failedFirstRoute.add(address);
        }
        const socket = dialSocket(address, route, tls);
        if (typeof socket === 'string') return socket;
        socket.once('open', () => failedFirstRoute.delete(address));
        socket.once('unexpected-response', (_request, { headers }) => {
          const id = headers[loadingHeader];
          evictOldest(loadingAtMsById, limits.peerAddressesMax);
          if (typeof id === 'string') loadingAtMsById.set(id, options.clock.now());
        });
        // The secret may have stopped being optional since the last attempt.
        if (fallbackByAddress.get(address)?.length === 0 && !options.acceptsAnonymous?.())
          fallbackByAddress.delete(address);
        const offered = fallbackByAddress.get(address) ?? proofs;
        if (!failedFirstRoute.has(address)) fallbackByAddress.delete(address);
        else socket.once('open', () => fallbackByAddress.delete(address));
        const onDown: LinkEvents['onDown'] = (_, reason, isExpected) => {
          const { hasPeerNoSecret, wasOwnProofRefused } = link;
          const remaining = hasPeerNoSecret ? [] : offered.slice(1);
          const hasFallback =
            (hasPeerNoSecret || wasOwnProofRefused) &&
            (remaining.length > 0 || options.acceptsAnonymous?.() === true);
          if (hasFallback) {
            evictOldest(fallbackByAddress, limits.peerAddressesMax);
            fallbackByAddress.set(address, remaining);
          }
          const hasOtherSecret = wasOwnProofRefused && remaining.length === 0;
          events.onDown(link, reason, isExpected || (hasFallback && !hasOtherSecret));
        };
        const link: PeerLink = createWebSocketLink(socket, null, {
          ...createHandshakeOptions(options, offered),
          isOutbound: true,
          isPlaintextFallback: options.acceptsPlaintext === true && route.getTls === null,
          // No delay is needed on outbound links, since the listening end cannot initiate attempts
          // to guess the secret.
          onWrongProof: () => 0,
          checkHello,
          events: { ...events, onDown },
        });
        return link;
      },
    });
    this.#options = options;
    this.#lastLoadingReportAtMsById = loadingAtMsById;
    this.#handshakeOptions = () => createHandshakeOptions(options, proofs);
  }

  listInsecurePeers(): string[] {
    const { secret } = this.#options;
    return this.listPeersWhere(
      (link) => link.isPlaintextFallback || (secret !== '' && link.peer?.nonce.length === 0),
    ).map(({ address }) => address);
  }

  isLoading(peer: NodeId): boolean {
    return (
      this.#options.clock.now() - (this.#lastLoadingReportAtMsById.get(peer) ?? -Infinity) <
      loadingValidMs
    );
  }

  /**
   * Takes over a connection that requests an upgrade on `/peer`. Returns `null` if it did, or the
   * HTTP status with which the caller must reject the request.
   */
  handleUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): string | null {
    const from = request.socket.remoteAddress ?? 'somewhere';
    const events = this.createInboundEvents(from);
    // Attempts with a wrong secret are throttled, but their address is never blocked, because a
    // real peer may share it.
    if (this.isAtInboundLinkLimit) return '503 too many links to this node';
    if (!this.isRunning) {
      socket.destroy();
      return null;
    }
    const { acceptsAnonymous, acceptsPlaintext = false, tls } = this.#options;
    const isPlaintextFallback = acceptsPlaintext && !(socket instanceof TLSSocket);
    const mutual = tls?.isMutual === true && !isPlaintextFallback;
    const refusal = mutual ? checkPeerCertificate(socket, tls) : null;
    if (refusal !== null) {
      this.linkLogger.logDown(null, refusal, from);
      return `403 ${refusal}`;
    }
    this.#server.handleUpgrade(request, socket, head, (webSocket) => {
      const link = createWebSocketLink(webSocket, socket, {
        ...this.#handshakeOptions(),
        onWrongProof: () => this.#authThrottle.recordFailure(from, this.#options.clock.now()),
        isOutbound: false,
        isPlaintextFallback,
        acceptsAnonymous: acceptsAnonymous?.() === true,
        checkHello: ({ address }) =>
          mutual && !tls.acceptsClientOnlyPeers ? checkPeerName(socket, address) : null,
        events,
      });
      this.accept(link);
    });
    return null;
  }
}

function createHandshakeOptions(options: PeerTransportOptions, provers: readonly SecretProver[]) {
  const nonce = createNonce(provers);
  return {
    clock: options.clock,
    createHello: () => createHello(options, nonce),
    provers,
    helloTimeoutMs:
      (options.peerHelloTimeoutMs ?? limits.peerHelloTimeoutMs) +
      (options.getLookupAllowanceMs?.() ?? 0),
  };
}

/** Opens a WebSocket. Returns the reason if the address or a TLS file is unusable. */
function dialSocket(
  address: string,
  { getTls, headers }: DialRoute,
  tls: PeerTls | null,
): WebSocket | string {
  const url = `${getTls === null ? 'ws' : 'wss'}://${address}${peerUrlPath}`;
  try {
    return new WebSocket(url, {
      ...connectionOptions(getTls?.() ?? null, tls?.checkAdmission),
      headers,
      perMessageDeflate: false,
      maxPayload: limits.nodeFrameBytesMax,
      followRedirects: false,
      // Masking protects proxies from browser scripts, and peer links involve neither. An all-zero
      // mask is valid and costs nothing.
      generateMask: () => {},
    });
  } catch (error) {
    return error instanceof ClusterError ? error.message : `"${address}" is not a valid address`;
  }
}

/**
 * Creates a link over a WebSocket and subscribes to the socket's events.
 *
 * @param accepted the underlying connection if the peer opened the WebSocket; `null` if this node
 * dials.
 */
function createWebSocketLink(
  socket: WebSocket,
  accepted: Duplex | null,
  deps: Omit<PeerLinkDeps, 'wire'>,
): PeerLink {
  let connection = accepted;
  const link = new PeerLink({
    ...deps,
    wire: {
      get isOpen() {
        return socket.readyState === socket.OPEN;
      },
      get unsentBytes() {
        return socket.bufferedAmount;
      },
      send: (bytes) => sendBinary(socket, connection, accepted === null, bytes),
      ping: () => socket.ping(),
      close: (code, reason) => socket.close(code, truncateReason(reason)),
      destroy: () => socket.terminate(),
    },
  });
  socket.binaryType = 'nodebuffer';
  socket.on('message', (data, isBinary) => {
    const isBytes = isBinary && Buffer.isBuffer(data);
    // Pass a plain Uint8Array, because `Buffer.slice` shares memory where callers expect a copy.
    link.onMessage(isBytes ? new Uint8Array(data.buffer, data.byteOffset, data.length) : null);
  });
  socket.on('ping', () => link.onHeartbeat());
  socket.on('pong', () => link.onHeartbeat());
  socket.on('error', (error: NodeJS.ErrnoException) => {
    // A host with several addresses fails with an AggregateError that has one error per address.
    const isUnreachable = error.syscall === 'connect' || error instanceof AggregateError;
    link.recordFailure(describeHandshakeError(error) ?? describeSystemError(error), isUnreachable);
  });
  socket.on('unexpected-response', (_request, { statusCode, statusMessage }) => {
    link.terminate(`refused: ${statusCode} ${statusMessage}`);
  });
  socket.on('close', (code, reason) => link.onClose(code, reason.toString()));
  const observe = (stream: Duplex): void =>
    observeProgress(socket, stream, {
      now: () => deps.clock.now(),
      onProgress: (direction) => link.onProgress(direction),
    });
  if (accepted !== null) observe(accepted);
  socket.once('upgrade', (response) => {
    socket.once('open', () => {
      connection = response.socket;
      observe(connection);
      link.onOpen();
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

/**
 * The scrypt cost of each guess for an attacker who recorded a proof. It takes about 50 ms, once
 * per node instance.
 */
const scryptCost = 2 ** 14;

/**
 * Derives the HMAC key from the secret, or returns `null` without a secret. The same secret gives a
 * different key in each cluster.
 */
function deriveProofKey(secret: string, clusterName: string): Uint8Array | null {
  if (secret === '') return null;
  return scryptSync(secret, `doozer peer\n${clusterName}`, proofBytes, { N: scryptCost });
}

/** Creates a nonce for one link. It is empty if there is no secret. */
const createNonce = (proofs: readonly SecretProver[]): Uint8Array =>
  proofs.length === 0 ? noBytes : new Uint8Array(randomBytes(proofBytes));

/** Creates the provers for the current and the old secret, skipping an empty one. */
function createProvers(
  secret: string,
  oldSecret: string,
  clusterName: string,
): readonly SecretProver[] {
  const secrets = [...new Set([secret, oldSecret])];
  return secrets.flatMap((candidate, i) => {
    const key = deriveProofKey(candidate, clusterName);
    return key === null ? [] : [createProver(key, i > 0)];
  });
}

const createProver = (key: Uint8Array, isOldSecret: boolean): SecretProver => ({
  isOldSecret,
  createProof: (by, hellos) => computeProof(key, by, hellos),
  areProofsEqual: (a, b) => a.length === b.length && timingSafeEqual(a, b),
});

/**
 * Computes one end's proof that it knows the secret. The HMAC covers both hellos, including nonces
 * and versions, and the sender's role. So a hello cannot be modified in transit, and a proof cannot
 * be replayed on another link or reflected.
 */
function computeProof(key: Uint8Array, by: keyof Hellos, hellos: Hellos): Uint8Array {
  const lengths = `${by} ${hellos.dialler.length} ${hellos.listener.length}\n`;
  const hmac = createHmac('sha256', key).update(lengths);
  return new Uint8Array(hmac.update(hellos.dialler).update(hellos.listener).digest());
}
