import {
  ClusterError,
  type ErrorCode,
  InternalErrors,
  type Judgement,
  limits,
  plainAddress,
  utf8,
} from '../base/index.ts';
import { type Cancel, type NodeHandle, Scheduler } from '../node/index.ts';
import { compileGlob, type Glob } from '../paths/index.ts';
import type { Clock, Host, Logger, Random } from '../ports/index.ts';
import {
  type ClientHello,
  type NodeHealth,
  nativeProtocol,
  type OldSecret,
  type ServerHello,
} from '../protocol/client/index.ts';
import { Cursors } from '../tree/index.ts';
import { Access, type Secrets, type Verdict } from './access.ts';
import {
  ClientConnection,
  type ClientConnectionParts,
  defaultServerLimits,
  type ServerLimits,
  type Waiting,
} from './client-connection.ts';
import { RequestCounts } from './counts.ts';
import { DoozerSession, type DoozerSink } from './doozer-session.ts';
import type { Replicas } from './feed-readers.ts';
import { healthOf, judgementOf } from './health.ts';
import { type About, leaderAddressOf } from './native-answers.ts';
import { NativeSession, type NativeSink } from './native-session.ts';
import type { ClientPort } from './open-connections.ts';
import type { Rights } from './rights.ts';

export type ServerParts = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly secrets: Secrets;
  /** Of a text, in hexadecimal digits. Absent: clients have no secrets of their own. */
  readonly sha256?: (text: string) => string;
  /** What `status` reports besides the node's own. */
  readonly about: About;
  /** Globs of files whose changes the log tells of; absent: only those below `/ctl`. */
  readonly audit?: readonly string[] | undefined;
  /** Bounds other than the usual ones, from flags or tests. */
  readonly limits?: Partial<ServerLimits>;
  /** See `InternalErrors`. */
  readonly rethrows?: boolean | undefined;
};

/** What comes of a native client's hello: an answer, and a session if it is welcome. */
export type Opened =
  | { readonly hello: Extract<ServerHello, { kind: 'welcome' }>; readonly session: NativeSession }
  | {
      readonly hello: Extract<ServerHello, { kind: 'refused' }>;
      readonly session: null;
      /** The answer has to wait so long; 0: it may leave at once. */
      readonly afterMs: number;
    };

/** Gives every connection its session, and holds what they share. */
export class Server {
  readonly #parts: ServerParts;
  readonly #limits: ServerLimits;
  readonly #access: Access;
  /** Shared with the web view, so that all reads together have one budget. */
  readonly scheduler: Scheduler;
  /** What clients asked for, and how many waits of theirs hang here. */
  readonly requests = new RequestCounts();
  /** Shared with the listeners, so that one metric counts them all. */
  readonly errors: InternalErrors;
  readonly waiting: Waiting = { waits: 0 };
  readonly #replicas: Replicas = new Map();
  readonly #audited: readonly Glob[];
  /** Where clients come in. */
  readonly ports = new Set<ClientPort>();
  /** Where listings by offset stand, for all clients together. */
  readonly #cursors = new Cursors(limits.cursorPlacesMax);

  constructor(parts: ServerParts) {
    this.#parts = parts;
    this.#audited = (parts.audit ?? []).flatMap((text) => compileGlob(text) ?? []);
    this.#limits = { ...defaultServerLimits, ...parts.limits };
    this.errors = new InternalErrors(parts);
    this.#access = new Access({ ...parts, errors: this.errors, wallMs: parts.about.host?.clockMs });
    this.scheduler = new Scheduler(parts.clock, this.#limits.scanSliceSteps);
  }

  /** The process; `null` where there is none to speak of. */
  get host(): Host | null {
    return this.#parts.about.host ?? null;
  }

  get version(): string {
    return this.#parts.about.version;
  }

  get node(): NodeHandle {
    return this.#parts.node;
  }

  /** What `health` answers with, for listeners that show it themselves. */
  health(): NodeHealth {
    return healthOf(this.#parts.node, this.host, this.#replicas);
  }

  /** How the cluster is; `null`: only its leader knows. */
  judgement(): Judgement | null {
    return judgementOf(this.#parts.node, this.host);
  }

  /** Some secret is set. Whoever shows the tree to strangers must ask for it. */
  get guarded(): boolean {
    return this.#access.guarded;
  }

  /** What comes of a secret that somebody at `address` shows, for listeners that ask by themselves. */
  judge(secret: string, address: string, program = ''): Verdict {
    return this.#access.judge(utf8(secret), address, program);
  }

  /** See `Access`. */
  follow(...of: Parameters<Access['follow']>): Cancel {
    return this.#access.follow(...of);
  }

  /** What comes without a secret. */
  get anonymous(): Rights {
    return this.#access.anonymous;
  }

  ready(): boolean {
    return this.unready() === null;
  }

  /**
   * Why nobody should be sent here, in a word or two; `null`: it is ready. A node without a leader cannot
   * confirm anything newer than it has, nor can one that is behind; a diverged one for nothing.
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
   * The session of a connection that speaks doozer. It begins as if ACCESS with an empty secret had
   * been sent. `room`: requests are taken again after the client was full; it may only schedule.
   * `address`: of the other side, without its port.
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

  /** Checks a native client's hello: version, cluster name, secret, in this order. */
  openNative(hello: ClientHello, sink: NativeSink, room: () => void, address = ''): Opened {
    const status = this.#parts.node.status();
    if (hello.version < nativeProtocol.oldest) {
      return refused(
        'ERR_BAD_FRAME',
        `Cannot speak version ${hello.version} of the native protocol: this node speaks ${nativeProtocol.oldest} to ${nativeProtocol.newest}`,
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
    // Without a secret a client is let in with what everyone may do, as in doozer: REV and SELF at least.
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

  /** With the nodes that know nothing newer; `null`: none is accepted. */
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
