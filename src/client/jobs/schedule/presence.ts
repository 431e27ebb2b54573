// Announces that this process runs a schedule, and follows the other processes and the requests for a manual run.
// The schedule works without it.
import { getErrorCode, limits } from '../../../base/index.ts';
import {
  isConnectedProcess,
  parseTrigger,
  processesDirectoryName,
  processSuffix,
  recentProcessSuffix,
  triggerSuffix,
} from '../../../core/locks/index.ts';
import { forwardAbort, pause, waitForAbort } from '../../../io/async/index.ts';
import { del, type KnownFile, put, streamChanges, when } from '../../data/index.ts';
import { childPath } from '../../locks/index.ts';
import { isOutage, isShortage, isTemporary, retryDelayMs } from '../../transport/index.ts';
import type { Runner } from '../runner.ts';
import { hashText, type Position } from './order.ts';
import type { LeaseGroup } from './process-leases.ts';

/** How long a stopping job waits for the cluster to confirm that it has left. */
const leaveMs = 500;
/** Lets a deletion of the job's directory finish before the files return. */
const returnMs = 1000;
/** Earlier failures pass without a report, because a missing permission ends the job meanwhile. */
const reportedFailureCount = 3;
/** The interval at which a schedule without a watch looks for requests. */
const pollMs = 60_000;

type RunRequest = { readonly path: string; readonly revision: number };

export class Presence {
  readonly #runner: Runner;
  readonly #directory: string;
  readonly #leases: LeaseGroup;
  readonly #serial: number;
  readonly #left = new AbortController();
  readonly #requestByPath = new Map<string, RunRequest>();
  #requested = new AbortController();
  /** Names the files of this process. `null` until it has leases. */
  #processId: string | null = null;
  #leaseId = 0;
  /** This process's file on a lease that it has lost, which may outlast an outage. */
  #formerPath = '';
  /** Ends the id of each process that has the same times. */
  readonly #timesTag: string;
  /** The files of those processes, including this one. */
  readonly #peerPaths = new Set<string>();
  #peersChanged: AbortController | null = null;
  readonly #firstAttempt = Promise.withResolvers<boolean>();

  /** Starts to announce the process. The caller must call `leave`. */
  constructor(runner: Runner, times: string) {
    this.#timesTag = `-${hashText(times).toString(36)}`;
    this.#runner = runner;
    this.#directory = childPath(runner.path, processesDirectoryName);
    const { processLeases } = runner.deps;
    const { group, serial } = processLeases.join();
    this.#leases = group;
    this.#serial = serial;
    if (runner.options.signal?.aborted || runner.deps.drainSignal.aborted) return;
    void this.#maintain(processLeases.scheduleCount <= limits.watchedSchedulesMax);
  }

  /** True for the first schedule of its client. */
  get isFirst(): boolean {
    return this.#serial === 1;
  }

