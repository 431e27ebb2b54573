import { createSocket, type Socket as Datagrams, type RemoteInfo } from 'node:dgram';
import { createServer, isIP, type Server, type Socket } from 'node:net';
import { ClusterError, InternalErrors, limits } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  getBoundAddress,
  listenOn,
  parseHostPort,
  systemClock,
  systemErrorCode,
} from '../../io/system/index.ts';
import { dnsCodes } from './dns-wire/index.ts';
import type { ServiceDirectory } from './service-directory.ts';
import { Zone } from './zone.ts';

type DnsDeps = {
  readonly directory: ServiceDirectory;
  readonly domain: string;
  /** The largest UDP response. Default: `limits.dnsDatagramBytes`. */
  readonly datagramBytesMax?: number | undefined;
  readonly answersWithOneAddress?: boolean | undefined;
  readonly logger: Logger;
  /** Shared so that exceptions are counted in the metric. If absent, they are only logged. */
  readonly errors?: InternalErrors;
};

/** Serves DNS queries for services over UDP and TCP. */
export class DnsServer {
  readonly #deps: DnsDeps;
  readonly #zone: Zone;
  readonly #errors: InternalErrors;
  readonly #udpSockets: Datagrams[] = [];
  readonly #tcpServers: Server[] = [];
  /** Open connections, least recently active first. */
  readonly #tcpSockets = new Set<Socket>();
  readonly #listenIps: string[] = [];
  /** Response counts by transport and response code. */
  readonly #responseCounts = { udp: new Map<number, number>(), tcp: new Map<number, number>() };

