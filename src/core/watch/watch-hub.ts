import { limits, type Revision, revision } from '../../base/index.ts';
import type { Glob } from '../paths/index.ts';
import { type Event, fileAt } from '../tree/index.ts';
import { GlobIndex } from './glob-index.ts';
import type { History } from './history.ts';
import {
  type Budget,
  costOfReplay,
  type EventWatcher,
  type Subscription,
  WatchGroup,
} from './watch-group.ts';

export type { EventWatcher };

/**
 * The result of searching history. `work` is the matching cost in the units of `Glob.cost`, and
 * `next` is the first revision that was not examined.
 */
export type PastEvent =
  | { readonly kind: 'found'; readonly event: Event; readonly work: number }
  | { readonly kind: 'none'; readonly next: Revision }
  | { readonly kind: 'compacted'; readonly oldest: Revision };

/**
 * Delivers events to watchers. The caller limits their number.
 *
 * A watcher that starts at a past revision is registered in the same call that reads history, so no
 * event is lost in between (W1). Every call does a bounded amount of matching and delivering; the
 * rest follows in later iterations of the event loop, in order for each watcher.
 */
export class WatchHub {
  readonly #history: History;
  readonly #defer: (task: () => void) => void;
  readonly #index = new GlobIndex<WatchGroup>();
  /** Every group, with the function that removes it from the index. */
  readonly #groups = new Map<WatchGroup, () => void>();
  /** The group that new watchers of a glob join, keyed by the glob's text. */
  readonly #shared = new Map<string, WatchGroup>();
  /**
   * Groups with a backlog. Each gets one short attempt in `#delayed` before it moves to `#slow`, so
   * expensive globs delay each other but not the ordinary ones.
   */
  readonly #delayed = new Set<WatchGroup>();
  readonly #slow = new Set<WatchGroup>();
  #isScheduled = false;
  #size = 0;
  /** The revision of the last event that went through `publish`. */
  #published = 0;

  /** @param defer  runs a task in a later iteration of the event loop. */
  constructor(history: History, defer: (task: () => void) => void) {
    this.#history = history;
    this.#defer = defer;
  }

  /** The number of registered watchers. */
  get size(): number {
    return this.#size;
  }