  /** Resolves with true if the first announcement succeeds, and with false if it fails or the job stops. */
  awaitFirstAttempt(): Promise<boolean> {
    const stopping = waitForAbort(this.#runner.stopped).then(() => false);
    return Promise.race([this.#firstAttempt.promise, stopping]);
  }

  /** Aborted while a manual run is requested. */
  get requested(): AbortSignal {
    return this.#requested.signal;
  }

  /** A process that is not announced counts as the only one. */
  get position(): Position {
    const [own] = this.#toPaths(this.#processId ?? '');
    if (!this.#peerPaths.has(own)) return { index: 0, count: 1 };
    const index = this.#peerPaths.values().reduce((sum, path) => sum + Number(path < own), 0);
    return { index, count: this.#peerPaths.size };
  }

  /** Aborted when a process with the same times next comes, goes or calls `alertPeers`. */
  get peersChanged(): AbortSignal {
    this.#peersChanged ??= new AbortController();
    return this.#peersChanged.signal;
  }

  /** Rewrites this process's file. If that fails, the others look at the schedule a few seconds later. */
  alertPeers(): void {
    const { client, processName } = this.#runner.deps;
    const [own] = this.#toPaths(this.#processId ?? '');
    const ifTrue = [put(own, processName, { lease: this.#leaseId })];
    client.transact({ compares: [when.exists(own)], ifTrue }).catch(() => undefined);
  }

  /** It may be outdated, so a write to it needs its revision. */
  get oldestRequest(): RunRequest | undefined {
    return this.#requestByPath.values().next().value;
  }

  /** Forgets a request that has changed, before the watch reports that. */
  dismiss({ path }: RunRequest): void {
    this.#requestByPath.delete(path);
    this.#updateRequested();
  }

  async leave(): Promise<void> {
    const { clock, connections } = this.#runner.deps;
    this.#left.abort(null);
    const isLast = this.#leases.leave();
    if (connections.isClosed) return;
    const confirmed = new AbortController();
    const onSettled = (): void => confirmed.abort(null);
    void Promise.allSettled([this.#withdraw(), isLast && this.#leases.release()]).then(onSettled);
    if (this.#processId !== null) await pause(clock, leaveMs, confirmed.signal);
  }

  /** Takes this schedule's files off the leases, which other schedules may use, and which a test's clock does not move. */
  async #withdraw(): Promise<void> {
    const { client, processName } = this.#runner.deps;
    if (this.#processId === null) return;
    const [connected, recent] = this.#toPaths(this.#processId);
    const ifTrue = [del(connected), put(recent, processName, { ttlMs: limits.jobAbsenceMs })];
    await client.cleanups.runWithBackgroundRetries(Symbol(connected), () =>
      client.transact({ compares: [when.exists(connected)], ifTrue }),
    );
  }

  #toPaths(processId: string): [connected: string, recent: string] {
    const start = childPath(this.#directory, processId);
    return [start + processSuffix, start + recentProcessSuffix];
  }

  async #maintain(mayWatch: boolean): Promise<void> {
    const runner = this.#runner;
    const { clock, prng } = runner.deps;
    const { signal } = this.#left;
    for (let failures = 0; !signal.aborted;) {
      try {
        await this.#announce(mayWatch);
        failures = 0;
        await pause(clock, returnMs, signal);
      } catch (error) {
        this.#firstAttempt.resolve(false);
        await pause(
          clock,
          retryDelayMs(failures, prng, isTemporary(error) ? 'outage' : 'failure'),
          signal,
        );
        // The schedule's own requests report an outage and a full quota.
        const isExplained =
          isOutage(error) || isShortage(error) || getErrorCode(error) === 'ERR_NO_LEASE';
        if (++failures === reportedFailureCount && !isExplained && !runner.stopped.aborted) {
          const text = 'Its process cannot announce itself, so the job cannot be run by hand';
          runner.report({ error: new Error(text, { cause: error }) });
        }
      }
    }
  }

  /** Writes the files, and follows their directory until they are gone. */
  async #announce(mayWatch: boolean): Promise<void> {
    const { client, clock, processName } = this.#runner.deps;
    const { connected: lease, recentId } = await this.#leases.acquire();
    if (this.#left.signal.aborted) return;
    // Two calls of one client for the same job must not share their files.
    const processId = `${lease.id}-${this.#serial}${this.#timesTag}`;
    if (processId !== this.#processId) [this.#formerPath] = this.#toPaths(this.#processId ?? '');
    this.#processId = processId;
    this.#leaseId = lease.id;
    const [connected, recent] = this.#toPaths(processId);
    await client.transact({
      ifTrue: [
        put(connected, processName, { lease }),
        put(recent, processName, { lease: recentId }),
      ],
    });
    this.#firstAttempt.resolve(true);
    const ended = new AbortController();
    for (const cause of [this.#left.signal, lease.lost]) forwardAbort(ended, cause);
    const { signal } = ended;
    const glob = childPath(this.#directory, '*');
    try {
      while (!signal.aborted) {
        for await (const changes of streamChanges(
          client,
          glob,
          { signal },
          client.waitForOutageEnd,
        )) {
          for (const change of changes) {
            if (change.kind === 'all') {
              if (!change.files.some(({ path }) => path === connected)) return;
              this.#requestByPath.clear();
              this.#peerPaths.clear();
              for (const file of change.files) this.#add(file);
            } else if (change.kind === 'set') this.#add(change);
            else if (change.path === connected) return;
            else if (this.#peerPaths.delete(change.path)) this.#onPeersChanged();
            else this.#requestByPath.delete(change.path);
          }
          this.#updateRequested();
          if (!mayWatch) break;
        }
        await pause(clock, pollMs, signal);
      }
    } finally {
      this.#peerPaths.clear();
      ended.abort(null);
    }
  }

  #onPeersChanged(): void {
    this.#peersChanged?.abort(null);
    this.#peersChanged = null;
  }

  #add(file: KnownFile): void {
    const { lease = 0, path, revision } = file;
    if (path === this.#formerPath) return;
    if (isConnectedProcess(file) && path.endsWith(this.#timesTag + processSuffix)) {
      this.#peerPaths.add(path);
      this.#onPeersChanged();
    }
    if (!path.endsWith(triggerSuffix)) return;
    // A copy has no lease, and no caller waits for it.
    const isRequested = lease !== 0 && parseTrigger(file.text())?.phase === 'requested';
    if (isRequested) this.#requestByPath.set(path, { path, revision });
    else this.#requestByPath.delete(path);
  }

  #updateRequested(): void {
    if (this.#requestByPath.size > 0) this.#requested.abort(null);
    else if (this.#requested.signal.aborted) this.#requested = new AbortController();
  }
}
