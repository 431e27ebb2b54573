import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, parseRecord } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import {
  type Client,
  type InstanceOptions,
  type Lock,
  put,
  validateInstance,
} from '../../client/index.ts';
import { formatInstance, instanceFile, singletonId } from '../../core/services/index.ts';
import { resolveAddress } from './address.ts';
import { stayConnected } from './stay-connected.ts';

/** Options for a program that runs on only one of several machines. */
export type SingletonLockOptions = {
  readonly cluster: ConnectOptions;
  /** The lock's directory. */
  readonly lockPath: string;
  /**
   * The length of the lock's lease: another machine takes over this long after the last renewal.
   */
  readonly lengthMs: number;
  /** The human-readable content of the lock's file. */
  readonly lockFileBody: string;
  /** The service to register, or `null` if the program is not a service. */
  readonly service: {
    readonly name: string;
    readonly advertisedAddress: string;
    readonly instance: Omit<InstanceOptions, 'address' | 'state' | 'reason'>;
  } | null;
  /** Persists one line of text on this machine, so that a restarted process can resume the lock. */
  readonly localRecord: {
    readonly read: () => string | null;
    readonly write: (line: string) => unknown;
  };
  /**
   * Called each time the lock is acquired or resumed. The signal aborts when the lock or the client
   * is lost.
   */
  readonly onAcquired?: (client: Client, id: string, signal: AbortSignal) => void;
  /** Logs a message for each state change. */
  readonly log: (line: string) => void;
};

/**
 * The locally stored record of a lock. It is guaranteed to be held until `endMs`, in ms since boot.
 */
type StoredLock = {
  /**
   * The cluster id, because another cluster may have a lock with the same path, token and lease.
   * Earlier releases omit it.
   */
  readonly cluster?: string;
  readonly path: string;
  readonly token: number;
  readonly lease: number;
  readonly lengthMs: number;
  readonly endMs: number;
};

type SingletonTenure = {
  readonly fencingToken: number;
  readonly env: Readonly<Record<string, string>>;
  readonly stopSignal: AbortSignal;
  readonly killSignal: AbortSignal;
};

/**
 * The fractions of the lease that remain when the program is asked to stop, and when it is killed.
 */
const stopFraction = 1 / 3;
const killFraction = 1 / 10;
const pollIntervalMs = 100;
/** The delay after a failed request. */
const retryDelayMs = 1000;
/** How often to check that the instance's file still exists. */
const fileCheckIntervalMs = 5000;

/**
 * A permanent rejection this soon after startup is fatal, because the user is probably still there
 * to read it.
 */
const failFastMs = 10_000;

/** Errors that a retry cannot fix unless the cluster is reconfigured. */
const permanentErrorCodes: ReadonlySet<string> = new Set([
  'ERR_ACCESS_DENIED',
  'ERR_BAD_PATH',
  'ERR_UNKNOWN_VERB',
  'ERR_WRONG_CLUSTER',
]);

/** A clock that advances during suspend and is the same in all processes. */
const nowMs = (): number => uptime() * 1000;

/**
 * Holds the lock that lets one of several machines run a program, and registers the program as the
 * only instance of its service, using the lock's lease and guard. The lock outlives this process,
 * so that a successor on this machine can resume it.
 */
