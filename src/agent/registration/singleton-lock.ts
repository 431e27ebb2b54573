import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, decodeUtf8, formatEpoch, limits, parseRecord } from '../../base/index.ts';
import {
  type Client,
  type Compare,
  type InstanceOptions,
  type Lock,
  put,
  validateInstance,
  when,
} from '../../client/index.ts';
import {
  formatInstance,
  formerMachine,
  instanceFile,
  singletonId,
} from '../../core/services/index.ts';
import { followOwnAddress, identifyMachineAt } from '../../io/system/index.ts';
import { type ClusterSnapshot, readRunFiles, runPaths, statusLength } from '../run-loop/index.ts';
import { type InstanceHealth, type Lease, mayResumeLock } from '../run-state/index.ts';
import { resolveAddress } from './address.ts';
import { type ClusterOptions, stayConnected } from './stay-connected.ts';

/** Options for a program that runs on only one of several machines. */
export type SingletonLockOptions = {
  readonly cluster: ClusterOptions;
  /** The name of the run. */
  readonly name: string;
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
    readonly write: (line: string) => boolean;
  };
  /**
   * Called each time the lock is acquired or resumed. The signal aborts when the lock or the client
   * is lost.
   */
  readonly onAcquired?: (client: Client, id: string, signal: AbortSignal) => void;
  /** Logs a message for each state change. */
  readonly log: (line: string) => void;
  /** Identifies this machine since its last boot. */
  readonly boot: string;
  /** True if a process of the run has survived from before this one. */
  readonly hasSurvivor: boolean;
  readonly onLeaseChanged: () => void;
  /** Called after connecting, and whenever the run's files may have changed. */
  readonly onRecordChanged: () => void;
  readonly onFatal: (error: unknown) => void;
};

/**
 * The locally stored record of a lock. It is guaranteed to be held until `endMs`, in ms since boot.
 */
type StoredLock = {
  /** The cluster id, because another cluster may have a lock with the same path, token and lease. */
  readonly cluster: string;
  readonly boot: string;
  readonly path: string;
  readonly token: number;
  readonly lease: number;
  readonly lengthMs: number;
  readonly endMs: number;
};

const pollIntervalMs = 100;
/** The delay after a failed request. */
const retryDelayMs = 1000;
/** How long a release may wait for this machine to join the queue again. */
const requeueMs = 2000;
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
 * so that a successor on the same boot of this machine can resume it.
 */
