import {
  ClusterError,
  errorMessage,
  getErrorCode,
  leaseId,
  limits,
  type Prng,
  utf8,
} from '../../base/index.ts';
import { maskSecretsInReason } from '../../core/secrets/index.ts';
import {
  checkServiceName,
  formatInstance,
  formerMachine,
  type Instance,
  type InstanceState,
  instanceFile,
  measureLargestFile,
  normaliseInstanceAddress,
  parseInstance,
  toServiceName,
} from '../../core/services/index.ts';
import { offAbort, onAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { EventOptions } from '../common/index.ts';
import { bindMethods, checkLeaseLength, warnEachTime } from '../common/index.ts';
import type { Event, Lease, LeaseOptions, Reading, WatchOptions } from '../data/index.ts';
import type { ClientLeases, GrantOptions } from '../locks/index.ts';
import type { ClientKeepAlives } from '../transport/index.ts';
import { isFull, isSurvivable, retryDelayMs } from '../transport/index.ts';
import { followInstanceAddress, type OwnAddresses } from './instance-address.ts';

/** The instance to register. Only `address` is required. */
export type InstanceOptions = Partial<
  Pick<
    Instance,
    'ports' | 'tags' | 'version' | 'meta' | 'state' | 'reason' | 'lengthMs' | 'portTaken'
  >
> & {
  /** The IP:PORT at which clients reach the instance. `0.0.0.0` and `::` stand for this machine. */
  readonly address: string;
  /** The port, if `address` has none. */
  readonly port?: number | string | undefined;
  /**
   * The instance's name within its service, made of a-z, 0-9 and `-`. By default it is derived from
   * the address.
   */
  readonly id?: string;
};

/** A service instance that stays registered until it or its client is closed. */
export type Registration = {
  readonly service: string;
  /** The instance's id. It differs from the requested id if another instance has that one. */
  readonly id: string;
  /**
   * Sets the instance's state, with an optional human-readable `reason`. The state is written as
   * soon as the cluster is reachable. A `draining` instance receives no new requests, and neither
   * does one with `portTaken`, even if no other is passing.
   */
  readonly report: (
    state: InstanceState,
    reason?: string,
    more?: Pick<Instance, 'portTaken'>,
  ) => void;
  /** Changes the instance's IP:PORT and keeps its id. */
  readonly move: (address: string) => void;
  /**
   * Aborted, with the error as its reason, when the instance is no longer registered: it or its
   * client was closed, or a request failed permanently, as when the client lacks write permission
   * or another cluster has replaced this one. If this signal has no listener, such a failure
   * causes a process warning.
   */
  readonly lost: AbortSignal;
  /**
   * Reports `draining`, then deregisters. Resolves within four seconds; if the cluster has not responded by then, the
   * client keeps retrying in the background until it is closed.
   */
  readonly close: () => Promise<void>;
  /** Supports `await using`, which calls `close`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};

export type RegistrationClient = {
  read(path: string, options: EventOptions): Promise<Reading>;
  watch(glob: string, options: WatchOptions): AsyncIterable<Event>;
  grant(lengthMs: number, options: GrantOptions): Promise<Lease>;
  renew(lease: number, options: EventOptions): Promise<number | null>;
  set(path: string, body: string, options: LeaseOptions): Promise<number>;
};

type RegistrationDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly keepAlives: Pick<ClientKeepAlives, 'add' | 'remove'>;
  readonly leases: Pick<ClientLeases, 'release'>;
  readonly ownAddresses: OwnAddresses;
  readonly hasAbortListener?: ((signal: AbortSignal) => boolean) | undefined;
};

/** The timeout for each of the two requests that deregister an instance. */
const closeTimeoutMs = 2000;
/** The delay before retrying a failed watch of the file. */
const rewatchDelayMs = 1000;
/** A longer reason is truncated to this many characters. */
const reasonLengthMax = 200;

/**
 * Validates the service name and the instance, and applies defaults. @throws TypeError, RangeError.
 */
export function validateInstance(
  service: string,
  options: InstanceOptions,
  given = options.address,
): { readonly id: string; readonly instance: Instance } {
  const { id = toServiceName(given), reason = '', ...rest } = options;
  for (const [what, name] of [
    ['a service', service],
    ['an instance', id],
  ] as const) {
    const cause = checkServiceName(name);
    if (cause !== null)
      throw new TypeError(`${JSON.stringify(name)} is not a valid name for ${what}: ${cause}`);
  }
  const address = validateAddress(given);
  const lengthMs = checkLeaseLength(options.lengthMs ?? limits.serviceLengthMs, 'lengthMs');
  const instance = parseInstance(utf8(JSON.stringify({ ...rest, address, lengthMs })));
  if (typeof instance === 'string') throw new TypeError(`Cannot register: ${instance}`);
  if (typeof reason !== 'string') throw new TypeError('Cannot register: "reason" must be a string');
  const excessBytes = measureLargestFile(instance) - limits.serviceFileBytesMax;
  if (excessBytes > 0) {
    throw new TypeError(
      `Cannot register: with its state, the instance would have more than ${limits.serviceFileBytesMax} bytes; shorten its meta or tags by ${excessBytes}`,
    );
  }
  return { id, instance: { ...instance, reason: maskSecretsInReason(reason) } };
}

function validateAddress(given: string): string {
  const address = normaliseInstanceAddress(given);
  if (address !== null) return address;
  throw new TypeError(`${JSON.stringify(given)} is not a valid instance address: use IP:PORT`);
}

/**
 * Keeps an instance's file on a lease, and recreates either if it is lost.
 *
 * A keep-alive writes nothing. After an outage, the old lease is renewed by id, even past its
 * expiry time. The file is rewritten only if the lease is really gone or belongs to an earlier
 * epoch, and then after a random delay of up to a third of the lease length.
 */
export class ActiveRegistration implements Registration {
  readonly service: string;
  readonly #client: RegistrationClient;
  readonly #deps: RegistrationDeps;
  readonly #endController = new AbortController();
  /** Separate from `ended`, so that all its listeners are the program's. */
  readonly #lostController = new AbortController();
  #id: string;
  #instance: Instance;
  #getAddress: () => string;
  #machine: string | undefined;
  /** The lease id, or 0 if there is no usable lease. */
  #leaseId = 0;
  #hadLease = false;
  #isObserved = false;
  /**
   * The body stored in the cluster as of `#storedBodyRevision`, or `null` if our file is not
   * stored.
   */
  #storedBody: string | null = null;
  #storedBodyRevision = 0;
  #closePromise: Promise<void> | null = null;
  #wakeSyncLoop: () => void = () => undefined;

  constructor(
    client: RegistrationClient,
    deps: RegistrationDeps,
    service: string,
    { id, instance }: { readonly id: string; readonly instance: Instance },
    getAddress: () => string,
  ) {
    this.#client = client;
    this.#deps = deps;
    this.service = service;
    this.#id = id;
    this.#instance = instance;
    this.#getAddress = getAddress;
    this.#machine = deps.ownAddresses.identify(instance.address);
    bindMethods(this);
  }

  get id(): string {
    return this.#id;
  }

  get lost(): AbortSignal {
    this.#isObserved = true;
    return this.#lostController.signal;
  }

  /** Like `lost`, for the library's own use. */
  get ended(): AbortSignal {
    return this.#endController.signal;
  }

  report(state: InstanceState, reason = '', more?: Pick<Instance, 'portTaken'>): void {
    // Readers would ignore a file with an invalid state, and the instance would vanish.
    const parsed = parseInstance(utf8(JSON.stringify({ address: this.#instance.address, state })));
    if (typeof parsed === 'string') throw new TypeError(`Cannot report: ${parsed}`);
    const portTaken = more?.portTaken === true;
    this.#instance = {
      ...this.#instance,
      state,
      reason: maskSecretsInReason(reason).slice(0, reasonLengthMax),
      portTaken,
    };
    this.#wakeSyncLoop();
  }

  move(address: string): void {
    this.#getAddress = followInstanceAddress({ address }, this.#deps.ownAddresses);
    this.#updateAddress();
  }

  #updateAddress(): void {
    const address = this.#getAddress();
    const isSame = address === this.#instance.address;
    const own = this.#deps.ownAddresses.identify(address);
    const machine = isSame ? this.#machine && (own ?? formerMachine) : own;
    if (isSame && machine === this.#machine) return;
    this.#instance = { ...this.#instance, address };
    this.#machine = machine;
    this.#wakeSyncLoop();
  }

  close(): Promise<void> {
    return this.closeWithin(closeTimeoutMs);
  }

  /** `timeoutMs` applies to each of the two final requests. */
  closeWithin(timeoutMs: number): Promise<void> {
    this.#closePromise ??= this.#deregister(timeoutMs);
    return this.#closePromise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Like `start`, but cancellable. @throws ERR_CANCELLED if the signal is aborted; ERR_STOPPED if
   * the registration was closed.
   */
  async startCancellable(action: string, signal: AbortSignal | undefined): Promise<void> {
    const cancel = (): void => void this.close();
    try {
      onAbort(signal, cancel);
      await this.start();
    } finally {
      offAbort(signal, cancel);
    }
    if (signal?.aborted === true) {
      throw new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause: signal.reason });
    }
    // The client may have been closed before the registration was stored.
    this.ended.throwIfAborted();
  }

  /** Resolves when the instance is registered or closed. @throws Any permanent error. */
  async start(): Promise<void> {
    try {
      await this.#withRetries(() => this.#changeIdIfTaken());
      await this.#writeUntilCurrent();
    } catch (error) {
      this.#fail(error);
      throw error;
    }
    void this.#syncLoop().catch(this.#failInBackground);
    void this.#watchOwnFile().catch(this.#failInBackground);
  }

  readonly #failInBackground = (cause: unknown): void => {
    const code = getErrorCode(cause);
    const hasListener = this.#isObserved && (this.#deps.hasAbortListener?.(this.lost) ?? true);
    if (!this.#isEnded && !hasListener && code !== 'ERR_STOPPED') {
      const remedy = code === 'ERR_WRONG_CLUSTER' ? 'connect and register' : 'register';
      warnEachTime(
        `${this.service} ${this.#id} is no longer registered: ${errorMessage(cause)}; listen to the registration's "lost" signal, and ${remedy} again`,
      );
    }
    this.#fail(cause);
  };

  /** Revokes the lease too, or the instance would stay listed for the lease's length. */
  readonly #fail = (cause: unknown): void => {
    const lease = this.#isEnded ? 0 : this.#leaseId;
    this.#end(cause);
    if (lease !== 0) void this.#releaseLease(lease, closeTimeoutMs);
  };

  async #releaseLease(lease: number, timeoutMs: number): Promise<void> {
    await this.#deps.leases.release(leaseId(lease), { timeoutMs }).catch(() => undefined);
  }

  /** Options that cancel a request when the registration ends. */
  get #callOptions(): EventOptions {
    return { signal: this.ended };
  }

  get #isEnded(): boolean {
    return this.ended.aborted;
  }

  get #desiredBody(): string {
    return formatInstance(this.#instance, this.#machine);
  }

  get #path(): string {
    return instanceFile(this.service, this.#id);
  }

  async #syncLoop(): Promise<void> {
    while (!this.#isEnded) {
      await this.#writeUntilCurrent();
      if (this.#storedBody !== this.#desiredBody) continue;
      await new Promise<void>((resolve) => {
        this.#wakeSyncLoop = resolve;
      });
    }
  }

  /** Writes until the stored body matches the current instance. */
  async #writeUntilCurrent(): Promise<void> {
    while (!this.#isEnded && this.#storedBody !== this.#desiredBody) {
      await this.#withRetries(() => this.#writeInstanceFile());
    }
  }

  /** Retries `step` after temporary errors. Returns `null` if the registration has ended. */
  async #withRetries<T>(step: () => Promise<T>): Promise<T | null> {
    const { clock, prng } = this.#deps;
    let hasWarned = false;
    for (let failures = 0; !this.#isEnded; failures++) {
      try {
        return await step();
      } catch (error) {
        if (!this.#isEnded && !isSurvivable(error)) throw error;
        // Unlike an outage, this lasts until an operator acts.
        if (isFull(error) && !hasWarned && !this.#isEnded) {
          hasWarned = true;
          warnEachTime(
            `The registration of ${this.service} ${this.#id} cannot be written, and is retried until there is room: ${errorMessage(error)}`,
          );
        }
        await pause(clock, retryDelayMs(failures, prng), this.ended);
      }
    }
    return null;
  }

  async #writeInstanceFile(): Promise<void> {
    const path = this.#path;
    if (this.#leaseId === 0) await this.#grantLease();
    this.#updateAddress();
    const text = this.#desiredBody;
    const lease = this.#leaseId;
    if (this.#isEnded || lease === 0) return;
    try {
      const revision = await this.#client.set(path, text, { lease, ...this.#callOptions });
      // A later write by another client may already have been observed.
      if (path !== this.#path || lease !== this.#leaseId || revision <= this.#storedBodyRevision)
        return;
      this.#storedBody = text;
      this.#storedBodyRevision = revision;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_NO_LEASE') throw error;
      this.#dropLease(lease);
    }
  }

  async #grantLease(): Promise<void> {
    const { clock, keepAlives, prng } = this.#deps;
    const { lengthMs } = this.#instance;
    // Add jitter, because all instances may have lost their leases at once.
    if (this.#hadLease) await pause(clock, prng.below(Math.ceil(lengthMs / 3)), this.ended);
    if (this.#isEnded) return;
    const granted = await this.#client.grant(lengthMs, { keep: false, ...this.#callOptions });
    if (this.#isEnded) return;
    const id = leaseId(granted.id);
    this.#leaseId = id;
    this.#hadLease = true;
    keepAlives.add({
      id,
      lengthMs,
      goodUntilMs: clock.now() + granted.leftMs(),
      renewsAfterExpiry: true,
      // A lease from an earlier epoch expires despite keep-alives. The comparison allows for a
      // millisecond of rounding.
      onRenewed: (goodUntilMs, sentAtMs) => {
        if (goodUntilMs - sentAtMs < lengthMs - 2) this.#dropLease(id);
        this.#updateAddress();
      },
      markLost: () => this.#dropLease(id),
    });
  }

  #dropLease(lease: number): void {
    this.#deps.keepAlives.remove(leaseId(lease));
    if (lease !== this.#leaseId) return;
    this.#leaseId = 0;
    this.#storedBody = null;
    // The cluster may have gone back to an earlier revision.
    this.#storedBodyRevision = 0;
    this.#wakeSyncLoop();
  }

  /**
   * Reuses the id after a restart. If its file has another address, it belongs to another instance,
   * so a new id is chosen.
   */
  async #changeIdIfTaken(): Promise<void> {
    const { file } = await this.#client.read(this.#path, this.#callOptions);
    const other = file && parseInstance(file.body);
    if (other === null || typeof other === 'string') return;
    if (other.address !== this.#instance.address || other.isStatic) this.#chooseNewId();
  }

  #chooseNewId(): void {
    const suffix = this.#deps.prng
      .below(36 ** 4)
      .toString(36)
      .padStart(4, '0');
    this.#id = `${this.#id.slice(0, 58)}-${suffix}`;
  }

  /**
   * Watches the file, because another client may delete it, overwrite it, or register with the same
   * id.
   */
  async #watchOwnFile(): Promise<void> {
    let from = this.#storedBodyRevision + 1;
    while (!this.#isEnded) {
      const path = this.#path;
      try {
        for await (const event of this.#client.watch(path, { from, signal: this.ended })) {
          from = event.revision + 1;
          if (event.kind === 'set' && event.lease === this.#leaseId) continue;
          await this.#withRetries(() => this.#reconcile());
          if (path !== this.#path) break;
        }
      } catch (error) {
        if (this.#isEnded) return;
        if (!isSurvivable(error)) throw error;
        // The missed events may have been compacted.
        from = ((await this.#withRetries(() => this.#reconcile())) ?? 0) + 1;
        await pause(this.#deps.clock, rewatchDelayMs, this.ended);
      }
    }
  }

  /** Reads the file and schedules a repair if necessary. Returns the revision of the read. */
  async #reconcile(): Promise<number> {
    const lease = this.#leaseId;
    const { at, file } = await this.#client.read(this.#path, this.#callOptions);
    const isOurs = file !== null && file.lease === lease;
    if (at < this.#storedBodyRevision || lease !== this.#leaseId || lease === 0 || isOurs)
      return at;
    this.#storedBodyRevision = at;
    this.#storedBody = null;
    if (file === null && (await this.#client.renew(lease, this.#callOptions)) === null) {
      this.#dropLease(lease);
    }
    // A file with another lease belongs to another program. One without a lease was written by
    // hand.
    if (file !== null && file.lease !== 0) this.#chooseNewId();
    this.#wakeSyncLoop();
    return at;
  }

  #end(cause: unknown): void {
    if (this.#isEnded) return;
    this.#endController.abort(cause);
    this.#lostController.abort(cause);
    if (this.#leaseId !== 0) this.#deps.keepAlives.remove(leaseId(this.#leaseId));
    this.#wakeSyncLoop();
  }

  async #deregister(timeoutMs: number): Promise<void> {
    const lease = this.#isEnded ? 0 : this.#leaseId;
    this.#end(new ClusterError('ERR_STOPPED', `${this.service} ${this.#id} was closed`));
    if (lease === 0) return;
    this.#instance = { ...this.#instance, state: 'draining', reason: '' };
    await this.#client
      .set(this.#path, this.#desiredBody, { lease, timeoutMs })
      .catch(() => undefined);
    await this.#releaseLease(lease, timeoutMs);
  }
}
