import { ClusterError, isRecord, type Prng, rethrowAsPartial } from '../../base/index.ts';
import { forwardAbort, pause, waitForAbort } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { CallOptions, EventOptions } from '../common/index.ts';
import { warn } from '../common/index.ts';
import { BodyReader, put } from '../data/index.ts';
import { isRetryable, isTemporary, retryDelayMs } from '../transport/index.ts';
import type { LockHolders } from './holders.ts';
import { acquireLock, type LockOptions } from './lock.ts';
import { type Lock, type QueueClient, QueueEntry, waitForEvent } from './queue.ts';
import { childPath, type QueueFile, type QueueReader, readQueueHead } from './queue-search.ts';

/**
 * The options of `Namespace.campaign`. They are those of a lock, except that the candidate's value is
 * the body.
 */
export type CampaignOptions = Omit<LockOptions, 'body'>;

/** The current leader of an election. `body` is the same as `value`. */
export type Leader = BodyReader & {
  /** The path of the leader's file. */
  readonly path: string;
  /** The value that the leader campaigned with, or last proclaimed. */
  readonly value: Uint8Array;
  /** The fencing token, which is higher than that of every previous leader. */
  readonly token: number;
  /** The revision at which the value was last written. */
  readonly revision: number;
};

class ElectedLeader extends BodyReader implements Leader {
  readonly path: string;
  readonly value: Uint8Array;
  readonly token: number;
  readonly revision: number;

  constructor({ path, body, created, revision }: QueueFile) {
    super();
    this.path = path;
    this.value = body;
    this.token = created;
    this.revision = revision;
  }

  get body(): Uint8Array {
    return this.value;
  }
}

/**
 * The leadership of an election, held until it is resigned or lost. It is a lock whose file
 * contains the leader's value. Include its `guard` in writes that only the leader may make.
 */
export type Leadership = Omit<Lock, 'release'> & {
  /**
   * Publishes a new value without giving up leadership, and returns the revision of the write.
   *
   * @throws ERR_LOCK_LOST if leadership has been lost. Nothing is published in that case.
   */
  readonly proclaim: (value: Uint8Array | string, options?: CallOptions) => Promise<number>;
  /** Gives up leadership, so that the next candidate is elected. See `Lock.release`. */
  readonly resign: () => Promise<void>;
};

/** Implements `Namespace.campaign`. */
export async function campaign(
  client: QueueClient,
  directory: string,
  value: Uint8Array | string,
  options: CampaignOptions,
): Promise<Leadership & QueueEntry> {
  const entry = await acquireLock(client, directory, { ...options, body: value });
  const { guard, lease, path } = entry;
  const proclaim: Leadership['proclaim'] = async (next, bounds) => {
    if (QueueEntry.isHeld(entry)) {
      const ifTrue = [put(path, next, { lease })];
      const written = await client.transact({ compares: [guard], ifTrue }, bounds);
      if (written.succeeded) return written.revision;
    }
    throw new ClusterError(
      'ERR_LOCK_LOST',
      `Cannot proclaim at "${path}": this candidate is no longer the leader`,
    );
  };
  return Object.assign(entry, { proclaim, resign: () => entry.release() });
}

/** Implements `Namespace.leader`. */
export async function getLeader(
  client: QueueReader,
  directory: string,
  options: CallOptions = {},
): Promise<Leader | null> {
  return toLeader((await readQueueHead(client, directory, options)).files);
}

const toLeader = ([first]: readonly QueueFile[]): Leader | null =>
  first === undefined ? null : new ElectedLeader(first);

/**
 * Implements `Namespace.observe`. The yielded tokens never decrease. While there is a leader, changes
 * to other candidates do not wake observers.
 */
export async function* observe(
  client: QueueClient,
  directory: string,
  options: EventOptions,
): AsyncGenerator<Leader | null, undefined, undefined> {
  const isAborted = (): boolean => options.signal?.aborted === true;
  let seen: Leader | null | undefined;
  while (!isAborted()) {
    try {
      const { at, files } = await readQueueHead(client, directory, options);
      const from = at + 1;
      const now = toLeader(files);
      if (seen === undefined || now?.revision !== seen?.revision) yield now;
      seen = now;
      // In an empty directory any new file may become the leader. Otherwise only the leader's file
      // matters.
      const glob = now?.path ?? childPath(directory, '*');
      const seenAt = now?.revision ?? 0;
      await waitForEvent(client, glob, { ...options, from }, ({ revision }) => revision > seenAt);
    } catch (error) {
      if (!isAborted() && !isRetryable(error)) throw error;
      await client.waitForOutageEnd(options.signal);
    }
  }
}

