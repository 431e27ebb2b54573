import {
  findRaiseObstacle,
  isBelowServedVersion,
  oldestServedVersion,
} from '../../core/tree/index.ts';
import type { Clock, Logger, Timer } from '../../io/interfaces/index.ts';
import type { NodeHandle } from '../node/index.ts';

type VersionRaiserDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly logger: Logger;
};

const retryMs = 200;

/** Raises a cluster with the data of an earlier release to the oldest behaviour version that nodes serve. */
export class VersionRaiser {
  readonly #deps: VersionRaiserDeps;
  #timer: Timer | null = null;
  #isStopped = false;
  #hasLoggedObstacle = false;

  constructor(deps: VersionRaiserDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { node } = this.#deps;
    if (this.#isStopped || node.view().behaviourVersion >= oldestServedVersion) return;
    // Without the barrier, a node that is still replaying its log would act on a state of the past.
    node.read({ onReady: () => this.#raise(), onFailed: this.#retry });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #retry = (): void => {
    if (!this.#isStopped) this.#timer = this.#deps.clock.after(retryMs, () => this.start());
  };

  #raise(): void {
    const { logger, node } = this.#deps;
    const state = node.view();
    if (this.#isStopped || !isBelowServedVersion(state)) return this.#retry();
    const obstacle = findRaiseObstacle(state);
    if (obstacle !== null) {
      if (!this.#hasLoggedObstacle) logger.error({}, obstacle);
      this.#hasLoggedObstacle = true;
      return this.#retry();
    }
    // A leader of the previous release may replicate to members that are too old for this node.
    if (!node.isLeader() && node.membersOnOlderRelease().length > 0) return this.#retry();
    const versions = { from: state.behaviourVersion, to: oldestServedVersion };
    const onApplied = (): void => logger.info(versions, 'behaviour version raised');
    const command = { kind: 'raiseVersion', behaviourVersion: oldestServedVersion } as const;
    node.propose({ command, waiter: { onApplied, onFailed: this.#retry } });
  }
}