  /**
   * Delivers every matching event from revision `from` onwards, until the returned function is
   * called. That function may be called at any time, and more than once. A revision below 1 is
   * treated as 1.
   */
  watch(glob: Glob, from: number, watcher: EventWatcher): () => void {
    const past = this.#past(glob, from);
    if (past === 'compacted') {
      watcher.compacted(this.#history.oldestEvent);
      return () => {};
    }
    const matching: Event[] = [];
    let work = 0;
    let unread: Revision | null = null;
    for (const event of past) {
      if (work >= limits.watchSearchWork || matching.length >= limits.watchDeliveries) {
        unread = event.revision;
        break;
      }
      work += costOfReplay(glob, event);
      if (glob.matches(event.path)) matching.push(event);
    }
    const subscription =
      unread === null ? this.#join(glob, from, watcher) : this.#joinDelayed(glob, unread, watcher);
    watcher.subscribed?.(subscription.group);
    for (const event of matching) watcher.event(event);
    return () => void this.#remove(subscription);
  }

  /**
   * Returns the first matching event at `from` (less than 1 counts as 1) or later, without
   * registering. Examines at most `countMax` revisions, and fewer if the glob is expensive.
   */
  findPastEvent(glob: Glob, from: number, countMax: number): PastEvent {
    const past = this.#past(glob, from);
    if (past === 'compacted') return { kind: 'compacted', oldest: this.#history.oldestEvent };
    const next = this.#history.current.revision + 1;
    let left = countMax;
    let work = 0;
    for (const event of past) {
      work += costOfReplay(glob, event);
      if (glob.matches(event.path)) return { kind: 'found', event, work };
      if (--left === 0 || work >= limits.watchSearchWork) {
        return { kind: 'none', next: revision(event.revision + 1) };
      }
    }
    return { kind: 'none', next: revision(Math.max(from, next)) };
  }

  /**
   * Delivers the events of one change, which history already contains. Watchers may cancel
   * themselves and others while they are called.
   */
  publish(events: readonly Event[]): void {
    this.#published = events.at(-1)?.revision ?? this.#published;
    if (this.#size === 0) return;
    const budget: Budget = { matching: limits.watchMatchWork, deliveries: limits.watchDeliveries };
    // A delayed group reads the rest of this change from history, so it is visited only once.
    const undelayed = events.length > 1 ? new Map<ReadonlySet<WatchGroup>, WatchGroup[]>() : null;
    for (const event of events) {
      budget.matching += limits.watchMatchWorkPerEvent;
      for (const candidates of this.#index.candidates(event.path)) {
        const groups = undelayed?.get(candidates) ?? [...candidates];
        for (const group of groups) {
          if (group.offer(event, this.#published, budget)) this.#enqueue(group);
        }
        undelayed?.set(
          candidates,
          groups.filter((group) => !group.isDelayed),
        );
      }
    }
  }

  /**
   * Handles a reset of the history to a snapshot. Watchers that were waiting for an earlier
   * revision may have missed an event, so they end as compacted. The others continue, and may
   * receive the snapshot's last event.
   */
  restart(): void {
    const { current, oldest } = this.#history;
    const next = this.#published + 1;
    const lost = [...this.#all()].filter(({ from }) => Math.max(from, next) < oldest);
    this.#endCompacted(lost, oldest);
    const event = current.lastEvent;
    if (event !== null && event.revision >= next) this.publish([event]);
  }

  #past(glob: Glob, from: number): Iterable<Event> | 'compacted' {
    const events = this.#history.eventsFrom(from);
    if (events === 'compacted' || glob.exact === null) return events;
    // A file that was last written or deleted before `from` has had no event since.
    const file = fileAt(this.#history.current, glob.exact);
    const lastAt = file?.changed ?? this.#history.goneAt(glob.exact);
    return lastAt < from ? [] : events;
  }

  #join(glob: Glob, from: number, watcher: EventWatcher): Subscription {
    // The history search included the newest event, even if it is not published yet, so start after
    // it to avoid a duplicate.
    const next = Math.max(from, this.#history.current.revision + 1);
    const group = this.#shared.get(glob.text) ?? this.#addGroup(glob);
    this.#shared.set(glob.text, group);
    return this.#subscribe({ group, from: next, watcher });
  }

  /** Puts the watcher in a separate group, so that its backlog does not delay other watchers. */
  #joinDelayed(glob: Glob, from: number, watcher: EventWatcher): Subscription {
    const group = this.#addGroup(glob);
    group.delay(from, this.#history.current.revision);
    this.#enqueue(group);
    return this.#subscribe({ group, from, watcher });
  }

  #addGroup(glob: Glob): WatchGroup {
    const group = new WatchGroup(glob);
    this.#groups.set(group, this.#index.add(glob, group));
    return group;
  }

  #subscribe(subscription: Subscription): Subscription {
    subscription.group.subscriptions.add(subscription);
    this.#size++;
    return subscription;
  }

  /** Returns false if it was already removed. */
  #remove(subscription: Subscription): boolean {
    const { group } = subscription;
    if (!group.subscriptions.delete(subscription)) return false;
    this.#size--;
    if (group.subscriptions.size > 0) return true;
    this.#groups.get(group)?.();
    this.#groups.delete(group);
    this.#delayed.delete(group);
    this.#slow.delete(group);
    if (this.#shared.get(group.glob.text) === group) this.#shared.delete(group.glob.text);
    return true;
  }

  #endCompacted(lost: readonly Subscription[], oldest: Revision): void {
    // One watcher may cancel another when it is notified.
    for (const each of lost) if (this.#remove(each)) each.watcher.compacted(oldest);
  }

  #enqueue(group: WatchGroup): void {
    this.#delayed.add(group);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#defer(() => {
      this.#isScheduled = false;
      this.#serve(this.#delayed, limits.watchMatchWork);
      this.#serve(this.#slow, limits.watchSearchWork);
      if (this.#delayed.size + this.#slow.size > 0) this.#schedule();
    });
  }

  /**
   * Processes the groups in `queue` until one budget is used up, spending at most `workPerGroup` on
   * matching each time it visits a group.
   */
  #serve(queue: Set<WatchGroup>, workPerGroup: number): void {
    const budget: Budget = { matching: 0, deliveries: limits.watchDeliveries };
    let work = 0;
    for (const group of queue) {
      if (work >= limits.watchSearchWork || budget.deliveries <= 0) return;
      queue.delete(group);
      budget.matching = workPerGroup;
      const lost = group.catchUp(this.#history, budget, queue === this.#slow);
      work += limits.watchEventReadWork + workPerGroup - budget.matching;
      budget.deliveries -= lost.length;
      this.#endCompacted(lost, this.#history.oldestEvent);
      if (!group.isDelayed || group.subscriptions.size === 0) continue;
      // A group that ran out of deliveries only has many watchers. Its glob is not expensive, so it
      // does not move to `#slow`.
      (budget.deliveries <= 0 ? queue : this.#slow).add(group);
    }
  }

  *#all(): Generator<Subscription, void> {
    for (const group of this.#groups.keys()) yield* group.subscriptions;
  }
}