  constructor(deps: DnsDeps) {
    this.#deps = deps;
    const { datagramBytesMax, directory, domain, logger } = deps;
    this.#errors = deps.errors ?? new InternalErrors({ clock: systemClock(), logger });
    this.#zone = new Zone({
      directory,
      domain,
      nameServerAddresses: () => this.#listenIps,
      random: Math.random,
      datagramBytesMax,
      answersWithOneAddress: deps.answersWithOneAddress,
    });
  }

  /**
   * Listens on HOST:PORT and returns the bound address.
   *
   * @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT, with advice in the message.
   */
  async listen(text: string): Promise<string> {
    const server = createServer((socket) => this.#serveTcp(socket));
    // With port 0, retry until the port is free for both TCP and UDP.
    for (let tries = 0; ; tries++) {
      await listenOn(server, text).catch((error: unknown) => {
        throw withAdvice(text, error);
      });
      try {
        this.#udpSockets.push(await this.#bindUdp(getBoundAddress(server)));
        break;
      } catch (error) {
        await new Promise((closed) => server.close(closed));
        if (tries < 10 && /:0$/.test(text)) continue;
        throw withAdvice(text, error);
      }
    }
    server.on('error', ({ message }) => {
      this.#deps.logger.error({ address: text, reason: message }, 'failed to accept a connection');
    });
    this.#tcpServers.push(server);
    const address = getBoundAddress(server);
    const { host } = parseHostPort(address);
    if (isIP(host) > 0 && !/^(?:0\.0\.0\.0|::)$/.test(host)) this.#listenIps.push(host);
    return address;
  }

  /** Yields the number of responses by transport and response code. */
  *responseCounts(): Generator<readonly [over: 'udp' | 'tcp', code: string, count: number], void> {
    for (const over of ['udp', 'tcp'] as const) {
      for (const [code, count] of this.#responseCounts[over])
        yield [over, responseCodeName(code), count];
    }
  }

  close(): void {
    for (const socket of this.#udpSockets) socket.close();
    for (const server of this.#tcpServers) server.close();
    for (const socket of this.#tcpSockets) socket.destroy();
  }

  async #bindUdp(address: string): Promise<Datagrams> {
    const { host, port } = parseHostPort(address);
    const family = isIP(host);
    const socket = createSocket({
      type: family === 6 ? 'udp6' : 'udp4',
      // Skip the resolver: the destination is always an IP address.
      lookup: (ip, _options, found) => found(null, ip, family),
    });
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      socket.bind({ address: host, port }, () => {
        socket.off('error', reject);
        resolve();
      });
    });
    socket.on('error', ({ message }) => {
      this.#deps.logger.error({ address, reason: message }, 'failed to read a DNS query over UDP');
    });
    socket.on('message', (message, from) => {
      this.#errors.runCatching(
        'dns',
        'response',
        () => this.#reply(socket, message, from),
        () => {},
      );
    });
    return socket;
  }

  #reply(socket: Datagrams, message: Buffer, { address, port }: RemoteInfo): void {
    // Dropping is safe because the client retries.
    if (port === 0 || socket.getSendQueueSize() > limits.dnsUnsentBytesMax) return;
    const answer = this.#resolveAndCount(message, 'udp', address);
    if (answer !== null) socket.send(answer, port, address);
  }

  #resolveAndCount(message: Uint8Array, over: 'udp' | 'tcp', client: string): Uint8Array | null {
    const answer = this.#resolve(message, over === 'udp', client);
    if (answer === null) return null;
    const code = (answer[3] ?? 0) & 0x0f;
    const counts = this.#responseCounts[over];
    counts.set(code, (counts.get(code) ?? 0) + 1);
    return answer;
  }

  /**
   * Returns the response to a query. After an exception, returns SERVFAIL, or `null` (no response)
   * if the query itself caused the exception.
   */
  #resolve(message: Uint8Array, isDatagram: boolean, client: string): Uint8Array | null {
    try {
      return this.#zone.answer(message, isDatagram, client);
    } catch (error) {
      this.#errors.report('dns', error, 'query');
    }
    try {
      return this.#zone.answerServerFailure(message);
    } catch {
      return null;
    }
  }

  /** Serves any number of length-prefixed queries on a TCP connection (RFC 7766). */
  #serveTcp(socket: Socket): void {
    const [idlest] = this.#tcpSockets;
    if (idlest !== undefined && this.#tcpSockets.size >= limits.dnsConnectionsMax) {
      this.#tcpSockets.delete(idlest);
      idlest.destroy();
    }
    this.#tcpSockets.add(socket);
    let rest: Buffer = Buffer.alloc(0);
    const read = (): void => {
      let at = 0;
      while (rest.length >= at + 2 && socket.writableLength < limits.dnsUnsentBytesMax) {
        const end = at + 2 + rest.readUInt16BE(at);
        if (end > rest.length) break;
        const answer = this.#resolveAndCount(
          rest.subarray(at + 2, end),
          'tcp',
          socket.remoteAddress ?? '',
        );
        if (answer === null) return void socket.destroy();
        socket.write(
          Buffer.concat([Buffer.from([answer.length >> 8, answer.length & 0xff]), answer]),
        );
        at = end;
      }
      rest = rest.subarray(at);
      if (socket.writableLength >= limits.dnsUnsentBytesMax) socket.pause();
      else socket.resume();
    };
    socket.setTimeout(limits.dnsIdleTimeoutMs, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.once('close', () => this.#tcpSockets.delete(socket));
    socket.on('drain', read);
    socket.on('data', (chunk: Buffer) => {
      this.#tcpSockets.delete(socket);
      this.#tcpSockets.add(socket);
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      socket.cork();
      read();
      socket.uncork();
    });
  }
}

const responseCodeName = (code: number): string =>
  Object.entries(dnsCodes).find(([, value]) => value === code)?.[0] ?? String(code);

/** Adds advice to a listen error, because port 53 is often in use or privileged. */
function withAdvice(text: string, error: unknown): unknown {
  const cause = error instanceof ClusterError ? error.cause : error;
  const advice = 'use another port, such as 127.0.0.1:8053, and point the resolver at it';
  if (systemErrorCode(cause) === 'EADDRINUSE') {
    const reason = `the address is in use, perhaps by systemd-resolved or dnsmasq; ${advice}`;
    return new ClusterError('ERR_ADDRESS_IN_USE', `Cannot serve DNS on "${text}": ${reason}`, {
      cause,
    });
  }
  if (systemErrorCode(cause) !== 'EACCES') return error;
  const explanation = `this user may not bind that port; give the program CAP_NET_BIND_SERVICE, or ${advice}`;
  return new ClusterError('ERR_BAD_ARGUMENT', `Cannot serve DNS on "${text}": ${explanation}`, {
    cause,
  });
}
