import {
  ClusterError,
  type ErrorCode,
  InternalErrors,
  limits,
  plainAddress,
  utf8,
} from '../../../base/index.ts';
import type { Judgement } from '../../../core/health/index.ts';
import { compileGlob, type Glob } from '../../../core/paths/index.ts';
import { Cursors } from '../../../core/tree/index.ts';
import type { Clock, Host, Logger, Random } from '../../../io/interfaces/index.ts';
import {
  type ClientHello,
  type NodeHealth,
  nativeProtocol,
  type OldSecret,
  type ServerHello,
} from '../../../protocol/native/index.ts';
import { type Cancel, type NodeHandle, Scheduler } from '../../node/index.ts';
import { Access, type Secrets, type Verdict } from './auth/access.ts';
import type { Rights } from './auth/rights.ts';
import {
  ClientConnection,
  type ClientConnectionParts,
  defaultServerLimits,
  type ServerLimits,
  type Waiting,
} from './common/client-connection.ts';
import { RequestCounts } from './common/counts.ts';
import type { Replicas } from './common/feed-readers.ts';
import { healthOf, judgementOf } from './common/health.ts';
import type { ClientPort } from './common/open-connections.ts';
import { DoozerSession, type DoozerSink } from './legacy/session.ts';
import { type About, leaderAddressOf } from './native/answers.ts';
import { NativeSession, type NativeSink } from './native/session.ts';

export type ServerParts = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly secrets: Secrets;
  /**
   * Returns the SHA-256 hash of a string in hexadecimal. If absent, client accounts are disabled.
   */
  readonly sha256?: (text: string) => string;
  /** The information that `status` reports in addition to the node's own state. */
  readonly about: About;
  /** Changes to files that match these globs are audited, in addition to those below `/ctl`. */
  readonly audit?: readonly string[] | undefined;
  /** Overrides of the default limits, from flags or tests. */
  readonly limits?: Partial<ServerLimits>;
  /** See `InternalErrors`. */
  readonly rethrows?: boolean | undefined;
};

/** The result of a native handshake: the server's hello and, on success, a session. */
export type Opened =
  | { readonly hello: Extract<ServerHello, { kind: 'welcome' }>; readonly session: NativeSession }
  | {
      readonly hello: Extract<ServerHello, { kind: 'refused' }>;
      readonly session: null;
      /** How long to delay the rejection. */
      readonly afterMs: number;
    };

/** Creates a session for each connection and holds the state that sessions share. */
export class Server {
  readonly #parts: ServerParts;
  readonly #limits: ServerLimits;
  readonly #access: Access;
  /** Shared with the web view, so that all reads together have one budget. */
  readonly scheduler: Scheduler;
  readonly requests = new RequestCounts();
  /** Shared with the listeners, so that one metric counts them all. */
  readonly errors: InternalErrors;
  readonly waiting: Waiting = { waits: 0 };
  readonly #replicas: Replicas = new Map();
  readonly #audited: readonly Glob[];
  /** The listeners that accept clients. */
  readonly ports = new Set<ClientPort>();
  /** Caches the positions of offset-based listings for all clients. */
  readonly #cursors = new Cursors(limits.cursorPlacesMax);

