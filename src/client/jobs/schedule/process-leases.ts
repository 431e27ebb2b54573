// The leases on which a client announces its schedules. They are shared, so that an idle client renews no more for
// a thousand schedules than for one.
import { limits } from '../../../base/index.ts';
import { onAbort, pause } from '../../../io/async/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { Lease } from '../../data/index.ts';
import { type ClientLeases, defaultLengthMs, JoinLimiter } from '../../locks/index.ts';
import { LockLeases } from './lock-leases.ts';

const recentRenewalMs = 15_000;
/** Leaves room for the files of stopped schedules that are still being deleted. */
const groupSchedulesMax = limits.leaseFilesMax - 24;

type ProcessLeasePair = {
  /** Ends with the client. */
  readonly connected: Lease;
  /** It is never revoked, so it outlasts `connected` by `limits.jobAbsenceMs`. */
  readonly recentId: number;
};

export class ProcessLeases {
  readonly lockLeases: LockLeases;
  readonly #turnLimiter = new JoinLimiter();
  readonly #leases: ClientLeases;
  readonly #clock: Clock;
  readonly #groups: LeaseGroup[] = [];
  #lastSerial = 0;

  constructor(leases: ClientLeases, clock: Clock) {
    this.#leases = leases;
    this.#clock = clock;
    this.lockLeases = new LockLeases(leases);
  }

  /**
   * Resolves when a schedule may send the requests that precede a run, with the function that admits the next one.
   * Otherwise an overloaded client would spend its timeouts and leases on turns that never start.
   *
   * @throws ERR_CANCELLED.
   */
  admitTurn(signal: AbortSignal): Promise<() => void> {
    return new Promise((admit, reject) => {
      this.#turnLimiter.run('', signal, () => new Promise<void>(admit)).catch(reject);
    });
  }

  get scheduleCount(): number {
    return this.#groups.reduce((sum, group) => sum + group.scheduleCount, 0);
  }

  /** Adds a schedule to a group, and gives it a number that no other schedule of the client has. */
  join(): { readonly group: LeaseGroup; readonly serial: number } {
    let group = this.#groups.find(({ scheduleCount }) => scheduleCount < groupSchedulesMax);
    if (group === undefined) {
      group = new LeaseGroup(this.#leases, this.#clock);
      this.#groups.push(group);
    }
    group.scheduleCount++;
    return { group, serial: ++this.#lastSerial };
  }
}

/** The schedules that share one pair of leases. */
export class LeaseGroup {
  scheduleCount = 0;
  readonly #leases: ClientLeases;
  readonly #clock: Clock;
  #pair: Promise<ProcessLeasePair> | null = null;

  constructor(leases: ClientLeases, clock: Clock) {
    this.#leases = leases;
    this.#clock = clock;
  }

  /** Returns true for the last schedule, which must then call `release`. */
  leave(): boolean {
    return --this.scheduleCount === 0;
  }

  /** Returns the current leases, and grants new ones if they were lost. */
  acquire(): Promise<ProcessLeasePair> {
    if (this.#pair !== null) return this.#pair;
    const pair = this.#grant();
    const forget = (): void => {
      if (this.#pair === pair) this.#pair = null;
    };
    this.#pair = pair;
    pair.then(
      ({ connected }) => (connected.isLost ? forget() : onAbort(connected.lost, forget)),
      forget,
    );
    return pair;
  }

  async release(): Promise<void> {
    const pair = this.#pair;
    this.#pair = null;
    await (await pair)?.connected.release();
  }

  async #grant(): Promise<ProcessLeasePair> {
    const connected = await this.#leases.grant(defaultLengthMs, {}, true);
    const { lost } = connected;
    try {
      const recentId = await this.#leases.grantUnheld(limits.jobAbsenceMs + recentRenewalMs);
      void this.#renewRecent(recentId, connected, lost);
      return { connected, recentId };
    } catch (error) {
      void connected[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #renewRecent(id: number, connected: Lease, lost: AbortSignal): Promise<void> {
    for (;;) {
      await pause(this.#clock, recentRenewalMs, lost);
      if (lost.aborted) return;
      const leftMs = await this.#leases
        .renewOrQueryRemainingMs(`Cannot renew lease ${id}`, id, true, { signal: lost })
        .catch(() => undefined);
      // It was revoked. Each schedule announces itself again, on new leases.
      if (leftMs === null) await connected.release().catch(() => undefined);
    }
  }
}
