import {
  assert,
  type ClusterError,
  type Effect,
  type InternalErrors,
  limits,
  truncateForMessage,
} from '../../../../base/index.ts';
import { type Glob, keysDirectory, parsePath } from '../../../../core/paths/index.ts';
import type { Author, Event, Reply, View } from '../../../../core/tree/index.ts';
import type { Logger } from '../../../../io/interfaces/index.ts';
import type { Cancel, ClientNode, Lane, NodeHandle } from '../../../node/index.ts';
import { audit } from '../auth/audit.ts';
import type { ClientPermissions } from '../auth/permissions.ts';
import { operatorNeeded, permissionDenied, type Scope } from '../auth/scope.ts';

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
export type Responder<R> = {
  readonly client: ClientConnection;
  readonly onWrite: (request: R, reply: Reply) => void;
  readonly onRead: (request: R, view: View) => void;
  readonly onEvent: (request: R, event: Event) => void;
  readonly onError: (request: R, error: ClusterError) => void;
  /**
   * Called when a wait finds no match in the history and starts waiting for future events. It then
   * no longer counts as a request in flight, although it has no response yet.
   */
  readonly waiting?: () => void;
  /**
   * Fails the request after an unexpected exception. Every callback that runs on behalf of a request
   * must catch and call this, since its caller may be the apply loop or a timer.
   */
  readonly threw: (request: R, error: unknown, effect: Effect) => void;
};

/** The total number of waits and watches across all clients of a server. */
export type WaitCounter = { waits: number };

export type ClientConnectionDeps = {
  readonly rights: ClientPermissions;
  /** The client's address without the port, or an empty string if it is unknown. */
  readonly address: string;
  readonly limits: ServerLimits;
  /** Called when the connection is no longer `full`. It must only schedule work. */
  readonly onCapacity: () => void;
  readonly waiting: WaitCounter;
  readonly lane: Lane;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  /** Changes to files that match these globs are audited, in addition to those below `/ctl`. */
  readonly audited: readonly Glob[];
  /** Subscribes to permission changes. See `Authenticator.follow`. */
  readonly follow: (
    permissions: ClientPermissions,
    address: string,
    listener: (error: ClusterError | null) => void,
  ) => Cancel;
};

/**
 * The protocol-independent state of a client connection: its permissions, open waits and limits.
 */
export class ClientConnection {
  readonly limits: ServerLimits;
  readonly #deps: ClientConnectionDeps;
  readonly #waiting = new Set<Abandonable>();
  #permissions: ClientPermissions;
  #author: Author;
  #unsubscribe: Cancel | null = null;
  /** Set by the session. Called when the client's permissions are revoked, to end its waits. */
  onRevoked: (error: ClusterError) => void = () => {};
  /** Set by the session. Called when the paths that the client may access have changed. */
  onScopeChanged: () => void = () => {};
  /** The number of requests received so far, excluding pings. */
  requestCount = 0;
  #requests = 0;
  #stalled = false;
  #closed = false;

  constructor(deps: ClientConnectionDeps) {
    this.limits = deps.limits;
    this.#deps = deps;
    this.#permissions = deps.rights;
    this.#author = { name: deps.rights.name, address: deps.address };
    this.#subscribe();
  }

  /** The node, filtered by this client's permissions. */
  get node(): ClientNode {
    return this.#permissions.node;
  }

  /** The unrestricted node, or `null` if the client is not an operator. */
  get operatorNode(): NodeHandle | null {
    return this.#permissions.operator;
  }

  /** The client's identity, as recorded in commands and leases. */
  get author(): Author {
    return this.#author;
  }

  /** The scheduler's task queue for this connection, in which its reads run. */
  get lane(): Lane {
    return this.#deps.lane;
  }

  get logger(): Logger {
    return this.#deps.logger;
  }

  get errors(): InternalErrors {
    return this.#deps.errors;
  }

  get audited(): readonly Glob[] {
    return this.#deps.audited;
  }

