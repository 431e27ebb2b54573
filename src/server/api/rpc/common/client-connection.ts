import {
  assert,
  type ClusterError,
  type Effect,
  type InternalErrors,
  limits,
  shown,
} from '../../../../base/index.ts';
import { type Glob, keysFolder, parsePath } from '../../../../core/paths/index.ts';
import type { Author, Event, Reply, View } from '../../../../core/tree/index.ts';
import type { Logger } from '../../../../io/interfaces/index.ts';
import type { Cancel, ClientNode, Lane, NodeHandle } from '../../../node/index.ts';
import { audit } from '../auth/audit.ts';
import type { Rights } from '../auth/rights.ts';
import { denied, operatorNeeded, type Scope } from '../auth/scope.ts';

/**
 * The limits that a server enforces on clients. The defaults come from `limits`; flags and tests
 * may lower them.
 */
export type ServerLimits = {
  readonly valueBytesMax: number;
  readonly pathBytesMax: number;
  readonly requestsPerConnectionMax: number;
  readonly watchersPerConnectionMax: number;
  readonly watchersMax: number;
  readonly pageEntriesMax: number;
  readonly pageMs: number;
  readonly scanSliceSteps: number;
};

export const defaultServerLimits: ServerLimits = {
  valueBytesMax: limits.valueBytesMax,
  pathBytesMax: limits.pathBytesMax,
  requestsPerConnectionMax: limits.requestsPerConnectionMax,
  watchersPerConnectionMax: limits.watchersPerConnectionMax,
  watchersMax: limits.watchersMax,
  pageEntriesMax: limits.pageEntriesMax,
  pageMs: limits.pageMs,
  scanSliceSteps: limits.scanSliceSteps,
};

/** A wait that has no timeout and is abandoned when its connection closes. */
export type Abandonable = { readonly abandon: () => void };

/**
 * The callbacks that deliver a request's outcome to its session. `R` is the session's own request
 * object, passed back unchanged, so a request needs no closure or promise.
 */
export type Answerer<R> = {
  readonly client: ClientConnection;
  readonly wrote: (request: R, reply: Reply) => void;
  readonly viewed: (request: R, view: View) => void;
  readonly happened: (request: R, event: Event) => void;
  readonly refuse: (request: R, error: ClusterError) => void;
  /** A wait found nothing in the history. It is no longer in flight, although it has no response. */
  readonly waiting?: () => void;
  /**
   * Fails the request after an unexpected exception. Every callback that runs on behalf of a request
   * must catch and call this, since its caller may be the apply loop or a timer.
   */
  readonly threw: (request: R, error: unknown, effect: Effect) => void;
};

/** The total number of waits and watches across all clients of a server. */
export type Waiting = { waits: number };

export type ClientConnectionParts = {
  readonly rights: Rights;
  /** The client's address without the port, or an empty string if it is unknown. */
  readonly address: string;
  readonly limits: ServerLimits;
  /** Called when the connection is no longer `full`. It must only schedule work. */
  readonly room: () => void;
  readonly waiting: Waiting;
  readonly lane: Lane;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  /** Changes to files that match these globs are audited, in addition to those below `/ctl`. */
  readonly audited: readonly Glob[];
  /** See `Authenticator.subscribe`. */
  readonly follow: (
    rights: Rights,
    address: string,
    told: (why: ClusterError | null) => void,
  ) => Cancel;
};

/**
 * The protocol-independent state of a client connection: its permissions, open waits and limits.
 */
export class ClientConnection {
  readonly limits: ServerLimits;
  readonly #parts: ClientConnectionParts;
  readonly #waiting = new Set<Abandonable>();
  #rights: Rights;
  #author: Author;
  #unfollow: Cancel | null = null;
  /** Set by the session. Called when the client's permissions are revoked, to end its waits. */
  refused: (why: ClusterError) => void = () => {};
  /** The number of requests received so far, excluding pings. */
  asked = 0;
  #requests = 0;
  #stalled = false;
  #closed = false;

  constructor(parts: ClientConnectionParts) {
    this.limits = parts.limits;
    this.#parts = parts;
    this.#rights = parts.rights;
    this.#author = { name: parts.rights.name, address: parts.address };
    this.#follow();
  }

  /** The node, filtered by this client's permissions. */
  get node(): ClientNode {
    return this.#rights.node;
  }

  /** The unrestricted node, or `null` if the client is not an operator. */
  get operated(): NodeHandle | null {
    return this.#rights.operator;
  }

  /** The client's identity, as recorded in commands and leases. */
  get author(): Author {
    return this.#author;
  }

