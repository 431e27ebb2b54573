import type { NativeFile } from '../protocol/native/index.ts';
import type {
  CallOptions,
  EventOptions,
  ListOptions,
  ReadOptions,
  WaitOptions,
} from './common/index.ts';
import {
  bindMethods,
  callRules,
  campaignRules,
  captureOptions,
  checkAbsolute,
  checkFunction,
  checkInteger,
  checkString,
  copyBody,
  createRules,
  deleteTreeRules,
  estimateWriteSize,
  grantRules,
  listRules,
  loopRules,
  parseTtlOptions,
  readRules,
  type TtlOptions,
  watchRules,
} from './common/index.ts';
import type { ClientComponents } from './components.ts';
import type { ConfigDeps, ConfigOptions } from './config/index.ts';
import {
  type AppliedConfig,
  type ApplyConfigOptions,
  applyConfig,
  type Config,
  type Configs,
  openConfig,
  openConfigs,
  type Schema,
  separateSchema,
  validateJson,
} from './config/index.ts';
import type {
  Counted,
  CountedInWindow,
  CountOptions,
  Created,
  DeleteTreeOptions,
  FileStat,
  Reading,
  WatchOptions,
  WindowOptions,
} from './data/index.ts';
import {
  type Compare,
  cancellableIterator,
  captureTransaction,
  checkSoleOptions,
  createFencedSend,
  type Decision,
  type DeleteOptions,
  del,
  deleteTree,
  type Event,
  type Fence,
  FileContent,
  type FollowedFiles,
  followFiles,
  type Guarded,
  hasGuard,
  type Lease,
  type LeaseOptions,
  type Operation,
  type OperationOf,
  PathPrefix,
  parseCountOptions,
  parseSetOptions,
  parseUnchangedSince,
  parseWindowOptions,
  parseWriteOptions,
  put,
  type Releasable,
  registerChangesSource,
  registerRoute,
  rootDeletionError,
  type SetOptions,
  type Transaction,
  toDecision,
  toFence,
  toLeaseId,
  toLiveLeaseId,
  type Updater,
  updateFile,
  WalkedFile,
  Watches,
  withLeftMs,
  writeIfRevision,
} from './data/index.ts';
import { createJobDeps } from './job-deps.ts';
import type {
  JobDeps,
  NamedShard,
  OnceOptions,
  Queue,
  Run,
  ScheduledRun,
  ScheduleOptions,
  ShardTask,
  ShareOptions,
} from './jobs/index.ts';
import {
  type Job,
  jobWatchTerms,
  type LeaderTask,
  type LeadOptions,
  lead,
  once,
  openJob,
  openQueue,
  schedule,
  share,
} from './jobs/index.ts';
import type { ClientLeases, GrantOptions } from './locks/index.ts';
import {
  AwaitingFrame,
  acquireLock,
  acquirePermit,
  acquireReadWriteLock,
  type CampaignOptions,
  campaign,
  captureLockOptions,
  checkPermits,
  detectDeadlock,
  getLeader,
  JoinLimiter,
  type Leader,
  type Leadership,
  type Lock,
  type LockOptions,
  observe,
  type QueueClient,
  type QueueEntry,
  readFirstPage,
  resumeLock,
  runWithLock,
  tryLock,
  withQueueTimeout,
} from './locks/index.ts';
import type { Listing, Requests } from './transport/index.ts';
import { withTimeout } from './transport/index.ts';

/**
 * The methods that work on paths. A `Client` is the namespace of the whole tree, and `namespace`
 * returns that of a directory.
 */
export class Namespace {
  readonly #components: ClientComponents;
  readonly #prefix: PathPrefix;
  readonly #requests: Requests;
  readonly #leases: ClientLeases;
  readonly #watches: Watches;
  readonly #lockQueueClient: QueueClient;
  readonly #sendWrite: Requests['send'];
  #lastFenced: { readonly fence: Fence; readonly namespace: Namespace } | null = null;

