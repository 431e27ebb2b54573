import type { Server as HttpServer, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { getAddressHost, isLoopback, type PortBinder } from '../../../io/system/index.ts';
import { MemberCertificates } from '../../../io/tls/index.ts';
import { parsePurpose, purposeHeader } from '../../../protocol/native/index.ts';
import { type BrowserRules, HttpApi, isApiPath } from '../http/index.ts';
import { drainAndClose, type MemberProof, type PossibleNode, type Server } from '../rpc/index.ts';
import { authenticateMetricsRequest, extractSecret } from './authentication.ts';
import { ClientConnections, rejectLegacyClient } from './client-connections.ts';
import { ConnectionLimiter } from './connection-limiter.ts';
import { createHttpServer, rejectSocket, type UpgradeHandler } from './http-server.ts';
import { isHttpStart, ListenerPort } from './listener-port.ts';
import { Metrics, type MetricsDeps } from './metrics.ts';
import type { ListenerTls } from './tls.ts';

export type ClientListenerDeps = {
  /** host:port. Port 0 selects a free port. */
  readonly address: string;
  readonly portBinder?: PortBinder;
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Handles a peer's upgrade request on `/peer`. Returns `null` if the transport has taken over the
   * socket, or the HTTP status with which to reject the request.
   */
  readonly handlePeerUpgrade: (...upgrade: Parameters<UpgradeHandler>) => string | null;
  /** Checks the credentials that members send with an upgrade request. */
  readonly examineHeaders?: (headers: IncomingHttpHeaders, role: 'peer' | 'client') => MemberProof;
  /** Defaults to plain TCP. */
  readonly tls?: ListenerTls | null;
  /** The additional sources for /metrics. If omitted, /metrics is disabled. */
  readonly metricSources?: Pick<
    MetricsDeps,
    'getPeerLinkStats' | 'saveSeconds' | 'includesProcessMetrics' | 'getEtcdCounts'
  >;
  /** The allowed origins and host names. If omitted, only the safe defaults are allowed. */
  readonly browserRules?: BrowserRules;
  /** The connection limiter that is shared with the web view's listener, if there is one. */
  readonly limiter?: ConnectionLimiter;
  /** Overrides for tests. */
  readonly partialMessageTimeoutMs?: number;
};

/** Serves every protocol on the node's main address. */
export class ClientListener {
  readonly #deps: ClientListenerDeps;
  readonly #clients: ClientConnections;
  readonly #httpApi: HttpApi;
  readonly #http: HttpServer;
  readonly metrics: Metrics | null;
  readonly #port: ListenerPort;
  readonly #memberCertificates: MemberCertificates | null;
  #stopPromise: Promise<void> | null = null;

  constructor(deps: ClientListenerDeps) {
    this.#deps = deps;
    const { server, clock, logger } = deps;
    const certificates = deps.tls?.certificates;
    this.#memberCertificates = certificates?.hasPeerCa
      ? new MemberCertificates(certificates)
      : null;
    this.#clients = new ClientConnections(deps);
    this.#httpApi = new HttpApi({
      server,
      clock,
      extractSecret: (request) => extractSecret(server, request),
      browserRules: {
        ...(deps.browserRules ?? { origins: [], hosts: [], webPort: () => null }),
        isOnLoopback: isLoopback(getAddressHost(deps.address)),
      },
      admitClient: (socket) => this.#port.admitClient(socket),
    });
    const getConnectionCounts = () => this.#port.stats();
    this.metrics = deps.metricSources
      ? new Metrics({ server, getConnectionCounts, ...deps.metricSources })
      : null;
    this.#http = createHttpServer({
      clock,
      memory: server.memory,
      partialMessageTimeoutMs: deps.partialMessageTimeoutMs,
      errors: server.errors,
      upgradeHandlerByPath: new Map<string, UpgradeHandler>([
        ['/peer', (request, socket, head) => this.#upgradePeer(request, socket, head)],
        ['/client', (request, socket, head) => this.#upgradeClient(request, socket, head)],
      ]),
      getNotReadyReason: (excluded) => server.notReadyReason(excluded),
      metrics: this.metrics,
      authenticateMetricsRequest: (request, response, then) =>
        authenticateMetricsRequest(deps, request, response, then),
      findApiHandler: (path) => (isApiPath(path) ? this.#httpApi.onRequest : undefined),
      pageHandler: null,
    });
    this.#port = new ListenerPort({
      errors: server.errors,
      clock,
      logger,
      binaryProtocol: {
        detect: (first) => !isHttpStart(first[0] ?? 0),
        accept: (socket, first, rejection) => {
          if (rejection === null) this.#clients.acceptLegacyClient(socket, first);
          else rejectLegacyClient(socket, first, rejection.reason);
        },
        allowsIdleAfterConnect: true,
      },
      httpServer: this.#http,
      limiter: deps.limiter ?? new ConnectionLimiter(),
      tls: deps.tls ?? null,
      getConnectionUsage: (socket) =>
        (this.#clients.connections.get(socket) ?? this.#httpApi.connections.get(socket))?.usage ??
        null,
    });
    server.clientPorts.add(this.#port);
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  start(): Promise<void> {
    return this.#port.listen(this.#deps.address, this.#deps.portBinder);
  }

  /** The resolved numeric address, which the node publishes. */
  address(): string {
    return this.#port.address;
  }

  /** The number of open client connections. */
  get connectionCount(): number {
    return this.#port.connectionCount;
  }

  /**
   * Stops accepting connections and requests, gives pending requests up to `limits.drainMs` to
   * finish, and closes. Open waits and watches end with their connection and do not delay the
   * shutdown. Peer connections stay open, because the peer transport owns them. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopPromise ??= this.#stop();
    return this.#stopPromise;
  }

  async #stop(): Promise<void> {
    this.#port.stopAccepting();
    this.#deps.server.accountUsages.failDelayedWrites();
    const all = () => [
      ...this.#clients.connections.values(),
      ...this.#httpApi.connections.values(),
    ];
    await drainAndClose(all, this.#deps.clock, () => this.#port.connectionCount === 0);
    this.#port.destroyAll();
    this.#httpApi.stop();
  }

  readonly #upgradePeer: UpgradeHandler = (request, socket, head) => {
    this.#identify(request, 'peer', (possibleNode, isValidForSource) => {
      if (socket instanceof Socket) this.#port.handOverPeerSocket(socket);
      const { remoteAddress = '' } = request.socket;
      const { nodeAdmission } = this.#deps.server;
      const denial = nodeAdmission.checkPeer(remoteAddress, possibleNode, isValidForSource);
      const refusal =
        denial === null ? this.#deps.handlePeerUpgrade(request, socket, head) : `403 ${denial}`;
      if (refusal !== null) rejectSocket(socket, refusal);
    });
  };

  readonly #upgradeClient: UpgradeHandler = (request, socket, head) => {
    this.#identify(request, 'client', (possibleNode) => {
      const purpose = parsePurpose(request.headers[purposeHeader]);
      const refusal = this.#port.admitClient(request.socket, purpose);
      if (refusal !== null) rejectSocket(socket, `${refusal.status} ${refusal.reason}`);
      else this.#clients.handleUpgrade(request, socket, head, possibleNode);
    });
  };

  /** Collects what `NodeAdmission` needs to know about a client. Skips `then` if the socket closes. */
  #identify(
    { headers, socket }: IncomingMessage,
    role: 'peer' | 'client',
    then: (possibleNode: PossibleNode, isValidForSource: boolean) => void,
  ): void {
    const { errors, nodeAdmission } = this.#deps.server;
    const certificate = this.#memberCertificates?.describe(socket) ?? null;
    const proof = this.#deps.examineHeaders?.(headers, role) ?? 'notExpected';
    if (
      certificate === null ||
      proof === 'valid' ||
      !nodeAdmission.needsIdentification(certificate)
    )
      return then({ certificate, proof }, false);
    certificate
      .findSubjectAmong(nodeAdmission.nodeAddresses)
      .then(async () => {
        const checksSource = role === 'peer' && nodeAdmission.needsIdentification(certificate);
        const isValidForSource = checksSource && (await certificate.isValidForSource());
        if (!socket.destroyed) then({ certificate, proof }, isValidForSource);
      })
      .catch((error: unknown) => {
        socket.destroy();
        errors.report('connection', error, 'upgrade');
      });
  }
}
