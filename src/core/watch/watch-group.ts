import { limits, type Revision } from '../../base/index.ts';
import type { Glob } from '../paths/index.ts';
import type { Event } from '../tree/index.ts';
import type { History } from './history.ts';

/** Receives the events of a watch. `event` may be called from inside `watch`. */
export type EventWatcher = {
  readonly event: (event: Event) => void;
  /**
   * Called when the watch ends because the events before `oldest` were compacted. No earlier event
   * was skipped, and no more events follow.
   */
  readonly compacted: (oldest: Revision) => void;
  /** Called before any event. While `state.isDelayed`, applied events may still be undelivered. */
  readonly subscribed?: (state: { readonly isDelayed: boolean }) => void;
};

export type Subscription = {
  readonly group: WatchGroup;
  /** The start revision. Older events are never delivered (W2). */
  readonly from: number;
  readonly watcher: EventWatcher;
};

/** The work that may still be done before yielding to the event loop. */
export type Budget = {
  /** In the units of `Glob.cost`. */
  matching: number;
  deliveries: number;
};

/** The cost of reading `event` from history and testing it against `glob`. */
export const costOfReplay = (glob: Glob, event: Event): number =>
  limits.watchEventReadWork + glob.cost(event.path);

/** The revisions that a group still has to examine. */
type Backlog = {
  next: number;
  last: number;
  /** A matching event before `next`, and the subscriptions that have not received it yet. */
  partial: { readonly event: Event; readonly rest: Iterator<Subscription> } | null;
};

/**
 * The subscriptions of one glob, which is tested once for all of them. When a budget runs out, the
 * group records a range of revisions and reads them from history later, so a backlog of any length
 * takes constant memory.
 */
export class WatchGroup {
  readonly glob: Glob;
  readonly subscriptions = new Set<Subscription>();
  #backlog: Backlog | null = null;

  constructor(glob: Glob) {
    this.glob = glob;
  }

  get isDelayed(): boolean {
    return this.#backlog !== null;
  }

  /**
   * Delivers a new event if it matches and the budget allows. Otherwise, this event and all later
   * ones up to revision `last` are added to the backlog. Returns true if that creates a new
   * backlog.
   */
  offer(event: Event, last: number, budget: Budget): boolean {
    const { glob } = this;
    if (this.#backlog !== null) {
      this.#backlog.last = Math.max(this.#backlog.last, last);
      return false;
    }
    if (glob.exact === null) {
      const cost = glob.cost(event.path);
      if (cost > budget.matching) {
        this.delay(event.revision, last);
        return true;
      }
      budget.matching -= cost;
      if (!glob.matches(event.path)) return false;
    }
    const rest = this.subscriptions.values();
    if (deliver(event, rest, budget)) return false;
    this.#backlog = { next: event.revision + 1, last, partial: { event, rest } };
    return true;
  }

  /** Starts a backlog of the revisions from `next` to `last`. */
  delay(next: number, last: number): void {
    this.#backlog = { next, last, partial: null };
  }

  /**
   * Works on the backlog until it is empty or the next step exceeds the budget. With `mayOverdraw`
   * the last match may exceed it. Returns the subscriptions that lost events to compaction.
   */
  catchUp(history: History, budget: Budget, mayOverdraw: boolean): Subscription[] {
    for (let backlog = this.#backlog; backlog !== null; backlog = this.#backlog) {
      const { partial, next, last } = backlog;
      if (partial !== null && !deliver(partial.event, partial.rest, budget)) break;
      backlog.partial = null;
      const event = next > last || this.subscriptions.size === 0 ? 'future' : history.eventAt(next);
      if (event === 'future') this.#backlog = null;
      else if (event === 'compacted') {
        const oldest = history.oldestEvent;
        backlog.next = oldest;
        return [...this.subscriptions].filter(({ from }) => from < oldest && from <= last);
      } else {
        const cost = costOfReplay(this.glob, event);
        if (budget.matching < (mayOverdraw ? 1 : cost)) break;
        budget.matching -= cost;
        backlog.next++;
        if (this.glob.matches(event.path)) {
          backlog.partial = { event, rest: this.subscriptions.values() };
        }
      }
    }
    return [];
  }
}

/** Returns false if the budget ran out first; `rest` then continues where this call stopped. */
function deliver(event: Event, rest: Iterator<Subscription>, budget: Budget): boolean {
  while (budget.deliveries > 0) {
    const { done, value } = rest.next();
    if (done === true) return true;
    const { from, watcher } = value;
    budget.deliveries--;
    // `from` may also be a future revision (etcd#20221).
    if (event.revision >= from) watcher.event(event);
  }
  return false;
}
