import type { Server as HttpServer } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { assert, type InternalErrors, limits, plainAddress } from '../../../base/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { addressOf, listenOn } from '../../../io/system/index.ts';
import { isCertified } from '../../../io/tls/index.ts';
import type { OpenConnection, Use } from '../rpc/index.ts';
import { refuseDoozer } from './clients.ts';
import { refuse } from './http.ts';
import type { ConnectionCounts } from './metrics.ts';
import type { Places } from './places.ts';
import { certificateWanted, type ListenerTls } from './tls.ts';

export type PortParts = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  /**
   * Takes over a legacy connection, with the bytes that were already read. If `null`, the port
   * serves only HTTP.
   */
  readonly doozer: ((socket: Socket, first: Buffer) => void) | null;
  readonly http: HttpServer;
  /** Shared by all ports of a node. */
  readonly places: Places;
  /** `null` for plain TCP. Otherwise the port accepts only TLS. */
  readonly tls: ListenerTls | null;
  /**
   * Returns a connection's usage if a protocol handler owns it. The callback is `null` on the web
   * view's port.
   */
  readonly use: ((socket: Socket) => Use | null) | null;
};

/**
 * Detects HTTP from the first byte. A legacy frame starts with its length as 4 big-endian bytes.
 * "GET " (0x47455420) would mean 1.1 GiB, far above the frame limit, so no valid frame starts with
 * a capital letter.
 */
const speaksHttp = (first: number): boolean => first >= 0x41 && first <= 0x5a;
assert(limits.frameBytesMax < 0x41_00_00_00, 'a frame length never starts with a letter');

/**
 * The first byte of a TLS handshake (RFC 8446, 5.1). No HTTP request or valid frame starts with it.
 */
const tlsHandshake = 0x16;

const tlsOnly =
  '400 This node accepts only TLS: use https: or doozers:, or start the connecting node with -tlscert';

const endsOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

/**
 * `bytesWritten` includes queued bytes until the connection closes. They are subtracted, because a
 * counter must never decrease.
 */
const sentOver = (socket: Socket): number => socket.bytesWritten - socket.writableLength;

/**
 * A TCP port that serves legacy clients, native clients, peers and browsers. Every accepted socket
 * has an owner that closes it, and an error listener.
 */
export class Port {
  readonly #parts: PortParts;
  readonly #server: Server;
  /** Performs the TLS handshakes. `#server` does the listening. */
  readonly #secure: TlsServer | null;
  readonly #forget: () => void;
  /** The open sockets, each with the time at which it was accepted. */
  readonly #sockets = new Map<Socket, number>();
  /** Sockets that need no graceful shutdown: their protocol is not known yet, or is plain HTTP. */
  readonly #passing = new Set<Socket>();
  /**
   * The raw sockets of pending TLS handshakes. They are keyed by endpoints, because Node does not
   * report which raw socket a TLS socket wraps.
   */
  readonly #handshakes = new Map<string, Socket>();
  #address = '';
  #receivedBytes = 0;
  #sentBytes = 0;

