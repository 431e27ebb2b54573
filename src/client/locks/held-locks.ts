import { ClusterError, truncateForMessage } from '../../base/index.ts';

/** A lock that `withLock` holds. `path` is its absolute directory. */
export type HeldLock = { readonly path: string; readonly lock: { readonly isLost: boolean } };

/** Carries the held locks through asynchronous calls, as Node's `AsyncLocalStorage` does. */
export type LockContext = {
  run<T>(held: readonly HeldLock[], work: () => T): T;
  getStore(): readonly HeldLock[] | undefined;
  disable(): void;
};

/** Tracks the locks that `withLock` holds around the caller, to detect a wait that cannot end. */
export class HeldLocks {
  readonly #context: LockContext | undefined;
  #activeRunCount = 0;

  constructor(context: LockContext | undefined) {
    this.#context = context;
  }

  async runMarkedAsHeld<T>(held: HeldLock, work: () => Promise<T>): Promise<T> {
    const context = this.#context;
    if (context === undefined) return work();
    const outer = context.getStore()?.filter(({ lock }) => !lock.isLost) ?? [];
    this.#activeRunCount++;
    try {
      return await context.run([...outer, held], work);
    } finally {
      // Before Node 24, an enabled context slows down every promise of the process.
      if (--this.#activeRunCount === 0) context.disable();
    }
  }

  /** @throws ERR_BAD_ARGUMENT if the caller runs under the lock at the absolute `path`. */
  checkNotHeld(path: string): void {
    if (!this.#context?.getStore()?.some((held) => held.path === path && !held.lock.isLost)) return;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot get the lock "${truncateForMessage(path)}" inside withLock() on the same path: locks are not reentrant; use the outer lock, or acquire this one after withLock() has finished`,
    );
  }
}
