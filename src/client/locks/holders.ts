import { ClusterError } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { warn } from '../common/index.ts';
import type { Compare } from '../data/index.ts';
import type { PendingWork } from '../transport/index.ts';
import type { AwaitingFrame } from './awaiting-frame.ts';
import { type Caller, QueueEntry } from './queue.ts';

const patienceMs = 30_000;

/** A running function of the program that holds a lock. */
export type Holder = Caller & {
  readonly entry: QueueEntry;
  /** Such as "a function under withLock()". */
  readonly what: string;
  /** The frame that awaits the program's function, once that has started. */
  frame?: AwaitingFrame;
  /** Set if `close` or `drain` has refused a holder, or stopped a job, that this one had started. */
  isInterrupted?: true;
  /** Set if a write that compared the lock's guard has failed, for any reason. */
  hasGuardFailed?: true;
};

/**
 * The running holders, whose locks `close` keeps until they return.
 *
 * `close` and `drain` do not wait for a running holder that has called them. They wait for all others.
 */
export class LockHolders {
  readonly #clock: Clock;
  readonly #pendingWork: PendingWork;
  readonly #context: LockContext | undefined;
  readonly #running = new Set<Holder>();
  readonly #runningByToken = new Map<number, Holder>();
  readonly #draining = new WeakSet<Holder>();
  /** The running holders that have called `close`. */
  readonly #closing = new Set<Holder>();
  readonly #onlyCallersRemain = Promise.withResolvers<void>();
  #isClosing = false;
  #onStopped = (): void => {};

  constructor(clock: Clock, pendingWork: PendingWork, context: LockContext | undefined) {
    this.#clock = clock;
    this.#pendingWork = pendingWork;
    this.#context = context;
  }

  get isEmpty(): boolean {
    return this.#running.size === 0;
  }

  /** The running holders from which the current call descends, the outermost first. */
  get callers(): readonly Holder[] {
    if (this.isEmpty) return [];
    const inherited = (this.#context?.getStore() ?? []) as readonly Holder[];
    return inherited.filter((holder) => this.#running.has(holder));
  }

  /** Runs `work`, which must release the entry. @throws ERR_STOPPED if the client is closing. */
  async run<T>(holder: Holder, work: () => Promise<T>): Promise<T> {
    const { entry } = holder;
    if (this.#isClosing) {
      this.interruptCallers();
      await entry[Symbol.asyncDispose]();
      throw new ClusterError('ERR_STOPPED', `Cannot use "${entry.path}": the client is closing`);
    }
    const holders = [...this.callers, holder];
    this.#running.add(holder);
    this.#runningByToken.set(entry.token, holder);
    this.#pendingWork.begin();
    try {
      return await (this.#context ? this.#context.run(holders, work) : work());
    } finally {
      this.#running.delete(holder);
      this.#runningByToken.delete(entry.token);
      this.#closing.delete(holder);
      if (!this.#draining.has(holder)) this.#pendingWork.end();
      if (this.#isClosing) this.#checkProgress();
    }
  }

  interruptCallers(): void {
    for (const holder of this.callers) holder.isInterrupted = true;
  }

  /** Notes the compares of a write that has failed. */
  readonly onWriteFailed = (compares: readonly Compare[]): void => {
    for (const compare of compares) {
      const holder = compare.kind === 'created' && this.#runningByToken.get(compare.revision);
      if (holder) holder.hasGuardFailed = true;
    }
  };

  /** Stops counting the callers as pending work. */
  excludeCallersFromDrain(): void {
    for (const holder of this.callers) {
      if (this.#draining.has(holder)) continue;
      warn(
        `The client is drained by ${holder.what}, so the drain does not wait for that code to finish; drain the client outside it`,
      );
      this.#draining.add(holder);
      this.#pendingWork.end();
    }
  }

  /** Aborts the `lost` signal of every holder, and resolves when all have returned. Call it once. */
  stop(): Promise<void> {
    this.#isClosing = true;
    return new Promise((resolve) => {
      const timer = this.#clock.after(patienceMs, () => {
        const paths = [...this.#running].map(({ entry }) => `"${entry.path}"`).join(', ');
        warn(
          `close() has waited ${patienceMs} ms for the functions that hold ${paths}; they must return when their signal, which is "lost" for a lock, is aborted, and a queue's jobs must finish. close({ force: true }) releases the locks at once`,
        );
      });
      this.#onStopped = () => {
        timer.cancel();
        resolve();
      };
      for (const { entry } of [...this.#running]) QueueEntry.askToStop(entry);
    });
  }

  /** Ends the wait of `stop`, and admits no further holder. */
  close(): void {
    this.#isClosing = true;
    this.#onStopped();
  }

  /** Awaits `closing`. For a holder, it awaits only the other holders, because `closing` waits for the caller. */
  excludeCallersFromClose(closing: Promise<void>): Promise<void> {
    const { callers } = this;
    if (callers.length === 0) return closing;
    for (const holder of callers) this.#closing.add(holder);
    this.#checkProgress();
    return Promise.race([closing, this.#onlyCallersRemain.promise]);
  }

  #checkProgress(): void {
    if (this.isEmpty) this.#onStopped();
    else if (this.#closing.size === this.#running.size) this.#onlyCallersRemain.resolve();
  }
}

/** Carries the holders of locks through asynchronous calls, as Node's `AsyncLocalStorage` does. */
export type LockContext = {
  run<T>(holders: readonly object[], work: () => T): T;
  getStore(): readonly object[] | undefined;
};
