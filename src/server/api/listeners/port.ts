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
  /** Takes a connection that speaks doozer, with the bytes that told; `null`: everybody speaks HTTP here. */
  readonly doozer: ((socket: Socket, first: Buffer) => void) | null;
  readonly http: HttpServer;
  /** Shared by all ports of a node. */
  readonly places: Places;
  /** `null`: plain TCP. Else nothing but TLS. */
  readonly tls: ListenerTls | null;
  /** What whoever serves a connection knows of it, if anybody does; `null`: here is the web view. */
  readonly use: ((socket: Socket) => Use | null) | null;
};

/**
 * The first byte tells. A doozer frame begins with its length, 4 bytes, big-endian: "GET " read
 * as one (0x47455420) would announce 1.1 GiB, far beyond any frame, and so would every word that
 * begins with a capital letter. No frame that we take begins with one.
 */
const speaksHttp = (first: number): boolean => first >= 0x41 && first <= 0x5a;
assert(limits.frameBytesMax < 0x41_00_00_00, 'the length of a frame never begins with a letter');

/** The first byte of a TLS handshake (RFC 8446, 5.1). Neither a letter nor a frame that we take begins so. */
const tlsHandshake = 0x16;

const tlsOnly = '400 This node speaks TLS only, use https: or doozers:, or for a node -tlscert';

const endsOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

/** `bytesWritten` also counts what waits to be sent, until the connection is closed: a counter must not fall. */
const sentOver = (socket: Socket): number => socket.bytesWritten - socket.writableLength;

/** A TCP port, for 2011's doozer clients, ours, peers and browsers. Whatever connects is somebody's to close, and heard when it fails. */
export class Port {
  readonly #parts: PortParts;
  readonly #server: Server;
  /** Does the handshakes; the other server listens. */
  readonly #secure: TlsServer | null;
  readonly #forget: () => void;
  /** With the time at which each came. */
  readonly #sockets = new Map<Socket, number>();
  /** Those of them that have not said what they speak, or speak plain HTTP: nobody's to say good-bye to. */
  readonly #passing = new Set<Socket>();
  /** What TLS handshakes run over that are not done, by both ends: Node does not tell which of them became which connection. */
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

  /** @throws ERR_ADDRESS_IN_USE, ERR_BAD_ARGUMENT; see `listenOn`. */
  async listen(address: string): Promise<void> {
    await listenOn(this.#server, address);
    this.#server.on('error', ({ message }) => {
      this.#parts.logger.error({ error: message }, 'a connection could not be taken');
    });
    this.#address = addressOf(this.#server);
    // From here on Node looks after requests that do not end.
    this.#parts.http.emit('listening');
  }

  /** Resolved and numeric, with the port that was given for port 0. Stays after `close`. */
  get address(): string {
    assert(this.#address !== '', 'a port has an address once it listens');
    return this.#address;
  }

  /** Connections that count against the bound. */
  get connections(): number {
    return this.#sockets.size;
  }

  /** Clients' connections and what went over them, those that are gone too. */
  figures(): ConnectionCounts {
    let [receivedBytes, sentBytes] = [this.#receivedBytes, this.#sentBytes];
    for (const socket of this.#sockets.keys()) {
      receivedBytes += socket.bytesRead;
      sentBytes += sentOver(socket);
    }
    const { refused } = this.#parts.places;
    return { connections: this.#sockets.size, receivedBytes, sentBytes, refused };
  }

  /** Clients' connections, for operators who look. */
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

  /** This connection is a peer's: it takes no client's place, and is the transport's to close. */
  release(socket: Socket): void {
    this.#parts.places.release(socket);
    this.#forgetSocket(socket);
  }

  /** What went over it stays counted. */
  #forgetSocket(socket: Socket): void {
    this.#passing.delete(socket);
    if (!this.#sockets.delete(socket)) return;
    this.#receivedBytes += socket.bytesRead;
    this.#sentBytes += sentOver(socket);
  }

  /** This connection is a client's now, and whoever serves it closes it. */
  settle(socket: Socket): void {
    this.#passing.delete(socket);
  }

  /** Takes no more connections, and cuts those that nobody serves. */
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

  /** Sees who comes without TLS, so that they are told, as far as they can be, and do not wait. */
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
        this.#parts.logger.debug({ from }, 'a client without TLS was turned away');
        if (speaksHttp(first[0] ?? 0)) refuse(raw, tlsOnly);
        else raw.destroy();
        return;
      }
      this.#passing.delete(raw);
      this.#handshakes.set(ends, raw);
      raw.pause();
      raw.unshift(first);
      // Bounds the handshake by itself.
      secure.emit('connection', raw);
    });
  }

  #greet(socket: Socket): void {
    const { clock, places } = this.#parts;
    this.#sockets.set(socket, clock.now());
    this.#passing.add(socket);
    // Nobody has to speak here for days; a machine that vanished is found by the kernel.
    socket.setKeepAlive(true, limits.keepAliveMs);
    // Silence is a doozer client's right; only in the reserve does it have an end.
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
        this.#parts.logger.debug({ from }, 'a client without a certificate was turned away');
      } else if (this.#secure === null && first[0] === tlsHandshake) {
        const from = socket.remoteAddress ?? null;
        this.#parts.logger.debug(
          { from },
          'a client with TLS was turned away: there is no -tlscert',
        );
      }
      const refusal = uncertified ? certificateWanted : this.#parts.places.refusal(socket);
      if (refusal === null) doozer(socket, first);
      else refuseDoozer(socket, first, refusal);
      return;
    }
    // Paused, or the bytes put back would flow before the HTTP server listens for them.
    socket.pause();
    socket.unshift(first);
    this.#parts.http.emit('connection', socket);
    socket.resume();
  }
}
