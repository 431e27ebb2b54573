import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type HistogramView, isVoter } from '../../../../base/index.ts';
import {
  accessDirectory,
  baseName,
  joinPath,
  parentPath,
  parsePath,
  rootPath,
} from '../../../../core/paths/index.ts';
import {
  isUserAuthorName,
  listNames,
  parseUserAuthorName,
  type Scan,
  scanEach,
  scanStat,
  userFile,
  type View,
} from '../../../../core/tree/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import {
  getAddressHost,
  isLoopback,
  type PortBinder,
  sendText,
} from '../../../../io/system/index.ts';
import type { NodeStatus } from '../../../node/index.ts';
import { getHostRefusal, type HostRules, parseTarget } from '../../http/index.ts';
import {
  authenticateMetricsRequest,
  authenticateRequest,
  ClientConnections,
  ConnectionLimiter,
  certificateRequiredMessage,
  createHttpServer,
  getRequestPath,
  ListenerPort,
  type ListenerTls,
  type Metrics,
  type RequestHandler,
} from '../../listeners/index.ts';
import {
  type ClientPermissions,
  estimates,
  listExpectedReplicas,
  type Server,
} from '../../rpc/index.ts';
import { checkPageRequest, HealthRelay, LiveView, toSessionFacts } from '../index.ts';
import { AccountSockets } from './account-sockets.ts';
import { Assets, assetsPath } from './assets.ts';
import { bulkRoutes } from './bulk-routes.ts';
import { ConsoleApi, consoleApiPath } from './console-api.ts';
import { fileRoutes } from './file-routes.ts';
import { serveJsonRoute } from './json-route.ts';
import { type PageEntry, type PageMember, pageHeaders, renderPlainPage } from './plain-page.ts';
import { respondWithScan, type ScanResult } from './scan-response.ts';
import { renderShell, shellHeaders } from './shell.ts';
import { TicketStore } from './ticket-store.ts';
import { WebViewSockets } from './web-view-sockets.ts';

export type WebListenerDeps = {
  /** host:port. Port 0 selects a free port. */
  readonly address: string;
  readonly portBinder?: PortBinder;
  readonly server: Server;
  /** Served at /metrics, as on the node's main port. */
  readonly metrics: Metrics | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the node's advertised address. */
  readonly nodeAddress: () => string;
  /** The time taken to make a log batch durable, for a chart. Omitted if it is not measured. */
  readonly saveSeconds?: HistogramView | null;
  /** The node's own names and those of `--allow-host`, under which a node without secrets may also be accessed. */
  readonly allowedHosts?: readonly string[];
  readonly allowsEditing?: boolean;
  /** The connection limiter, shared with the node's main port. */
  readonly limiter?: ConnectionLimiter;
  /** Defaults to plain TCP. */
  readonly tls?: ListenerTls | null;
};

/** The maximum number of names on a plain page. */
const namesMax = 1000;

/** The pages other than the tree. They cannot collide with a tree path, which never contains `$`. */
const viewPattern =
  /^\/\$(?:cluster$|usage$|routes$|locks$|jobs$|queues$|leases$|services(?=\/|$))/;
/** Issues the ticket for a page's stream. */
const ticketPath = '/$ticket';
/** `?address=` names another member or a replica. */
const healthPath = '/$health';

/**
 * Serves the web view: a live view of the tree and the cluster as this node sees them. The port is
 * read-only unless `allowsEditing` is set.
 * With `?plain`, each directory is a page without scripts. See docs/operations/web-view.md.
 *
 * Unlike the original doozerd, it serves all resources itself and escapes every name. If a secret
 * is set, it requests Basic authentication (RFC 7617, any user name), where doozerd hung. With
 * editing, the page and its assets are public instead, and the page asks for the secret.
 */
export class WebListener {
  readonly #deps: WebListenerDeps;
  readonly #port: ListenerPort;
  readonly #assets = new Assets();
  readonly #tickets: TicketStore;
  readonly #accountSockets: AccountSockets;
  readonly #liveView: LiveView;
  readonly #healthRelay: HealthRelay;
  readonly #clients: ClientConnections;
  readonly #sockets: WebViewSockets;
  readonly #consoleApi: ConsoleApi | null;

