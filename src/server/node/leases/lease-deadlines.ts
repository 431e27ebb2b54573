import type { ClusterError, LeaseId, Term } from '../../../base/index.ts';
import type { CommonDeps } from '../common.ts';

type DeadlineRecorderDeps = Pick<CommonDeps, 'owner' | 'clock' | 'awakeMs'>;

/** Called once: with `null` when the deadlines are applied, or with the reason why they may not be. */
export type RecordCallback = (error: ClusterError | null) => void;

/**
 * The maximum number of leases in one log entry. Applying such an entry takes a few milliseconds.
 */
const leasesPerEntryMax = 512;
/** The maximum number of entries that are proposed together, as one round. */
const entriesPerRoundMax = 16;
/**
 * The minimum time between rounds of proposals, which limits how many entries frequent keep-alives
 * can cause.
 */
const roundIntervalMs = 10;

type DeadlineRequest = {
  /** The earliest time at which each lease may expire, on the `awakeMs` clock. */
  readonly expiryMsByLease: ReadonlyMap<LeaseId, number>;
  readonly onRecorded: RecordCallback;
};

/**
 * Writes lease deadlines to the log for the leader of one term. One round of entries is in flight at a time, and the
 * requests that arrive meanwhile share the next.
 */
export class DeadlineRecorder {
  readonly #deps: DeadlineRecorderDeps;
  readonly #term: Term;
  readonly #createStaleTermError: () => ClusterError;
  /**
   * Requests from keep-alives. Clients are waiting for them, so they must not queue behind the
   * initial deadlines of, say, 100,000 leases.
   */
  readonly #urgentRequests: DeadlineRequest[] = [];
  readonly #backgroundRequests: DeadlineRequest[] = [];
  #isBusy = false;
  #lastRoundAtMs = Number.NEGATIVE_INFINITY;

  /** @param voidError  the error for an entry that was committed in a later term, where it has no effect. */
  constructor(deps: DeadlineRecorderDeps, term: Term, voidError: () => ClusterError) {
    this.#deps = deps;
    this.#term = term;
    this.#createStaleTermError = voidError;
  }

  get isIdle(): boolean {
    return !this.#isBusy;
  }

  /**
   * Writes the expiry times in `ends` to the log. If `ends` is empty, the entry only records the
   * current cluster time.
   */
  record(
    expiryMsByLease: DeadlineRequest['expiryMsByLease'],
    priority: 'urgent' | 'background',
    onRecorded: RecordCallback,
  ): void {
    (priority === 'urgent' ? this.#urgentRequests : this.#backgroundRequests).push({
      expiryMsByLease,
      onRecorded,
    });
    if (!this.#isBusy) this.#schedule();
  }

  #schedule(): void {
    const { clock } = this.#deps;
    this.#isBusy = this.#urgentRequests.length + this.#backgroundRequests.length > 0;
    if (!this.#isBusy) return;
    const delayMs = this.#lastRoundAtMs + roundIntervalMs - clock.now();
    if (delayMs > 0) clock.after(delayMs, () => this.#proposeRound());
    else clock.soon(() => this.#proposeRound());
  }

  #proposeRound(): void {
    const { awakeMs, clock, owner } = this.#deps;
    const ends = new Map<LeaseId, number>();
    const requests = [...take(this.#urgentRequests, ends), ...take(this.#backgroundRequests, ends)];
    this.#lastRoundAtMs = clock.now();
    const nowMs = awakeMs();
    const all = [...ends].map(([lease, endMs]) => ({
      lease,
      leftMs: Math.max(0, Math.ceil(endMs - nowMs)),
    }));
    const entries = Math.max(1, Math.ceil(all.length / leasesPerEntryMax));
    let open = entries;
    let failure: ClusterError | null = null;
    const done = (error: ClusterError | null): void => {
      failure ??= error;
      if (--open > 0) return;
      for (const { onRecorded } of requests) onRecorded(failure);
      this.#schedule();
    };
    for (let i = 0; i < entries; i++) {
      const leases = all.slice(i * leasesPerEntryMax, (i + 1) * leasesPerEntryMax);
      owner.propose({
        command: { kind: 'checkpoint', term: this.#term, leases },
        waiter: {
          onApplied: ({ kind }) => done(kind === 'refused' ? this.#createStaleTermError() : null),
          onFailed: done,
        },
      });
    }
  }
}

/**
 * Moves requests out of `queue` and merges them into `ends`, up to the number of leases that are
 * proposed together.
 */
function take(queue: DeadlineRequest[], ends: Map<LeaseId, number>): DeadlineRequest[] {
  let count = 0;
  for (const request of queue) {
    if (ends.size >= leasesPerEntryMax * entriesPerRoundMax) break;
    for (const [id, endMs] of request.expiryMsByLease)
      ends.set(id, Math.max(endMs, ends.get(id) ?? endMs));
    count++;
  }
  return queue.splice(0, count);
}