  /** Runs this connection's reads. */
  get lane(): Lane {
    return this.#parts.lane;
  }

  get logger(): Logger {
    return this.#parts.logger;
  }

  get errors(): InternalErrors {
    return this.#parts.errors;
  }

  get audited(): readonly Glob[] {
    return this.#parts.audited;
  }

  /** Writes an action of this client to the audit log. */
  audit(what: string, outcome = 'done'): void {
    audit(this.logger, this.#author, what, outcome);
  }

  /** The paths that the client may access, or `null` if it is unrestricted. */
  get scope(): Scope | null {
    return this.#rights.scope();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /**
   * True while the connection must not be read. Waits do not count, because they have a separate
   * limit.
   */
  get full(): boolean {
    return this.#stalled || this.#requests >= this.limits.requestsPerConnectionMax;
  }

  /** The number of requests in flight. */
  get requests(): number {
    return this.#requests;
  }

  /** The number of open waits and watches. */
  get waits(): number {
    return this.#waiting.size;
  }

  /**
   * Returns the error if the client lacks this permission, otherwise `null`. `know` covers the
   * member list and node status, `read` and `write` need access to at least one path, and `operate`
   * is reserved for operators.
   */
  refusalTo(what: 'know' | 'read' | 'write' | 'operate'): ClusterError | null {
    const { name, refusal } = this.#rights;
    const why = refusal();
    const { scope } = this;
    if (why !== null || scope === null || what === 'know') return why;
    if (what === 'operate') return denied(name && operatorNeeded);
    if (what === 'read' ? scope.reads : scope.writes) return null;
    return denied(name && `permission to ${what} at least one path`);
  }

  /**
   * Returns the error if this client may not write the file at `text`. Returns `null` if it may, or
   * if the path is merely invalid. Lets a caller reject a request before it reads the body.
   */
  refusalToWrite(text: string): ClusterError | null {
    const { scope } = this;
    const why = this.refusalTo('write');
    if (why !== null || scope === null) return why;
    const path = parsePath(text);
    return path === null ? null : scope.toDo({ kind: 'delete', path, guard: -1 });
  }

  /**
   * Returns the error if this client may not take keys from any space. The specific space is
   * checked when the command is proposed.
   */
  refusalToTakeKeys(space: string): ClusterError | null {
    const why = this.refusalTo('know');
    if (why !== null || this.scope?.writes !== false) return why;
    return denied(`permission to write "${keysFolder}/${shown(space)}"`);
  }

  /**
   * Replaces the client's permissions with those of its latest secret. An operator keeps its
   * permissions.
   */
  grant(rights: Rights): void {
    if (this.operated !== null) return;
    this.#rights = rights;
    this.#author = { name: rights.name, address: this.#author.address };
    this.#follow();
  }

  #follow(): void {
    this.#unfollow?.();
    this.#unfollow = this.#parts.follow(this.#rights, this.#author.address, (why) => {
      if (why !== null) this.refused(why);
    });
  }

  /** Counts a request as in flight. The node guarantees that it completes or times out. */
  begin(): void {
    this.#requests += 1;
  }

  end(): void {
    assert(this.#requests > 0, 'endRequest follows a matching beginRequest');
    const wasFull = this.full;
    this.#requests -= 1;
    if (wasFull && !this.full && !this.#closed) this.#parts.room();
  }

  /** Stops accepting requests until `unstall`, to throttle the client. */
  stall(): void {
    assert(!this.#stalled, 'a stalled client cannot be stalled again');
    this.#stalled = true;
  }

  goOn(): void {
    this.#stalled = false;
    if (!this.full && !this.#closed) this.#parts.room();
  }

  /** Registers a wait until `release` is called. Returns false if a limit on waits is reached. */
  hold(wait: Abandonable): boolean {
    if (this.#waiting.size >= this.limits.watchersPerConnectionMax) return false;
    if (this.#parts.waiting.waits >= this.limits.watchersMax) return false;
    this.#waiting.add(wait);
    this.#parts.waiting.waits += 1;
    assert(this.#waiting.size <= this.limits.watchersPerConnectionMax, 'N3: waits are bounded');
    return true;
  }

  release(wait: Abandonable): void {
    if (this.#waiting.delete(wait)) this.#parts.waiting.waits -= 1;
  }

  /**
   * Abandons all waits. Writes that were already proposed continue, but their responses are
   * discarded.
   */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#unfollow?.();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    this.#parts.waiting.waits -= waiting.length;
    for (const wait of waiting) wait.abandon();
  }
}