  constructor(components: ClientComponents, prefix: PathPrefix) {
    const { cleanups, enqueuer, leases, requests, sessions, watchQueue } = components;
    this.#components = components;
    this.#prefix = prefix;
    this.#requests = requests;
    this.#sendWrite = components.sendFenced ?? requests.send.bind(requests);
    this.#leases = leases;
    this.#watches = new Watches(requests, sessions, watchQueue, prefix);
    this.#lockQueueClient = {
      joinLimiter: new JoinLimiter(),
      listCallers: () => components.holders.callers,
      waitForOutageEnd: requests.deps.connections.outage.waitForEnd,
      cleanups,
      clock: requests.deps.clock,
      highestSeenRevision: () => this.floor,
      enqueue: (start, options) =>
        enqueuer.enqueue(`Cannot create ${start}`, prefix.prepend(start), options),
      grant: (...args) => this.grant(...args),
      releaseAndCheckFile: (lease, path) => leases.releaseAndCheckFile(lease, prefix.prepend(path)),
      createNumbered: (...args) => this.createNumbered(...args),
      transact: (...args) => this.transact(...args),
      read: (...args) => this.read(...args),
      walk: (...args) => this.walk(...args),
      watch: (glob, options = {}) => this.#watches.startForLock(glob, options),
      toAbsolute: (path) => prefix.prepend(path),
      firstPage: (...args) => readFirstPage(requests, prefix, ...args),
    };
    registerChangesSource(this, {
      walk: (...args) => this.#walk(...args),
      watch: (glob, options, scopeId) =>
        this.#watches.startGrouped(`Cannot watch ${glob}`, glob, options, { scopeId }),
    });
    registerRoute(this, { prefix, requests });
    bindMethods(this);
  }

  /**
   * The highest revision that this client has seen. Reads of the current state never return an
   * older one, unless the cluster is reverted to older data, which lowers it.
   */
  get floor(): number {
    return this.#requests.highestSeenRevision;
  }

  /**
   * Returns a view of the directory `prefix`, in which `/a` stands for `prefix/a`. Paths in results
   * are relative to it too. It shares the client's connection, and is not a security boundary.
   *
   * @throws ERR_BAD_PATH, also if an empty variable may have produced `prefix`: it ends in a slash, or is `/` in
   * another namespace.
   *
   * @example
   * const shop = client.namespace('/apps/shop');
   * await shop.set('/currency', 'EUR');
   */
  namespace(prefix: string): Namespace {
    checkString(prefix, 'prefix');
    return new Namespace(this.#components, this.#prefix.nest(prefix));
  }

  /** Returns this namespace with all its writes fenced by the lock's guard, and the other options. */
  #fence<Options>(given: { readonly guard: unknown }): [Namespace, Options] {
    const { guard, ...options } = given;
    const fence = this.#prefix.prependToCompare(toFence(guard));
    if (
      this.#lastFenced?.fence.path !== fence.path ||
      this.#lastFenced.fence.revision !== fence.revision
    ) {
      const components = {
        ...this.#components,
        sendFenced: createFencedSend(this.#requests, fence, this.#components.holders.onWriteFailed),
      };
      this.#lastFenced = { fence, namespace: new Namespace(components, this.#prefix) };
    }
    return [this.#lastFenced.namespace, options as Options];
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
   * Returns the parsed JSON value of the file at `path`, or `undefined` if it does not exist. A
   * schema validates the value and gives it its type.
   *
   * @throws The same errors as `get`; `SyntaxError` if the body is not valid JSON; `InvalidValueError`.
   */
  async getJson<Value = unknown>(
    path: string,
    schemaOrOptions:
      | Schema<Value>
      | (ReadOptions & {
          /** Validates the value and gives it its type. */
          readonly schema?: Schema<Value> | undefined;
        }) = {},
  ): Promise<Value | undefined> {
    const { options, schema } = separateSchema<Value>(schemaOrOptions);
    const file = await this.get(path, options);
    return file === null || schema === null
      ? file?.json<Value>()
      : validateJson(schema, path, file.json());
  }

  /**
   * Like `get`, but also returns the revision at which the file was read and, for a read served by
   * one node alone, the age of its state. A watch from the next revision misses no change.
   *
   * @throws The same errors as `get`.
   */
  async read(path: string, options: ReadOptions = {}): Promise<Reading> {
    const action = `Cannot get ${checkString(path, 'path')}`;
    checkAbsolute(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(
      action,
      { kind: 'get', path: this.#prefix.prependToDirectory(path) },
      captured,
    );
    const { ageMs, at } = reply;
    const file = reply.revision === 0 ? null : new FileContent(withLeftMs(reply, reply.clusterMs));
    return { file, at, ageMs };
  }

  /**
   * Writes `body` to the file at `path` and returns the new revision, once a majority has the write
   * on disk. The write is unconditional unless you pass `ifAbsent` or `ifRevision`. With a
   * `lease`, the file is deleted when the lease ends, and with a `ttl` after that time. A write
   * with neither makes the file permanent.
   *
   * Like every write, it accepts the `guard` of a lock, and then fails with ERR_LOCK_LOST unless that
   * lock is still held.
   *
   * @throws ERR_REV_MISMATCH, ERR_BAD_PATH, ERR_IS_DIRECTORY, ERR_NOT_DIRECTORY, ERR_TOO_LARGE,
   * ERR_NO_LEASE. After ERR_OUTCOME_UNKNOWN or ERR_SESSION_LOST, read the file before retrying.
   */
  set(path: string, body: Uint8Array | string, options?: Guarded<SetOptions>): Promise<number>;
  async set(
    path: string,
    body: Uint8Array | string,
    given: Guarded<SetOptions> = {},
    surplus?: unknown,
  ): Promise<number> {
    checkSoleOptions('set', given, surplus);
    if (hasGuard(given)) {
      const [fenced, rest] = this.#fence<SetOptions>(given);
      return fenced.set(path, body, rest);
    }
    const action = `Cannot set ${checkString(path, 'path')}`;
    const bytes = copyBody(body);
    const { ifRevision, options, rev, ttlMs } = parseSetOptions(given);
    if (ifRevision !== null) {
      const { lease, ...bounds } = options;
      const life = { ...(lease !== undefined && { lease }), ...(ttlMs !== null && { ttlMs }) };
      return this.#writeIfRevision(action, ifRevision, put(path, bytes, life), bounds);
    }
    const sizeBytes = estimateWriteSize(action, path, bytes);
    const lease = toLiveLeaseId(action, options.lease);
    const request = {
      kind: 'set',
      path: this.#prefix.prepend(path),
      body: bytes,
      rev,
      lease,
      ...(ttlMs !== null && { ttlMs }),
    } as const;
    return (await this.#sendWrite(action, request, options, { sizeBytes })).revision;
  }

  /**
   * Like `set`, but writes `value` as JSON.
   *
   * @throws The same errors as `set`; `TypeError` if the value has no JSON form.
   */
  async setJson(path: string, value: unknown, options: Guarded<SetOptions> = {}): Promise<number> {
    const text = JSON.stringify(value) as string | undefined;
    if (text !== undefined) return this.set(path, text, options);
    const action = `Cannot set ${checkString(path, 'path')}`;
    throw new TypeError(`${action}: a value of type ${typeof value} has no JSON form`);
  }

  /**
   * Reads the file at `path`, writes the body that `updater` returns, and starts again if another
   * client wrote in between. Returns the new file. If `updater` returns `null`, the file is deleted.
   * The file keeps its expiry or lease unless you pass a `ttl` or a `lease`. An unchanged file is
   * written only for a `ttl` or another lease.
   *
   * `updater` may run several times, so it should have no side effects. `timeoutMs` applies to each
   * request.
   *
   * @throws The errors of `updater`, `get` and `set`, except ERR_REV_MISMATCH. Without a `ttl` or `lease`,
   * ERR_NO_LEASE if the file that it has read had one and is gone.
   */
  update(
    path: string,
    updater: Updater<Uint8Array | string>,
    options?: Guarded<LeaseOptions & TtlOptions>,
  ): Promise<FileContent>;
  update(
    path: string,
    updater: Updater,
    options?: Guarded<LeaseOptions & TtlOptions>,
  ): Promise<FileContent | null>;
  async update(
    path: string,
    updater: Updater,
    options: Guarded<LeaseOptions & TtlOptions> = {},
  ): Promise<FileContent | null> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<LeaseOptions & TtlOptions>(options);
      return fenced.update(path, updater, rest);
    }
    const captured = captureOptions(options, createRules);
    checkFunction(updater, 'updater');
    const { deps, pendingWork } = this.#requests;
    checkString(path, 'path');
    const call = { kind: 'update', path: this.#prefix.prependToDirectory(path) };
    return this.#requests.trace(call, () =>
      pendingWork.track(() => updateFile(this, deps, { path, updater }, captured)),
    );
  }

  /**
   * Deletes the file at `path` and returns the revision of the deletion. The deletion is
   * unconditional unless you pass `ifRevision`. A missing file is
   * an error only with an `ifRevision` above 0.
   *
   * @throws The same errors as `set`.
   */
  delete(path: string, options?: Guarded<DeleteOptions>): Promise<number>;
  async delete(
    path: string,
    given: Guarded<DeleteOptions> = {},
    surplus?: unknown,
  ): Promise<number> {
    checkSoleOptions('delete', given, surplus);
    if (hasGuard(given)) {
      const [fenced, rest] = this.#fence<DeleteOptions>(given);
      return fenced.delete(path, rest);
    }
    const action = `Cannot delete ${checkString(path, 'path')}`;
    const { ifRevision, options, rev } = parseWriteOptions(given);
    if (ifRevision !== null) return this.#writeIfRevision(action, ifRevision, del(path), options);
    const request = { kind: 'delete', path: this.#prefix.prepend(path), rev } as const;
    return (await this.#sendWrite(action, request, options)).revision;
  }

  #writeIfRevision(
    action: string,
    revision: number,
    operation: OperationOf<'set' | 'delete'>,
    options: CallOptions,
  ): Promise<number> {
    const call = { kind: operation.kind, path: this.#prefix.prepend(operation.path) };
    return this.#requests.traceInstead(call, () =>
      writeIfRevision(this, action, revision, operation, options),
    );
  }

  /**
   * Deletes the file at `path` or all files below it, and returns their number. A large tree is
   * deleted in several steps, and files that are written meanwhile are kept. Files below `/ctl` are
   * never deleted. `timeoutMs` applies to each request.
   *
   * @throws ERR_BAD_PATH if an empty variable may have produced the path: it ends in a slash, or is `/`
   * without `unchangedSince`. The errors of `walk` and
   * `transact`, with an unknown effect if some files were deleted.
   */
  async deleteTree(path: string, options: Guarded<DeleteTreeOptions> = {}): Promise<number> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<DeleteTreeOptions>(options);
      checkString(path, 'path');
      const call = { kind: 'deleteTree', path: this.#prefix.prependToDirectory(path) };
      return this.#requests.trace(call, () => fenced.deleteTree(path, rest));
    }
    const captured = captureOptions(options, deleteTreeRules);
    const unchangedSince = parseUnchangedSince(options);
    checkString(path, 'path');
    const absolute = this.#prefix.prependToDirectory(path);
    if (path === '/' && captured.unchangedSince === undefined) throw rootDeletionError(absolute);
    return this.#requests.pendingWork.track(() =>
      deleteTree(this.#components, absolute, { ...captured, unchangedSince }),
    );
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
    options: Guarded<LeaseOptions & TtlOptions> = {},
  ): Promise<Created> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<LeaseOptions & TtlOptions>(options);
      return fenced.createNumbered(prefix, body, rest);
    }
    const captured = captureOptions(options, createRules);
    const action = `Cannot create ${checkString(prefix, 'prefix')}`;
    const bytes = copyBody(body);
    const sizeBytes = estimateWriteSize(action, prefix, bytes);
    const lease = toLiveLeaseId(action, captured.lease);
    const ttlMs = parseTtlOptions(captured);
    const request = {
      kind: 'create',
      prefix: this.#prefix.prepend(prefix),
      body: bytes,
      lease,
      ...(ttlMs !== null && { ttlMs }),
    } as const;
    const reply = await this.#sendWrite(action, request, captured, { sizeBytes });
    const { path, revision } = this.#prefix.strip(reply);
    return { path, revision };
  }

  /**
   * Atomically adds `delta` to the integer in the file at `path`, and returns the sum and the
   * revision. A missing file counts as 0. With a `ttl`, a new or permanent counter is deleted after that time,
   * and any other keeps its expiry or lease.
   *
   * @throws The same errors as `set`; ERR_BAD_ARGUMENT if the file does not contain an integer,
   * or the sum is not a safe integer.
   */
  async count(path: string, delta: number, options: Guarded<CountOptions> = {}): Promise<Counted> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<CountOptions>(options);
      return fenced.count(path, delta, rest);
    }
    const { options: captured, ttlMs } = parseCountOptions(options);
    const { revision, value } = await this.#sendCount(path, delta, ttlMs, captured);
    return { value, revision };
  }

  #sendCount(
    path: string,
    delta: number,
    ttlMs: number | null,
    options: CallOptions,
  ): Promise<Counted & { readonly leftMs?: number | undefined }> {
    const action = `Cannot count ${checkString(path, 'path')}`;
    checkInteger(delta, 'delta');
    const request = {
      kind: 'count',
      path: this.#prefix.prepend(path),
      delta,
      rev: -1,
      ...(ttlMs !== null && { ttlMs, isWindow: true }),
    } as const;
    return this.#sendWrite(action, request, options);
  }

  /**
   * Like `count` with a `ttl`, for rate limits. It also returns the time until the counter expires.
   *
   * @throws The same errors as `count`.
   */
  async countInWindow(
    path: string,
    delta: number,
    options: WindowOptions & {
      /** The `guard` of a lock or leadership. The write fails with ERR_LOCK_LOST unless that is still held. */
      readonly guard?: Compare;
    },
  ): Promise<CountedInWindow> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<WindowOptions>(options);
      return fenced.countInWindow(path, delta, rest);
    }
    const { options: captured, ttlMs } = parseWindowOptions(options);
    const { leftMs = ttlMs, revision, value } = await this.#sendCount(path, delta, ttlMs, captured);
    return { value, revision, leftMs };
  }

  /**
   * Runs a transaction atomically: applies `ifTrue` if all `compares` hold, and `ifFalse`
   * otherwise. A failed compare is not an error. If an operation of the chosen branch is rejected,
   * or either branch has an invalid or forbidden path, the call throws and nothing is applied.
   *
   * @throws The same errors as `set`; ERR_TOO_LARGE for more than 128 compares and operations, or
   * more than 1 MiB.
   */
  async transact<
    const T extends readonly Operation[] = readonly [],
    const F extends readonly Operation[] = readonly [],
  >(transaction: Transaction<T, F>, options: Guarded<CallOptions> = {}): Promise<Decision<T, F>> {
    if (hasGuard(options)) {
      const [fenced, rest] = this.#fence<CallOptions>(options);
      return fenced.transact(transaction, rest);
    }
    const action = 'Cannot run the transaction';
    const { callOptions, branches, sizeBytes } = captureTransaction(action, transaction, options);
    const request = { kind: 'transact', ...this.#prefix.prependToTransaction(branches) } as const;
    let hasSucceeded = false;
    try {
      const reply = await this.#sendWrite(action, request, callOptions, { sizeBytes });
      hasSucceeded = reply.succeeded;
      return toDecision(action, branches, reply) as Decision<T, F>;
    } finally {
      if (!hasSucceeded) this.#components.holders.onWriteFailed(branches.compares);
    }
  }

  /**
   * Grants a lease that lasts `lengthMs` (1,000 to 86,400,000) after each keep-alive. Unless `keep`
   * is false, the client sends keep-alives automatically and revokes the lease when it closes.
   *
   * @throws ERR_OVERLOADED if the cluster has reached its lease limit.
   */
  async grant(lengthMs: number, options: GrantOptions = {}): Promise<Lease & Releasable> {
    return this.#leases.grant(lengthMs, captureOptions(options, grantRules));
  }

  /**
   * Revokes a lease, even one held by another client, and deletes its files. Returns the revision
   * after the deletions. A client from `doozer access` may revoke only its own leases.
   *
   * @throws ERR_NO_LEASE if the lease does not exist.
   */
  async revoke(lease: Lease | number, options: CallOptions = {}): Promise<number> {
    return this.#leases.revoke(lease, captureOptions(options, callRules));
  }

  /**
   * Sends one keep-alive for a lease. Returns its minimum remaining time in milliseconds, or
   * `null` if it does not exist.
   */
  async renew(lease: Lease | number, options: CallOptions = {}): Promise<number | null> {
    const captured = captureOptions(options, callRules);
    return this.#leases.renewOrQueryRemainingMs(
      `Cannot renew lease ${toLeaseId(lease)}`,
      lease,
      true,
      captured,
    );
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
   * for the length of the lease, or the waiter's file was deleted; ERR_BAD_ARGUMENT if the function of
   * `withLock` on the same path awaits this call, because locks are not reentrant, or if `path` has a numbered file
   * without a lease; the errors of `grant`
   * and `createNumbered`.
   */
  async lock(path: string, options: LockOptions = {}): Promise<Lock> {
    const captured = captureLockOptions(options);
    const action = `Cannot get the lock ${checkString(path, 'path')}`;
    return this.#waitExclusively(action, path, captured, (bounds) =>
      acquireLock(this.#lockQueueClient, path, { ...captured, ...bounds }),
    );
  }

  /**
   * Acquires the lock at `path`, runs `work`, releases the lock and returns the result of `work`.
   * The signal and the timeout apply to the wait for the lock. `Client.close` aborts `lock.lost`, and
   * keeps the lock until `work` has returned.
   *
   * @throws The errors of `lock` and `work`; ERR_LOCK_LOST if the lock was lost before `work` finished.
   * The `effect` of a `ClusterError` is `none` only if `work` was never called.
   */
  async withLock<T>(
    path: string,
    work: (lock: Lock) => T | PromiseLike<T>,
    options: LockOptions = {},
  ): Promise<T> {
    checkFunction(work, 'work');
    const lock = (await this.lock(path, options)) as QueueEntry;
    const frame = new AwaitingFrame();
    const holder = { entry: lock, what: 'a function under withLock()', frame };
    return this.#components.holders.run(holder, () => frame.run(() => runWithLock(lock, work)));
  }

  #waitExclusively<T>(
    action: string,
    path: string,
    options: WaitOptions,
    acquire: (bounds: EventOptions) => Promise<T>,
  ): Promise<T> {
    const absolute = this.#prefix.prependToDirectory(path || '/');
    const wait = { ...options, path: absolute, callers: this.#components.holders.callers };
    return detectDeadlock(this.#requests.deps.clock, wait, (bounds) =>
      withQueueTimeout(this.#requests.deps, action, { ...options, ...bounds }, acquire),
    );
  }

  /**
   * Acquires the lock at `path` if it has no holder and no waiters. Returns `null` otherwise.
   *
   * @throws The same errors as `lock`.
   */
  async tryLock(path: string, options: LockOptions = {}): Promise<Lock | null> {
    const captured = captureLockOptions(options);
    const action = `Cannot try the lock ${checkString(path, 'path')}`;
    return this.#withTimeout(action, captured, (bounds) =>
      tryLock(this.#lockQueueClient, path, { ...captured, ...bounds }),
    );
  }

  /**
   * Acquires the read-write lock at `path` for reading, together with any other readers, after all
   * earlier writers have released it. It is independent of `lock(path)`.
   *
   * @throws The same errors as `lock`.
   */
  async readLock(path: string, options: LockOptions = {}): Promise<Lock> {
    return this.#acquireLock('the read lock', path, options, (given) =>
      acquireReadWriteLock(this.#lockQueueClient, path, 'read', given),
    );
  }

  /**
   * Acquires the read-write lock at `path` exclusively, after all earlier readers and writers have
   * released it.
   *
   * @throws The same errors as `lock`.
   */
  async writeLock(path: string, options: LockOptions = {}): Promise<Lock> {
    return this.#acquireLock('the write lock', path, options, (given) =>
      acquireReadWriteLock(this.#lockQueueClient, path, 'write', given),
    );
  }

  /**
   * Acquires one of `permits` permits (1 to 1,000) of the semaphore at `path`, in order of arrival.
   * All users of the semaphore should pass the same number.
   *
   * @throws The same errors as `lock`.
   */
  async semaphore(path: string, permits: number, options: LockOptions = {}): Promise<Lock> {
    checkPermits(permits);
    return this.#acquireLock('a permit of', path, options, (given) =>
      acquirePermit(this.#lockQueueClient, path, permits, given),
    );
  }

  #acquireLock(
    what: string,
    path: string,
    options: LockOptions,
    acquire: (options: LockOptions) => Promise<Lock>,
  ): Promise<Lock> {
    const captured = captureLockOptions(options);
    const action = `Cannot get ${what} ${checkString(path, 'path')}`;
    return withQueueTimeout(this.#requests.deps, action, captured, (bounds) =>
      acquire({ ...captured, ...bounds }),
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
    return resumeLock(this.#lockQueueClient, this.#leases, noted, captured);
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
    return this.#waitExclusively(action, path, captured, (bounds) =>
      campaign(this.#lockQueueClient, path, bytes, { ...captured, ...bounds }),
    );
  }

  /**
   * Campaigns at `path`, and calls `task` each time this client is elected. When the leadership is
   * lost, it aborts the task's signal, waits for the task, and campaigns again, however long an
   * outage lasts. Resigns and resolves when the signal is aborted, or the client is drained or closed.
   *
   * @throws The errors of `campaign` and `task`, except temporary ones and those of a full quota or disk. An
   * error of a task that has lost the leadership goes to `onRetry`, but one of a task that was stopped is thrown.
   */
  async lead(
    path: string,
    value: Uint8Array | string,
    task: LeaderTask,
    options: LeadOptions = {},
  ): Promise<void> {
    return lead(this.#createJobDeps(), [path, value, task, options]);
  }

  /**
   * Makes this client a worker of the job at `path`, a directory used only for this job. The job has `count`
   * shards (1 to 4,096), or one for `each` file that matches a glob with one `*`. The workers divide them
   * evenly, and each calls `task` for each of its own. A task that throws or returns starts again, and its shard
   * moves if it keeps failing. The worker outlasts any outage. It leaves the job and resolves when the signal is
   * aborted, or the client is drained or closed.
   *
   * @example
   * await client.share('/jobs/billing', { each: '/tenants/*' }, async (shard) => {
   *   let offset = Number(shard.checkpoint?.text() ?? 0);
   *   while (!shard.signal.aborted) await shard.save(String((offset = await bill(shard.name, offset))));
   * });
   *
   * @throws ERR_BAD_ARGUMENT if the running workers or the checkpoints have another count, and there is no
   * `convert`; the errors of `lock`, except those of an outage or a full quota or disk; the error of a task that
   * fails while the worker leaves.
   */
  share(path: string, count: number, task: ShardTask, options?: ShareOptions): Promise<void>;
  share(
    path: string,
    files: { readonly each: string },
    task: (shard: NamedShard) => unknown,
    options?: ShareOptions<string>,
  ): Promise<void>;
  async share(
    path: string,
    shards: number | { readonly each: string },
    task: ShardTask,
    options: ShareOptions | ShareOptions<string> = {},
  ): Promise<void> {
    const given = options as ShareOptions<number | string>;
    return share(this.#createJobDeps(), [path, shards, task, given]);
  }

  /**
   * Runs `task` at each time of a cron `expression`, in one of the processes that call this with `path`, a
   * directory used only for this schedule. Runs never overlap, unless one has lost its lock. One that throws is
   * repeated until a later time is due, and one that is recorded as done never runs again. The call outlasts any
   * outage. It resolves when the signal is aborted, or the client is drained or closed.
   *
   * @example
   * await client.schedule('/jobs/invoices', '0 3 * * *', ({ due }) => sendInvoices(due));
   *
   * @throws TypeError for an invalid expression or zone; the errors of `lock`, except those of an outage or a full
   * quota or disk.
   */
  async schedule(
    path: string,
    expression: string,
    task: (run: ScheduledRun) => unknown,
    options: ScheduleOptions = {},
  ): Promise<void> {
    return schedule(this.#createJobDeps(), [path, expression, task, options]);
  }

  /**
   * Runs `work` in one of the processes that call this with `path`, a directory used only for this step, unless it
   * is recorded as done. Resolves in every caller once it is. The call waits through an outage, and repeats work
   * that could have seen a request to stop.
   *
   * @example
   * await client.once('/migrations/42', () => addColumn());
   *
   * @throws The error of `work`, or ERR_TIMEOUT after `runTimeoutMs`, and then the next caller tries;
   * ERR_CANCELLED; ERR_STOPPED if the client is drained or closed first; the errors of `lock`, except those of an
   * outage or a full quota or disk.
   */
  async once(path: string, work: (run: Run) => unknown, options: OnceOptions = {}): Promise<void> {
    return once(this.#createJobDeps(), path, work, options);
  }

  /**
   * Returns the durable queue at `path`, a directory used only for this queue. Each job that `add` has acknowledged
   * runs at least once, in one of the processes that call `work`. The call sends no request.
   *
   * @example
   * const mails = client.queue<{ to: string }>('/queues/mails');
   * await mails.add({ to: 'ada@example.com' }, { delay: '10m' });
   * await mails.work(({ data }) => sendWelcome(data.to), { concurrency: 8 });
   *
   * @throws ERR_BAD_PATH
   */
  queue<Data = unknown>(path: string): Queue<Data> {
    checkString(path, 'path');
    checkAbsolute(path);
    const root = new Namespace(this.#components, new PathPrefix());
    const site = { client: root, pendingWork: this.#requests.pendingWork };
    const absolute = this.#prefix.prependToDirectory(path);
    return openQueue({ ...site, deps: root.#createJobDeps(), path: absolute });
  }

  /**
   * Returns the job of `schedule`, `once`, `share` or `queue` at `path`, to see its state, run it by hand or remove it.
   * This process need not run the job. The call sends no request.
   *
   * @example
   * const job = client.job('/jobs/invoices');
   * if ((await job.status())?.state === 'failing') console.log(await job.trigger());
   *
   * @throws ERR_BAD_PATH
   */
  job(path: string): Job {
    checkString(path, 'path');
    checkAbsolute(path);
    // The records of a job contain paths of the whole tree.
    const root = new Namespace(this.#components, new PathPrefix());
    return openJob(root.#createJobDeps(), this.#prefix.prependToDirectory(path), path);
  }

  #createJobDeps(): JobDeps {
    const deps = createJobDeps(this.#components, this, this.#lockQueueClient);
    registerChangesSource(deps.client, {
      walk: (...args) => this.#walk(...args),
      watch: (glob, bounds, scopeId) =>
        this.#watches.startGrouped(`Cannot watch ${glob}`, glob, bounds, {
          ...jobWatchTerms,
          scopeId,
        }),
    });
    return deps;
  }

  /** Returns the leader of the election at `path`, or `null` if there is none. */
  async leader(path: string, options: CallOptions = {}): Promise<Leader | null> {
    return getLeader(this.#lockQueueClient, path, captureOptions(options, readRules));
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
      observe(this.#lockQueueClient, path, bounds),
    );
  }

  /**
   * Returns the cluster's current revision, which includes every write acknowledged before the
   * call.
   *
   * @throws ERR_NO_LEADER or ERR_TIMEOUT if no majority is available.
   */
  async revision(options: CallOptions = {}): Promise<number> {
    return this.#requests.fetchRevision(captureOptions(options, callRules));
  }

  /** Returns the metadata of the file or directory at `path`, or `null` if it does not exist. */
  async stat(path: string, options: ReadOptions = {}): Promise<FileStat | null> {
    const action = `Cannot stat ${checkString(path, 'path')}`;
    checkAbsolute(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(
      action,
      { kind: 'stat', path: this.#prefix.prependToDirectory(path) },
      captured,
    );
    const { by, count, created, lease, revision, what } = reply;
    if (what === 'missing') return null;
    if (what === 'directory') return { kind: 'directory', count };
    const file = { kind: 'file', revision, size: count, created, lease, by } as const;
    return withLeftMs(file, reply.clusterMs);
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
    return this.#requests.createListing<string>(
      captured,
      (name) => name,
      async (part, freshness) => {
        const request = {
          kind: 'list',
          path: this.#prefix.prependToDirectory(path),
          ...part,
        } as const;
        const page = await this.#requests.read(action, request, captured, freshness);
        return { ...page, items: page.names };
      },
    );
  }

  /**
   * Lists the files that match `glob`, as of one revision, depth first and with names in byte
   * order. Pages are fetched on demand.
   *
   * @throws ERR_BAD_GLOB; ERR_COMPACTED if the revision is lost, as when the caller paused for a
   * minute, too much was overwritten meanwhile, or the client moved to a node that has compacted
   * it. `after` resumes at a later revision.
   */
  walk(glob: string, options: ListOptions = {}): Listing<WalkedFile> {
    return this.#walk(glob, options);
  }

  #walk(glob: string, options: ListOptions, onScopeId?: (id: number) => void): Listing<WalkedFile> {
    const captured = captureOptions(options, listRules);
    const action = `Cannot walk ${checkString(glob, 'glob')}`;
    const prefix = this.#prefix;
    return this.#requests.createListing<WalkedFile>(
      captured,
      (file) => file.path,
      async (part, freshness) => {
        const after = part.after && prefix.prepend(part.after);
        const request = { kind: 'walk', glob: prefix.prepend(glob), ...part, after } as const;
        const page = await this.#requests.read(action, request, captured, freshness);
        onScopeId?.(page.scopeId ?? 0);
        const toFile = (file: NativeFile) =>
          new WalkedFile(withLeftMs(prefix.strip(file), page.clusterMs));
        return { ...page, items: page.files.map(toFile) };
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
    return this.#withTimeout(action, captureOptions(options, callRules), (bounds) =>
      this.#watches.waitForFirstEvent(action, glob, from, bounds),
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
   * Like `watch`, but yields the matching events of each transaction or other atomic write together.
   */
  watchTransactions(
    glob: string,
    options: WatchOptions = {},
  ): AsyncIterableIterator<readonly Event[], undefined> {
    const action = `Cannot watch ${checkString(glob, 'glob')}`;
    return this.#watches.startGrouped(action, glob, captureOptions(options, watchRules));
  }

  /**
   * Yields a map of the files that match `glob`, first with their current state and again after
   * every write or transaction that changes them. The same `Map` is updated in place, and its
   * `changes` lists the differences. If missed changes have been compacted, or the client's read
   * permissions change, the files are read again.
   *
   * Ends when you leave the loop or abort the signal.
   *
   * @throws ERR_BAD_GLOB.
   */
  follow(
    glob: string,
    options: EventOptions = {},
  ): AsyncIterableIterator<FollowedFiles, undefined> {
    checkString(glob, 'glob');
    return cancellableIterator(captureOptions(options, loopRules), (bounds) =>
      followFiles(this, glob, bounds, this.#lockQueueClient.waitForOutageEnd),
    );
  }

  /**
   * Reads a configuration, validates it with `schema`, and keeps it current. `path` is a document
   * whose name ends in .json, .jsonc, .yaml, .yml or .toml, or a directory with a file for each
   * setting. A directory's files are converted to the types that the schema declares.
   * Waits for the cluster, unless you pass a timeout.
   *
   * @example
   * const config = await client.config('/config/shop.yaml', z.object({ port: z.number() }));
   * server.listen(config.value.port);
   *
   * @throws InvalidValueError if the first value is invalid; TypeError for a directory if the schema
   * declares no types; ERR_ACCESS_DENIED.
   */
  async config<Value>(
    path: string,
    schema: Schema<Value>,
    options: ConfigOptions = {},
  ): Promise<Config<Value>> {
    return openConfig(this.#createConfigDeps(), path, schema, options);
  }

  /**
   * Like `config`, for all documents that match a glob with one `*`. Each is validated on its own, so an
   * invalid one affects neither the others nor the start.
   *
   * @example
   * const tenants = await client.configs('/tenants/*.yaml', z.object({ perSecond: z.number() }));
   * console.log(tenants.get('acme')?.perSecond);
   *
   * @throws InvalidValueError if more than 100,000 documents match; ERR_BAD_GLOB; ERR_ACCESS_DENIED.
   */
  async configs<Value>(
    glob: string,
    schema: Schema<Value>,
    options: ConfigOptions = {},
  ): Promise<Configs<Value>> {
    return openConfigs(this.#createConfigDeps(), glob, schema, options);
  }

  /**
   * Offers a document to the running programs that follow it, and writes it if they all accept it and no name seems
   * misspelt. It keeps the document's lease or expiry, and does not write the same text again.
   *
   * @example
   * const { revision } = await client.applyConfig('/tenants/acme.yaml', 'perSecond: 50');
   *
   * @throws RejectedConfigError; InvalidValueError for a syntax error; ERR_REV_MISMATCH; ERR_ACCESS_DENIED.
   */
  applyConfig(
    path: string,
    text: string | Uint8Array,
    options: ApplyConfigOptions = {},
  ): Promise<AppliedConfig> {
    const deps = { client: this, prefix: this.#prefix, requests: this.#requests };
    return applyConfig(deps, { path, text }, options);
  }

  #createConfigDeps(): ConfigDeps {
    const { privateFiles, processId } = this.#components;
    return { ...this.#requests.deps, client: this, prefix: this.#prefix, privateFiles, processId };
  }

  #withTimeout<T>(
    action: string,
    options: WaitOptions,
    wait: (bounds: EventOptions) => Promise<T>,
  ): Promise<T> {
    return withTimeout(this.#requests.deps.clock, action, options, wait);
  }
}