  constructor(deps: WebListenerDeps) {
    this.#deps = deps;
    const { server, clock, logger, limiter = new ConnectionLimiter(), tls = null } = deps;
    const { errors } = server;
    this.#tickets = new TicketStore(clock);
    this.#accountSockets = new AccountSockets(server, clock);
    this.#liveView = new LiveView({
      memory: server.memory,
      scheduler: server.scheduler,
      node: server.node,
      clock,
      errors,
      health: () => server.health(),
      obstacles: () => server.obstacles(),
      address: deps.nodeAddress,
      version: server.version,
      saveSeconds: deps.saveSeconds ?? null,
    });
    this.#healthRelay = new HealthRelay({
      clock,
      wallClockMs: () => server.host?.wallClockMs() ?? null,
      listAddresses: () => listOtherNodes(server),
      queryHealth: (address) => server.queryHealth(address),
    });
    this.#clients = new ClientConnections(deps);
    const { allowsEditing = false } = deps;
    this.#sockets = new WebViewSockets({
      serveClient: (upgrade, permissions) =>
        this.#clients.handleUpgrade(
          ...upgrade,
          { certificate: null, proof: 'notExpected' },
          { permissions, checkRequest: (request) => checkPageRequest(request, allowsEditing) },
        ),
      server,
      clock,
      liveView: this.#liveView,
      tickets: this.#tickets,
      accountSockets: this.#accountSockets,
      isHostAllowed: (request) => this.#getHostRefusal(request) === null,
      limiter,
      tls,
    });

    const admitClient = (socket: Socket) => this.#port.admitClient(socket);
    this.#consoleApi = allowsEditing
      ? new ConsoleApi({ server, clock, hostRules: this.#hostRules, admitClient })
      : null;
    const httpServer = createHttpServer({
      clock,
      memory: server.memory,
      errors,
      findApiHandler: (path) =>
        path.startsWith(`${consoleApiPath}/v1/`) ? this.#consoleApi?.onRequest : undefined,
      upgradeHandlerByPath: new Map(),
      findPageUpgradeHandler: this.#sockets.findUpgradeHandler,
      getNotReadyReason: (excluded) => deps.server.notReadyReason(excluded),
      metrics: deps.metrics,
      authenticateMetricsRequest: (request, response, then) =>
        authenticateMetricsRequest(deps, request, response, then),
      pageHandler: (request, response) => this.#handlePage(request, response),
    });
    this.#port = new ListenerPort({
      clock,
      logger,
      errors,
      binaryProtocol: null,
      httpServer,
      limiter,
      tls,
      getConnectionUsage: null,
      getAccountName: (socket) =>
        this.#clients.connections.get(socket)?.usage.client?.author.name ||
        this.#accountSockets.getAccountName(socket) ||
        (this.#consoleApi?.getClientName(socket) ?? ''),
    });
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    await this.#port.listen(this.#deps.address, this.#deps.portBinder);
    this.#deps.server.clientPorts.add(this.#port);
    this.#liveView.start();
  }

  address(): string {
    return this.#port.address;
  }

  /** Closes immediately, since a page can simply be reloaded. Idempotent. */
  stop(): void {
    this.#liveView.stop();
    this.#sockets.stop();
    this.#port.stopAccepting();
    this.#port.destroyAll();
    this.#consoleApi?.stop();
  }

  /**
   * Returns why the request's host name is not allowed, or `null`. Only a node without a secret
   * needs this check against DNS rebinding, because an attacker's page does not know the secret.
   */
  #getHostRefusal(request: IncomingMessage): string | null {
    if (this.#deps.server.requiresSecret) return null;
    return getHostRefusal(parseTarget(request).host, this.#hostRules);
  }

  get #hostRules(): HostRules {
    const { address, allowedHosts = [] } = this.#deps;
    return { hosts: allowedHosts, isOnLoopback: isLoopback(getAddressHost(address)) };
  }

  #handlePage(request: IncomingMessage, response: ServerResponse): void {
    const refusal = this.#getHostRefusal(request);
    if (refusal !== null) return sendText(response, 403, `${refusal}\n`);
    const path = getRequestPath(request);
    const handler = this.#findHandler(path, request);
    const methods = ['GET', 'HEAD'];
    if (!methods.includes(request.method ?? '')) {
      response.setHeader('allow', methods.join(', '));
      sendText(response, 405, '');
    } else if (path.startsWith('/$events/')) {
      // As in doozerd, a stream path requires a WebSocket upgrade.
      sendText(response, 400, '');
    } else if (handler === null) {
      sendText(response, 404, '');
    } else if (
      this.#deps.tls?.clientsCertified === true &&
      !this.#deps.tls.certificates.admitsClient(request.socket)
    ) {
      sendText(response, 403, `${certificateRequiredMessage}\n`);
    } else {
      handler(request, response);
    }
  }

  /** Wraps a handler so that it runs only for an authenticated request. */
  #withAuthentication(handler: PageHandler): RequestHandler {
    return (request, response) => {
      const isSignedIn = this.#consoleApi !== null && 'doozer-console' in request.headers;
      const then = (permissions: ClientPermissions): void => {
        const refusal = this.#accountSockets.admit(request.socket, permissions);
        if (refusal === null) return handler(request, response, permissions);
        response.shouldKeepAlive = false;
        sendText(response, 429, `${refusal.message}\n`);
      };
      authenticateRequest(this.#deps, request, response, then, isSignedIn ? 'Bearer' : 'Basic');
    };
  }

  /** Wraps the handler of a file that the sign-in form needs, and that contains no data. */
  #withAuthenticationUnlessEditable(handler: RequestHandler): RequestHandler {
    return this.#consoleApi === null ? this.#withAuthentication(handler) : handler;
  }

  /** Returns the handler for a path, or `null` if there is none. */
  #findHandler(path: string, { headers, url = '' }: IncomingMessage): RequestHandler | null {
    if (path.startsWith(assetsPath)) {
      const name = path.slice(assetsPath.length);
      return this.#withAuthenticationUnlessEditable((request, response) =>
        this.#assets.serve(request, response, name),
      );
    }
    if (path === ticketPath)
      return this.#withAuthentication((_, response, permissions) =>
        this.#sendTicket(response, permissions),
      );
    if (path === healthPath)
      return this.#withAuthentication((request, response, permissions) =>
        this.#relayHealth(request, response, permissions),
      );
    const route = fileRoutes.get(path) ?? bulkRoutes.get(path);
    if (route !== undefined) {
      return this.#withAuthentication((request, response, { node }) =>
        serveJsonRoute(this.#deps.server, node, route, request, response),
      );
    }
    const isView = viewPattern.test(path);
    // A person may omit the slash. A program has probably mistaken the port, and must not get a page.
    const isTyped = headers.accept?.includes('text/html') && parsePath(decodeOrKeep(path)) !== null;
    if (!isView && !path.endsWith('/') && !isTyped) return null;
    if (url.endsWith('?plain') && path.endsWith('/') && !isView) {
      return this.#withAuthentication((_, response, { node, scope }) =>
        respondWithScan(this.#deps.server, response, {
          headers: pageHeaders,
          workingBytes: namesMax * estimates.webRow,
          scan: () => this.#scanPlainPage(node.view(), decodeOrKeep(path), scope() === null),
        }),
      );
    }
    return this.#withAuthenticationUnlessEditable((request, response) =>
      this.#sendShell(request, response, path),
    );
  }

  #relayHealth(
    request: IncomingMessage,
    response: ServerResponse,
    { operatorNode }: ClientPermissions,
  ): void {
    const address = new URLSearchParams(parseTarget(request).query).get('address') ?? '';
    this.#healthRelay
      .query(address, operatorNode !== null)
      .then((relayed) =>
        sendText(response, 200, `${JSON.stringify(relayed)}\n`, 'application/json'),
      )
      .catch((error: unknown) => {
        this.#deps.server.errors.report('web', error, 'health');
        response.destroy();
      });
  }

  #sendTicket(response: ServerResponse, permissions: ClientPermissions): void {
    const writable = permissions.scope()?.writableGlobs ?? null;
    const { account, name } = permissions;
    const path = isUserAuthorName(name)
      ? userFile(parseUserAuthorName(name))
      : account && joinPath(accessDirectory, name);
    const file = path && this.#deps.server.node.view().files.get(path);
    const session = toSessionFacts(
      this.#consoleApi !== null,
      name,
      file?.created ?? null,
      writable,
    );
    const text = `${JSON.stringify({ ticket: this.#tickets.issueSingleUseTicket(permissions), session })}\n`;
    sendText(response, 200, text, 'application/json');
  }

  /**
   * Sends the HTML of the live page. It is served even if this node's state has diverged, because
   * the page then shows a warning.
   */
  #sendShell(request: IncomingMessage, response: ServerResponse, path: string): void {
    const { server } = this.#deps;
    const isPublic = this.#consoleApi !== null && server.requiresSecret;
    const clusterName = isPublic ? '' : server.node.status().clusterName;
    const subject = viewPattern.exec(path)?.[0].slice(2) ?? decodeOrKeep(path);
    send(
      request,
      response,
      shellHeaders,
      renderShell(
        `${clusterName} ${subject} doozer viewer`.trim(),
        this.#assets.listFirstScripts(viewPattern.test(path)),
      ),
    );
  }

  *#scanPlainPage(view: View, directory: string, isOperator: boolean): Scan<ScanResult> {
    const names = yield* scanEntries(view, directory);
    const { revision } = view;
    return { render: () => this.#renderPlainPage(directory, revision, names, isOperator) };
  }

  #renderPlainPage(
    path: string,
    revision: number,
    names: readonly PageEntry[],
    isOperator: boolean,
  ): string {
    const { server, nodeAddress } = this.#deps;
    const status = server.node.status();
    return renderPlainPage({
      clusterName: status.clusterName,
      directoryPath: path,
      entries: names.slice(0, namesMax),
      isTruncated: names.length > namesMax,
      nodeId: status.id,
      address: nodeAddress(),
      role: status.raft.role,
      lifecycleState: status.phase,
      leader: status.raft.leader,
      revision,
      members: toPageMembers(status),
      alarms:
        (isOperator ? server.host?.alarms.activeWithDetails : server.host?.alarms.active) ?? [],
    });
  }
}

