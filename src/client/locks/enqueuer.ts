// Joins the queue of a lock with one write, which grants the entry's lease and creates its file.
import { ClusterError } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import { checkLeaseLength, copyBody, estimateWriteSize } from '../common/index.ts';
import type { Lease } from '../data/index.ts';
import type { Requests } from '../transport/index.ts';
import { PendingWork } from '../transport/index.ts';
import type { ClientLeases } from './leases.ts';

export type EnqueueOptions = {
  readonly body: Uint8Array | string;
  readonly lengthMs: number;
  readonly signal: AbortSignal | undefined;
};

export type Enqueued = {
  /** The revision that created the file, and names it. */
  readonly revision: number;
  readonly lease: Lease;
  /** The revision that names the entry before it, 0 if there is none, or `null` if that is unknown. */
  readonly predecessorRevision: number | null;
};

/** How long a cancelled call, or a client that is closing, waits for a response that is under way. */
const responseWaitMs = 250;

/**
 * Sends `enqueue` requests. Only the response names the new lease, so the client could not remove an
 * entry whose response it never received. A request with an unknown outcome is therefore retried in
 * its session after the caller has given up, and the lease is revoked as soon as it is known.
 */
export class Enqueuer {
  readonly #requests: Requests;
  readonly #leases: ClientLeases;
  readonly #leaseLengthMsMax: number;
  readonly #pendingEnqueues: PendingWork;
  #isClosed = false;

  constructor(requests: Requests, leases: ClientLeases, sessionLengthMs: number | null) {
    this.#requests = requests;
    this.#leases = leases;
    // The retries end with the session. An entry on a longer lease could outlive it by far.
    this.#leaseLengthMsMax = sessionLengthMs ?? 0;
    this.#pendingEnqueues = new PendingWork(requests.deps.clock);
  }

  /** Returns `null` if the caller must grant the lease and create the file with separate requests. */
  async enqueue(action: string, prefix: string, options: EnqueueOptions): Promise<Enqueued | null> {
    const { clock } = this.#requests.deps;
    if (checkLeaseLength(options.lengthMs, 'lengthMs') > this.#leaseLengthMsMax || this.#isClosed)
      return null;
    return new Promise((resolve, reject) => {
      let isAbandoned = false;
      const abandon = (error: ClusterError): void => {
        isAbandoned = true;
        reject(error);
      };
      const onUnknown = (error: ClusterError): void => {
        if (error.code === 'ERR_CANCELLED') clock.after(responseWaitMs, () => abandon(error));
        else abandon(error);
      };
      const join = async (): Promise<void> => {
        const entry = await this.#send(action, prefix, options, onUnknown);
        if (entry === null || !(isAbandoned || this.#isClosed)) return resolve(entry);
        reject(new ClusterError('ERR_STOPPED', `${action}: this client is closed`));
        await entry.lease.release();
      };
      this.#pendingEnqueues.track(join).catch(reject);
    });
  }

  /** Waits briefly for the requests in flight, so that their entries are removed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const mustWait = !this.#pendingEnqueues.isIdle && this.#requests.deps.connections.isConnected;
    if (mustWait) await this.#pendingEnqueues.drain(responseWaitMs);
  }

  async #send(
    action: string,
    prefix: string,
    { body: given, lengthMs, signal }: EnqueueOptions,
    onOutcomeUnknown: (error: ClusterError) => void,
  ): Promise<Enqueued | null> {
    const body = copyBody(given);
    const sizeBytes = estimateWriteSize(action, prefix, body);
    const request = { kind: 'enqueue', prefix, body, lengthMs } as const;
    const call = this.#requests.createCall(action, request, signal ? { signal } : {}, {
      sizeBytes,
      onOutcomeUnknown,
    });
    const { lease, previous, revision } = await this.#requests.runCall(request, call);
    this.#requests.recordRevision(revision);
    const { firstMs, lastMs } = call.sentAt;
    return {
      revision,
      // L3: any attempt may have granted the lease, so count from when the first was sent.
      lease: this.#leases.createHeldLease(lease, lengthMs, firstMs + lengthMs, true),
      // L4: the response to a retry may come from the session's cache, and be out of date.
      predecessorRevision: firstMs === lastMs ? previous : null,
    };
  }
}

/** A quarter of a session's window, so that the client's other writes still find room. */
const concurrentMax = 64;

type AdmissionQueue = { activeCount: number; readonly waiters: Set<() => void> };

/**
 * Limits how many calls of one client join the same queue at a time, and admits the others in order. Otherwise
 * thousands of calls would spend their request timeouts, and their new leases, waiting for each other.
 */
export class JoinLimiter {
  readonly #queuesByDirectory = new Map<string, AdmissionQueue>();

  /** Runs `join` once it is admitted. @throws ERR_CANCELLED if `signal` aborts before that. */
  async run<T>(
    directory: string,
    signal: AbortSignal | undefined,
    join: () => Promise<T>,
  ): Promise<T> {
    const line = this.#queuesByDirectory.getOrInsertComputed(directory, () => ({
      activeCount: 0,
      waiters: new Set(),
    }));
    if (line.activeCount < concurrentMax) line.activeCount++;
    else await waitForAdmission(line, directory, signal);
    try {
      return await join();
    } finally {
      const [next] = line.waiters;
      if (next !== undefined) next();
      else if (--line.activeCount === 0) this.#queuesByDirectory.delete(directory);
    }
  }
}

function waitForAdmission(
  { waiters }: AdmissionQueue,
  directory: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const admit = (): void => {
      waiters.delete(admit);
      offAbort(signal, cancel);
      resolve();
    };
    const cancel = (): void => {
      waiters.delete(admit);
      const message = `Cannot join the queue "${directory}": cancelled`;
      reject(new ClusterError('ERR_CANCELLED', message, { cause: signal?.reason, effect: 'none' }));
    };
    onAbort(signal, cancel);
    if (signal?.aborted !== true) waiters.add(admit);
  });
}
