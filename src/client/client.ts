import { isRecord, type KeyForm, type NodeId } from '../base/index.ts';
import { checkServiceName } from '../core/services/index.ts';
import { onAbort } from '../io/async/index.ts';
import { Admin } from './admin.ts';
import type { CallOptions, WaitOptions } from './common/index.ts';
import {
  callRules,
  captureOptions,
  checkDuration,
  checkFunction,
  checkOptionNames,
  checkString,
  closeRules,
  drainRules,
  instanceRules,
  serviceRules,
  warn,
} from './common/index.ts';
import { type ClientComponents, createComponents } from './components.ts';
import type { KeyOf, Keys, KeysOptions, Lease } from './data/index.ts';
import { KeySpaces, PathPrefix } from './data/index.ts';
import type { LeaseReport } from './locks/index.ts';
import { Namespace } from './namespace.ts';
import {
  ActiveRegistration,
  followInstanceAddress,
  followService,
  type InstanceOptions,
  type OwnAddresses,
  type Registration,
  type Service,
  type ServiceOptions,
  unknownOwnAddresses,
  validateInstance,
} from './services/index.ts';
import type { ClientEvents, ClientListener, Requests } from './transport/index.ts';
import { noSessionFields, withTimeout } from './transport/index.ts';
import type { ClientDeps, ClientOptions, CloseOptions, DrainOptions } from './types.ts';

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
export class Client extends Namespace {
  /** Administrative requests for operators and their tools. */
  readonly admin: Admin;
  readonly #components: ClientComponents;
  readonly #requests: Requests;
  readonly #keySpaces: KeySpaces;
  readonly #registrations = new Set<ActiveRegistration>();
  readonly #onClosed: (() => void) | undefined;
  readonly #ownAddresses: OwnAddresses;
  readonly #hasAbortListener: ClientDeps['hasAbortListener'];
  #stopPromise: Promise<void> | null = null;
  #closePromise: Promise<void> | null = null;

  constructor(deps: ClientDeps, options: ClientOptions) {
    const components = createComponents(deps, options);
    super(components, new PathPrefix());
    this.#components = components;
    this.#requests = components.requests;
    this.#keySpaces = new KeySpaces(components.requests);
    this.admin = new Admin(components.requests);
    this.#onClosed = deps.closed;
    this.#ownAddresses = deps.ownAddresses ?? unknownOwnAddresses;
    this.#hasAbortListener = deps.hasAbortListener;
  }

  /** True while the client has a connection to a node. That node may still lack a majority. */
  get isConnected(): boolean {
    return this.#requests.deps.connections.isConnected;
  }

