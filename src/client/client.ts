import {
  ClusterError,
  type KeyForm,
  type LogLevel,
  type NodeId,
  truncateForMessage,
} from '../base/index.ts';
import { checkServiceName } from '../core/services/index.ts';
import { onAbort } from '../io/async/index.ts';
import type { LogPosition, MemberChange, NodeHome, NodeReport } from '../protocol/native/index.ts';
import { Admin } from './admin.ts';
import { checkInteger, checkString, copyBody, estimateWriteSize } from './arguments.ts';
import { bindMethods } from './bind-methods.ts';
import { type Event, FileContent, WalkedFile } from './bodies.ts';
import { cancellableIterator } from './cancellable-iterator.ts';
import { captureTransaction } from './capture-transaction.ts';
import { Cleanups } from './cleanups.ts';
import { createComponents } from './components.ts';
import {
  type CampaignOptions,
  campaign,
  getLeader,
  type Leader,
  type Leadership,
  observe,
} from './election.ts';
import type { ClientEvents, ClientListener, ConnectionEvents } from './events.ts';
import { type FollowedFile, followFiles } from './follow.ts';
import { JoinLimiter } from './join-limiter.ts';
import type { KeepAlives } from './keep-alives.ts';
import { KeySpaces } from './key-spaces.ts';
import type { KeyOf, Keys, KeysOptions } from './keys.ts';
import {
  type Lease,
  type LeaseOptions,
  type Releasable,
  toLeaseId,
  toLiveLeaseId,
} from './lease.ts';
import { Leases } from './leases.ts';
import type { Listing } from './listing.ts';
import { acquireLock, type LockOptions, tryLock } from './lock.ts';
import {
  callRules,
  campaignRules,
  countRules,
  createRules,
  grantRules,
  instanceRules,
  listRules,
  lockRules,
  loopRules,
  readRules,
  serviceRules,
  tryLockRules,
  waitRules,
  watchRules,
} from './option-rules.ts';
import { captureOptions, checkOptionNames, type OptionRules } from './options.ts';
import { type Lock, type QueueClient, QueueEntry } from './queue.ts';
import { readFirstPage } from './queue-search.ts';
import {
  ActiveRegistration,
  type InstanceOptions,
  type Registration,
  validateInstance,
} from './registration.ts';
import type { Requests } from './requests.ts';
import { followService, type Service, type ServiceOptions } from './service.ts';
import { sessionless } from './session.ts';
import type { SessionManager } from './session-manager.ts';
import {
  type Decision,
  del,
  type Operation,
  type OperationOf,
  put,
  type Transaction,
  toDecision,
  when,
} from './transaction.ts';
import type {
  CallOptions,
  ClientDeps,
  ClientOptions,
  Counted,
  CountOptions,
  Created,
  EventOptions,
  FileStat,
  GrantOptions,
  Health,
  Joiner,
  LeaseReport,
  ListOptions,
  Members,
  Reading,
  ReadOptions,
  WaitOptions,
  WatchOptions,
} from './types.ts';
import { Watches } from './watches.ts';
import { withTimeout } from './with-timeout.ts';
import { type DeleteOptions, parseWriteArguments, type SetOptions } from './write-arguments.ts';

/** The timeout for each of the two requests that remove a registration when the client closes. */
const deregisterTimeoutMs = 250;

/**
 * A client of a doozer cluster. Create one with `connect`.
 *
 * Any node can serve any request, so the client keeps one connection and fails over to another node
 * when it is lost. Pending requests are retried automatically. Writes are numbered within a
 * session, so each takes effect at most once, however often it is sent. When a write fails, the
 * error's `effect` says whether it had no effect or, rarely, an unknown one. Every wait can be
 * bounded by a timeout or a signal.
 *
 * Methods throw `ClusterError`; docs/reference/errors.md lists the codes. An invalid argument
 * causes a `TypeError` or `RangeError` before anything is sent.
 *
 * @example
 * const client = await connect('doozer:?ca=127.0.0.1:8046');
 * const revision = await client.set('/greeting', 'hello');
 * for await (const event of client.watch('/**', { from: revision })) console.log(event.path);
 */
