import { limits, type Revision } from '../../base/index.ts';
import type { Glob } from '../paths/index.ts';
import type { Event } from '../tree/index.ts';
import type { History } from './history.ts';

/** Receives the events of a watch. `event` may be called from inside `watch`. */
export type EventWatcher = {
  readonly onEvent: (event: Event) => void;
  /**
   * Called when the watch ends because the events before `oldest` were compacted. No earlier event
   * was skipped, and no more events follow.
   */
  readonly onCompacted: (oldest: Revision) => void;
  /** Called before any event. While `state.isDelayed`, applied events may still be undelivered. */
  readonly onSubscribed?: (state: { readonly isDelayed: boolean }) => void;
};

export type Subscription = {
  readonly group: WatchGroup;
  /** The start revision. Older events are never delivered (W2). */
  readonly startRevision: number;
  readonly watcher: EventWatcher;
};

/** The work that may still be done before yielding to the event loop. */
export type WatchBudget = {
  /** In the units of `Glob.matchCost`. */
  matchCostLeft: number;
  deliveriesLeft: number;
};

/** The cost of reading `event` from history and testing it against `glob`. */
export const costOfReplay = (glob: Glob, event: Event): number =>
  limits.watchEventReadWork + glob.matchCost(event.path);

/** The revisions that a group still has to examine. */
type WatchBacklog = {
  nextRevision: number;
  lastRevision: number;
  /** A matching event before `next`, and the subscriptions that have not received it yet. */
  partialDelivery: {
    readonly event: Event;
    readonly remainingSubscriptions: Iterator<Subscription>;
  } | null;
};

/**
 * The subscriptions of one glob, which is tested once for all of them. When a budget runs out, the
 * group records a range of revisions and reads them from history later, so a backlog of any length
 * takes constant memory.
 */
export class WatchGroup {
  readonly glob: Glob;
  readonly subscriptions = new Set<Subscription>();
  #backlog: WatchBacklog | null = null;

  constructor(glob: Glob) {
    this.glob = glob;
  }

  get isDelayed(): boolean {
    return this.#backlog !== null;
  }

  /**
   * Delivers a new event if it matches and the budget allows. Otherwise, this event and all later
   * ones up to revision `lastRevision` are added to the backlog. Returns true if that creates a new
   * backlog.
   */
  deliverOrDefer(event: Event, lastRevision: number, budget: WatchBudget): boolean {
    const { glob } = this;
    if (this.#backlog !== null) {
      this.#backlog.lastRevision = Math.max(this.#backlog.lastRevision, lastRevision);
      return false;
    }
    if (glob.exactPath === null) {
      const cost = glob.matchCost(event.path);
      if (cost > budget.matchCostLeft) {
        this.startBacklog(event.revision, lastRevision);
        return true;
      }
      budget.matchCostLeft -= cost;
      if (!glob.matches(event.path)) return false;
    }
    const remainingSubscriptions = this.subscriptions.values();
    if (deliver(event, remainingSubscriptions, budget)) return false;
    this.#backlog = {
      nextRevision: event.revision + 1,
      lastRevision,
      partialDelivery: { event, remainingSubscriptions },
    };
    return true;
  }

  /** Starts a backlog of the revisions from `nextRevision` to `lastRevision`. */
  startBacklog(nextRevision: number, lastRevision: number): void {
    this.#backlog = { nextRevision, lastRevision, partialDelivery: null };
  }

  /**
   * Works on the backlog until it is empty or the next step exceeds the budget. With `mayOverdraw`
   * the last match may exceed it. Returns the subscriptions that lost events to compaction.
   */
  catchUp(history: History, budget: WatchBudget, mayOverdraw: boolean): Subscription[] {
    for (let backlog = this.#backlog; backlog !== null; backlog = this.#backlog) {
      const { partialDelivery, nextRevision, lastRevision } = backlog;
      if (
        partialDelivery !== null &&
        !deliver(partialDelivery.event, partialDelivery.remainingSubscriptions, budget)
      )
        break;
      backlog.partialDelivery = null;
      const event =
        nextRevision > lastRevision || this.subscriptions.size === 0
          ? 'future'
          : history.eventAt(nextRevision);
      if (event === 'future') this.#backlog = null;
      else if (event === 'compacted') {
        const oldest = history.oldestEventRevision;
        backlog.nextRevision = oldest;
        return [...this.subscriptions].filter(
          ({ startRevision }) => startRevision < oldest && startRevision <= lastRevision,
        );
      } else {
        const cost = costOfReplay(this.glob, event);
        if (budget.matchCostLeft < (mayOverdraw ? 1 : cost)) break;
        budget.matchCostLeft -= cost;
        backlog.nextRevision++;
        if (this.glob.matches(event.path)) {
          backlog.partialDelivery = { event, remainingSubscriptions: this.subscriptions.values() };
        }
      }
    }
    return [];
  }
}

/** Returns false if the budget ran out first; `rest` then continues where this call stopped. */
function deliver(event: Event, rest: Iterator<Subscription>, budget: WatchBudget): boolean {
  while (budget.deliveriesLeft > 0) {
    const { done, value } = rest.next();
    if (done === true) return true;
    const { startRevision, watcher } = value;
    budget.deliveriesLeft--;
    // `startRevision` may also be a future revision (etcd#20221).
    if (event.revision >= startRevision) watcher.onEvent(event);
  }
  return false;
}
