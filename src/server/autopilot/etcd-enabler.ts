import { limits, type NodeId } from '../../base/index.ts';
import { etcdDirectory } from '../../core/paths/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type { Clock, Logger, Timer } from '../../io/interfaces/index.ts';
import {
  findClusterQuotas,
  historyShareBytes,
  type NodeHandle,
  type NodeQuotas,
} from '../node/index.ts';

export type EtcdEnablerDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memory?: NodeQuotas | undefined;
};

const retryMs = 500;

const directoryInUse = `the etcd API is not enabled: ${etcdDirectory} already exists; move those files elsewhere and delete them`;

/**
 * Enables the etcd API for the cluster on behalf of a node that was started with `--etcd`. It retries
 * until the API is enabled, so the operator can remove an obstacle without restarting the node.
 */
export class EtcdEnabler {
  readonly #deps: EtcdEnablerDeps;
  #timer: Timer | null = null;
  #isStopped = false;
  #loggedObstacle: string | null = null;

  constructor(deps: EtcdEnablerDeps) {
    this.#deps = deps;
  }

  /** Resolves when the first attempt has ended, whatever its outcome. */
  start(): Promise<void> {
    return new Promise((resolve) => this.#attempt(resolve));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #attempt(ended: () => void = () => {}): void {
    const { clock, node } = this.#deps;
    if (this.#isStopped || node.view().etcd !== null) return ended();
    const retry = (): void => {
      if (!this.#isStopped) this.#timer = clock.after(retryMs, () => this.#attempt());
      ended();
    };
    // Without the barrier, a node that is still replaying its log would report obstacles of the past.
    node.read({ onReady: () => this.#enable(node.view(), retry), onFailed: retry });
  }

  #enable(state: TreeState, ended: () => void): void {
    const { logger, memory, node } = this.#deps;
    if (this.#isStopped || state.etcd !== null) return ended();
    const obstacle = findObstacle(state);
    if (obstacle !== null) {
      if (obstacle !== this.#loggedObstacle) logger.error({}, obstacle);
      this.#loggedObstacle = obstacle;
      return ended();
    }
    const historyBytesMax = chooseEtcdHistoryBytes(state, node.id, memory);
    const onApplied = (): void => {
      const { etcd } = node.view();
      if (etcd !== null) logger.info({ historyBytes: etcd.historyBytesMax }, 'etcd API enabled');
      ended();
    };
    const action = { kind: 'enable', historyBytesMax } as const;
    node.propose({ command: { kind: 'etcd', action }, waiter: { onApplied, onFailed: ended } });
  }
}

export function chooseEtcdHistoryBytes(
  state: TreeState,
  id: NodeId,
  memory: NodeQuotas | undefined,
): number {
  const [quota] = findClusterQuotas(state, id, memory);
  const quotaBytes = quota?.quotaBytes ?? Number.POSITIVE_INFINITY;
  return quota?.resource === 'disk'
    ? historyShareBytes(quotaBytes)
    : Math.min(
        limits.etcdHistoryBytes,
        Math.floor((quotaBytes * limits.etcdHistoryQuotaPercent) / 100),
      );
}

function findObstacle({ directories, files }: TreeState): string | null {
  return files.has(etcdDirectory) || directories.has(etcdDirectory) ? directoryInUse : null;
}
