import { createHash } from 'node:crypto';
import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { MaintenanceRequest } from './maintenance.ts';
import type { VerificationReport } from './types.ts';

export type MaintenanceSchedulerDeps = {
  readonly clock: Clock;
  /** The node's address, from which its offset within the maintenance interval is derived. */
  readonly address: string;
  /**
   * Returns true if this node's copier is the active one. It then leaves maintenance to other
   * nodes, if there are any.
   */
  readonly isCopying: () => boolean;
  /**
   * Performs one maintenance run, until the signal aborts. Resolves to `null` if the run failed.
   */
  readonly runMaintenance: (
    runMaintenance: MaintenanceRequest,
    signal: AbortSignal,
  ) => Promise<VerificationReport | null>;
};

export const noVerification: VerificationReport = {
  atMs: null,
  tookMs: null,
  failedMs: null,
  trouble: null,
};

/**
 * Schedules backup maintenance. Each node runs it hourly at its own offset, and usually finds
 * nothing to do. Concurrent runs are harmless because they store the same objects.
 */
export class MaintenanceScheduler {
  readonly #deps: MaintenanceSchedulerDeps;
  readonly #stopController = new AbortController();
  #verification = noVerification;
  #latestCopySeenAtMs = 0;

  constructor(deps: MaintenanceSchedulerDeps) {
    this.#deps = deps;
  }

  get verificationReport(): VerificationReport {
    return this.#verification;
  }

  start(): void {
    void this.#run();
  }

  /** Cancels maintenance, to free the machine for copying the last writes. */
  stop(): void {
    this.#stopController.abort();
  }

  async #run(): Promise<void> {
    const { clock, address } = this.#deps;
    const { signal } = this.#stopController;
    // Delay the first run, because a starting node is busy and nodes that start together should not
    // run together.
    await pause(clock, limits.backupFirstCheckMs, signal);
    await this.#runOnce(false);
    await pause(clock, slotOffset(address) * limits.backupMaintenanceMs, signal);
    while (!signal.aborted) {
      await this.#runOnce(true);
      await pause(clock, limits.backupMaintenanceMs, signal);
    }
  }

  async #runOnce(mayWork: boolean): Promise<void> {
    const { clock, isCopying, runMaintenance } = this.#deps;
    const { signal } = this.#stopController;
    if (signal.aborted) return;
    const latestCopyAgeMs = clock.now() - this.#latestCopySeenAtMs;
    const proof = await runMaintenance(
      { mayWork, isCopying: isCopying(), proof: this.#verification, latestCopyAgeMs },
      signal,
    );
    if (proof !== null && proof.latestCopy !== this.#verification.latestCopy)
      this.#latestCopySeenAtMs = clock.now();
    if (proof !== null) this.#verification = proof;
    // The run may have been killed for using too much memory. A read-only run needs little and
    // still detects overdue verification.
    else if (mayWork) await this.#runOnce(false);
  }
}

/** Returns the node's offset within the maintenance interval, from 0 to 1. */
const slotOffset = (address: string): number =>
  createHash('sha256').update(address).digest().readUInt32BE() / 2 ** 32;