export class Client {
  /** Administrative requests for operators and their tools. */
  readonly admin: Admin;
  readonly #requests: Requests;
  readonly #leases: Leases;
  readonly #cleanups: Cleanups;
  readonly #sessions: SessionManager;
  readonly #keepAlives: KeepAlives;
  readonly #keys: KeySpaces;
  readonly #watches: Watches;
  readonly #queues: QueueClient;
  readonly #registrations = new Set<ActiveRegistration>();
  readonly #listeners: ConnectionEvents;
  readonly #onClosed: (() => void) | undefined;
  /** Cleared after the first warning. Also `undefined` if warnings are disabled. */
  #warn: ((text: string) => void) | undefined;
  #closing: Promise<void> | null = null;

  constructor(deps: ClientDeps, options: ClientOptions) {
    const { keepAlives, listeners, requests, sessions } = createComponents(deps, options);
    this.#listeners = listeners;
    this.#keepAlives = keepAlives;
    this.#sessions = sessions;
    this.#requests = requests;
    this.#keys = new KeySpaces(requests);
    this.#watches = new Watches(requests, sessions);
    this.#cleanups = new Cleanups(requests.deps);
    this.#leases = new Leases(requests, keepAlives, this.#cleanups);
    this.#queues = {
      joins: new JoinLimiter(),
      cleanups: this.#cleanups,
      floor: () => this.floor,
      grant: (...args) => this.grant(...args),
      create: (...args) => this.create(...args),
      transact: (...args) => this.transact(...args),
      read: (...args) => this.read(...args),
      walk: (...args) => this.walk(...args),
      watch: (...args) => this.watch(...args),
      firstPage: (...args) => readFirstPage(requests, ...args),
    };
    this.admin = new Admin(requests);
    this.#onClosed = deps.closed;
    this.#warn = deps.warn;
    bindMethods(this);
  }

  /**
   * The highest revision that this client has seen. Reads of the current state never return an
   * older one.
   */
  get floor(): number {
    return this.#requests.floor;
  }

  /**
   * Adds a listener that is called when the client connects to a node (`connected`) or loses its
   * connection (`disconnected`).
   */
  on<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    if (typeof listener !== 'function') {
      throw new TypeError(`The listener must be a function, not ${typeof listener}`);
    }
    this.#listeners.of(event).add(listener);
    return this;
  }

  /** Removes a listener that was added with `on`. */
  off<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    this.#listeners.of(event).delete(listener);
    return this;
  }

  /**
   * Resolves when a node responds. Calling it is optional, because every request connects on
   * demand, but it detects a wrong address early.
   *
   * @throws ERR_UNREACHABLE, ERR_ACCESS_DENIED, ERR_WRONG_CLUSTER.
   */
  async open(options: CallOptions = {}): Promise<void> {
    await this.#requests.ask('', { kind: 'ping' }, captureOptions(options, callRules));
  }

  /**
   * Returns the file at `path`, or `null` if it does not exist.
   *
   * @throws ERR_IS_DIRECTORY; ERR_COMPACTED if `revision` has been compacted; ERR_TIMEOUT if the
   * node does not catch up with `atLeast` or `floor` in time.
   */
  async get(path: string, options: ReadOptions = {}): Promise<FileContent | null> {
    return (await this.read(path, options)).file;
  }

  /**
   * Like `get`, but also returns the revision at which the file was read and, for a read served by
   * one node alone, the age of its state. A watch from the next revision misses no change.
   *
   * @throws The same errors as `get`.
   */
  async read(path: string, options: ReadOptions = {}): Promise<Reading> {
    const action = `Cannot get ${checkString(path, 'path')}`;
    this.#warnIfRelative(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(action, { kind: 'get', path }, captured);
    const { ageMs, at } = reply;
    const file = reply.revision === 0 ? null : new FileContent(reply);
    return { file, at, ageMs };
  }

  /**
   * Writes `body` to the file at `path` and returns the new revision, once a majority has the write
   * on disk. The write is unconditional unless you pass `ifAbsent` or `ifRevision`. With a `lease`,
   * the file is deleted when the lease ends.
   *
   * A number as the third argument is a guard: the write succeeds only if the file's revision is at
   * most that number. Use 0 to require that the file does not exist, or -1 to write
   * unconditionally.
   *
   * @throws ERR_REV_MISMATCH, ERR_BAD_PATH, ERR_IS_DIRECTORY, ERR_NOT_DIRECTORY, ERR_TOO_LARGE,
   * ERR_NO_LEASE. After ERR_OUTCOME_UNKNOWN or ERR_SESSION_LOST, read the file before retrying.
   */
  set(
    path: string,
    body: Uint8Array | string,
    terms?: SetOptions | number,
    options?: LeaseOptions,
  ): Promise<number>;
  // This overload also accepts a numeric guard, so that a user's implementation with only this
  // signature still satisfies the type of `set`.
  set(
    path: string,
    body: Uint8Array | string,
    guard: number,
    options?: LeaseOptions,
  ): Promise<number>;
  async set(
    path: string,
    body: Uint8Array | string,
    ...terms: [(SetOptions | number)?, LeaseOptions?]
  ): Promise<number> {
    const action = `Cannot set ${checkString(path, 'path')}`;
    const bytes = copyBody(body);
    const { guard, ifRevision, options } = parseWriteArguments(terms);
    if (ifRevision !== null) {
      return this.#writeIfRevision(action, ifRevision, put(path, bytes, options), options);
    }
    const size = estimateWriteSize(action, path, bytes);
    const lease = toLiveLeaseId(action, options.lease);
    const request = { kind: 'set', path, body: bytes, rev: guard, lease } as const;
    return (await this.#requests.ask(action, request, options, { size })).revision;
  }

  /**
   * Deletes the file at `path` and returns the revision of the deletion. The deletion is
   * unconditional unless you pass `ifRevision` or a numeric guard, as for `set`. A missing file is
   * an error only with `ifRevision`.
   *
   * @throws The same errors as `set`.
   */
  delete(path: string, terms?: DeleteOptions | number, options?: CallOptions): Promise<number>;
  delete(path: string, guard: number, options?: CallOptions): Promise<number>;
  async delete(path: string, ...terms: [(DeleteOptions | number)?, CallOptions?]): Promise<number> {
    const action = `Cannot delete ${checkString(path, 'path')}`;
    const { guard, ifRevision, options } = parseWriteArguments(terms);
    if (ifRevision !== null) return this.#writeIfRevision(action, ifRevision, del(path), options);
    const request = { kind: 'delete', path, rev: guard } as const;
    return (await this.#requests.ask(action, request, options)).revision;
  }

  /**
   * Applies `operation` if the file was last written at `revision`. A guard would also accept a
   * missing file.
   */
  async #writeIfRevision(
    action: string,
    revision: number,
    operation: OperationOf<'set' | 'delete'>,
    options: CallOptions,
  ): Promise<number> {
    const { path } = operation;
    const compares = [when.changed(path, '=', revision)];
    const { revision: at, succeeded } = await this.transact(
      { compares, ifTrue: [operation] },
      options,
    );
    if (succeeded) return at;
    throw new ClusterError('ERR_REV_MISMATCH', `${action}: it is not at revision ${revision}`);
  }

  /**
   * Creates a file whose path is `prefix` followed by the write's revision in 16 digits, so names
   * are unique and sort in creation order. The prefix may end with a slash.
   *
   * @throws The same errors as `set`.
   */
  async createNumbered(
    prefix: string,
    body: Uint8Array | string,
    options: LeaseOptions = {},
  ): Promise<Created> {
    const captured = captureOptions(options, createRules);
    const action = `Cannot create ${checkString(prefix, 'prefix')}`;
    const bytes = copyBody(body);
    const size = estimateWriteSize(action, prefix, bytes);
    const lease = toLiveLeaseId(action, captured.lease);
    const request = { kind: 'create', prefix, body: bytes, lease } as const;
    const { path, revision } = await this.#requests.ask(action, request, captured, { size });
    return { path, revision };
  }

  /** An alias of `createNumbered`. */
  create(prefix: string, body: Uint8Array | string, options: LeaseOptions = {}): Promise<Created> {
    return this.createNumbered(prefix, body, options);
  }

  /**
   * Atomically adds `delta` to the integer in the file at `path`, and returns the sum and the
   * revision. A missing file counts as 0.
   *
   * @throws The same errors as `set`; ERR_BAD_ARGUMENT if the file does not contain an integer;
   * ERR_RANGE if the sum is not a safe integer.
   */
  async count(path: string, delta: number, options: CountOptions = {}): Promise<Counted> {
    const captured = captureOptions(options, countRules);
    const action = `Cannot count ${checkString(path, 'path')}`;
    checkInteger(delta, 'delta');
    const rev = checkInteger(captured.guard ?? -1, 'guard');
    const request = { kind: 'count', path, delta, rev } as const;
    const { revision, value } = await this.#requests.ask(action, request, captured);
    return { value, revision };
  }

  /**
   * Runs a transaction atomically: applies `ifTrue` if all `compares` hold, and `ifFalse`
   * otherwise. A failed compare is not an error. If an operation of the chosen branch is rejected,
   * the call throws and nothing is applied.
   *
   * @throws The same errors as `set`; ERR_TOO_LARGE for more than 128 compares and operations, or
   * more than 1 MiB.
   */
  async transact<
    const T extends readonly Operation[] = readonly [],
    const F extends readonly Operation[] = readonly [],
  >(transaction: Transaction<T, F>, options: CallOptions = {}): Promise<Decision<T, F>> {
    const action = 'Cannot run the transaction';
    const { bounds, branches, size } = captureTransaction(action, transaction, options);
    const request = { kind: 'transact', ...branches } as const;
    const reply = await this.#requests.ask(action, request, bounds, { size });
    return toDecision(action, branches, reply) as Decision<T, F>;
  }

  /** Commits a write that changes no file, and returns its revision. */
  async nop(options: CallOptions = {}): Promise<number> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.ask('Cannot commit a nop', { kind: 'nop' }, captured)).revision;
  }

  /**
   * Grants a lease that lasts `lengthMs` (1,000 to 86,400,000) after each keep-alive. Unless `keep`
   * is false, the client sends keep-alives automatically and revokes the lease when it closes.
   *
   * @throws ERR_OVERLOADED if the cluster has reached its lease limit; ERR_UNKNOWN_VERB if it does
   * not support leases.
   */
  async grant(lengthMs: number, options: GrantOptions = {}): Promise<Lease & Releasable> {
    return this.#leases.grant(lengthMs, captureOptions(options, grantRules));
  }

  /**
   * Revokes a lease, even one held by another client, and deletes its files. Returns the revision
   * after the deletions.
   *
   * @throws ERR_NO_LEASE if the lease does not exist.
   */
  async revoke(lease: Lease | number, options: CallOptions = {}): Promise<number> {
    return this.#leases.revoke(lease, captureOptions(options, callRules));
  }

  /**
   * Sends one keep-alive for any lease. Returns its minimum remaining time in milliseconds, or
   * `null` if it does not exist.
   */
  async renew(lease: Lease | number, options: CallOptions = {}): Promise<number | null> {
    const captured = captureOptions(options, callRules);
    return this.#leases.leftMs(`Cannot renew lease ${toLeaseId(lease)}`, lease, true, captured);
  }

  /** Returns the length, remaining time and paths of a lease, or `null` if it does not exist. */
  async lease(lease: Lease | number, options: CallOptions = {}): Promise<LeaseReport | null> {
    return this.#leases.report(lease, captureOptions(options, callRules));
  }

  /**
   * Returns a generator of unique keys in `space`, for example for orders, invoices or new database
   * rows. No key is issued twice, even after a failure or a restore. No request is sent until the
   * first key is needed. Pass `form` to give the keys a precise TypeScript type.
   *
   * @example
   * const orders = client.keys('orders', { form: 'uuid' });
   * await client.set(`/orders/${await orders.next()}`, 'new');
   */
  keys<Form extends KeyForm = KeyForm>(
    space: string,
    options: KeysOptions<Form> = {},
  ): Keys<KeyOf<Form>> {
    return this.#keys.of(space, options);
  }

  /**
   * Acquires the lock at `path`, a directory used only for this lock, after all earlier waiters
   * have released it. The lock is held until you call `release`, its `lost` signal is aborted, or
   * the client is closed.
   *
   * Each waiter creates a file, which is deleted however the wait ends. A holder may find out late
   * that it has lost the lock; see `Lock`.
   *
   * @throws ERR_CANCELLED if the signal is aborted; ERR_LOCK_LOST if the cluster was unreachable
   * for the length of the lease, or the waiter's file was deleted; the errors of `grant` and
   * `create`.
   */
  async lock(path: string, options: LockOptions = {}): Promise<Lock> {
    const captured = captureLockOptions(options, lockRules);
    const action = `Cannot get the lock ${checkString(path, 'path')}`;
    return this.#within(action, captured, (bounds) =>
      acquireLock(this.#queues, path, { ...captured, ...bounds }),
    );
  }

  /**
   * Acquires the lock at `path` if it has no holder and no waiters. Returns `null` otherwise.
   *
   * @throws The same errors as `lock`.
   */
  async tryLock(path: string, options: LockOptions = {}): Promise<Lock | null> {
    const captured = captureLockOptions(options, tryLockRules);
    const action = `Cannot try the lock ${checkString(path, 'path')}`;
    return this.#within(action, captured, (bounds) =>
      tryLock(this.#queues, path, { ...captured, ...bounds }),
    );
  }

  /**
   * Takes over a lock from another process, given the lock's path, token and lease id. Returns
   * `null` if the lock has been lost. The other process must have exited or stopped relying on the
   * lock.
   */
  async resumeLock(
    noted: Pick<Lock, 'path' | 'token'> & { readonly lease: number },
    options: CallOptions = {},
  ): Promise<Lock | null> {
    const captured = captureOptions(options, callRules);
    const { path, token } = noted;
    checkString(path, 'path');
    checkInteger(token, 'token');
    const id = toLeaseId(noted.lease);
    const leftMs = await this.renew(id, captured);
    const goodUntilMs = this.#requests.deps.clock.now() + (leftMs ?? 0);
    const report = leftMs === null ? null : await this.lease(id, captured);
    const file = report && (await this.get(path, captured));
    if (report === null || file?.created !== token) return null;
    return QueueEntry.resume(
      this.#queues,
      { path, token },
      this.#leases.held(id, report.lengthMs, goodUntilMs, true),
    );
  }

  /**
   * Campaigns in the election at `path`, a directory used only for this election, and publishes
   * `value` to observers. Resolves when this candidate is elected, which is after all earlier
   * candidates have resigned or expired.
   *
   * @throws The same errors as `lock`.
   */
  async campaign(
    path: string,
    value: Uint8Array | string,
    options: CampaignOptions = {},
  ): Promise<Leadership> {
    const captured = captureOptions(options, campaignRules);
    const action = `Cannot campaign at ${checkString(path, 'path')}`;
    const bytes = copyBody(value);
    return this.#within(action, captured, (bounds) =>
      campaign(this.#queues, path, bytes, { ...captured, ...bounds }),
    );
  }

  /** Returns the leader of the election at `path`, or `null` if there is none. */
  async leader(path: string, options: CallOptions = {}): Promise<Leader | null> {
    return getLeader(this.#queues, path, captureOptions(options, readRules));
  }

  /**
   * Yields the current leader of the election at `path`, and again whenever the leader or its value
   * changes. Yields `null` while there is no leader. A leader that comes and goes between two reads
   * is skipped. Ends when you leave the loop or abort the signal.
   */
  observe(
    path: string,
    options: EventOptions = {},
  ): AsyncIterableIterator<Leader | null, undefined> {
    checkString(path, 'path');
    return cancellableIterator(captureOptions(options, loopRules), (bounds) =>
      observe(this.#queues, path, bounds),
    );
  }

  /**
   * Returns the cluster's current revision, which includes every write acknowledged before the
   * call.
   *
   * @throws ERR_NO_LEADER or ERR_TIMEOUT if no majority is available.
   */
  async revision(options: CallOptions = {}): Promise<number> {
    return this.#requests.revision(captureOptions(options, callRules));
  }

  /** An alias of `revision`. */
  rev(options: CallOptions = {}): Promise<number> {
    return this.revision(options);
  }

  /** Returns the id of the connected node. */
  async self(options: CallOptions = {}): Promise<NodeId> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.ask('Cannot get the node id', { kind: 'self' }, captured)).nodeId;
  }

  /**
   * Only warns, because reading a relative path has always returned nothing and programs may rely
   * on that.
   */
  #warnIfRelative(path: string): void {
    if (path.startsWith('/') || this.#warn === undefined) return;
    this.#warn(
      `No file can exist at "${truncateForMessage(path)}": a path must start with a slash`,
    );
    this.#warn = undefined;
  }

  /** Returns the metadata of the file or directory at `path`, or `null` if it does not exist. */
  async stat(path: string, options: ReadOptions = {}): Promise<FileStat | null> {
    const action = `Cannot stat ${checkString(path, 'path')}`;
    this.#warnIfRelative(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(action, { kind: 'stat', path }, captured);
    const { by, count, created, lease, revision, what } = reply;
    if (what === 'missing') return null;
    if (what === 'directory') return { kind: 'directory', count };
    return { kind: 'file', revision, size: count, created, lease, by };
  }

  /**
   * Lists the names in the directory at `path`, in byte order and as of one revision. Pages are
   * fetched on demand.
   *
   * @throws ERR_NO_ENTRY, ERR_NOT_DIRECTORY; ERR_COMPACTED as for `walk`.
   */
  list(path: string, options: ListOptions = {}): Listing<string> {
    const captured = captureOptions(options, listRules);
    const action = `Cannot list ${checkString(path, 'path')}`;
    return this.#requests.listing<string>(
      captured,
      (name) => name,
      async (part, freshness) => {
        const request = { kind: 'list', path, ...part } as const;
        const page = await this.#requests.read(action, request, captured, freshness);
        return { ...page, items: page.names };
      },
    );
  }

  /**
   * Lists the files that match `glob`, as of one revision, depth first and with names in byte
   * order. Pages are fetched on demand.
   *
   * @throws ERR_BAD_GLOB; ERR_COMPACTED if the revision is lost: the caller paused for a minute,
   * too much was overwritten meanwhile, or the client moved to a node that has compacted it.
   * `after` resumes at a later revision.
   */
  walk(glob: string, options: ListOptions = {}): Listing<WalkedFile> {
    const captured = captureOptions(options, listRules);
    const action = `Cannot walk ${checkString(glob, 'glob')}`;
    return this.#requests.listing<WalkedFile>(
      captured,
      (file) => file.path,
      async (part, freshness) => {
        const request = { kind: 'walk', glob, ...part } as const;
        const page = await this.#requests.read(action, request, captured, freshness);
        return { ...page, items: page.files.map((file) => new WalkedFile(file)) };
      },
    );
  }

  /**
   * Returns the first change at or after revision `from` to a file that matches `glob`, including
   * past changes. Waits until there is one, and fails over to other nodes if necessary.
   *
   * @throws ERR_COMPACTED if `from` has been compacted (see `oldestRevision`); ERR_BAD_GLOB;
   * ERR_CANCELLED.
   */
  async wait(glob: string, from: number, options: WaitOptions = {}): Promise<Event> {
    const action = `Cannot wait for ${checkString(glob, 'glob')}`;
    return this.#within(action, captureOptions(options, waitRules), (bounds) =>
      this.#watches.first(action, glob, from, bounds),
    );
  }

  /**
   * Yields every change at or after revision `from` to a file that matches `glob`, exactly once and
   * in order, even across failovers. By default the watch starts after the current revision, and
   * includes every write that this client makes after the call.
   *
   * Ends when you leave the loop or abort the signal. The client buffers up to 256 events for a
   * slow consumer; the rest stay on the node.
   *
   * @throws ERR_BAD_GLOB; ERR_COMPACTED if the next event has been compacted. In that case, read
   * the state again and watch from there (see `oldestRevision`).
   */
  watch(glob: string, options: WatchOptions = {}): AsyncIterableIterator<Event, undefined> {
    const action = `Cannot watch ${checkString(glob, 'glob')}`;
    return this.#watches.start(action, glob, captureOptions(options, watchRules));
  }

  /**
   * Yields a map of the files that match `glob`, first with their current state and again after
   * every change. The same `Map` is updated in place. If missed changes have been compacted, the
   * files are read again.
   *
   * Ends when you leave the loop or abort the signal.
   *
   * @throws ERR_BAD_GLOB.
   */
  follow(
    glob: string,
    options: EventOptions = {},
  ): AsyncIterableIterator<ReadonlyMap<string, FollowedFile>, undefined> {
    checkString(glob, 'glob');
    return cancellableIterator(captureOptions(options, loopRules), (bounds) =>
      followFiles(this, glob, bounds),
    );
  }

  /**
   * Returns a live view of a service's instances, once they have been read. `pick()` returns a
   * healthy instance, even while the cluster is unreachable. With `tag`, only instances with that
   * tag are included.
   *
   * @example
   * const web = await client.service('web');
   * const response = await fetch(`http://${web.pick()?.address}/`);
   *
   * @throws ERR_ACCESS_DENIED without permission to read /service/NAME.
   */
  async service(name: string, options: ServiceOptions = {}): Promise<Service> {
    const captured = captureOptions(options, serviceRules);
    const reason = checkServiceName(checkString(name, 'name') && name);
    if (reason !== null)
      throw new TypeError(`${JSON.stringify(name)} is not a valid service name: ${reason}`);
    const { signal, tag = null } = captured;
    if (tag !== null) checkString(tag, 'tag');
    return this.#within(`Cannot follow service ${name}`, captured, (bounds) =>
      followService(this, this.#requests.deps, { name, tag }, bounds, signal),
    );
  }

  /**
   * Registers an instance of a service, and keeps it registered until the registration or the
   * client is closed. Resolves once the cluster has stored it.
   *
   * @throws ERR_ACCESS_DENIED without permission to write /service/NAME; ERR_CANCELLED.
   */
  async register(
    service: string,
    instance: InstanceOptions,
    options: WaitOptions = {},
  ): Promise<Registration> {
    const captured = captureOptions(options, callRules);
    checkOptionNames(instance, instanceRules);
    const checked = validateInstance(service, instance);
    const deps = { ...this.#requests.deps, keepAlives: this.#keepAlives, leases: this.#leases };
    const registered = new ActiveRegistration(this, deps, service, checked);
    this.#registrations.add(registered);
    onAbort(registered.lost, () => this.#registrations.delete(registered));
    const action = `Cannot register ${service}`;
    await this.#within(action, captured, ({ signal }) => registered.startWithin(action, signal));
    return registered;
  }

  /** An alias of `admin.status`. */
  async status(options: CallOptions = {}): Promise<NodeReport> {
    return this.admin.status(options);
  }

  /** An alias of `admin.health`. */
  async health(options: CallOptions = {}): Promise<Health> {
    return this.admin.health(options);
  }

  /** An alias of `admin.logLevel`. */
  async logLevel(level: LogLevel | null, options: CallOptions = {}): Promise<LogLevel> {
    return this.admin.logLevel(level, options);
  }

  /** An alias of `admin.transferLeadership`. */
  async transferLeadership(to: NodeId | null, options: CallOptions = {}): Promise<Members> {
    return this.admin.transferLeadership(to, options);
  }

  /** An alias of `admin.home`. */
  async home(options: CallOptions = {}): Promise<NodeHome> {
    return this.admin.home(options);
  }

  /** An alias of `admin.members`. */
  async members(options: CallOptions = {}): Promise<Members> {
    return this.admin.members(options);
  }

  /** An alias of `admin.join`. */
  async join(node: Joiner, options: CallOptions = {}): Promise<Members> {
    return this.admin.join(node, options);
  }

  /** An alias of `admin.changeMembership`. */
  async changeMembership(
    change: MemberChange,
    ifAt: LogPosition | null,
    options: CallOptions = {},
  ): Promise<Members> {
    return this.admin.changeMembership(change, ifAt, options);
  }

  /**
   * Closes the client. Pending requests fail with ERR_STOPPED, the session and the leases that the
   * client keeps alive are revoked, and the connection is closed. Waits at most half a second for
   * the revocations; otherwise the leases expire on their own. The call is idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Supports `await using`, which calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    await Promise.all(
      [...this.#registrations].map((registered) => registered.closeWithin(deregisterTimeoutMs)),
    );
    this.#cleanups.close();
    this.#sessions.close();
    const leases = this.#keepAlives.close();
    await this.#requests.deps.connections.close(
      leases.map((lease) => ({ kind: 'revoke', tag: 0, lease, ...sessionless })),
    );
    this.#onClosed?.();
  }

  #within<T>(
    action: string,
    options: WaitOptions,
    wait: (bounds: EventOptions) => Promise<T>,
  ): Promise<T> {
    return withTimeout(this.#requests.deps.clock, action, options, wait);
  }
}

/**
 * Validates and copies the options of a lock. The body is copied too, because it is written only
 * after the lease is granted.
 */
function captureLockOptions(
  options: LockOptions,
  rules: OptionRules<keyof LockOptions>,
): LockOptions {
  const captured = captureOptions(options, rules);
  return captured.body === undefined ? captured : { ...captured, body: copyBody(captured.body) };
}
