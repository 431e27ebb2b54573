// How an instance ends, whether it is a member or a replica.
import { forwardAbort } from '../../io/async/index.ts';
import type { NodeStore } from './node-store.ts';
import type { InstanceEnd } from './types.ts';

type EndSteps = {
  /** Runs while the parts still work. Resolves to the failure of a stop, or `null`. */
  readonly drain?: () => Promise<Error | null>;
  /** Updates the data directory for the next instance, after the parts have stopped. */
  readonly prepareNext?: (() => Promise<void>) | undefined;
};

/**
 * Stops whatever an instance registers with it. An orderly end stops the tasks, then the parts in the
 * reverse order of their registration, and then the store. A halt stops only the tasks.
 */
export class InstanceShell {
  readonly #store: Pick<NodeStore, 'stop'>;
  readonly #lifetime = new AbortController();
  readonly #tasks: { readonly stop: () => void }[] = [];
  /** In the order in which they stop. */
  readonly #parts: { readonly stop: () => Promise<void> | void }[] = [];
  readonly #haltListeners: (() => void)[] = [];
  #storeUpdates: Promise<void> = Promise.resolve();
  #ending: Promise<void> | null = null;
  #isClosed = false;
  readonly #outcome = Promise.withResolvers<InstanceEnd>();
  /** Resolves once the instance has ended and closed its resources. Rejects on a fatal error. */
  readonly ended: Promise<InstanceEnd> = this.#outcome.promise;
  /** Aborted by `abort`, a halt or the shutdown of the process. Cancels queries of other nodes. */
  readonly signal: AbortSignal = this.#lifetime.signal;

  constructor(store: Pick<NodeStore, 'stop'>, shutdownSignal: AbortSignal) {
    this.#store = store;
    this.ended.catch(() => {});
    forwardAbort(this.#lifetime, shutdownSignal);
  }

  /** True once `end` has been called. */
  get isEnding(): boolean {
    return this.#ending !== null;
  }

  /** True once the parts have begun to stop. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Registers periodic work that stops without waiting. */
  addTask<T extends { readonly stop: () => void }>(task: T): T {
    this.#tasks.push(task);
    return task;
  }

  /** Registers a part, which may use the parts that were registered before it until it has stopped. */
  addPart<T extends { readonly stop: () => Promise<void> | void }>(part: T): T {
    this.#parts.unshift(part);
    return part;
  }

  onHalt(listener: () => void): void {
    this.#haltListeners.push(listener);
  }

  /**
   * Serialises updates to the data directory and skips them once the instance is ending. The node may
   * have been removed while attaching, and the directory then belongs to the next instance.
   */
  updateStore(change: () => Promise<void>): Promise<void> {
    this.#storeUpdates = this.#storeUpdates.then(() => (this.isEnding ? undefined : change()));
    return this.#storeUpdates;
  }

  abort(): void {
    this.#lifetime.abort();
  }

  /** Closes the instance and settles `ended` with `outcome`. Only the first call counts. Never rejects. */
  end(outcome: InstanceEnd | Error, steps: EndSteps = {}): Promise<void> {
    this.#ending ??= this.#end(outcome, steps);
    return this.#ending;
  }

  /** Resolves when an end in progress is complete. */
  async waitIfEnding(): Promise<void> {
    await this.#ending;
  }

  async closeAllButStore(): Promise<void> {
    this.#isClosed = true;
    for (const task of this.#tasks) task.stop();
    for (const part of this.#parts) await part.stop();
    await this.#storeUpdates.catch(() => {});
  }

  /** Rejects `ended` and stops nothing. For a start in progress, which then closes the instance. */
  fail(error: unknown): void {
    this.#outcome.reject(error);
  }

  /** Halts after a disk failure or a broken invariant. The node must not acknowledge anything further. */
  readonly halt = (error: unknown): void => {
    for (const listener of this.#haltListeners) listener();
    for (const task of this.#tasks) task.stop();
    this.#outcome.reject(error);
    this.#lifetime.abort(error);
  };

  async #end(outcome: InstanceEnd | Error, { drain, prepareNext }: EndSteps): Promise<void> {
    try {
      const failure = drain === undefined ? null : await drain();
      await this.closeAllButStore();
      await prepareNext?.();
      await this.#store.stop();
      if (outcome instanceof Error) this.#outcome.reject(outcome);
      else this.#outcome.resolve(failure === null ? outcome : { kind: 'stopped', failure });
    } catch (error) {
      this.#outcome.reject(error);
    }
  }
}
