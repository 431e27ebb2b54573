import { ClusterError, type KeyForm, type LogLevel, type NodeId, shown } from '../base/index.ts';
import { whyNoName } from '../core/services/index.ts';
import { onAbort } from '../io/async/index.ts';
import type { LogPosition, MemberChange, NodeHome, NodeReport } from '../protocol/native/index.ts';
import { Admin } from './admin.ts';
import { aBody, aText, aWhole, sizeOf } from './arguments.ts';
import { bindMethods } from './bind-methods.ts';
import { type Event, FileContent, WalkedFile } from './bodies.ts';
import { captureTransaction } from './capture-transaction.ts';
import { Cleanups } from './cleanups.ts';
import { componentsOf } from './components.ts';
import {
  type CampaignOptions,
  campaign,
  type Leader,
  type Leadership,
  leader,
  observe,
} from './election.ts';
import type { ClientEvents, ClientListener, Listeners } from './events.ts';
import { type FollowedFile, follow } from './follow.ts';
import { JoinLimiter } from './join-limiter.ts';
import type { KeepAlives } from './keep-alives.ts';
import { KeySpaces } from './key-spaces.ts';
import type { KeyOf, Keys, KeysOptions } from './keys.ts';
import { heldLease, idOf, type Lease, type LeaseOptions, type Releasable } from './lease.ts';
import { Leases } from './leases.ts';
import type { Listing } from './listing.ts';
import { type LockOptions, lock, tryLock } from './lock.ts';
import { loop } from './loop.ts';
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
import { firstPage } from './queue-search.ts';
import {
  checkedInstance,
  type InstanceOptions,
  Registered,
  type Registration,
} from './registration.ts';
import type { Requests } from './requests.ts';
import { followService, type Service, type ServiceOptions } from './service.ts';
import { sessionless } from './session.ts';
import type { SessionManager } from './session-manager.ts';
import {
  type Decision,
  decisionOf,
  del,
  type Operation,
  type OperationOf,
  put,
  type Transaction,
  when,
} from './transaction.ts';
import type {
  CallOptions,
  ClientOptions,
  ClientParts,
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
import { within } from './within.ts';
import { type DeleteOptions, type SetOptions, writeTerms } from './write-terms.ts';

/** How long each of the last two requests for what is registered may take when a client is closed. */
const closeMs = 250;

/**
 * A cluster, as a program sees it.
 *
 * Any node answers any request, so a client keeps one connection to one node and moves to the next when that
 * one is lost. What was not answered then goes on by itself. Writes, too: they are numbered in a session,
 * so that however often one is sent, it takes effect once. A write is done, or certainly not done, or, rarely,
 * unknown: the error's `effect` tells. Every wait has an end: a time, or a signal.
 *
 * Methods throw `ClusterError`, whose `code` docs/reference/errors.md explains; a wrong argument is a `TypeError` or
 * `RangeError` at once.
 *
 * @example
 * const client = await connect('doozer:?ca=127.0.0.1:8046');
 * const revision = await client.set('/greeting', 'hello');
 * for await (const event of client.watch('/**', { from: revision })) console.log(event.path);
 */
export class Client {
  /** What operators and their tools ask. */
  readonly admin: Admin;
  readonly #requests: Requests;
  readonly #leases: Leases;
  readonly #cleanups: Cleanups;
  readonly #sessions: SessionManager;
  readonly #keepAlives: KeepAlives;
  readonly #keys: KeySpaces;
  readonly #watches: Watches;
  readonly #queues: QueueClient;
  readonly #registered = new Set<Registered>();
  readonly #listeners: Listeners;
  readonly #whenClosed: (() => void) | undefined;
  /** Not given: it was told, or nobody hears it. */
  #warn: ((text: string) => void) | undefined;
  #closing: Promise<void> | null = null;

  constructor(parts: ClientParts, options: ClientOptions) {
    const { keepAlives, listeners, requests, sessions } = componentsOf(parts, options);
    this.#listeners = listeners;
    this.#keepAlives = keepAlives;
    this.#sessions = sessions;
    this.#requests = requests;
    this.#keys = new KeySpaces(requests);
    this.#watches = new Watches(requests, sessions);
    this.#cleanups = new Cleanups(requests.parts);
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
      firstPage: (...args) => firstPage(requests, ...args),
    };
    this.admin = new Admin(requests);
    this.#whenClosed = parts.closed;
    this.#warn = parts.warn;
    bindMethods(this);
  }

  /** The highest revision this client has seen. No answer goes back behind it. */
  get floor(): number {
    return this.#requests.floor;
  }

  /** Calls `listener` whenever the client has found a node, or lost the one that it had. */
  on<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    if (typeof listener !== 'function') {
      throw new TypeError(`A listener is a function, not ${typeof listener}`);
    }
    this.#listeners.of(event).add(listener);
    return this;
  }

  /** Takes `on` back. */
  off<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    this.#listeners.of(event).delete(listener);
    return this;
  }

  /**
   * Resolves when a node answers. Nothing needs it, as every request finds a node itself; it finds a wrong
   * address early.
   *
   * @throws ERR_UNREACHABLE, ERR_ACCESS_DENIED, ERR_WRONG_CLUSTER.
   */
  async open(options: CallOptions = {}): Promise<void> {
    await this.#requests.ask('', { kind: 'ping' }, captureOptions(options, callRules));
  }

  /**
   * The file at `path`, or `null` when there is none.
   *
   * @throws ERR_IS_DIRECTORY; ERR_COMPACTED when `revision` is forgotten; ERR_TIMEOUT when the node does not
   *   come to `atLeast`, or to what this client has seen.
   */
  async get(path: string, options: ReadOptions = {}): Promise<FileContent | null> {
    return (await this.read(path, options)).file;
  }

  /**
   * The file at `path` and when that was so: the revision of the state that was read, from which on a watch
   * misses nothing, and the age of what one node alone has said.
   *
   * @throws as `get`.
   */
  async read(path: string, options: ReadOptions = {}): Promise<Reading> {
    const action = `Cannot get ${aText(path, 'path')}`;
    this.#noteSlash(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(action, { kind: 'get', path }, captured);
    const { ageMs, at } = reply;
    const file = reply.revision === 0 ? null : new FileContent(reply);
    return { file, at, ageMs };
  }

  /**
   * Writes `body` to the file at `path`: in any case, or only with `ifAbsent` or `ifRevision`. Resolves with the new
   * revision, when a majority has it on disk. With a `lease` the file goes when that ends; without, it stays.
   *
   * A number in the third place is a guard: the write is done if the file's revision is that or less; 0: if there is no
   * such file; -1: in any case.
   *
   * @throws ERR_REV_MISMATCH, ERR_BAD_PATH, ERR_IS_DIRECTORY, ERR_NOT_DIRECTORY, ERR_TOO_LARGE,
   *   ERR_NO_LEASE; ERR_OUTCOME_UNKNOWN, ERR_SESSION_LOST: look before writing again.
   */
  set(
    path: string,
    body: Uint8Array | string,
    terms?: SetOptions | number,
    options?: LeaseOptions,
  ): Promise<number>;
  // Both overloads accept a guard, so that a method with only this signature implements `set`.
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
    const action = `Cannot set ${aText(path, 'path')}`;
    const bytes = aBody(body);
    const { guard, ifRevision, options } = writeTerms(terms);
    if (ifRevision !== null) {
      return this.#ifAt(action, ifRevision, put(path, bytes, options), options);
    }
    const size = sizeOf(action, path, bytes);
    const lease = heldLease(action, options.lease);
    const request = { kind: 'set', path, body: bytes, rev: guard, lease } as const;
    return (await this.#requests.ask(action, request, options, { size })).revision;
  }

  /**
   * Deletes the file at `path`: in any case, or only with `ifRevision`. A number is a guard, as for `set`. A missing file
   * is no error but with `ifRevision`. Resolves with the revision it took.
   *
   * @throws as `set`.
   */
  delete(path: string, terms?: DeleteOptions | number, options?: CallOptions): Promise<number>;
  delete(path: string, guard: number, options?: CallOptions): Promise<number>;
  async delete(path: string, ...terms: [(DeleteOptions | number)?, CallOptions?]): Promise<number> {
    const action = `Cannot delete ${aText(path, 'path')}`;
    const { guard, ifRevision, options } = writeTerms(terms);
    if (ifRevision !== null) return this.#ifAt(action, ifRevision, del(path), options);
    const request = { kind: 'delete', path, rev: guard } as const;
    return (await this.#requests.ask(action, request, options)).revision;
  }

  /** Does it if the file was last written at `revision`: a guard alone would take a missing file, too. */
  async #ifAt(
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
   * Makes a file whose name is `prefix` and the revision it takes, in 16 digits: never the same twice, and
   * in the order of creation. A prefix may end with a slash.
   *
   * @throws as `set`.
   */
  async createNumbered(
    prefix: string,
    body: Uint8Array | string,
    options: LeaseOptions = {},
  ): Promise<Created> {
    const captured = captureOptions(options, createRules);
    const action = `Cannot create ${aText(prefix, 'prefix')}`;
    const bytes = aBody(body);
    const size = sizeOf(action, prefix, bytes);
    const lease = heldLease(action, captured.lease);
    const request = { kind: 'create', prefix, body: bytes, lease } as const;
    const { path, revision } = await this.#requests.ask(action, request, captured, { size });
    return { path, revision };
  }

  /** As `createNumbered`. */
  create(prefix: string, body: Uint8Array | string, options: LeaseOptions = {}): Promise<Created> {
    return this.createNumbered(prefix, body, options);
  }

  /**
   * Adds `delta` to the whole number in the file at `path`; a missing file counts as 0. Resolves with the sum.
   *
   * @throws as `set`; ERR_BAD_ARGUMENT when the file holds something else; ERR_RANGE beyond 2^53.
   */
  async count(path: string, delta: number, options: CountOptions = {}): Promise<Counted> {
    const captured = captureOptions(options, countRules);
    const action = `Cannot count ${aText(path, 'path')}`;
    aWhole(delta, 'delta');
    const rev = aWhole(captured.guard ?? -1, 'guard');
    const request = { kind: 'count', path, delta, rev } as const;
    const { revision, value } = await this.#requests.ask(action, request, captured);
    return { value, revision };
  }

  /**
   * If all of `compares` hold, does `ifTrue`, else `ifFalse`: whole, at one moment, or not at all. Neither is
   * an error; what the branch may not do is.
   *
   * @throws as `set`; ERR_TOO_LARGE beyond 128 compares and operations or 1 MiB.
   */
  async transact<
    const T extends readonly Operation[] = readonly [],
    const F extends readonly Operation[] = readonly [],
  >(transaction: Transaction<T, F>, options: CallOptions = {}): Promise<Decision<T, F>> {
    const action = 'Cannot transact';
    const { bounds, branches, size } = captureTransaction(action, transaction, options);
    const request = { kind: 'transact', ...branches } as const;
    const reply = await this.#requests.ask(action, request, bounds, { size });
    return decisionOf(action, branches, reply) as Decision<T, F>;
  }

  /** Takes a revision and changes nothing. */
  async nop(options: CallOptions = {}): Promise<number> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.ask('Cannot take a revision', { kind: 'nop' }, captured)).revision;
  }

  /**
   * Grants a lease that lasts `lengthMs`, 1,000 to 86,400,000, beyond each keep-alive. This client sends them by
   * itself and ends the lease when it is closed, unless `keep` is false.
   *
   * @throws ERR_OVERLOADED when the cluster has as many as it keeps; ERR_UNKNOWN_VERB when it knows none.
   */
  async grant(lengthMs: number, options: GrantOptions = {}): Promise<Lease & Releasable> {
    return this.#leases.grant(lengthMs, captureOptions(options, grantRules));
  }

  /**
   * Ends a lease, whoever holds it, and its files. Resolves with the tree's revision after that.
   *
   * @throws ERR_NO_LEASE when it is not there.
   */
  async revoke(lease: Lease | number, options: CallOptions = {}): Promise<number> {
    return this.#leases.revoke(lease, captureOptions(options, callRules));
  }

  /** Keeps any lease alive, once. How long it lasts from now on at least; `null`: it is not there. */
  async renew(lease: Lease | number, options: CallOptions = {}): Promise<number | null> {
    const captured = captureOptions(options, callRules);
    return this.#leases.leftMs(`Cannot renew lease ${idOf(lease)}`, lease, true, captured);
  }

  /** What the cluster knows of a lease; `null`: it is not there. */
  async lease(lease: Lease | number, options: CallOptions = {}): Promise<LeaseReport | null> {
    return this.#leases.report(lease, captureOptions(options, callRules));
  }

  /**
   * The keys of a space, for orders, invoices, rows that do not exist yet: nobody else gets one of them, whatever fails
   * or is restored. Nothing is asked of the cluster before the first key. With a `form` TypeScript knows what they are.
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
   * Takes the lock at `path`, a folder of its own, when all who came before have let it go. It is held until
   * `release`, until its `lost` is aborted, or until this client is closed.
   *
   * Each that waits has a file of its own, which goes when the wait ends, however it ends. After a lost lock
   * its holder may be the last to know: see `Lock`.
   *
   * @throws ERR_CANCELLED by the signal; ERR_LOCK_LOST when the cluster was out of reach for the length of the
   *   lease, or somebody deleted the file; what `grant` and `create` throw.
   */
  async lock(path: string, options: LockOptions = {}): Promise<Lock> {
    const captured = captureLockOptions(options, lockRules);
    const action = `Cannot get the lock ${aText(path, 'path')}`;
    return this.#within(action, captured, (bounds) =>
      lock(this.#queues, path, { ...captured, ...bounds }),
    );
  }

  /** Takes the lock at `path` if nobody has it or waits for it; else `null`. @throws as `lock`. */
  async tryLock(path: string, options: LockOptions = {}): Promise<Lock | null> {
    const captured = captureLockOptions(options, tryLockRules);
    const action = `Cannot try the lock ${aText(path, 'path')}`;
    return this.#within(action, captured, (bounds) =>
      tryLock(this.#queues, path, { ...captured, ...bounds }),
    );
  }

  /**
   * Goes on with a lock that another process had, and noted: its path, its token and the id of its lease. `null`: it is
   * lost. That process must be gone, or not rely on it any more.
   */
  async resumeLock(
    noted: Pick<Lock, 'path' | 'token'> & { readonly lease: number },
    options: CallOptions = {},
  ): Promise<Lock | null> {
    const captured = captureOptions(options, callRules);
    const { path, token } = noted;
    aText(path, 'path');
    aWhole(token, 'token');
    const id = idOf(noted.lease);
    const leftMs = await this.renew(id, captured);
    const goodUntilMs = this.#requests.parts.clock.now() + (leftMs ?? 0);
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
   * Campaigns at `path`, a folder of the election's own, with `value` for everybody to read, and resolves when
   * elected: when all who stood before have resigned or are gone.
   *
   * @throws as `lock`.
   */
  async campaign(
    path: string,
    value: Uint8Array | string,
    options: CampaignOptions = {},
  ): Promise<Leadership> {
    const captured = captureOptions(options, campaignRules);
    const action = `Cannot lead at ${aText(path, 'path')}`;
    const bytes = aBody(value);
    return this.#within(action, captured, (bounds) =>
      campaign(this.#queues, path, bytes, { ...captured, ...bounds }),
    );
  }

  /** Who leads at `path`; `null`: nobody. */
  async leader(path: string, options: CallOptions = {}): Promise<Leader | null> {
    return leader(this.#queues, path, captureOptions(options, readRules));
  }

  /**
   * Who leads at `path`: now, and whenever that or its value changes; `null` while nobody does. One that came
   * and went between two looks is left out. Ends when the loop is left or the signal is aborted.
   */
  observe(
    path: string,
    options: EventOptions = {},
  ): AsyncIterableIterator<Leader | null, undefined> {
    aText(path, 'path');
    return loop(captureOptions(options, loopRules), (bounds) =>
      observe(this.#queues, path, bounds),
    );
  }

  /**
   * The cluster's present revision, with every write that was acknowledged before the call.
   *
   * @throws ERR_NO_LEADER, ERR_TIMEOUT without a majority.
   */
  async revision(options: CallOptions = {}): Promise<number> {
    return this.#requests.revision(captureOptions(options, callRules));
  }

  /** As `revision`. */
  rev(options: CallOptions = {}): Promise<number> {
    return this.revision(options);
  }

  /** The id of the node this client is connected to. */
  async self(options: CallOptions = {}): Promise<NodeId> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.ask('Cannot ask for the id', { kind: 'self' }, captured)).nodeId;
  }

  /** Reads have always found nothing there, and programs may go by that. */
  #noteSlash(path: string): void {
    if (path.startsWith('/') || this.#warn === undefined) return;
    this.#warn(`Nothing is ever found at "${shown(path)}": a path begins with a slash`);
    this.#warn = undefined;
  }

  /** What is at `path`; `null`: nothing. */
  async stat(path: string, options: ReadOptions = {}): Promise<FileStat | null> {
    const action = `Cannot stat ${aText(path, 'path')}`;
    this.#noteSlash(path);
    const captured = captureOptions(options, readRules);
    const reply = await this.#requests.read(action, { kind: 'stat', path }, captured);
    const { by, count, created, lease, revision, what } = reply;
    if (what === 'missing') return null;
    if (what === 'directory') return { kind: 'directory', count };
    return { kind: 'file', revision, size: count, created, lease, by };
  }

  /**
   * The names in the directory at `path`, in byte order, all as of one revision, read as they are wanted.
   *
   * @throws ERR_NO_ENTRY, ERR_NOT_DIRECTORY; ERR_COMPACTED as for `walk`.
   */
  list(path: string, options: ListOptions = {}): Listing<string> {
    const captured = captureOptions(options, listRules);
    const action = `Cannot list ${aText(path, 'path')}`;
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
   * The files that match `glob`, in walk order (depth first, names in byte order), all as of one revision,
   * read as they are wanted.
   *
   * @throws ERR_BAD_GLOB; ERR_COMPACTED if the revision is lost: the caller paused for a minute, too much was
   *   overwritten meanwhile, or the client moved to a node that has compacted it. `after` resumes at a later revision.
   */
  walk(glob: string, options: ListOptions = {}): Listing<WalkedFile> {
    const captured = captureOptions(options, listRules);
    const action = `Cannot walk ${aText(glob, 'glob')}`;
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
   * The first change at or after revision `from` to a file that matches `glob`; the past counts. Waits until
   * there is one, over as many nodes as it takes.
   *
   * @throws ERR_COMPACTED when `from` is forgotten (`oldestRevision` tells what is not); ERR_BAD_GLOB;
   *   ERR_CANCELLED.
   */
  async wait(glob: string, from: number, options: WaitOptions = {}): Promise<Event> {
    const action = `Cannot wait for ${aText(glob, 'glob')}`;
    return this.#within(action, captureOptions(options, waitRules), (bounds) =>
      this.#watches.first(action, glob, from, bounds),
    );
  }

  /**
   * Every change at or after revision `from` to a file that matches `glob`: once each, in order, without a gap,
   * over as many nodes as it takes. Default `from`: what comes after now, in which every write counts that
   * this client is asked for after the watch.
   *
   * Ends when the loop is left or the signal is aborted. Up to 256 events wait here for a slow consumer; the
   * rest wait in the node.
   *
   * @throws ERR_COMPACTED when what comes next is forgotten: read the state again and watch from there
   *   (`oldestRevision`). ERR_BAD_GLOB.
   */
  watch(glob: string, options: WatchOptions = {}): AsyncIterableIterator<Event, undefined> {
    const action = `Cannot go on watching ${aText(glob, 'glob')}`;
    return this.#watches.start(action, glob, captureOptions(options, watchRules));
  }

  /**
   * The files that match `glob`: as they are now, and again after every change. It is one `Map`, kept up to
   * date. Where changes were missed and are forgotten it is read again.
   *
   * Ends when the loop is left or the signal is aborted.
   *
   * @throws ERR_BAD_GLOB.
   */
  follow(
    glob: string,
    options: EventOptions = {},
  ): AsyncIterableIterator<ReadonlyMap<string, FollowedFile>, undefined> {
    aText(glob, 'glob');
    return loop(captureOptions(options, loopRules), (bounds) => follow(this, glob, bounds));
  }

  /**
   * The instances of a service, kept up to date: `pick()` gives one that is healthy, also while the cluster does not
   * answer. Resolves once they were read. With `tag` those that have it count alone.
   *
   * @example
   * const web = await client.service('web');
   * const answer = await fetch(`http://${web.pick()?.address}/`);
   *
   * @throws ERR_ACCESS_DENIED without the right to read /service/NAME.
   */
  async service(name: string, options: ServiceOptions = {}): Promise<Service> {
    const captured = captureOptions(options, serviceRules);
    const why = whyNoName(aText(name, 'name') && name);
    if (why !== null)
      throw new TypeError(`${JSON.stringify(name)} is no name of a service: ${why}`);
    const { signal, tag = null } = captured;
    if (tag !== null) aText(tag, 'tag');
    return this.#within(`Cannot follow service ${name}`, captured, (bounds) =>
      followService(this, this.#requests.parts, { name, tag }, bounds, signal),
    );
  }

  /**
   * Registers an instance of a service, and keeps it registered until it is closed, or this client is. Resolves once
   * the cluster has it.
   *
   * @throws ERR_ACCESS_DENIED without the right to write /service/NAME; ERR_CANCELLED.
   */
  async register(
    service: string,
    instance: InstanceOptions,
    options: WaitOptions = {},
  ): Promise<Registration> {
    const captured = captureOptions(options, callRules);
    checkOptionNames(instance, instanceRules);
    const checked = checkedInstance(service, instance);
    const parts = { ...this.#requests.parts, keepAlives: this.#keepAlives, leases: this.#leases };
    const registered = new Registered(this, parts, service, checked);
    this.#registered.add(registered);
    onAbort(registered.lost, () => this.#registered.delete(registered));
    const action = `Cannot register ${service}`;
    await this.#within(action, captured, ({ signal }) => registered.startWithin(action, signal));
    return registered;
  }

  /** As `admin.status`. */
  async status(options: CallOptions = {}): Promise<NodeReport> {
    return this.admin.status(options);
  }

  /** As `admin.health`. */
  async health(options: CallOptions = {}): Promise<Health> {
    return this.admin.health(options);
  }

  /** As `admin.logLevel`. */
  async logLevel(level: LogLevel | null, options: CallOptions = {}): Promise<LogLevel> {
    return this.admin.logLevel(level, options);
  }

  /** As `admin.transferLeadership`. */
  async transferLeadership(to: NodeId | null, options: CallOptions = {}): Promise<Members> {
    return this.admin.transferLeadership(to, options);
  }

  /** As `admin.home`. */
  async home(options: CallOptions = {}): Promise<NodeHome> {
    return this.admin.home(options);
  }

  /** As `admin.members`. */
  async members(options: CallOptions = {}): Promise<Members> {
    return this.admin.members(options);
  }

  /** As `admin.join`. */
  async join(node: Joiner, options: CallOptions = {}): Promise<Members> {
    return this.admin.join(node, options);
  }

  /** As `admin.changeMembership`. */
  async changeMembership(
    change: MemberChange,
    ifAt: LogPosition | null,
    options: CallOptions = {},
  ): Promise<Members> {
    return this.admin.changeMembership(change, ifAt, options);
  }

  /**
   * Ends everything that waits, with ERR_STOPPED, then the session and the leases that this client keeps, and
   * the connection. It waits half a second at most until the cluster has ended the leases; they end by
   * themselves otherwise. May be called twice.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** `await using`: as `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#registered].map((registered) => registered.closeWithin(closeMs)));
    this.#cleanups.close();
    this.#sessions.close();
    const leases = this.#keepAlives.close();
    await this.#requests.parts.connections.close(
      leases.map((lease) => ({ kind: 'revoke', tag: 0, lease, ...sessionless })),
    );
    this.#whenClosed?.();
  }

  #within<T>(
    action: string,
    options: WaitOptions,
    wait: (bounds: EventOptions) => Promise<T>,
  ): Promise<T> {
    return within(this.#requests.parts.clock, action, options, wait);
  }
}

/** The body is copied too, because it is written only after the lease was granted. */
function captureLockOptions(
  options: LockOptions,
  rules: OptionRules<keyof LockOptions>,
): LockOptions {
  const captured = captureOptions(options, rules);
  return captured.body === undefined ? captured : { ...captured, body: aBody(captured.body) };
}
