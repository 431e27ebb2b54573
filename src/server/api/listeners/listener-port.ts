import type { Server as HttpServer } from 'node:http';
import type { Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { assert, type InternalErrors, limits, unmapIpv4Address } from '../../../base/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { type OpenPort, PortBinder } from '../../../io/system/index.ts';
import type { ConnectionPurpose } from '../../../protocol/native/index.ts';
import type { ConnectionRejection } from '../http/index.ts';
import type { ConnectionUsage, OpenConnection } from '../rpc/index.ts';
import type { ConnectionLimiter } from './connection-limiter.ts';
import { DeadClientDetector } from './dead-clients.ts';
import { rejectSocket } from './http-server.ts';
import type { ConnectionCounts } from './metrics.ts';
import { certificateRequiredMessage, type ListenerTls } from './tls.ts';

/** A protocol that shares a port with HTTP/1. */
export type BinaryProtocol = {
  /** Returns whether a connection's first bytes belong to this protocol, or `null` if more are needed. */
  readonly detect: (first: Buffer) => boolean | null;
  /** Takes over the connection with the bytes that were already read, or rejects it. */
  readonly accept: (socket: Socket, first: Buffer, rejection: ConnectionRejection | null) => void;
  /** If true, a client may stay silent after connecting, for any length of time. */
  readonly allowsIdleAfterConnect: boolean;
  /** The ALPN protocols to offer with TLS, in order of preference. */
  readonly alpn?: readonly string[];
};

export type ListenerPortDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  /** If `null`, the port serves only HTTP/1. */
  readonly binaryProtocol: BinaryProtocol | null;
  readonly httpServer: HttpServer;
  /** Shared by all ports of a node. */
  readonly limiter: ConnectionLimiter;
  /** `null` for plain TCP. Otherwise the port accepts only TLS, unless that is optional. */
  readonly tls: ListenerTls | null;
  /** If true, a client whose required certificate cannot be verified gets no response. */
  readonly closesUnverified?: boolean;
  /**
   * Returns a connection's usage if a protocol handler owns it. The callback is `null` on the web
   * view's port.
   */
  readonly getConnectionUsage: ((socket: Socket) => ConnectionUsage | null) | null;
  /** Names the client of a connection that has no usage. */
  readonly getAccountName?: (socket: Socket) => string;
};

/**
 * Detects HTTP from the first byte. A legacy frame starts with its length as 4 big-endian bytes.
 * "GET " (0x47455420) would mean 1.1 GiB, far above the frame limit, so no valid frame starts with
 * a capital letter.
 */
export const isHttpStart = (first: number): boolean => first >= 0x41 && first <= 0x5a;
assert(
  limits.frameBytesMax < 0x41_00_00_00,
  'a frame length must not start with the byte of a capital letter',
);

/**
 * The first byte of a TLS handshake (RFC 8446, 5.1). No HTTP request or valid frame starts with it.
 */
const tlsHandshake = 0x16;

const tlsRequiredReason =
  'This node accepts only TLS: use https: or doozers:, or start the connecting node with --tls-cert or tls-authority';

const handshakeKey = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

/**
 * Returns the number of bytes actually sent. `bytesWritten` also includes queued bytes, but only
 * until the connection closes, so they are subtracted to keep the counter from decreasing.
 */
const getSentBytes = (socket: Socket): number => socket.bytesWritten - socket.writableLength;

/**
 * A TCP port that serves HTTP/1, including WebSocket upgrades, and at most one binary protocol. Every
 * accepted socket has an owner that closes it, and an error listener.
 */
export class ListenerPort {
  readonly #deps: ListenerPortDeps;
  #openPort: OpenPort | null = null;
  /** Performs the TLS handshakes. `#openPort` does the listening. */
  readonly #tlsServer: TlsServer | null;
  readonly #unsubscribeCertificates: () => void;
  /** The open sockets, each with the time at which it was accepted. */
  readonly #acceptedAtMsBySocket = new Map<Socket, number>();
  /** Sockets that need no graceful shutdown: their protocol is not known yet, or is plain HTTP. */
  readonly #unownedSockets = new Set<Socket>();
  /**
   * The raw sockets of pending TLS handshakes. They are keyed by endpoints, because Node does not
   * report which raw socket a TLS socket wraps.
   */
  readonly #handshakingSockets = new Map<string, Socket>();
  readonly #deadClientDetector: DeadClientDetector;
  #pastSocketsReceivedBytes = 0;
  #pastSocketsSentBytes = 0;

