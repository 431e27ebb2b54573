import {
  assert,
  type ClusterError,
  type Effect,
  type InternalErrors,
  limits,
  shown,
} from '../base/index.ts';
import type { Cancel, ClientNode, Lane, NodeHandle } from '../node/index.ts';
import { type Glob, keysFolder, parsePath } from '../paths/index.ts';
import type { Logger } from '../ports/index.ts';
import type { Author, Event, Reply, View } from '../tree/index.ts';
import { audit } from './audit.ts';
import type { Rights } from './rights.ts';
import { denied, operatorNeeded, type Scope } from './scope.ts';

/** Bounds a server keeps for each client. The defaults are `limits`; flags and tests may lower them. */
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

/** A wait without an end of its own; it ends with its connection. */
export type Abandonable = { readonly abandon: () => void };

/**
 * What a session is told when a request of its has an outcome. `R` is the session's own request,
 * handed back as it came, so that one object a request is enough: no closure, no promise.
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

/** Waits and watches of all clients of a server together. */
export type Waiting = { waits: number };

export type ClientConnectionParts = {
  readonly rights: Rights;
  /** Of the other side, without its port; empty: not known. */
  readonly address: string;
  readonly limits: ServerLimits;
  /** Called when requests are taken again after `full`; it only schedules. */
  readonly room: () => void;
  readonly waiting: Waiting;
  readonly lane: Lane;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  /** Files whose changes the log tells of, besides those below `/ctl`. */
  readonly audited: readonly Glob[];
  /** See `Access`. */
  readonly follow: (
    rights: Rights,
    address: string,
    told: (why: ClusterError | null) => void,
  ) => Cancel;
};

/** One connection as the server sees it, whatever it speaks: its rights, what it waits for, its bounds. */
export class ClientConnection {
  readonly limits: ServerLimits;
  readonly #parts: ClientConnectionParts;
  readonly #waiting = new Set<Abandonable>();
  #rights: Rights;
  #author: Author;
  #unfollow: Cancel | null = null;
  /** Set by the session: its rights are gone, and what waits is to end. */
  refused: (why: ClusterError) => void = () => {};
  /** Requests that it has sent so far, without pings. */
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

  /** As this client may see it. */
  get node(): ClientNode {
    return this.#rights.node;
  }

  /** The node itself, for operators alone. */
  get operated(): NodeHandle | null {
    return this.#rights.operator;
  }

  /** Who asks here, as commands and leases name it. */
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

  /** Tells the log what this client did. */
  audit(what: string, outcome = 'done'): void {
    audit(this.logger, this.#author, what, outcome);
  }

  /** `null`: everything may be seen. */
  get scope(): Scope | null {
    return this.#rights.scope();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** No more requests for now: the connection is read no further. Waits do not count here, they have a bound of their own. */
  get full(): boolean {
    return this.#stalled || this.#requests >= this.limits.requestsPerConnectionMax;
  }

  /** Requests taken and not answered. */
  get requests(): number {
    return this.#requests;
  }

  /** Waits and watches that hang on this connection. */
  get waits(): number {
    return this.#waiting.size;
  }

  /**
   * Why it may not; `null`: it may. `know`: who the members are, and how this node is; `read` and `write`: anywhere;
   * `operate`: what only operators do.
   */
  refusalTo(what: 'know' | 'read' | 'write' | 'operate'): ClusterError | null {
    const { name, refusal } = this.#rights;
    const why = refusal();
    const { scope } = this;
    if (why !== null || scope === null || what === 'know') return why;
    if (what === 'operate') return denied(name && operatorNeeded);
    if (what === 'read' ? scope.reads : scope.writes) return null;
    return denied(name && `a right to ${what} somewhere`);
  }

  /**
   * Why this client may not write the file at `text`; `null`: it may, or only the path is invalid.
   * Lets a caller reject a request before it reads the body.
   */
  refusalToWrite(text: string): ClusterError | null {
    const { scope } = this;
    const why = this.refusalTo('write');
    if (why !== null || scope === null) return why;
    const path = parsePath(text);
    return path === null ? null : scope.toDo({ kind: 'delete', path, guard: -1 });
  }

  /** Why this client may take no keys at all. The node checks the space itself when it is proposed. */
  refusalToTakeKeys(space: string): ClusterError | null {
    const why = this.refusalTo('know');
    if (why !== null || this.scope?.writes !== false) return why;
    return denied(`a right to write "${keysFolder}/${shown(space)}"`);
  }

  /** Who is an operator stays one; of others the secret counts that was shown last. */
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

  /** A request was taken that the node bounds in time. */
  begin(): void {
    this.#requests += 1;
  }

  end(): void {
    assert(this.#requests > 0, 'a request ends once, after it began');
    const wasFull = this.full;
    this.#requests -= 1;
    if (wasFull && !this.full && !this.#closed) this.#parts.room();
  }

  /** Nothing more is taken until `goOn`: what was asked last is to cost time. */
  stall(): void {
    assert(!this.#stalled, 'nothing is taken while a client is stalled');
    this.#stalled = true;
  }

  goOn(): void {
    this.#stalled = false;
    if (!this.full && !this.#closed) this.#parts.room();
  }

  /** Whether one more wait may hang here; if so it does, until `release`. */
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

  /** The connection is gone: no wait stays behind. What was proposed goes on; nobody hears of it. */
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
