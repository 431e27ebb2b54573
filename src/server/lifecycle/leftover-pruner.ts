import { ClusterError, type Lineage, limits } from '../../base/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Logger, LogStore, Timer } from '../../io/interfaces/index.ts';
import type { NodeHandle } from '../node/index.ts';

type LeftoverPrunerDeps = {
  readonly node: Pick<NodeHandle, 'isServing' | 'stateAgeMs' | 'status'>;
  readonly log: LogStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** A node that rejoins knows its lineage before it has any data. */
  readonly getLineage: () => Lineage | null;
  readonly onFatalError: (error: unknown) => void;
};

/** Returns true if the node has lost neither entries nor values, and its state is not in doubt. */
export function hasIntactData(node: Pick<NodeHandle, 'isServing' | 'status'>): boolean {
  const { raft, valueDamage, digestComparison } = node.status();
  const hasAllValues = !valueDamage.isRepairing && valueDamage.lostCount === 0;
  return (
    node.isServing() && raft.suspect === null && hasAllValues && digestComparison.dispute === null
  );
}

/** Prunes `aside/` and `damaged/` periodically, except while an operator may need them to recover. */
export class LeftoverPruner {
  readonly #deps: LeftoverPrunerDeps;
  #timer: Timer | null = null;
  #pruning: Promise<void> = Promise.resolve();
  #lastError = '';
  #isStopped = false;

  constructor(deps: LeftoverPrunerDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { clock, log, onFatalError } = this.#deps;
    if (this.#isStopped || log.diskMaintenance?.pruneLeftovers === undefined) return;
    this.#timer = repeat(clock, limits.leftoverCheckMs, () => {
      this.#pruning = this.#prune().catch(onFatalError);
      return this.#pruning;
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#pruning;
  }

  async #prune(): Promise<void> {
    const { node, log, logger, getLineage } = this.#deps;
    const { raft, diskSpace, isSuperseded } = node.status();
    const lineage = getLineage();
    if (lineage === null || raft.leader === null || isSuperseded || !hasIntactData(node)) return;
    const isCaughtUp = (node.stateAgeMs() ?? Infinity) < limits.leftoverCheckMs;
    const isShort = diskSpace?.isShort === true;
    try {
      await log.diskMaintenance?.pruneLeftovers?.({ lineage, isCaughtUp, isShort });
    } catch (error) {
      // The node does not depend on these files, and an operator may be moving them.
      if (!(error instanceof ClusterError)) throw error;
      if (error.message !== this.#lastError)
        logger.error({ error: error.message }, 'cannot delete redundant copies of earlier data');
      this.#lastError = error.message;
    }
  }
}