  constructor(parts: PortParts) {
    this.#parts = parts;
    const { tls } = parts;
    const secure = tls === null ? null : this.#secured(tls);
    this.#secure = secure;
    this.#forget =
      tls?.certificates.onChange(() =>
        secure?.setSecureContext(tls.certificates.serverOptions()),
      ) ?? (() => {});
    this.#server = createServer({ noDelay: true }, (socket) => {
      if (!parts.places.enter(socket)) socket.destroy();
      else if (secure === null) this.#greet(socket);
      else this.#unwrap(secure, socket);
    });
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT (see `listenOn`). */
  async listen(address: string): Promise<void> {
    await listenOn(this.#server, address);
    this.#server.on('error', ({ message }) => {
      this.#parts.logger.error({ error: message }, 'cannot accept a connection');
    });
    this.#address = addressOf(this.#server);
    // This event starts Node's checks for request timeouts.
    this.#parts.http.emit('listening');
  }

  /**
   * The resolved numeric address, with the assigned port if port 0 was requested. Still available
   * after `close`.
   */
  get address(): string {
    assert(this.#address !== '', 'the port must be listening before its address is read');
    return this.#address;
  }

  /** The number of connections that count towards the limit. */
  get connections(): number {
    return this.#sockets.size;
  }

  /** Returns the client connection statistics. The byte counts include closed connections. */
  figures(): ConnectionCounts {
    let [receivedBytes, sentBytes] = [this.#receivedBytes, this.#sentBytes];
    for (const socket of this.#sockets.keys()) {
      receivedBytes += socket.bytesRead;
      sentBytes += sentOver(socket);
    }
    const { refused } = this.#parts.places;
    return { connections: this.#sockets.size, receivedBytes, sentBytes, refused };
  }

  /** Lists the open client connections for `doozer clients`. */
  *open(): Iterable<OpenConnection> {
    const { clock, use } = this.#parts;
    const nowMs = clock.now();
    for (const [socket, sinceMs] of this.#sockets) {
      if (socket.destroyed || socket.writableEnded) continue;
      const known = use?.(socket) ?? null;
      const { client = null, program = '', requests = 0 } = known ?? {};
      const spoken = socket.bytesRead === 0 ? '' : use === null ? 'web' : 'http';
      const report = {
        address: plainAddress(socket.remoteAddress ?? ''),
        port: socket.remotePort ?? 0,
        protocol: known?.protocol ?? spoken,
        program,
        name: client?.author.name ?? '',
        openMs: Math.round(nowMs - sinceMs),
        requests,
        waits: client?.waits ?? 0,
        unsentBytes: known?.unsentBytes ?? socket.writableLength,
      };
      yield { report, client, cut: () => void socket.destroy() };
    }
  }

  /**
   * Hands a peer connection over to the transport, which closes it. It no longer counts as a
   * client.
   */
  release(socket: Socket): void {
    this.#parts.places.release(socket);
    this.#forgetSocket(socket);
  }

  /** Stops tracking a socket, and adds its byte counts to the totals. */
  #forgetSocket(socket: Socket): void {
    this.#passing.delete(socket);
    if (!this.#sockets.delete(socket)) return;
    this.#receivedBytes += socket.bytesRead;
    this.#sentBytes += sentOver(socket);
  }

  /** Marks a connection as owned by a client protocol handler, which closes it. */
  settle(socket: Socket): void {
    this.#passing.delete(socket);
  }

  /** Stops accepting connections and destroys those that no handler owns. */
  close(): void {
    if (this.#server.listening) this.#server.close();
    this.#parts.http.close();
    this.#forget();
    for (const socket of [...this.#passing, ...this.#handshakes.values()]) socket.destroy();
  }

  destroyAll(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  #secured({ certificates }: ListenerTls): TlsServer {
    const secure = createTlsServer(certificates.serverOptions(), (socket) => {
      this.#handshakes.delete(endsOf(socket));
      this.#greet(socket);
    });
    secure.on('tlsClientError', (error, socket) => {
      const from = socket.remoteAddress ?? null;
      this.#parts.logger.debug({ from, reason: error.message }, 'TLS handshake failed');
      socket.destroy();
    });
    return secure;
  }

  /**
   * Checks the first byte before the handshake, so that a client without TLS fails immediately,
   * with an explanation if it uses HTTP.
   */
  #unwrap(secure: TlsServer, raw: Socket): void {
    const ends = endsOf(raw);
    this.#passing.add(raw);
    const patience = this.#parts.clock.after(limits.tlsHandshakeMs, () => raw.destroy());
    raw.on('error', () => raw.destroy());
    raw.once('close', () => {
      patience.cancel();
      this.#passing.delete(raw);
      this.#handshakes.delete(ends);
    });
    raw.once('data', (first: Buffer) => {
      patience.cancel();
      if (first[0] !== tlsHandshake) {
        const from = raw.remoteAddress ?? null;
        this.#parts.logger.debug({ from }, 'rejected a client without TLS');
        if (speaksHttp(first[0] ?? 0)) refuse(raw, tlsOnly);
        else raw.destroy();
        return;
      }
      this.#passing.delete(raw);
      this.#handshakes.set(ends, raw);
      raw.pause();
      raw.unshift(first);
      // The TLS server has its own handshake timeout.
      secure.emit('connection', raw);
    });
  }

  #greet(socket: Socket): void {
    const { clock, places } = this.#parts;
    this.#sockets.set(socket, clock.now());
    this.#passing.add(socket);
    // A client may stay idle for days, so TCP keep-alive detects dead machines.
    socket.setKeepAlive(true, limits.keepAliveMs);
    // Legacy clients may stay idle indefinitely, so only connections in the reserve have a timeout.
    const full = places.fullFor(socket);
    const patience =
      full &&
      clock.after(limits.requestTimeoutMs, () => {
        places.refuse(socket, full);
        socket.destroy();
      });
    socket.on('error', (error) => {
      this.#parts.logger.debug({ error: error.message }, 'connection failed');
    });
    socket.once('close', () => {
      patience?.cancel();
      this.#forgetSocket(socket);
    });
    socket.once('data', (first: Buffer) => {
      patience?.cancel();
      const admit = () => this.#admit(socket, first);
      this.#parts.errors.guard('connection', 'first bytes', admit, () => void socket.destroy());
    });
  }

  #admit(socket: Socket, first: Buffer): void {
    const { doozer } = this.#parts;
    if (doozer !== null && !speaksHttp(first[0] ?? 0)) {
      this.settle(socket);
      const uncertified = this.#parts.tls?.clientsCertified === true && !isCertified(socket);
      if (uncertified) {
        const from = socket.remoteAddress ?? null;
        this.#parts.logger.debug({ from }, 'rejected a client without a certificate');
      } else if (this.#secure === null && first[0] === tlsHandshake) {
        const from = socket.remoteAddress ?? null;
        this.#parts.logger.debug({ from }, 'rejected a TLS client because -tlscert is not set');
      }
      const refusal = uncertified ? certificateWanted : this.#parts.places.refusal(socket);
      if (refusal === null) doozer(socket, first);
      else refuseDoozer(socket, first, refusal);
      return;
    }
    // Pause first, or the unshifted bytes would flow before the HTTP server listens for them.
    socket.pause();
    socket.unshift(first);
    this.#parts.http.emit('connection', socket);
    socket.resume();
  }
}
