import {
  assert,
  ClusterError,
  changeNonceLimit,
  type Effect,
  formatChangeId,
  type InternalErrors,
  limits,
  truncateForMessage,
} from '../../../../base/index.ts';
import { type Glob, keysDirectory, parsePath } from '../../../../core/paths/index.ts';
import {
  type Author,
  type Event,
  operatorName,
  type Reply,
  type View,
} from '../../../../core/tree/index.ts';
import type { Logger, Random } from '../../../../io/interfaces/index.ts';
import type { Cancel, ClientNode, Lane, NodeHandle } from '../../../node/index.ts';
import type { AccountUsage } from '../account-limits/account-usage.ts';
import { audit } from '../auth/audit.ts';
import type { ClientPermissions } from '../auth/permissions.ts';
import {
  operatorRequirementText,
  permissionDenied,
  type Scope,
  writerRequirementText,
} from '../auth/scope.ts';
import type { ResponseGate } from '../flow/response-gate.ts';
import type { ClientMemory } from '../memory/account.ts';
import { estimates } from '../memory/estimates.ts';
import type { MemoryShare } from '../memory/pool.ts';

/**
 * The limits that a server enforces on clients. The defaults come from `limits`; flags and tests
 * may change them.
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
  readonly etcdRequestBytesMax: number;
  readonly etcdTxnOperationsMax: number;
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
  etcdRequestBytesMax: limits.etcdRequestBytesMax,
  etcdTxnOperationsMax: limits.etcdTxnOperationsMax,
};

/** A wait that has no timeout and is abandoned when its connection closes. */
export type AbandonableWait = { readonly abandon: () => void };

/**
 * The callbacks that deliver a request's outcome to its session. `R` is the session's own request
 * object, passed back unchanged, so a request needs no closure or promise.
 */
export type Responder<R> = {
  readonly client: ClientConnection;
  readonly responseGate: ResponseGate;
  /** Returns the memory that the request holds while it is in flight. */
  readonly estimateRequest: (request: R) => number;
  readonly onWrite: (request: R, reply: Reply) => void;
  readonly onRead: (request: R, view: View) => void;
  /** The event's value is in memory during this call. */
  readonly onEvent: (request: R, event: Event) => void;
  readonly onError: (request: R, error: ClusterError) => void;
  /**
   * Called when a wait finds no match in the history and starts waiting for future events. It then
   * no longer counts as a request in flight, although it has no response yet.
   */
  readonly onWaitStarted?: () => void;
  /**
   * Fails the request after an unexpected exception. Every callback that runs on behalf of a request
   * must catch and call this, since its caller may be the apply loop or a timer.
   */
  readonly onException: (request: R, error: unknown, effect: Effect) => void;
};

/** The total number of waits and watches across all clients of a server, and of those rejected. */
export type WaitCounter = { waitCount: number; refusedCount: number };