/** The work of a leader. It must stop when `signal` is aborted. */
export type LeaderTask = (signal: AbortSignal, leadership: Leadership) => unknown;

/** The options of `Namespace.lead`. */
export type LeadOptions = EventOptions & {
  /** How long another process waits to take over if this one dies. Defaults to 10,000 ms. */
  readonly lengthMs?: number;
  /**
   * Called with each error after which the client campaigns again, for example to log it. If the
   * task failed after it lost the leadership, its error is the `cause`.
   */
  readonly onRetry?: (error: ClusterError) => void;
};

type LeadDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly connections: { readonly isClosed: boolean };
  readonly drainSignal: AbortSignal;
  readonly holders: LockHolders;
};

/** An error that a task threw after it was told to stop, and that the abort does not explain. */
type StopFailure = { readonly error: unknown };

/** Implements `Namespace.lead`. */
export async function lead(
  { clock, connections, drainSignal, holders, prng }: LeadDeps,
  campaign: (signal: AbortSignal) => Promise<Leadership & QueueEntry>,
  task: LeaderTask,
  options: LeadOptions,
): Promise<void> {
  const cancel = new AbortController();
  const { signal } = cancel;
  if (options.signal) forwardAbort(cancel, options.signal);
  forwardAbort(cancel, drainSignal);
  let hasLed = false;
  try {
    for (let failures = 0; !signal.aborted; failures++) {
      let failure: StopFailure | null = null;
      try {
        const leadership = await campaign(signal);
        const electedAtMs = clock.now();
        hasLed = true;
        failure = await holders
          .run({ entry: leadership, what: 'a task of lead()' }, () =>
            runTask(leadership, task, signal),
          )
          .finally(() => {
            if (clock.now() - electedAtMs > leadership.lease.lengthMs) failures = 0;
          });
        if (failure !== null) throw failedWhileStopping(leadership, failure);
        leadership.lost.throwIfAborted();
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (signal.aborted || connections.isClosed) {
          if (failure !== null && !(connections.isClosed && isCausedByClose(failure.error)))
            throw failure.error;
          return;
        }
        if (!isTemporary(error)) throw error;
        if (options.onRetry !== undefined) options.onRetry(error);
        else if (failure !== null) warn(error.message);
        await pause(clock, retryDelayMs(failures, prng), signal);
      }
    }
  } catch (error) {
    if (hasLed) rethrowAsPartial(error);
    throw error;
  } finally {
    // Removes the listeners from the two signals.
    cancel.abort();
  }
}

/**
 * Holds the leadership until it is lost, `cancel` is aborted or the task resigns.
 * @throws The error of a task that was not told to stop.
 */
async function runTask(
  leadership: Leadership,
  task: LeaderTask,
  cancel: AbortSignal,
): Promise<StopFailure | null> {
  const stop = new AbortController();
  forwardAbort(stop, leadership.lost);
  // Resigning does not abort `lost`, but it releases the lease.
  forwardAbort(stop, leadership.lease.lost);
  forwardAbort(stop, cancel);
  try {
    await task(stop.signal, leadership);
    await waitForAbort(stop.signal);
    return null;
  } catch (error) {
    if (!leadership.isLost && !cancel.aborted) throw error;
    const isExplained = [stop.signal, leadership.lost].some((cause) =>
      isCancellation(error, cause),
    );
    return isExplained ? null : { error };
  } finally {
    stop.abort();
    await leadership[Symbol.asyncDispose]();
  }
}

function failedWhileStopping({ path }: Leadership, { error }: StopFailure): ClusterError {
  const reason = isRecord(error) && 'message' in error ? error['message'] : error;
  const message = `The task of "${path}" failed after its leadership had ended: ${String(reason)}`;
  return new ClusterError('ERR_LOCK_LOST', message, { cause: error, effect: 'unknown' });
}

/** Whether the error, or one of its causes, only reports that `signal` was aborted. */
export function isCancellation(error: unknown, signal: AbortSignal): boolean {
  const seen = new Set<unknown>();
  for (let link = error; !seen.has(link); link = link['cause']) {
    if (signal.aborted && link === signal.reason) return true;
    if (!isRecord(link)) return false;
    if (link['code'] === 'ERR_CANCELLED') return true;
    if (/^(Abort|Cancel(l?ed)?)Error$/.test(String(link['name']))) return true;
    seen.add(link);
  }
  return false;
}

export const isCausedByClose = (error: unknown): boolean =>
  error instanceof ClusterError && (error.code === 'ERR_STOPPED' || isTemporary(error));
