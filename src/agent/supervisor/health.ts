import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../base/index.ts';
import { PortOwnerCheck } from './port-owner.ts';
import type { ProcessInfo } from './processes.ts';
import type { HealthState, RunRecord } from './record.ts';

type CheckResult = Exclude<HealthState, 'unknown'>;

export type HealthPlan = {
  /**
   * Checks the program until `signal` aborts, passes the outcome of each check (a failure or null)
   * through `verify`, and reports changes. If null, the program counts as healthy while it runs.
   */
  readonly watchHealth:
    | ((
        report: (result: CheckResult, reason?: string) => void,
        verify: (failure: string | null) => Promise<string | null>,
        signal: AbortSignal,
      ) => Promise<void>)
    | null;
  /** The program's port. Without a check, it is only probed before each start. */
  readonly port: number | null;
  readonly getCheckedHost?: () => string;
};

/** Tracks whether requests may be sent to the program. */
export class ProgramHealth {
  readonly #watchHealth: HealthPlan['watchHealth'];
  readonly #portOwnerCheck: PortOwnerCheck | null;

  constructor({ getCheckedHost, port, watchHealth }: HealthPlan) {
    this.#watchHealth = watchHealth;
    this.#portOwnerCheck = port === null ? null : new PortOwnerCheck(port, getCheckedHost);
  }

  get isPortTaken(): boolean {
    return this.#portOwnerCheck?.isTaken ?? false;
  }

  async probePortBeforeStart(): Promise<void> {
    await this.#portOwnerCheck?.probeBeforeStart();
  }

  /** Calls `onChange` at once and on each change until `signal`. `result` is null before the first check. */
  watch(
    findOwn: () => readonly ProcessInfo[],
    signal: AbortSignal,
    onChange: (health: RunRecord['health'], result: CheckResult | null) => void,
  ): void {
    if (this.#watchHealth === null) {
      if (!this.isPortTaken) return onChange(null, 'passing');
      // A program that needs the port exits soon. One that lives on is taken to be behind a proxy.
      const pass = (): void => onChange(null, 'passing');
      return void sleep(limits.takenPortWaitMs, null, { signal }).then(pass, () => {});
    }
    let health = { state: 'unknown' as HealthState, reason: '', since: new Date().toISOString() };
    let isPortTaken = false;
    onChange(health, null);
    const report = (result: CheckResult, reason = ''): void => {
      if (signal.aborted) return;
      // A failing check is normal while the program starts, unless another process has its port,
      // which waiting does not fix.
      const isStarting = result === 'failing' && health.state === 'unknown' && !isPortTaken;
      const state = isStarting ? 'unknown' : result;
      const since = health.state === state ? health.since : new Date().toISOString();
      health = { state, reason, since };
      onChange(health, result);
    };
    const verify = async (failure: string | null) => {
      const verified =
        this.#portOwnerCheck === null
          ? failure
          : await this.#portOwnerCheck.verify(failure, findOwn);
      isPortTaken = verified !== failure;
      return verified;
    };
    void this.#watchHealth(report, verify, signal);
  }
}
