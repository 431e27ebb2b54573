import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Socket } from 'node:net';
import { errorMessage, limits } from '../../base/index.ts';
import type { Clock, Logger, Timer } from '../../io/interfaces/index.ts';
import { type OpenPort, type PortBinder, sendText } from '../../io/system/index.ts';
import type { EtcdEndpoint } from '../api/etcd/listener/index.ts';
import { isApiPath, Problem, parseTarget, sendProblem } from '../api/http/index.ts';
import type { ListenerTls } from '../api/listeners/index.ts';
import { type Environment, type LoadProgress, loadingReason } from '../lifecycle/index.ts';
import { loadingHeader, peerUrlPath } from '../peer/websocket/index.ts';

/** The addresses to listen on. `etcd` is empty if the node does not serve that API. */
export type ListenAddresses = {
  readonly main: string;
  readonly etcd: readonly EtcdEndpoint[];
  readonly portBinder: PortBinder;
};

type PortKind = 'main' | 'etcd';

type LoadingListenerDeps = {
  readonly addresses: ListenAddresses;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tls: ListenerTls | null;
};

/** After a quicker start, the ports open only when the node can serve. */
const listenAfterMs = 2000;
const connectionsMax = 256;

/**
 * Stands in for a node's listeners during a slow start, so that neither an orchestrator nor the
 * leader takes the node for dead. It passes liveness probes and rejects everything else.
 */
export class LoadingListener {
  readonly #deps: LoadingListenerDeps;
  readonly #openPorts: OpenPort[] = [];
  readonly #unsubscribers: (() => void)[] = [];
  readonly #sockets = new Set<Socket>();
  #startedAtMs = 0;
  /** `null` while this listener is stopped. */
  #listenTimer: Timer | null = null;
  #logTimer: Timer | null = null;
  #listening: Promise<unknown> = Promise.resolve();
  #progress: LoadProgress | null = null;

  constructor(deps: LoadingListenerDeps) {
    this.#deps = deps;
    this.#start();
  }

  #start(): void {
    const { addresses, clock } = this.#deps;
    this.#startedAtMs = clock.now();
    this.#logTimer = clock.after(limits.progressLogMs, this.#logProgressPeriodically);
    this.#listenTimer = clock.after(listenAfterMs, () => {
      const { main, etcd } = addresses;
      this.#listening = Promise.all([
        this.#listen(main, this.#deps.tls, 'main'),
        ...etcd.map(({ address, tls }) => this.#listen(address, tls, 'etcd')),
      ]);
    });
  }

  /** Returns an environment that reports to this listener, and takes the ports over from it. */
  attachTo(env: Environment): Environment {
    return {
      ...env,
      onLoadProgress: (progress) => {
        this.#progress = progress;
        // A node that has restored its cluster closes its ports again to load the result.
        if (progress !== null && this.#listenTimer === null) this.#start();
      },
      createListener: (deps) => {
        const listener = env.createListener(deps);
        return {
          start: () => this.stop().then(() => listener.start()),
          stop: () => this.stop().then(() => listener.stop()),
        };
      },
    };
  }

  /** Frees the ports. Idempotent. */
  async stop(): Promise<void> {
    this.#listenTimer?.cancel();
    this.#listenTimer = null;
    this.#logTimer?.cancel();
    await this.#listening;
    for (const port of this.#openPorts.splice(0)) port.close();
    for (const unsubscribe of this.#unsubscribers.splice(0)) unsubscribe();
    for (const socket of this.#sockets) socket.destroy();
  }

  readonly #logProgressPeriodically = (): void => {
    const { clock, logger } = this.#deps;
    const seconds = Math.round((clock.now() - this.#startedAtMs) / 1000);
    if (this.#progress !== null)
      logger.info({ step: this.#progress.step, seconds }, 'loading the data directory');
    this.#logTimer = clock.after(limits.progressLogMs, this.#logProgressPeriodically);
  };

  /** Loading may take longer than the certificate is valid. */
  #createSecureServer({ certificates }: ListenerTls): ReturnType<typeof createSecureServer> {
    const server = createSecureServer(certificates.serverOptions());
    this.#unsubscribers.push(
      certificates.onChange(() => server.setSecureContext(certificates.serverOptions())),
    );
    return server;
  }

  async #listen(address: string, tls: ListenerTls | null, port: PortKind): Promise<void> {
    const { addresses, clock, logger } = this.#deps;
    // While TLS is optional, probes may still use plaintext, and peers fall back to it.
    const isPlain = tls === null || tls.isOptional === true;
    const server = isPlain ? createServer() : this.#createSecureServer(tls);
    server.on('request', (request, response) => this.#respond(port, request, response));
    // Clients of other protocols could not parse an HTTP error.
    server.on('clientError', (_error, socket) => socket.destroy());
    const onConnection = (socket: Socket): void => {
      if (this.#sockets.size >= connectionsMax) this.#evictOldest();
      const timeout = clock.after(limits.requestTimeoutMs, () => socket.destroy());
      this.#sockets.add(socket);
      socket.once('close', () => {
        timeout.cancel();
        this.#sockets.delete(socket);
      });
      server.emit('connection', socket);
    };
    // If the address is unusable, the node's own listener fails the start.
    const onError = (error: unknown) =>
      logger.debug({ error: errorMessage(error) }, 'cannot answer probes while loading');
    await addresses.portBinder
      .open(address, { onConnection, onAcceptError: onError })
      .then((opened) => this.#openPorts.push(opened), onError);
  }

  /** Idle connections of a leaking client must not keep probes and peers out. */
  #evictOldest(): void {
    const [oldest] = this.#sockets;
    if (oldest !== undefined) this.#sockets.delete(oldest.destroy());
  }

  #respond(port: PortKind, request: IncomingMessage, response: ServerResponse): void {
    const { path } = parseTarget(request);
    request.resume();
    response.shouldKeepAlive = false;
    if (port === 'etcd' && /^\/livez(?:\/serializable_read)?$/.test(path))
      return sendText(response, 200, 'ok\n');
    if (path === '/livez') return sendText(response, 200, 'live\n');
    if (port === 'main' && isApiPath(path)) {
      const detail = `Cannot serve the request: ${loadingReason}; retry, or use another node`;
      return sendProblem(request, response, new Problem('ERR_OVERLOADED', detail));
    }
    // WebSocket clients report only the status line.
    response.statusMessage = loadingReason;
    response.setHeader('retry-after', 1);
    if (path === peerUrlPath && this.#progress !== null)
      response.setHeader(loadingHeader, this.#progress.nodeId);
    if (port === 'etcd' && path === '/health')
      sendText(
        response,
        503,
        JSON.stringify({ health: 'false', reason: loadingReason }),
        'application/json',
      );
    else sendText(response, 503, `${loadingReason}\n`);
  }
}