export class SingletonLock {
  readonly #options: SingletonLockOptions;
  readonly #closeController = new AbortController();
  readonly #connectionLoop: Promise<void>;
  readonly #leaseDeadlineTimer: NodeJS.Timeout;
  readonly #startedAtMs = nowMs();
  #storedLock: StoredLock | null;
  /** Set while this process is connected and certain to hold the lock. */
  #lock: Lock | null = null;
  #tenure: {
    stopController: AbortController;
    killController: AbortController;
    isHandoverOffered: boolean;
    waitersCheckedAtMs: number;
  } | null = null;
  #clusterId = '';
  #programHealth: Pick<InstanceOptions, 'state' | 'reason'> | null = null;
  /** Release the lock to the next waiter once the program has exited. */
  #isHandingOver = false;
  #isDisconnected = false;
  /** A machine that is not ready to start the program must not queue for the lock. */
  #isLockWanted = false;
  #fatalError: unknown = null;

  constructor(options: SingletonLockOptions) {
    this.#options = options;
    this.#storedLock = parseStoredLock(options.localRecord.read());
    this.#leaseDeadlineTimer = setInterval(() => this.#enforceLeaseDeadlines(), pollIntervalMs);
    const { signal } = this.#closeController;
    this.#connectionLoop = stayConnected(
      options.cluster,
      signal,
      (client, signal) => this.#acquireAndHold(client, signal),
      (reason) => this.#onError(reason),
    ).catch((error: unknown) => {
      this.#fatalError = error;
    });
  }

  readonly reportHealth = (state: 'passing' | 'failing' | 'draining', reason = ''): void => {
    this.#programHealth = { state, reason };
  };

  readonly resumeTenure = async (): Promise<SingletonTenure | null> => {
    const waitMaxMs = (this.#storedLock?.lengthMs ?? 0) * 2 * killFraction;
    while (
      this.#storedLock !== null &&
      this.#lock === null &&
      this.#remainingLeaseMs() > waitMaxMs
    ) {
      await sleep(pollIntervalMs / 5);
    }
    return this.#remainingLeaseMs() > 0 ? this.#startTenure() : null;
  };

  readonly waitForTenure = async (signal: AbortSignal): Promise<SingletonTenure | null> => {
    this.#isLockWanted = true;
    if (this.#isHandingOver) this.#release();
    // The caller has stopped the program, but may still be saving its data.
    if (!this.#canStart) this.#tenure?.killController.abort();
    this.#tenure = null;
    while (!signal.aborted) {
      if (this.#fatalError !== null) throw this.#fatalError;
      if (this.#canStart) return this.#startTenure();
      await sleep(pollIntervalMs, null, { signal }).catch(() => null);
    }
    return null;
  };

  readonly setHandoverOffer = (isOffered: boolean): void => {
    if (this.#tenure !== null) this.#tenure.isHandoverOffered = isOffered;
  };

  /** Releases the lock, which also deregisters the instance. */
  readonly close = async (): Promise<void> => {
    this.#tenure = null;
    clearInterval(this.#leaseDeadlineTimer);
    // Closing the client revokes its leases.
    this.#closeController.abort();
    await this.#connectionLoop;
    this.#clearLock();
  };

  get #canStart(): boolean {
    const isHeld = this.#lock !== null && !this.#lock.isLost;
    return isHeld && this.#remainingLeaseMs() > this.#options.lengthMs * stopFraction;
  }

  #startTenure(): SingletonTenure {
    const { path = '', token: fencingToken = 0 } = this.#storedLock ?? {};
    const stopController = new AbortController();
    const killController = new AbortController();
    const env = { DOOZER_LOCK_PATH: path, DOOZER_LOCK_TOKEN: String(fencingToken) };
    this.#tenure = {
      stopController,
      killController,
      isHandoverOffered: false,
      waitersCheckedAtMs: Number.NEGATIVE_INFINITY,
    };
    return {
      fencingToken,
      env,
      stopSignal: stopController.signal,
      killSignal: killController.signal,
    };
  }

  #remainingLeaseMs(): number {
    return this.#storedLock === null ? 0 : Math.max(0, this.#storedLock.endMs - nowMs());
  }

  /** Enforces all deadlines by polling the clock, because timers can fire late. */
  #enforceLeaseDeadlines(): void {
    if (this.#lock !== null && !this.#lock.isLost) this.#storeLock(this.#lock);
    if (this.#tenure === null) return;
    const { stopController, killController } = this.#tenure;
    const leftMs = this.#remainingLeaseMs();
    const { lengthMs } = this.#storedLock ?? this.#options;
    if (leftMs <= lengthMs * stopFraction) {
      stopController.abort(
        this.#storedLock === null
          ? 'its lock was lost'
          : 'its lock may expire because the cluster is not responding',
      );
    }
    if (leftMs <= lengthMs * killFraction) killController.abort();
  }

  #storeLock({ lease, path, token }: Lock): void {
    const endMs = Math.floor(nowMs() + lease.leftMs());
    // Skip the write if the expiry time differs only by clock jitter. A renewal changes it by much
    // more.
    if (
      this.#storedLock?.token === token &&
      Math.abs(endMs - this.#storedLock.endMs) < pollIntervalMs
    )
      return;
    const { id, lengthMs } = lease;
    this.#storedLock = { cluster: this.#clusterId, path, token, lease: id, lengthMs, endMs };
    this.#options.localRecord.write(JSON.stringify(this.#storedLock));
  }

  /** Called when the lock was lost or released. */
  #clearLock(): void {
    this.#lock = null;
    this.#storedLock = null;
    this.#options.localRecord.write('');
    this.#enforceLeaseDeadlines();
  }

  #release(): void {
    const lock = this.#lock;
    this.#isHandingOver = false;
    this.#clearLock();
    void lock?.release().catch(() => undefined);
  }

  #onError(reason: ClusterError | null): void {
    const { log } = this.#options;
    const isNew = this.#storedLock === null && nowMs() - this.#startedAtMs < failFastMs;
    if (reason !== null && permanentErrorCodes.has(reason.code) && isNew) this.#fatalError = reason;
    else if (reason?.code === 'ERR_QUOTA_EXCEEDED') log(`${reason.message}; retrying`);
    else if (reason !== null) log(`cannot use the cluster: ${reason.message}; retrying`);
    else if (this.#isDisconnected) log('the cluster is available again');
    this.#isDisconnected = reason !== null;
  }

  async #acquireAndHold(client: Client, signal: AbortSignal): Promise<void> {
    this.#clusterId = (await client.members({ signal })).lineage?.clusterId ?? '';
    if ((this.#storedLock?.cluster ?? this.#clusterId) !== this.#clusterId) this.#clearLock();
    while (!signal.aborted) {
      const stored = this.#storedLock;
      let lock = stored && (await client.resumeLock(stored, { signal }));
      if (stored !== null && lock === null) this.#clearLock();
      while (lock === null && !this.#isLockWanted) await sleep(pollIntervalMs, null, { signal });
      lock ??= await this.#acquire(client, signal);
      if (lock === null) continue;
      this.#lock = lock;
      this.#storeLock(lock);
      this.#options.onAcquired?.(client, singletonId, AbortSignal.any([signal, lock.lost]));
      await this.#publishWhileHeld(client, lock, signal);
      // Keep the stored lock record if the lock may still exist in the cluster: after the client
      // was replaced, or after an outage longer than the lease.
      if (signal.aborted || this.#remainingLeaseMs() <= 2 * pollIntervalMs) this.#lock = null;
      else if (this.#lock === lock) this.#clearLock();
    }
  }

  /** Waits for the lock. Returns `null` if the position in the queue was lost. */
  async #acquire(client: Client, signal: AbortSignal): Promise<Lock | null> {
    const { lockFileBody, lengthMs, lockPath } = this.#options;
    try {
      return await client.lock(lockPath, { lengthMs, body: lockFileBody, signal });
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_LOCK_LOST') return null;
      throw error;
    }
  }

  /**
   * While the lock is held, publishes the program's health. If the program does not become healthy,
   * releases the lock to a waiting machine.
   */
  async #publishWhileHeld(client: Client, lock: Lock, signal: AbortSignal): Promise<void> {
    const { log, service } = this.#options;
    let address: string | null = null;
    let published = '';
    let loggedError = '';
    let checkedAtMs = Number.NEGATIVE_INFINITY;
    while (!signal.aborted && this.#lock === lock && !lock.isLost) {
      let pauseMs = pollIntervalMs;
      try {
        await this.#handOverIfOffered(client);
        if (nowMs() - checkedAtMs > fileCheckIntervalMs) {
          checkedAtMs = nowMs();
          if (service !== null) address = await resolveAddress(service.advertisedAddress, address);
          if (!(await this.#isPublished(client, lock))) published = '';
        }
        const text = this.#instanceText(address);
        if (text !== published) {
          await this.#publish(client, lock, text);
          loggedError = '';
        }
        published = text;
      } catch (error) {
        const { message } = error as Error;
        const isTransient = error instanceof ClusterError && !permanentErrorCodes.has(error.code);
        if (!isTransient && message !== loggedError) {
          log(`${service?.name} is not registered: ${message}`);
          loggedError = message;
        }
        checkedAtMs = Number.NEGATIVE_INFINITY;
        pauseMs = retryDelayMs;
      }
      await sleep(pauseMs, null, { signal }).catch(() => null);
    }
  }

  /** Returns the content of the instance's file, or an empty string while its health is unknown. */
  #instanceText(address: string | null): string {
    const { lengthMs, service } = this.#options;
    if (service === null || address === null || this.#programHealth === null) return '';
    const options = { ...service.instance, ...this.#programHealth, address, lengthMs };
    return formatInstance({ ...validateInstance(service.name, options).instance, isSingle: true });
  }

  /** The path is the same on every machine, so that there are never two instances. */
  get #instancePath(): string | null {
    const { service } = this.#options;
    return service && instanceFile(service.name, singletonId);
  }

  async #publish(client: Client, { guard, lease }: Lock, text: string): Promise<void> {
    if (this.#instancePath === null || text === '') return;
    await client.transact({
      compares: [guard],
      ifTrue: [put(this.#instancePath, text, { lease })],
    });
  }

  /** Checks that no other client has deleted or overwritten the instance's file. */
  async #isPublished(client: Client, { lease }: Lock): Promise<boolean> {
    return (
      this.#instancePath !== null && (await client.get(this.#instancePath))?.lease === lease.id
    );
  }

  async #handOverIfOffered(client: Client): Promise<void> {
    const tenure = this.#tenure;
    if (!tenure?.isHandoverOffered || nowMs() - tenure.waitersCheckedAtMs < fileCheckIntervalMs)
      return;
    const lockDirectory = await client.stat(this.#options.lockPath);
    tenure.waitersCheckedAtMs = nowMs();
    if (this.#tenure !== tenure || !tenure.isHandoverOffered) return;
    if (lockDirectory?.kind !== 'directory' || lockDirectory.count < 2) return;
    this.#isHandingOver = true;
    tenure.stopController.abort('it is not becoming healthy and other machines are waiting');
  }
}

/** Returns `null` if the line is missing or malformed. */
function parseStoredLock(line: string | null): StoredLock | null {
  const stored = parseRecord(line ?? '');
  if (stored === null) return null;
  const { cluster = '', endMs, lease, lengthMs, path, token } = stored;
  const isValid =
    [cluster, path].every((text) => typeof text === 'string') &&
    [lease, token].every((id) => Number.isSafeInteger(id)) &&
    [endMs, lengthMs].every((ms) => Number.isFinite(ms));
  return isValid ? (stored as StoredLock) : null;
}
