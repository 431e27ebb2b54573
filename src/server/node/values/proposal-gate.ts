import { ClusterError, errorMessage, internalError, limits } from '../../../base/index.ts';
import {
  type Command,
  isLoaded,
  type TreeState,
  takeValues,
  type ValueWalk,
  walkValuesRead,
} from '../../../core/tree/index.ts';
import type { Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import { overloadedError, unavailableError } from '../refusals.ts';
import type { Write } from '../types.ts';
import { isClusterCommand, WaitingWrites } from '../writes/waiting-writes.ts';

type ProposalGateDeps = Pick<CommonDeps, 'clock' | 'logger' | 'options' | 'owner'> & {
  readonly applier: { readonly state: TreeState };
  readonly values: Values;
};

/** The waiting proposals that are submitted before the event loop gets a turn. */
const releasedAtOnceMax = 256;

/**
 * Loads the values without which a command cannot be applied, before it is proposed. If one had no
 * copy anywhere, the entry would stop every node instead of failing one request.
 * Later proposals wait too if they must keep their order.
 */
export class ProposalGate {
  readonly #deps: ProposalGateDeps;
  readonly #waiting = new WaitingWrites();
  #isReleasing = false;

  constructor(deps: ProposalGateDeps) {
    this.#deps = deps;
  }

  mustHold(write: Write): boolean {
    const mustKeepOrder =
      this.#waiting.size > 0 && !isClusterCommand(write) && !this.#waiting.mayBeOvertakenBy(write);
    return mustKeepOrder || this.#needsLoad(write.command);
  }

  hold(write: Write, nowMs: number): void {
    if (this.#waiting.isFull)
      return write.waiter.onFailed(overloadedError('writes', limits.waitingWritesMax));
    this.#waiting.add(write, nowMs);
    if (!this.#isReleasing) this.#releaseInOrder();
  }

  expire(nowMs: number): void {
    const { requestTimeoutMs } = this.#deps.options;
    this.#waiting.failArrivedBy(nowMs - requestTimeoutMs, () => slowLoadError(requestTimeoutMs));
  }

  failAll(): void {
    this.#waiting.failArrivedBy(Number.POSITIVE_INFINITY, () => unavailableError('stopped'));
  }

  #needsLoad(command: Command): boolean {
    const { applier, values } = this.#deps;
    if (!values.hasValueFiles) return false;
    const { files, isLast } = takeValues(walkValuesRead(applier.state, command, 'essential'));
    return !isLast || !files.every(isLoaded);
  }

  #releaseInOrder(): void {
    const { applier, clock } = this.#deps;
    for (let count = 0; count < releasedAtOnceMax; count++) {
      const next = this.#waiting.oldest?.write;
      this.#isReleasing = next !== undefined;
      if (next === undefined) return;
      if (this.#needsLoad(next.command))
        return this.#loadNextBatch(next, walkValuesRead(applier.state, next.command, 'essential'));
      this.#waiting.removeOldest();
      this.#submitGuarded(next);
    }
    clock.soon(() => this.#releaseInOrder());
  }

  #loadNextBatch(write: Write, walk: ValueWalk): void {
    if (this.#waiting.oldest?.write !== write) return this.#releaseInOrder();
    const { clock, values } = this.#deps;
    const { files, isLast } = takeValues(walk);
    const onLoaded = (error: ClusterError | null): void => {
      if (error === null && !isLast) return clock.soon(() => this.#loadNextBatch(write, walk));
      // It may have timed out meanwhile.
      if (this.#waiting.oldest?.write === write) {
        this.#waiting.removeOldest();
        if (error === null) this.#submitGuarded(write);
        else write.waiter.onFailed(error);
      }
      this.#releaseInOrder();
    };
    values.load(files, onLoaded, isLast);
  }

  /** Runs after a load, where an exception would stop the node instead of failing one request. */
  #submitGuarded(write: Write): void {
    try {
      this.#deps.owner.proposeLoaded(write);
    } catch (error) {
      this.#deps.logger.error({ error: errorMessage(error) }, 'cannot propose a waiting write');
      write.waiter.onFailed(internalError('none'));
    }
  }
}

const slowLoadError = (waitedMs: number): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `The write waited ${waitedMs} ms for values to be read from the disk, and was not applied; retry, or compare fewer values`,
  );