export class SingletonLock {
  readonly #options: SingletonLockOptions;
  readonly #closeController = new AbortController();
  readonly #connectionLoop: Promise<void>;
  readonly #renewalTimer: NodeJS.Timeout;
  readonly #startedAtMs = nowMs();
  #storedLock: StoredLock | null;
  #isStored = true;
  /** Set while this process is connected and certain to hold the lock. */
  #lock: Lock | null = null;
  #client: Client | null = null;
  #clusterId = '';
  /** Empty until the cluster has been restored, as in the stored records. */
  #epoch = '';
  #longestLeaseMs = 0;
  /** Aborts to leave the queue. */
  #waitController = new AbortController();
  #hasWaiters = false;
  #isDisconnected = false;
  readonly #getAddress: (() => string) | null;
  #machine: string | undefined;
  /** The supervisor's latest state. */
  #shown = {
    isWanted: false,
    problem: null as string | null,
    health: null as InstanceHealth | null,
  };
  /** The path of the latest lock, which a command may still be given after the lock was lost. */
  #lockPath = '';

  constructor(options: SingletonLockOptions) {
    const { boot, cluster, localRecord, onFatal } = options;
    const stored = parseStoredLock(localRecord.read());
    this.#options = options;
    this.#getAddress = options.service && followOwnAddress(options.service.advertisedAddress);
    this.#storedLock = stored && mayResumeLock(stored.boot, boot) ? stored : null;
    this.#lockPath = this.#storedLock?.path ?? '';
    this.#renewalTimer = setInterval(() => this.#storeRenewal(), pollIntervalMs);
    this.#connectionLoop = stayConnected(
      cluster,
      this.#closeController.signal,
      (client, signal) => this.#acquireAndHold(client, signal),
      (reason) => this.#onError(reason),
    ).catch(onFatal);
  }

  get lease(): Lease | null {
    this.#storeRenewal();
    if (this.#storedLock === null) return null;
    const { endMs, lengthMs, token } = this.#storedLock;
    const isConfirmed = this.#lock?.isLost === false;
    return { token, lengthMs, endMs, isConfirmed, hasWaiters: isConfirmed && this.#hasWaiters };
  }

  get lengthMs(): number {
    return this.#options.lengthMs;
  }

  get cluster(): string | null {
    return this.#clusterId + this.#epoch || null;
  }

  get longestLeaseMs(): number {
    return this.#longestLeaseMs;
  }

  get isStored(): boolean {
    return this.#isStored;
  }

  readonly reportHealth = (health: InstanceHealth | null): void => {
    this.#shown.health = health;
  };

  readonly update = (isWanted: boolean, problem: string | null): void => {
    this.#shown = { ...this.#shown, isWanted, problem };
    if (!isWanted) this.#waitController.abort();
  };

  readonly release = (): void => {
    const lock = this.#lock;
    this.#clearLock();
    if (lock !== null) void this.#releaseOnceQueued(lock).catch(() => undefined);
  };

  readonly createEnv = (token: number): Readonly<Record<string, string>> => ({
    DOOZER_LOCK_PATH: this.#lockPath,
    DOOZER_LOCK_TOKEN: String(token),
  });

  readonly readCluster = async (): Promise<ClusterSnapshot> => {
    const { boot, lockFileBody, name } = this.#options;
    const client = this.#client;
    if (client === null) throw new Error('the cluster does not respond');
    return readRunFiles(client, {
      name,
      guard: (token): Compare => when.created(this.#lockPath, '=', token),
      describe: (run) => (run.boot === boot ? lockFileBody : run.host),
    });
  };

  /** Releases the lock, which also deregisters the instance. */
  readonly close = async (): Promise<void> => {
    clearInterval(this.#renewalTimer);
    // Closing the client revokes its leases.
    this.#closeController.abort();
    await this.#connectionLoop;
    this.#clearLock();
  };

  #storeRenewal(): void {
    const lock = this.#lock;
    if (lock === null || lock.isLost) return;
    const { lease, path, token } = lock;
    const endMs = Math.floor(nowMs() + lease.leftMs());
    const before = this.#storedLock;
    // Skip the write if the expiry time differs only by clock jitter. A renewal changes it by much
    // more.
    if (before?.token === token && Math.abs(endMs - before.endMs) < pollIntervalMs) return;
    const { id, lengthMs } = lease;
    const { boot, localRecord } = this.#options;
    this.#lockPath = path;
    this.#storedLock = { cluster: this.#clusterId, boot, path, token, lease: id, lengthMs, endMs };
    this.#isStored = localRecord.write(JSON.stringify(this.#storedLock));
  }

  /**
   * Releases the lock after `#acquireAndHold` has joined the queue again. The next holder reads the
   * queue at once, and would start from an older save if it took this machine for lost.
   */
  async #releaseOnceQueued(lock: Lock): Promise<void> {
    const { lockFileBody, name } = this.#options;
    const signal = AbortSignal.timeout(requeueMs);
    try {
      while (this.#shown.isWanted && this.#client !== null) {
        await sleep(pollIntervalMs, null, { signal });
        const queue = await this.#client.walk(`${runPaths(name).lock}/*`, { signal }).toArray();
        if (queue.some(({ body, path }) => path !== lock.path && decodeUtf8(body) === lockFileBody))
          return;
      }
    } finally {
      await lock.release();
    }
  }

  /** Called when the lock was lost or released. */
  #clearLock(): void {
    this.#lock = null;
    this.#storedLock = null;
    this.#options.localRecord.write('');
    this.#options.onLeaseChanged();
  }

  #onError(reason: ClusterError | null): void {
    const { hasSurvivor, log, onFatal } = this.#options;
    const isNew =
      !hasSurvivor && this.#storedLock === null && nowMs() - this.#startedAtMs < failFastMs;
    // A new client will accept a cluster that was founded again.
    const isReplaced = reason?.code === 'ERR_WRONG_CLUSTER' && this.#client !== null;
    if (reason !== null && permanentErrorCodes.has(reason.code) && isNew && !isReplaced)
      onFatal(reason);
    else if (reason?.code === 'ERR_QUOTA_EXCEEDED') log(`${reason.message}; retrying`);
    else if (reason !== null) log(`cannot use the cluster: ${reason.message}; retrying`);
    else if (this.#isDisconnected) log('the cluster is available again');
    this.#isDisconnected = reason !== null;
  }

  async #acquireAndHold(client: Client, signal: AbortSignal): Promise<void> {
    await this.#identifyCluster(client, signal);
    if (this.#storedLock !== null && this.#storedLock.cluster !== this.#clusterId)
      this.#clearLock();
    const { name, onAcquired, onLeaseChanged, onRecordChanged } = this.#options;
    const paths = runPaths(name);
    this.#client = client;
    void follow(client, `${paths.directory}/*`, signal, onRecordChanged);
    void this.#followLeaseLengths(client, signal);
    void follow(client, paths.length, signal, async () => {
      const file = await client.get(paths.length, { signal });
      const lengthMs = file === null ? 0 : Number(decodeUtf8(file.body));
      if (lengthMs > this.#longestLeaseMs && lengthMs <= limits.leaseLengthMsMax)
        this.#longestLeaseMs = lengthMs;
    });
    while (!signal.aborted) {
      const stored = this.#storedLock;
      let lock = stored && (await client.resumeLock(stored, { signal }));
      if (stored !== null && lock === null) this.#clearLock();
      while (lock === null && !this.#shown.isWanted) await sleep(pollIntervalMs, null, { signal });
      lock ??= await this.#acquire(client, signal);
      if (lock === null) continue;
      this.#lock = lock;
      this.#hasWaiters = false;
      const held = new AbortController();
      const whileHeld = AbortSignal.any([signal, lock.lost, held.signal]);
      this.#storeRenewal();
      onLeaseChanged();
      onAcquired?.(client, singletonId, whileHeld);
      void writeUnderLock(client, lock, paths.length, String(this.#options.lengthMs)).catch(
        () => {},
      );
      void follow(client, `${paths.lock}/*`, whileHeld, (queue) => {
        this.#hasWaiters = queue.length > 1;
      });
      await this.#publishWhileHeld(client, lock, signal);
      held.abort();
      // Keep the stored lock record if the lock may still exist in the cluster: after the client
      // was replaced, or after an outage longer than the lease.
      const leftMs = (this.#storedLock?.endMs ?? 0) - nowMs();
      if (signal.aborted || leftMs <= 2 * pollIntervalMs) this.#lock = null;
      else if (this.#lock === lock) this.#clearLock();
    }
  }

  async #identifyCluster(client: Client, signal: AbortSignal): Promise<void> {
    const { lineage } = await client.admin.members({ signal });
    this.#clusterId = lineage?.clusterId ?? '';
    this.#epoch = lineage !== null && lineage.epoch > 1 ? ` ${formatEpoch(lineage)}` : '';
  }

  /** Any machine in the queue may hold the lock when the cluster is replaced, with its own length. */
  #followLeaseLengths(client: Client, signal: AbortSignal): Promise<void> {
    let known: readonly string[] = [];
    return follow(client, `${runPaths(this.#options.name).lock}/*`, signal, async (paths) => {
      for (const path of paths.filter((one) => !known.includes(one))) {
        const lease = (await client.get(path, { signal }))?.lease;
        const report = lease ? await client.lease(lease, { signal }) : null;
        this.#longestLeaseMs = Math.max(this.#longestLeaseMs, report?.lengthMs ?? 0);
      }
      known = paths;
    });
  }

  /** Waits for the lock. Returns `null` if the position in the queue was lost or given up. */
  async #acquire(client: Client, over: AbortSignal): Promise<Lock | null> {
    const { lockFileBody, lengthMs, name } = this.#options;
    this.#waitController = new AbortController();
    const signal = AbortSignal.any([over, this.#waitController.signal]);
    const lock = await client
      .lock(runPaths(name).lock, { lengthMs, body: lockFileBody, signal })
      .catch((error: unknown) => {
        if (signal.aborted || (error instanceof ClusterError && error.code === 'ERR_LOCK_LOST'))
          return null;
        throw error;
      });
    // The client follows a cluster into a new epoch without notice.
    await this.#identifyCluster(client, over);
    return lock;
  }

  /** While the lock is held, publishes the program's problem and its instance. */
  async #publishWhileHeld(client: Client, lock: Lock, signal: AbortSignal): Promise<void> {
    const { log, name, service } = this.#options;
    let problem: string | null = null;
    let address: string | null = null;
    let published = '';
    let loggedError = '';
    let checkedAtMs = Number.NEGATIVE_INFINITY;
    while (!signal.aborted && this.#lock === lock && !lock.isLost) {
      let pauseMs = pollIntervalMs;
      try {
        if (problem !== (this.#shown.problem ?? '')) {
          const next = this.#shown.problem ?? '';
          // The instance must be published even if this file cannot be.
          const isWritten = await writeUnderLock(
            client,
            lock,
            runPaths(name).status,
            next.padEnd(statusLength),
          ).then(
            () => true,
            (error: unknown) => error instanceof ClusterError && error.retry === 'never',
          );
          problem = isWritten ? next : null;
        }
        if (nowMs() - checkedAtMs > fileCheckIntervalMs) {
          checkedAtMs = nowMs();
          if (this.#getAddress !== null) {
            address = await resolveAddress(this.#getAddress(), address);
            this.#machine = identifyMachineAt(address) ?? (this.#machine && formerMachine);
          }
          if (!(await this.#isPublished(client, lock))) published = '';
        }
        const text = this.#instanceText(address);
        if (text !== published && text !== '' && this.#instancePath !== null) {
          await writeUnderLock(client, lock, this.#instancePath, text);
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
    if (service === null || address === null || this.#shown.health === null) return '';
    const options = { ...service.instance, ...this.#shown.health, address, lengthMs };
    return formatInstance(
      { ...validateInstance(service.name, options).instance, isSingle: true },
      this.#machine,
    );
  }

  /** The path is the same on every machine, so that there are never two instances. */
  get #instancePath(): string | null {
    const { service } = this.#options;
    return service && instanceFile(service.name, singletonId);
  }

  /** Checks that no other client has deleted or overwritten the instance's file. */
  async #isPublished(client: Client, { lease }: Lock): Promise<boolean> {
    return (
      this.#instancePath !== null && (await client.get(this.#instancePath))?.lease === lease.id
    );
  }
}

const writeUnderLock = (client: Client, { guard, lease }: Lock, path: string, text: string) =>
  client.transact({ compares: [guard], ifTrue: [put(path, text, { lease })] });

/** Calls `onChange` with the matching paths, at once and after each change. */
async function follow(
  client: Client,
  glob: string,
  signal: AbortSignal,
  onChange: (paths: readonly string[]) => void | Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    try {
      for await (const files of client.follow(glob, { signal })) await onChange([...files.keys()]);
    } catch (error) {
      if (!(error instanceof ClusterError) && !signal.aborted) throw error;
    }
    await sleep(fileCheckIntervalMs, null, { signal }).catch(() => null);
  }
}

/** Returns `null` if the line is missing or malformed. */
function parseStoredLock(line: string | null): StoredLock | null {
  const stored = parseRecord(line ?? '');
  if (stored === null) return null;
  const { boot, cluster, endMs, lease, lengthMs, path, token } = stored;
  const isValid =
    [boot, cluster, path].every((text) => typeof text === 'string') &&
    [lease, token].every((id) => Number.isSafeInteger(id)) &&
    [endMs, lengthMs].every((ms) => Number.isFinite(ms));
  return isValid ? (stored as StoredLock) : null;
}
