import type { IncomingMessage, ServerResponse } from 'node:http';
import { type HistogramView, isVoter } from '../../../base/index.ts';
import { childOf, nameOf, parentOf, parsePath, rootPath } from '../../../core/paths/index.ts';
import { namesOf, type Scan, scanEach, scanStat, type View } from '../../../core/tree/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { plain } from '../../../io/system/index.ts';
import { isCertified } from '../../../io/tls/index.ts';
import { type ClientNode, type NodeStatus, runScan } from '../../node/index.ts';
import { hostRefusal, targetOf } from '../http/index.ts';
import type { Rights, Server } from '../rpc/index.ts';
import { LiveView } from '../web/index.ts';
import { admit } from './admission.ts';
import { Assets, assetsPath } from './assets.ts';
import { createHttp, pathOf } from './http.ts';
import type { Metrics } from './metrics.ts';
import { type PageMember, type PageName, pageHeaders, pageOf } from './page.ts';
import { Places } from './places.ts';
import { Port } from './port.ts';
import { shellHeaders, shellOf } from './shell.ts';
import { Tickets } from './tickets.ts';
import { certificateWanted, type ListenerTls } from './tls.ts';
import { WebSockets } from './web-sockets.ts';

export type WebListenerParts = {
  /** host:port. Port 0 selects a free port. */
  readonly address: string;
  readonly server: Server;
  /** Served at /metrics, as on the node's main port. */
  readonly metrics: Metrics | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the node's advertised address. */
  readonly nodeAddress: () => string;
  /** The time taken to make a log batch durable, for a chart. Omitted if it is not measured. */
  readonly saveSeconds?: HistogramView | null;
  /** The names given with `-host`, under which a node without secrets may also be accessed. */
  readonly hosts?: readonly string[];
  /** Shared with the node's main port. */
  readonly places?: Places;
  /** Defaults to plain TCP. */
  readonly tls?: ListenerTls | null;
};

/** The maximum number of names on a plain page. */
const namesMax = 1000;

/** The cluster page. It cannot collide with a tree path, which never contains `$`. */
const clusterPath = '/$cluster';
/** The services page. Each service has a page under this path. */
const servicesPath = '/$services';
/** Issues the ticket for a page's stream. */
const ticketPath = '/$ticket';

/**
 * Serves the web view: a live, read-only view of the tree and the cluster as this node sees them.
 * With `?plain`, each directory is a page without scripts. See docs/operations/web-view.md.
 *
 * Unlike the original doozerd, it serves all resources itself and escapes every name. If a secret
 * is set, it requests Basic authentication (RFC 7617, any user name), where doozerd hung.
 */
export class WebListener {
  readonly #parts: WebListenerParts;
  readonly #port: Port;
  readonly #assets = new Assets();
  readonly #tickets: Tickets;
  readonly #live: LiveView;
  readonly #sockets: WebSockets;