export type ClientConnectionDeps = {
  readonly permissions: ClientPermissions;
  /** The client's address without the port, or an empty string if it is unknown. */
  readonly address: string;
  readonly limits: ServerLimits;
  /** Called when the connection may accept requests again. It must only schedule work. */
  readonly onCapacity: () => void;
  readonly waitCounter: WaitCounter;
  /** The memory of the transport's connection, which its owner closes. */
  readonly memory: ClientMemory;
  /** See `MemoryAccount.abandonedRequests`. */
  readonly abandonedRequests: MemoryShare;
  readonly lane: Lane;
  readonly logger: Logger;
  readonly errors: InternalErrors;
  readonly random: Random;
  readonly node: Pick<NodeHandle, 'view'>;
  /** Changes to files that match these globs are audited, in addition to those below `/ctl`. */
  readonly auditedGlobs: readonly Glob[];
  /** Subscribes to permission changes. See `PermissionWatcher`. */
  readonly watchPermissions: (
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
  readonly memory: ClientMemory;
  readonly #deps: ClientConnectionDeps;
  /** The open waits, with their estimated bytes. */
  readonly #bytesByOpenWait = new Map<AbandonableWait, number>();
  #permissions: ClientPermissions;
  #author: Author;
  #connectionNumber: number | null = null;
  #unwatchPermissions: Cancel | null = null;
  /** Set by the session. Called when the client's permissions are revoked, to end its waits. */
  onRevoked: (error: ClusterError) => void = () => {};
  /** Set by the session. Called when the paths that the client may access have changed. */
  onScopeChanged: () => void = () => {};
  /** Set by the transport. Called periodically while writes wait for the account's rate. */
  onStillDelayed: () => void = () => {};
  /** The number of requests received so far, excluding pings. */
  receivedRequestCount = 0;
  #pendingRequestCount = 0;
  #pendingRequestBytes = 0;
  #isThrottled = false;
  #isClosed = false;

  constructor(deps: ClientConnectionDeps) {
    this.limits = deps.limits;
    this.memory = deps.memory;
    this.#deps = deps;
    this.#permissions = deps.permissions;
    this.#author = { name: deps.permissions.name, address: deps.address };
    this.#joinAccount();
    this.#watchPermissions();
  }

  /** The usage and limits of the client's account, if it has one. */
  get account(): AccountUsage | undefined {
    return this.#permissions.account;
  }

  /** True while writes of this connection wait for the account's rate. */
  get hasDelayedWrites(): boolean {
    return this.account?.pacer.isDelaying(this) === true;
  }

  onDelayEnded(): void {
    if (!this.#isClosed) this.#deps.onCapacity();
  }

  /** The node, filtered by this client's permissions. */
  get node(): ClientNode {
    return this.#permissions.node;
  }

  /** The unrestricted node, or `null` if the client is not an operator. */
  get operatorNode(): NodeHandle | null {
    return this.#permissions.operatorNode;
  }

  /** The client's identity, as recorded in commands and leases. */
  get author(): Author {
    const { name } = this.#permissions;
    if (name !== this.#author.name) this.#author = { name, address: this.#author.address };
    return this.#author;
  }

  /** Marks the writes that name no change. It is random, because nodes do not coordinate it. */
  get connectionNumber(): number {
    this.#connectionNumber ??= this.#deps.random.seed() % changeNonceLimit;
    return this.#connectionNumber;
  }

  /** Returns the id for a change of several writes. */
  createChangeId(): string {
    const { revision } = this.#deps.node.view();
    return formatChangeId(revision, this.#deps.random.seed() % changeNonceLimit);
  }

  get mayManageAccounts(): boolean {
    return this.#permissions.mayManageAccounts === true;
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

  get auditedGlobs(): readonly Glob[] {
    return this.#deps.auditedGlobs;
  }

  /** Writes an action of this client to the audit log. */
  audit(what: string, outcome = 'done'): void {
    audit(this.logger, this.author, what, outcome);
  }

  /** The paths that the client may access, or `null` if it is unrestricted. */
  get scope(): Scope | null {
    return this.#permissions.scope();
  }

  /** Identifies the client's read permissions. It is 0 if they are unrestricted. */
  get scopeId(): number {
    return this.scope?.id ?? 0;
  }

  /**
   * True while this client's permissions come from a state that may predate the current accounts and
   * users. It must then read nothing without a barrier, not even past revisions.
   */
  get hasUnconfirmedPermissions(): boolean {
    return this.#permissions.name !== operatorName && this.node.checkLocalRead(null) !== null;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * True while the server must not read more requests from this connection. Open waits do not count
   * towards this, because they have a separate limit.
   */
  get isAtCapacity(): boolean {
    return this.#isThrottled || this.#pendingRequestCount >= this.limits.requestsPerConnectionMax;
  }

  /** The number of requests in flight. */
  get pendingRequestCount(): number {
    return this.#pendingRequestCount;
  }

  /** The number of open waits and watches. */
  get waitCount(): number {
    return this.#bytesByOpenWait.size;
  }

  /**
   * Returns the error if the client lacks this permission, otherwise `null`. `know` covers the
   * member list and node status, `read` and `write` need access to at least one path, and `operate`
   * is reserved for operators.
   */
  getRefusal(what: 'inspect' | 'read' | 'write' | 'operate'): ClusterError | null {
    const { name, getAccessError } = this.#permissions;
    const error = getAccessError();
    const { scope } = this;
    if (error !== null || scope === null || what === 'inspect') return error;
    if (what === 'operate')
      return permissionDenied(
        name && (scope.userAccess ? 'the root role' : operatorRequirementText),
      );
    if (what === 'read' ? scope.canReadAny : scope.canWriteAny) return null;
    const readerRequirementText = 'permission to read, and this client has none';
    return permissionDenied(
      name && (what === 'read' ? readerRequirementText : writerRequirementText),
    );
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
    const error = this.getRefusal('inspect');
    if (error !== null || this.scope?.canWriteAny !== false) return error;
    return permissionDenied(`permission to write "${keysDirectory}/${truncateForMessage(space)}"`);
  }

  /**
   * Replaces the client's permissions with those of its latest secret. An operator keeps its
   * permissions. Returns the refusal if the secret's account has too many connections.
   */
  setPermissionsUnlessOperator(permissions: ClientPermissions): ClusterError | null {
    if (this.operatorNode !== null) return null;
    const refusal = permissions.account?.checkConnection(this.memory) ?? null;
    if (refusal !== null) return refusal;
    this.#leaveAccount();
    this.#permissions = permissions;
    this.#joinAccount();
    this.#watchPermissions();
    return null;
  }

  #joinAccount(): void {
    this.account?.holdConnection(this.memory);
    this.#countAccountWaits(this.waitCount);
  }

  #leaveAccount(): void {
    this.account?.releaseConnection(this.memory);
    this.#countAccountWaits(-this.waitCount);
  }

  #countAccountWaits(delta: number): void {
    const { account } = this;
    if (account !== undefined) account.waitCount += delta;
  }

  #watchPermissions(): void {
    this.#unwatchPermissions?.();
    this.#unwatchPermissions = this.#deps.watchPermissions(
      this.#permissions,
      this.#author.address,
      (error) => {
        if (error === null) this.onScopeChanged();
        else this.onRevoked(error);
      },
    );
  }

  /** Counts a request as in flight. The node guarantees that it completes or times out. */
  beginRequest(bytes: number = estimates.request): void {
    this.#pendingRequestCount += 1;
    this.#pendingRequestBytes += bytes;
    this.#requestShare.charge(bytes);
  }

  endRequest(bytes: number = estimates.request): void {
    assert(this.#pendingRequestCount > 0, 'endRequest must follow a matching beginRequest');
    const mayBeBlocked = this.isAtCapacity || this.#pendingRequestBytes > limits.lightClientBytes;
    this.#pendingRequestCount -= 1;
    this.#pendingRequestBytes -= bytes;
    this.#requestShare.release(bytes);
    if (mayBeBlocked && !this.isAtCapacity && !this.#isClosed) this.#deps.onCapacity();
  }

  get #requestShare(): MemoryShare {
    return this.#isClosed ? this.#deps.abandonedRequests : this.memory.requests;
  }

  /** Stops accepting requests until `stopThrottling`, to throttle the client. */
  startThrottling(): void {
    assert(!this.#isThrottled, 'a stalled client cannot be stalled again');
    this.#isThrottled = true;
  }

  stopThrottling(): void {
    this.#isThrottled = false;
    if (!this.isAtCapacity && !this.#isClosed) this.#deps.onCapacity();
  }

  /**
   * Registers a wait until `unregisterWait` is called. Returns false if a limit on waits is reached.
   * A read that only waits for this node to catch up may exceed the account's limit.
   */
  registerWait(wait: AbandonableWait, bytes: number = estimates.wait, isCatchUp = false): boolean {
    if (!isCatchUp && this.account?.isAtWatchLimit) return false;
    if (
      this.#bytesByOpenWait.size >= this.limits.watchersPerConnectionMax ||
      this.#deps.waitCounter.waitCount >= this.limits.watchersMax ||
      !this.memory.streams.tryReserve(bytes)
    ) {
      this.#deps.waitCounter.refusedCount += 1;
      return false;
    }
    this.#bytesByOpenWait.set(wait, bytes);
    this.#deps.waitCounter.waitCount += 1;
    this.#countAccountWaits(1);
    assert(
      this.#bytesByOpenWait.size <= this.limits.watchersPerConnectionMax,
      'N3: the number of waits on a connection must not exceed its limit',
    );
    return true;
  }

  unregisterWait(wait: AbandonableWait): void {
    const bytes = this.#bytesByOpenWait.get(wait);
    if (bytes === undefined) return;
    this.#bytesByOpenWait.delete(wait);
    this.#deps.waitCounter.waitCount -= 1;
    this.#countAccountWaits(-1);
    this.memory.streams.release(bytes);
  }

  /**
   * Abandons all waits and delayed writes. Writes that were already proposed continue, but their responses are
   * discarded.
   */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.memory.requests.release(this.#pendingRequestBytes);
    this.#deps.abandonedRequests.charge(this.#pendingRequestBytes);
    this.#unwatchPermissions?.();
    const waiting = [...this.#bytesByOpenWait.keys()];
    for (const wait of waiting) this.unregisterWait(wait);
    for (const wait of waiting) wait.abandon();
    this.#leaveAccount();
    this.account?.pacer.failDelayed(createClosedError, this);
  }
}

const createClosedError = (): ClusterError =>
  new ClusterError('ERR_UNREACHABLE', 'The connection closed before the write had its turn');