  /**
   * Adds a listener that is called when the client connects to a node (`connected`) or loses its
   * connection (`disconnected`).
   */
  on<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    checkFunction(listener, 'listener');
    this.#components.connectionEvents.getListeners(event).add(listener);
    return this;
  }

  /** Removes a listener that was added with `on`. */
  off<Name extends keyof ClientEvents>(event: Name, listener: ClientListener<Name>): this {
    this.#components.connectionEvents.getListeners(event).delete(listener);
    return this;
  }

  /**
   * Resolves when a node responds. Calling it is optional, because every request connects on
   * demand, but it detects a wrong address early.
   *
   * @throws ERR_UNREACHABLE, ERR_ACCESS_DENIED, ERR_WRONG_CLUSTER.
   */
  async open(options: CallOptions = {}): Promise<void> {
    await this.#requests.send('', { kind: 'ping' }, captureOptions(options, callRules));
  }

  /** Commits a write that changes no file, and returns its revision. */
  async nop(options: CallOptions = {}): Promise<number> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.send('Cannot commit a nop', { kind: 'nop' }, captured)).revision;
  }

  /**
   * Returns the length, remaining time and paths of a lease, or `null` if it does not exist or this
   * client may not see it. The `lease` of a file with a `ttl` has a length of 0 and no paths.
   */
  async lease(lease: Lease | number, options: CallOptions = {}): Promise<LeaseReport | null> {
    return this.#components.leases.getReport(lease, captureOptions(options, callRules));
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
    return this.#keySpaces.getGenerator(space, options);
  }

  /** Returns the id of the connected node. */
  async self(options: CallOptions = {}): Promise<NodeId> {
    const captured = captureOptions(options, callRules);
    return (await this.#requests.send('Cannot get the node id', { kind: 'self' }, captured)).nodeId;
  }

  /**
   * Returns a live view of a service's instances, once they have been read. `pick()` prefers
   * healthy instances, and works even while the cluster is unreachable. With `tag`, only instances
   * with that tag are included.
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
    return withTimeout(
      this.#requests.deps.clock,
      `Cannot follow service ${name}`,
      captured,
      (bounds) => followService(this, this.#requests.deps, { name, tag }, bounds, signal),
    );
  }

  /**
   * Registers an instance of a service, and keeps it registered until the registration or the
   * client is closed. Resolves once the cluster has stored it. A wildcard address stands for this
   * machine's external address, so on a machine with only one you can pass the result of
   * `server.address()`.
   *
   * @throws ERR_ACCESS_DENIED without permission to write /service/NAME; ERR_CANCELLED.
   */
  async register(
    service: string,
    instance: InstanceOptions,
    options: WaitOptions = {},
  ): Promise<Registration> {
    const captured = captureOptions(options, callRules);
    const ownAddresses = this.#ownAddresses;
    if (isRecord(instance)) checkOptionNames(instance, instanceRules);
    const getAddress = followInstanceAddress(instance, ownAddresses);
    const checked = validateInstance(service, instance, getAddress());
    const { keepAlives, leases } = this.#components;
    const hasAbortListener = this.#hasAbortListener;
    const deps = { ...this.#requests.deps, keepAlives, leases, ownAddresses, hasAbortListener };
    const registered = new ActiveRegistration(this, deps, service, checked, getAddress);
    this.#registrations.add(registered);
    onAbort(registered.ended, () => this.#registrations.delete(registered));
    const action = `Cannot register ${service}`;
    await withTimeout(this.#requests.deps.clock, action, captured, ({ signal }) =>
      registered.startCancellable(action, signal),
    );
    return registered;
  }

  /**
   * Prepares the client for `close`. Stops every `lead`, `share`, `schedule`, `once` and queue worker for good, and
   * waits until no request, `update`, `deleteTree`, or function or task that holds a lock is in progress. Watches,
   * waits for locks, and a running function or task that has called this are not awaited. Returns `false` if the
   * timeout passed first.
   */
  async drain(options: DrainOptions = {}): Promise<boolean> {
    const { timeoutMs = this.#requests.defaultTimeoutMs } = captureOptions(options, drainRules);
    checkDuration(timeoutMs, 'timeoutMs');
    this.#components.drainController.abort();
    this.#components.holders.excludeCallersFromDrain();
    return this.#requests.pendingWork.drain(timeoutMs);
  }

  /**
   * Closes the client. First it aborts the signal of each function or task of `withLock`, `lead`, `share`,
   * `schedule` and `once`, and keeps their locks until they have returned, unless you pass `force`. The running
   * jobs of a queue finish too, but their signals are not aborted. Inside such a function, the call waits only
   * for the others, and the client closes when the function returns.
   *
   * Pending requests then fail with ERR_STOPPED, or with ERR_OUTCOME_UNKNOWN if they are writes that
   * were sent. The session and the leases that the client keeps alive are revoked, and the connection
   * is closed. Waits at most half a second for the revocations; otherwise the leases expire on their
   * own. With `drain`, pending work may finish first. The call is idempotent.
   */
  close(options: CloseOptions): Promise<void>;
  close(): Promise<void>;
  close(options?: CloseOptions): Promise<void> {
    const captured = captureOptions(options, closeRules);
    const { drain, force, timeoutMs = this.#requests.defaultTimeoutMs } = captured;
    const { holders } = this.#components;
    if (drain === true && this.#closePromise === null)
      return this.#drainAndClose(checkDuration(timeoutMs, 'timeoutMs'), force);
    if (force === true || holders.isEmpty || this.#closePromise !== null) {
      this.#closePromise ??= this.#close();
      return this.#closePromise;
    }
    this.#stopPromise ??= this.#stopHoldersAndClose();
    return holders.excludeCallersFromClose(this.#stopPromise);
  }

  /** Supports `await using`, which calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #drainAndClose(timeoutMs: number, force = false): Promise<void> {
    if (!(await this.drain({ timeoutMs })) && this.#closePromise === null) {
      warn(
        `The client is closing with work still in progress after draining for ${timeoutMs} ms; raise "timeoutMs", or check the result of drain() before you call close()`,
      );
    }
    await this.close({ force });
  }

  async #stopHoldersAndClose(): Promise<void> {
    const stopped = this.#components.holders.stop();
    this.#components.drainController.abort();
    await stopped;
    return this.close({ force: true });
  }

  async #close(): Promise<void> {
    this.#components.holders.close();
    this.#components.drainController.abort();
    await Promise.all([
      ...[...this.#registrations].map((registered) => registered.closeWithin(deregisterTimeoutMs)),
      this.#components.enqueuer.close(),
    ]);
    this.#components.cleanups.close();
    this.#components.sessions.close();
    const leases = this.#components.keepAlives.close();
    await this.#requests.deps.connections.close(
      leases.map((lease) => ({ kind: 'revoke', tag: 0, lease, ...noSessionFields })),
    );
    this.#onClosed?.();
  }
}