  constructor(parts: WebListenerParts) {
    this.#parts = parts;
    const { server, clock, logger, places = new Places(), tls = null } = parts;
    const { errors } = server;
    this.#tickets = new Tickets(clock);
    this.#live = new LiveView({
      scheduler: server.scheduler,
      node: server.node,
      clock,
      errors,
      health: () => server.health(),
      address: parts.nodeAddress,
      version: server.version,
      saveSeconds: parts.saveSeconds ?? null,
    });
    this.#sockets = new WebSockets({
      server,
      clock,
      live: this.#live,
      tickets: this.#tickets,
      isHostAllowed: (request) => this.#hostRefusal(request) === null,
      places,
      tls,
    });
    const http = createHttp({
      errors,
      upgrades: new Map(),
      pageUpgrades: this.#sockets.upgradeOf,
      unready: () => parts.server.unready(),
      metrics: parts.metrics,
      admit: (request, response, then) => admit(parts, request, response, then),
      page: (request, response) => this.#page(request, response),
    });
    this.#port = new Port({ clock, logger, errors, doozer: null, http, places, tls, use: null });
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    await this.#port.listen(this.#parts.address);
    this.#parts.server.ports.add(this.#port);
    this.#live.start();
  }

  address(): string {
    return this.#port.address;
  }

  /** Closes immediately, since a page can simply be reloaded. Idempotent. */
  stop(): void {
    this.#live.stop();
    this.#sockets.stop();
    this.#port.close();
    this.#port.destroyAll();
  }

  /** A page on a rebound host name does not know the secret, so only a node without one needs the check. */
  #hostRefusal(request: IncomingMessage): string | null {
    const { hosts = [], server } = this.#parts;
    return server.guarded ? null : hostRefusal(targetOf(request).host, hosts);
  }

  #page(request: IncomingMessage, response: ServerResponse): void {
    const refusal = this.#hostRefusal(request);
    if (refusal !== null) return plain(response, 403, `${refusal}\n`);
    const path = pathOf(request);
    const answer = this.#answerTo(path, (request.url ?? '').endsWith('?plain'));
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD');
      plain(response, 405, '');
    } else if (path.startsWith('/$events/')) {
      // As in doozerd, a stream path requires a WebSocket upgrade.
      plain(response, 400, '');
    } else if (answer === null) {
      plain(response, 404, '');
    } else if (this.#parts.tls?.clientsCertified === true && !isCertified(request.socket)) {
      plain(response, 403, `${certificateWanted}\n`);
    } else {
      admit(this.#parts, request, response, (rights) => answer(request, response, rights));
    }
  }

  /** Returns the handler for a path, or `null` if there is none. */
  #answerTo(path: string, wantsPlain: boolean): Answer | null {
    if (path.startsWith(assetsPath)) {
      const name = path.slice(assetsPath.length);
      return (request, response) => this.#assets.answer(request, response, name);
    }
    if (path === ticketPath) return (_, response, rights) => this.#ticket(response, rights);
    const isView = path === clusterPath || `${path}/`.startsWith(`${servicesPath}/`);
    if (!isView && !path.endsWith('/')) return null;
    if (wantsPlain && !isView) {
      return (request, response, { node }) => this.#show(request, response, path, node);
    }
    return (request, response) => this.#shell(request, response, path);
  }

  #ticket(response: ServerResponse, rights: Rights): void {
    const text = `${JSON.stringify({ ticket: this.#tickets.issue(rights) })}\n`;
    plain(response, 200, text, 'application/json');
  }

  /** Served even if the state is condemned, because the page then shows a warning. */
  #shell(request: IncomingMessage, response: ServerResponse, path: string): void {
    const { clusterName } = this.#parts.server.node.status();
    const what = /^\/\$(cluster|services)/.exec(path)?.[1] ?? decoded(path);
    send(
      request,
      response,
      shellHeaders,
      shellOf(`${clusterName} ${what} doozer viewer`, this.#assets.scripts),
    );
  }

  #show(request: IncomingMessage, response: ServerResponse, path: string, node: ClientNode): void {
    if (!node.serves()) {
      plain(response, 503, 'The state of this node is condemned: use another node.\n');
    } else {
      const { errors, scheduler } = this.#parts.server;
      const view = node.view();
      const directory = decoded(path);
      const cancel = runScan(
        scheduler.lane(),
        namesIn(view, directory),
        (names) => send(request, response, pageHeaders, this.#html(directory, view, names)),
        (error) => {
          errors.report('web', error, 'page');
          if (response.headersSent) response.destroy();
          else plain(response, 500, "Internal error: see the node's log.\n");
        },
      );
      response.once('close', cancel);
    }
  }

  #html(path: string, view: View, names: readonly PageName[]): string {
    const { server, nodeAddress } = this.#parts;
    const status = server.node.status();
    return pageOf({
      clusterName: status.clusterName,
      path,
      names: names.slice(0, namesMax),
      cut: names.length > namesMax,
      node: status.id,
      address: nodeAddress(),
      role: status.raft.role,
      life: status.life,
      leader: status.raft.leader,
      revision: view.revision,
      members: membersOf(status),
      alarms: server.host?.alarms.standing ?? [],
    });
  }
}

type Answer = (request: IncomingMessage, response: ServerResponse, rights: Rights) => void;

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
function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** Lists a directory, up to one entry more than a page shows. For a file, lists only that file. */
function* namesIn(view: View, text: string): Scan<PageName[]> {
  const path = text === '/' ? rootPath : parsePath(text.slice(0, -1));
  const names: PageName[] = [];
  if (path === null) return names;
  const isFile = view.files.has(path);
  const directory = isFile ? (parentOf(path) ?? rootPath) : path;
  const listed = isFile ? [nameOf(path)] : [];
  if (!isFile) yield* scanEach(namesOf(view, path), null, (name) => listed.push(name) <= namesMax);
  for (const name of listed) {
    const found = yield* scanStat(view, childOf(directory, name), null);
    if (found.kind === 'directory') names.push({ kind: 'directory', name, entries: found.count });
    if (found.kind === 'file') {
      names.push({ kind: 'file', name, bytes: found.length, revision: found.revision });
    }
    yield 1;
  }
  return names;
}

function membersOf(status: NodeStatus): PageMember[] {
  const { membership } = status.raft;
  return [...membership.addresses].map(([id, address]) => ({
    id,
    address,
    part: isVoter(membership, id) ? 'voter' : 'spare',
  }));
}