  constructor(parts: ServerParts) {
    this.#parts = parts;
    this.#audited = (parts.audit ?? []).flatMap((text) => compileGlob(text) ?? []);
    this.#limits = { ...defaultServerLimits, ...parts.limits };
    this.errors = new InternalErrors(parts);
    this.#access = new Access({ ...parts, errors: this.errors, wallMs: parts.about.host?.clockMs });
    this.scheduler = new Scheduler(parts.clock, this.#limits.scanSliceSteps);
  }

  /** The process that hosts the node, or `null` if there is none. */
  get host(): Host | null {
    return this.#parts.about.host ?? null;
  }

  get version(): string {
    return this.#parts.about.version;
  }

  get node(): NodeHandle {
    return this.#parts.node;
  }

  /** Returns the `health` response, for listeners that serve it themselves. */
  health(): NodeHealth {
    return healthOf(this.#parts.node, this.host, this.#replicas);
  }

  /** Evaluates the cluster's health. Returns `null` unless this node is the leader. */
  judgement(): Judgement | null {
    return judgementOf(this.#parts.node, this.host);
  }

  /**
   * True if any secret is configured. Front ends that expose the tree must then authenticate their
   * clients.
   */
  get guarded(): boolean {
    return this.#access.guarded;
  }

  /** Authenticates a secret from `address`, for listeners that obtain it themselves. */
  judge(secret: string, address: string, program = ''): Verdict {
    return this.#access.judge(utf8(secret), address, program);
  }

  /** See `Authenticator.subscribe`. */
  follow(...of: Parameters<Access['follow']>): Cancel {
    return this.#access.follow(...of);
  }

  /** The permissions of a client that presents no secret. */
  get anonymous(): Rights {
    return this.#access.anonymous;
  }

  ready(): boolean {
    return this.unready() === null;
  }

  /**
   * Returns a short reason why clients should not be routed to this node, or `null` if it is ready.
   * A node that has no leader or lags behind cannot confirm that its state is current, and a
   * diverged node cannot serve any data.
   */
  unready(): string | null {
    const { node } = this.#parts;
    const { life, raft } = node.status();
    if (life !== 'ready') return life;
    if (!node.serves()) return 'condemned';
    if (raft.leader === null) return 'no leader';
    const ageMs = node.ageMs();
    if (ageMs === null) return 'catching up';
    return ageMs >= limits.memberQuietMs ? 'behind' : null;
  }

  /**
   * Opens a legacy protocol session, with the permissions of an ACCESS request with an empty
   * secret.
   *
   * @param room Called when the connection can accept requests again. It must only schedule work.
   * @param address The client's address without the port.
   */
  openDoozer(sink: DoozerSink, room: () => void, address = ''): DoozerSession {
    return new DoozerSession({
      client: this.#client(this.#access.anonymous, room, address),
      access: this.#access,
      cursors: this.#cursors,
      requests: this.requests,
      clock: this.#parts.clock,
      address,
      sink,
    });
  }

  /**
   * Checks a native client's hello (version, cluster name and secret, in that order) and opens a
   * session.
   */
  openNative(hello: ClientHello, sink: NativeSink, room: () => void, address = ''): Opened {
    const status = this.#parts.node.status();
    if (hello.version < nativeProtocol.oldest) {
      return refused(
        'ERR_BAD_FRAME',
        `Cannot use version ${hello.version} of the native protocol: this node supports ${nativeProtocol.oldest} to ${nativeProtocol.newest}`,
      );
    }
    if (hello.clusterName !== null && hello.clusterName !== status.clusterName) {
      return refused(
        'ERR_WRONG_CLUSTER',
        `This is cluster "${status.clusterName}", not "${hello.clusterName}"`,
      );
    }
    const verdict = this.judge(hello.secret, address, hello.client);
    if (verdict.kind === 'unheard') {
      return refused('ERR_OVERLOADED', 'Too many wrong secrets from this address: try again later');
    }
    // As in the legacy protocol, a client without a secret gets anonymous access, which always
    // includes REV and SELF.
    if (verdict.kind === 'wrong' && hello.secret !== '') {
      const detail = "permission denied: the secret is not this cluster's";
      return refused('ERR_ACCESS_DENIED', detail, verdict.afterMs);
    }
    if (verdict.kind === 'unknown') return refused(verdict.why.code, verdict.why.message);
    const rights = verdict.kind === 'right' ? verdict.rights : this.#access.anonymous;
    const client = this.#client(rights, room, address, hello.client);
    const { clock, about, random } = this.#parts;
    const isTold = client.refusalTo('know') === null;
    const members = isTold ? [...status.raft.membership.addresses] : [];
    return {
      hello: {
        kind: 'welcome',
        version: Math.min(hello.version, nativeProtocol.newest),
        clusterName: status.clusterName,
        clusterId: status.lineage?.clusterId ?? null,
        epoch: status.lineage?.epoch ?? 0,
        epochId: status.lineage?.epochId ?? '',
        nodeId: status.id,
        boot: status.boot,
        leaderAddress: isTold ? leaderAddressOf(status) : null,
        members: members.map(([id, address]) => ({ id, address })),
      },
      session: new NativeSession({
        client,
        version: hello.version,
        health: () => ({
          ...this.health(),
          oldSecrets: client.operated === null ? null : this.#oldSecrets(),
        }),
        cursors: this.#cursors,
        requests: this.requests,
        ports: this.ports,
        replicas: this.#replicas,
        refusalTo: (author, command) => this.#access.refusalTo(author, command),
        clock,
        random,
        about,
        sink,
      }),
    };
  }

  /**
   * Returns the old secrets with their users, including peers that lack the new secret, or `null`
   * if no old secret is accepted.
   */
  #oldSecrets(): readonly OldSecret[] | null {
    const { oldSecrets } = this.#access;
    if (oldSecrets.length === 0) return null;
    const peers = this.#parts.about.oldSecretPeers?.() ?? [];
    const nodes = peers.map(({ id, address }) => {
      return { program: `doozerd ${id}`, address, connections: 1, agoMs: 0 };
    });
    return oldSecrets.map(({ secret, users }) => {
      return { secret, users: secret === 'rw' ? [...users, ...nodes] : users };
    });
  }

  #client(rights: Rights, room: () => void, from: string, program = ''): ClientConnection {
    const address = plainAddress(from);
    const { waiting } = this;
    const { logger } = this.#parts;
    const follow: ClientConnectionParts['follow'] = (...of) => this.follow(...of, program);
    return new ClientConnection({
      rights,
      room,
      address,
      waiting,
      lane: this.scheduler.lane(),
      follow,
      logger,
      errors: this.errors,
      audited: this.#audited,
      limits: this.#limits,
    });
  }
}

function refused(code: ErrorCode, detail: string, afterMs = 0): Opened {
  const { code: checked, message } = new ClusterError(code, detail);
  return {
    hello: { kind: 'refused', version: nativeProtocol.newest, code: checked, detail: message },
    session: null,
    afterMs,
  };
}