  constructor(deps: ListenerPortDeps) {
    this.#deps = deps;
    this.#deadClientDetector = new DeadClientDetector(deps);
    const { tls } = deps;
    const tlsServer = tls === null ? null : this.#createSecureServer(tls);
    this.#tlsServer = tlsServer;
    this.#unsubscribeCertificates =
      tls?.certificates.onChange(() =>
        tlsServer?.setSecureContext(tls.certificates.serverOptions()),
      ) ?? (() => {});
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT (see `listenOn`). */
  async listen(address: string, binder: PortBinder = new PortBinder()): Promise<void> {
    const { limiter, logger } = this.#deps;
    this.#openPort = await binder.open(address, {
      onConnection: (socket) => {
        if (!limiter.tryRegister(socket)) socket.destroy();
        else if (this.#tlsServer === null) this.#accept(socket);
        else this.#startHandshake(this.#tlsServer, socket);
      },
      onAcceptError: ({ message }) =>
        logger.error({ error: message }, 'cannot accept a connection'),
    });
    // This event starts Node's checks for request timeouts.
    this.#deps.httpServer.emit('listening');
  }

  /**
   * The resolved numeric address, with the assigned port if port 0 was requested. Still available
   * after `close`.
   */
  get address(): string {
    assert(this.#openPort !== null, 'the port must be listening before its address is read');
    return this.#openPort.address;
  }

  /** The number of connections that count towards the limit. */
  get connectionCount(): number {
    return this.#acceptedAtMsBySocket.size;
  }

  /** Returns the client connection statistics. The byte counts include closed connections. */
  stats(): ConnectionCounts {
    let [receivedBytes, sentBytes] = [this.#pastSocketsReceivedBytes, this.#pastSocketsSentBytes];
    for (const socket of this.#acceptedAtMsBySocket.keys()) {
      receivedBytes += socket.bytesRead;
      sentBytes += getSentBytes(socket);
    }
    const { rejectedCountByLimit } = this.#deps.limiter;
    return {
      connections: this.#acceptedAtMsBySocket.size,
      receivedBytes,
      sentBytes,
      refused: rejectedCountByLimit,
    };
  }

  /** Lists the open client connections for `doozer clients`. */
  *listOpenConnections(): Iterable<OpenConnection> {
    const { clock, getConnectionUsage } = this.#deps;
    const nowMs = clock.now();
    for (const [socket, sinceMs] of this.#acceptedAtMsBySocket) {
      if (socket.destroyed || socket.writableEnded) continue;
      const usage = getConnectionUsage?.(socket) ?? null;
      const { client = null, program = '', requestCount = 0 } = usage ?? {};
      const defaultProtocol =
        socket.bytesRead === 0 ? '' : getConnectionUsage === null ? 'web' : 'http';
      const report = {
        address: unmapIpv4Address(socket.remoteAddress ?? ''),
        port: socket.remotePort ?? 0,
        protocol: usage?.protocol ?? defaultProtocol,
        program,
        name: client?.author.name ?? this.#deps.getAccountName?.(socket) ?? '',
        openMs: Math.round(nowMs - sinceMs),
        requests: requestCount,
        waits: client?.waitCount ?? 0,
        unsentBytes: usage?.unsentBytes ?? socket.writableLength,
      };
      yield { report, client, destroy: () => void socket.destroy() };
    }
  }

  /**
   * Hands a peer connection over to the transport, which closes it. It no longer counts as a
   * client.
   */
  handOverPeerSocket(socket: Socket): void {
    this.#deps.limiter.markAsNonClient(socket);
    this.#untrack(socket);
  }

  /** Stops tracking a socket, and adds its byte counts to the totals. */
  #untrack(socket: Socket): void {
    this.#unownedSockets.delete(socket);
    if (!this.#acceptedAtMsBySocket.delete(socket)) return;
    this.#pastSocketsReceivedBytes += socket.bytesRead;
    this.#pastSocketsSentBytes += getSentBytes(socket);
  }

  /** Marks a connection as owned by a client protocol handler, which closes it. */
  markOwned(socket: Socket): void {
    this.#unownedSockets.delete(socket);
  }

  /** Admits the socket as a client connection and returns `null`, or returns the reason to reject it. */
  admitClient(
    socket: Socket,
    purpose: ConnectionPurpose | null = null,
  ): ConnectionRejection | null {
    const { limiter, logger, tls } = this.#deps;
    if (tls?.clientsCertified === true && !tls.certificates.admitsClient(socket)) {
      logger.debug(
        { from: socket.remoteAddress ?? null },
        'rejected a client without a certificate',
      );
      return { status: 403, reason: certificateRequiredMessage };
    }
    const reason = limiter.admitClient(socket, purpose);
    if (reason !== null) return { status: 503, reason };
    this.markOwned(socket);
    return null;
  }

  /** Stops accepting connections and destroys those that no handler owns. */
  stopAccepting(): void {
    this.#openPort?.close();
    this.#deps.httpServer.close();
    this.#unsubscribeCertificates();
    for (const socket of [...this.#unownedSockets, ...this.#handshakingSockets.values()])
      socket.destroy();
  }

  destroyAll(): void {
    for (const socket of this.#acceptedAtMsBySocket.keys()) socket.destroy();
  }

  #createSecureServer({ certificates, clientsCertified }: ListenerTls): TlsServer {
    const alpn = this.#deps.binaryProtocol?.alpn;
    const options = { ...certificates.serverOptions(), ...(alpn && { ALPNProtocols: [...alpn] }) };
    const secure = createTlsServer(options, (socket) => {
      this.#handshakingSockets.delete(handshakeKey(socket));
      const isUnverified = clientsCertified && certificates.reportIfUnverified(socket);
      if (isUnverified && this.#deps.closesUnverified) socket.destroy();
      else this.#accept(socket);
    });
    secure.on('tlsClientError', (error, socket) => {
      const from = socket.remoteAddress ?? null;
      this.#deps.logger.debug({ from, reason: error.message }, 'TLS handshake failed');
      socket.destroy();
    });
    return secure;
  }

  /**
   * Checks the first byte before the handshake, so that a client without TLS fails immediately,
   * with an explanation if it uses HTTP.
   */
  #startHandshake(secure: TlsServer, raw: Socket): void {
    const key = handshakeKey(raw);
    this.#unownedSockets.add(raw);
    const isOptional = this.#deps.tls?.isOptional === true;
    const timeout = this.#deps.clock.after(limits.tlsHandshakeMs, () => {
      if (!isOptional) return void raw.destroy();
      // A TLS client speaks at once, but a legacy client may stay silent.
      raw.removeAllListeners('data');
      this.#accept(raw);
    });
    raw.on('error', () => raw.destroy());
    raw.once('close', () => {
      timeout.cancel();
      this.#unownedSockets.delete(raw);
      this.#handshakingSockets.delete(key);
    });
    raw.once('data', (first: Buffer) => {
      timeout.cancel();
      if (first[0] !== tlsHandshake) {
        if (isOptional) return this.#accept(raw, first);
        const from = raw.remoteAddress ?? null;
        this.#deps.logger.debug({ from }, 'rejected a client without TLS');
        if (isHttpStart(first[0] ?? 0))
          rejectSocket(raw, `400 ${tlsRequiredReason}`, `${tlsRequiredReason}\n`);
        else raw.destroy();
        return;
      }
      this.#unownedSockets.delete(raw);
      this.#handshakingSockets.set(key, raw);
      raw.pause();
      raw.unshift(first);
      // The TLS server has its own handshake timeout.
      secure.emit('connection', raw);
    });
  }

  /** @param received  the first bytes, if the caller has already read them. */
  #accept(socket: Socket, received: Buffer | null = null): void {
    const { binaryProtocol, clock, limiter } = this.#deps;
    this.#acceptedAtMsBySocket.set(socket, clock.now());
    this.#unownedSockets.add(socket);
    this.#deadClientDetector.watch(socket);
    const full = limiter.exceededLimit(socket);
    const onSilence = (): void => {
      if (full !== null) limiter.recordRejectionAndRaiseAlarm(socket, full);
      socket.destroy();
    };
    const silenceMs = full === null ? limits.httpIdleTimeoutMs : limits.requestTimeoutMs;
    const isLimited = full !== null || binaryProtocol?.allowsIdleAfterConnect === false;
    const timeout = isLimited ? clock.after(silenceMs, onSilence) : null;
    socket.on('error', (error) => {
      this.#deps.logger.debug({ error: error.message }, 'connection failed');
    });
    socket.once('close', () => {
      timeout?.cancel();
      this.#untrack(socket);
    });
    const onFirstBytes = (first: Buffer): void => {
      const isBinary = binaryProtocol === null ? false : binaryProtocol.detect(first);
      if (isBinary === null) {
        socket.once('data', (more: Buffer) => onFirstBytes(Buffer.concat([first, more])));
        return;
      }
      timeout?.cancel();
      const admit = () => this.#routeByProtocol(socket, first, isBinary ? binaryProtocol : null);
      this.#deps.errors.runCatching(
        'connection',
        'first bytes',
        admit,
        () => void socket.destroy(),
      );
    };
    if (received === null) socket.once('data', onFirstBytes);
    else onFirstBytes(received);
  }

  #routeByProtocol(socket: Socket, first: Buffer, binary: BinaryProtocol | null): void {
    if (this.#tlsServer === null && first[0] === tlsHandshake) {
      const from = socket.remoteAddress ?? null;
      this.#deps.logger.debug({ from }, 'rejected a TLS client because --tls-cert is not set');
    }
    if (binary !== null) {
      this.markOwned(socket);
      binary.accept(socket, first, this.admitClient(socket));
      return;
    }
    // Pause first, or the unshifted bytes would flow before the HTTP server listens for them.
    socket.pause();
    socket.unshift(first);
    this.#deps.httpServer.emit('connection', socket);
    socket.resume();
  }
}
