import { ClusterError, type Revision } from '../../../base/index.ts';
import type { View } from '../../../core/tree/index.ts';
import type { Cancel, ViewWaiter } from '../types.ts';

type RevisionWaiter = { readonly revision: Revision; readonly waiter: ViewWaiter };
type ViewAt = (revision: Revision) => View | 'compacted' | 'future';

/** Tracks requests that wait for a future revision. The per-session limits bound their number. */
export class RevisionWaiters {
  readonly #viewAt: ViewAt;
  readonly #waiting = new Set<RevisionWaiter>();
  /** The lowest awaited revision, so that most loop iterations skip the scan. */
  #lowestAwaitedRevision = Infinity;

  constructor(viewAt: ViewAt) {
    this.#viewAt = viewAt;
  }

  /** Adds a waiter. Calls it synchronously if the revision is already available or compacted. */
  add(revision: Revision, waiter: ViewWaiter): Cancel {
    const view = this.#viewAt(revision);
    if (view !== 'future') {
      notify(waiter, revision, view);
      return () => {};
    }
    const waiting = { revision, waiter };
    this.#waiting.add(waiting);
    this.#lowestAwaitedRevision = Math.min(this.#lowestAwaitedRevision, revision);
    return () => {
      this.#waiting.delete(waiting);
    };
  }

  /**
   * Notifies the waiters for revisions up to `revision`. A snapshot may have skipped some of them.
   */
  onRevisionReached(revision: Revision): void {
    if (revision < this.#lowestAwaitedRevision) return;
    const ready: RevisionWaiter[] = [];
    this.#lowestAwaitedRevision = Infinity;
    for (const waiting of this.#waiting) {
      if (waiting.revision <= revision) ready.push(waiting);
      else this.#lowestAwaitedRevision = Math.min(this.#lowestAwaitedRevision, waiting.revision);
    }
    for (const waiting of ready) {
      // An earlier callback may have cancelled this waiter.
      if (!this.#waiting.delete(waiting)) continue;
      notify(waiting.waiter, waiting.revision, this.#viewAt(waiting.revision));
    }
  }

  failAll(error: ClusterError): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const { waiter } of waiting) waiter.onFailed(error);
  }
}

function notify(waiter: ViewWaiter, revision: Revision, view: ReturnType<ViewAt>): void {
  if (typeof view !== 'string') waiter.onReady(view);
  else
    waiter.onFailed(new ClusterError('ERR_COMPACTED', `Revision ${revision} has been compacted`));
}