type PageHandler = (
  request: IncomingMessage,
  response: ServerResponse,
  permissions: ClientPermissions,
) => void;

function send(
  request: IncomingMessage,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
  html: string,
): void {
  response.writeHead(200, { ...headers, 'content-length': Buffer.byteLength(html) });
  response.end(request.method === 'HEAD' ? undefined : html);
}

/** Percent-decodes a path, or returns it unchanged if the encoding is invalid. */
function decodeOrKeep(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** Lists a directory, up to one entry more than a page shows. For a file, lists only that file. */
function* scanEntries(view: View, text: string): Scan<PageEntry[]> {
  const path = text === '/' ? rootPath : parsePath(text.slice(0, -1));
  const names: PageEntry[] = [];
  if (path === null) return names;
  const isFile = view.files.has(path);
  const directory = isFile ? (parentPath(path) ?? rootPath) : path;
  const listed = isFile ? [baseName(path)] : [];
  if (!isFile)
    yield* scanEach(listNames(view, path), null, (name) => listed.push(name) <= namesMax);
  for (const name of listed) {
    const stat = yield* scanStat(view, joinPath(directory, name), null);
    if (stat.kind === 'directory')
      names.push({ kind: 'directory', name, entryCount: stat.childCount });
    if (stat.kind === 'file') {
      names.push({ kind: 'file', name, bytes: stat.length, revision: stat.revision });
    }
    yield 1;
  }
  return names;
}

function toPageMembers(status: NodeStatus): PageMember[] {
  const { membership } = status.raft;
  return [...membership.addresses].map(([id, address]) => ({
    id,
    address,
    role: isVoter(membership, id) ? 'voter' : 'spare',
  }));
}

function listOtherNodes(server: Server): string[] {
  const { members, replicas } = server.health();
  return [...members, ...(replicas ?? []), ...listExpectedReplicas(server.node.view())].map(
    ({ address }) => address,
  );
}