  /** Writes an action of this client to the audit log. */
  audit(what: string, outcome = 'done'): void {
    audit(this.logger, this.#author, what, outcome);
  }

  /** The paths that the client may access, or `null` if it is unrestricted. */
  get scope(): Scope | null {
    return this.#permissions.scope();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /**
   * True while the server must not read more requests from this connection. Open waits do not count
   * towards this, because they have a separate limit.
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
  getRefusal(what: 'know' | 'read' | 'write' | 'operate'): ClusterError | null {
    const { name, refusal } = this.#permissions;
    const error = refusal();
    const { scope } = this;
    if (error !== null || scope === null || what === 'know') return error;
    if (what === 'operate') return permissionDenied(name && operatorNeeded);
    if (what === 'read' ? scope.canRead : scope.canWrite) return null;
    return permissionDenied(name && `permission to ${what} at least one path`);
  }

  /**
   * Returns the error if this client may not write the file at `text`. Returns `null` if it may, or
   * if the path is merely invalid. Lets a caller reject a request before it reads the body.
   */
  getWriteRefusal(text: string): ClusterError | null {
    const { scope } = this;
    const error = this.getRefusal('write');
    if (error !== null || scope === null) return error;
    const path = parsePath(text);
    return path === null ? null : scope.checkCommand({ kind: 'delete', path, guard: -1 });
  }

  /**
   * Returns the error if this client may not take keys from any space. The specific space is
   * checked when the command is proposed.
   */
  getTakeKeysRefusal(space: string): ClusterError | null {
    const error = this.getRefusal('know');
    if (error !== null || this.scope?.canWrite !== false) return error;
    return permissionDenied(`permission to write "${keysDirectory}/${truncateForMessage(space)}"`);
  }

  /**
   * Replaces the client's permissions with those of its latest secret. An operator keeps its
   * permissions.
   */
  grant(permissions: ClientPermissions): void {
    if (this.operatorNode !== null) return;
    this.#permissions = permissions;
    this.#author = { name: permissions.name, address: this.#author.address };
    this.#subscribe();
  }

  #subscribe(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = this.#deps.follow(this.#permissions, this.#author.address, (error) => {
      if (error === null) this.onScopeChanged();
      else this.onRevoked(error);
    });
  }

  /** Counts a request as in flight. The node guarantees that it completes or times out. */
  beginRequest(): void {
    this.#requests += 1;
  }

  endRequest(): void {
    assert(this.#requests > 0, 'endRequest must follow a matching beginRequest');
    const wasFull = this.full;
    this.#requests -= 1;
    if (wasFull && !this.full && !this.#closed) this.#deps.onCapacity();
  }

  /** Stops accepting requests until `unstall`, to throttle the client. */
  stall(): void {
    assert(!this.#stalled, 'a stalled client cannot be stalled again');
    this.#stalled = true;
  }

  unstall(): void {
    this.#stalled = false;
    if (!this.full && !this.#closed) this.#deps.onCapacity();
  }

  /** Registers a wait until `release` is called. Returns false if a limit on waits is reached. */
  registerWait(wait: Abandonable): boolean {
    if (this.#waiting.size >= this.limits.watchersPerConnectionMax) return false;
    if (this.#deps.waiting.waits >= this.limits.watchersMax) return false;
    this.#waiting.add(wait);
    this.#deps.waiting.waits += 1;
    assert(
      this.#waiting.size <= this.limits.watchersPerConnectionMax,
      'N3: the number of waits on a connection must not exceed its limit',
    );
    return true;
  }

  release(wait: Abandonable): void {
    if (this.#waiting.delete(wait)) this.#deps.waiting.waits -= 1;
  }

  /**
   * Abandons all waits. Writes that were already proposed continue, but their responses are
   * discarded.
   */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#unsubscribe?.();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    this.#deps.waiting.waits -= waiting.length;
    for (const wait of waiting) wait.abandon();
  }
}
