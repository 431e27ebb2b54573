import { assert, limits, type Revision, revision } from '../../base/index.ts';
import type { Glob } from '../paths/index.ts';
import { type Event, fileAt } from '../tree/index.ts';
import { GlobIndex } from './glob-index.ts';
import type { History } from './history.ts';
import {
  costOfReplay,
  type EventWatcher,
  type Subscription,
  type WatchBudget,
  WatchGroup,
} from './watch-group.ts';

export type { EventWatcher };

/**
 * The result of searching history. `matchCost` is the matching cost in the units of
 * `Glob.matchCost`, and `nextRevision` is the first revision that was not examined.
 */
export type PastEventSearch =
  | { readonly kind: 'found'; readonly event: Event; readonly matchCost: number }
  | { readonly kind: 'none'; readonly nextRevision: Revision }
  | { readonly kind: 'compacted'; readonly oldestRevision: Revision };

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
  readonly #unindexByGroup = new Map<WatchGroup, () => void>();
  /** The group that new watchers of a glob join, keyed by the glob's text. */
  readonly #sharedGroupsByGlob = new Map<string, WatchGroup>();
  /**
   * Groups with a backlog. Each gets one short attempt in `#backloggedGroups` before it moves to
   * `#expensiveGlobGroups`, so expensive globs delay each other but not the ordinary ones.
   */
  readonly #backloggedGroups = new Set<WatchGroup>();
  readonly #expensiveGlobGroups = new Set<WatchGroup>();
  #isBacklogRunScheduled = false;
  #watcherCount = 0;
  /** The revision of the last event that went through `publish`. */
  #lastPublishedRevision = 0;

  /** @param defer  runs a task in a later iteration of the event loop. */
  constructor(history: History, defer: (task: () => void) => void) {
    this.#history = history;
    this.#defer = defer;
  }

  /** The number of registered watchers. */
  get watcherCount(): number {
    return this.#watcherCount;
  }

  /**
   * Delivers every matching event from revision `from` onwards, until the returned function is
   * called. That function may be called at any time, and more than once. A revision below 1 is
   * treated as 1.
   */
  watch(glob: Glob, from: number, watcher: EventWatcher): () => void {
    const start = this.#findSearchStart(glob, from);
    const past = start === 'compacted' ? start : this.#history.eventsFrom(start);
    if (past === 'compacted') {
      watcher.onCompacted(this.#history.oldestEventRevision);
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
      unread === null
        ? this.#joinSharedGroup(glob, from, watcher)
        : this.#joinSeparateGroup(glob, unread, watcher);
    watcher.onSubscribed?.(subscription.group);
    for (const event of matching) watcher.onEvent(event);
    return () => void this.#remove(subscription);
  }

  /**
   * Returns the first matching event at `from` (less than 1 counts as 1) or later, without
   * registering. Finds an event only among the first `countMax` revisions, or fewer if the glob is
   * expensive, but may rule out later ones.
   */
  findPastEvent(glob: Glob, from: number, countMax: number): PastEventSearch {
    const history = this.#history;
    const start = this.#findSearchStart(glob, from);
    if (start === 'compacted')
      return { kind: 'compacted', oldestRevision: history.oldestEventRevision };
    const end = Math.min(start + countMax, history.current.revision + 1);
    let [at, matchCost] = [start, 0];
    while (at < end && matchCost < limits.watchSearchWork) {
      const candidate = history.skipEventsOutside(glob, at);
      matchCost += (candidate - at) * limits.watchEventReadWork;
      at = candidate;
      if (at >= end) break;
      const event = history.eventAt(at++);
      assert(typeof event !== 'string', 'the events after a retained one must be retained');
      matchCost += costOfReplay(glob, event);
      if (glob.matches(event.path)) return { kind: 'found', event, matchCost };
    }
    return { kind: 'none', nextRevision: revision(at) };
  }

  /**
   * Delivers the events of one change, which history already contains. Watchers may cancel
   * themselves and others while they are called.
   */
  publish(events: readonly Event[]): void {
    this.#lastPublishedRevision = events.at(-1)?.revision ?? this.#lastPublishedRevision;
    if (this.#watcherCount === 0) return;
    const budget: WatchBudget = {
      matchCostLeft: limits.watchMatchWork,
      deliveriesLeft: limits.watchDeliveries,
    };
    // A delayed group reads the rest of this change from history, so it is visited only once.
    const undelayed = events.length > 1 ? new Map<ReadonlySet<WatchGroup>, WatchGroup[]>() : null;
    for (const event of events) {
      budget.matchCostLeft += limits.watchMatchWorkPerEvent;
      for (const candidates of this.#index.candidates(event.path)) {
        const groups = undelayed?.get(candidates) ?? [...candidates];
        for (const group of groups) {
          if (group.deliverOrDefer(event, this.#lastPublishedRevision, budget))
            this.#enqueueDelayedGroup(group);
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
  onHistoryReset(): void {
    const { current, oldestRevision } = this.#history;
    const next = this.#lastPublishedRevision + 1;
    const lost = [...this.#allSubscriptions()].filter(
      ({ startRevision }) => Math.max(startRevision, next) < oldestRevision,
    );
    this.#endCompacted(lost, oldestRevision);
    const event = current.lastEvent;
    if (event !== null && event.revision >= next) this.publish([event]);
  }

  /**
   * Handles a reset of the history after a change with too many events to deliver, whose paths all
   * start with `prefix`. Only the watchers that may have missed one end as compacted.
   */
  onEventsSkipped(prefix: string): void {
    const { revision: latest } = this.#history.current;
    this.#lastPublishedRevision = latest;
    const lost = [...this.#allSubscriptions()].filter(
      ({ group: { glob }, startRevision }) =>
        startRevision <= latest &&
        (glob.literalPrefix.startsWith(prefix) ||
          (glob.exactPath === null && prefix.startsWith(glob.literalPrefix))),
    );
    this.#endCompacted(lost, latest);
  }

  /** Ends all watchers as compacted, because the history is about to be replaced with another. */
  endAll(): void {
    this.#endCompacted([...this.#allSubscriptions()], revision(1));
  }

  #findSearchStart(glob: Glob, from: number): number | 'compacted' {
    const start = Math.max(1, from);
    if (this.#history.eventAt(start) === 'compacted') return 'compacted';
    if (glob.exactPath === null) return start;
    // A file that was last written or deleted before `from` has had no event since.
    const file = fileAt(this.#history.current, glob.exactPath);
    const lastAt = file?.changed ?? this.#history.lastDeleteRevision(glob.exactPath);
    return lastAt < from ? Math.max(start, this.#history.current.revision + 1) : start;
  }

  #joinSharedGroup(glob: Glob, from: number, watcher: EventWatcher): Subscription {
    // The history search included the newest event, even if it is not published yet, so start after
    // it to avoid a duplicate.
    const next = Math.max(from, this.#history.current.revision + 1);
    const group = this.#sharedGroupsByGlob.get(glob.text) ?? this.#addGroup(glob);
    this.#sharedGroupsByGlob.set(glob.text, group);
    return this.#subscribe({ group, startRevision: next, watcher });
  }

  /** Puts the watcher in a separate group, so that its backlog does not delay other watchers. */
  #joinSeparateGroup(glob: Glob, startRevision: number, watcher: EventWatcher): Subscription {
    const group = this.#addGroup(glob);
    group.startBacklog(startRevision, this.#history.current.revision);
    this.#enqueueDelayedGroup(group);
    return this.#subscribe({ group, startRevision, watcher });
  }

  #addGroup(glob: Glob): WatchGroup {
    const group = new WatchGroup(glob);
    this.#unindexByGroup.set(group, this.#index.add(glob, group));
    return group;
  }

  #subscribe(subscription: Subscription): Subscription {
    subscription.group.subscriptions.add(subscription);
    this.#watcherCount++;
    return subscription;
  }

  /** Returns false if it was already removed. */
  #remove(subscription: Subscription): boolean {
    const { group } = subscription;
    if (!group.subscriptions.delete(subscription)) return false;
    this.#watcherCount--;
    if (group.subscriptions.size > 0) return true;
    this.#unindexByGroup.get(group)?.();
    this.#unindexByGroup.delete(group);
    this.#backloggedGroups.delete(group);
    this.#expensiveGlobGroups.delete(group);
    if (this.#sharedGroupsByGlob.get(group.glob.text) === group)
      this.#sharedGroupsByGlob.delete(group.glob.text);
    return true;
  }

  #endCompacted(lost: readonly Subscription[], oldest: Revision): void {
    // One watcher may cancel another when it is notified.
    for (const each of lost) if (this.#remove(each)) each.watcher.onCompacted(oldest);
  }

  #enqueueDelayedGroup(group: WatchGroup): void {
    this.#backloggedGroups.add(group);
    this.#scheduleBacklogProcessing();
  }

  #scheduleBacklogProcessing(): void {
    if (this.#isBacklogRunScheduled) return;
    this.#isBacklogRunScheduled = true;
    this.#defer(() => {
      this.#isBacklogRunScheduled = false;
      this.#processBacklogs(this.#backloggedGroups, limits.watchMatchWork);
      this.#processBacklogs(this.#expensiveGlobGroups, limits.watchSearchWork);
      if (this.#backloggedGroups.size + this.#expensiveGlobGroups.size > 0)
        this.#scheduleBacklogProcessing();
    });
  }

  /**
   * Processes the groups in `queue` until one budget is used up, spending at most `workPerGroup` on
   * matching each time it visits a group.
   */
  #processBacklogs(queue: Set<WatchGroup>, workPerGroup: number): void {
    const budget: WatchBudget = { matchCostLeft: 0, deliveriesLeft: limits.watchDeliveries };
    let work = 0;
    for (const group of queue) {
      if (work >= limits.watchSearchWork || budget.deliveriesLeft <= 0) return;
      queue.delete(group);
      budget.matchCostLeft = workPerGroup;
      const lost = group.catchUp(this.#history, budget, queue === this.#expensiveGlobGroups);
      work += limits.watchEventReadWork + workPerGroup - budget.matchCostLeft;
      budget.deliveriesLeft -= lost.length;
      this.#endCompacted(lost, this.#history.oldestEventRevision);
      if (!group.isDelayed || group.subscriptions.size === 0) continue;
      // A group that ran out of deliveries only has many watchers. Its glob is not expensive, so it
      // does not move to `#expensiveGlobGroups`.
      (budget.deliveriesLeft <= 0 ? queue : this.#expensiveGlobGroups).add(group);
    }
  }

  *#allSubscriptions(): Generator<Subscription, void> {
    for (const group of this.#unindexByGroup.keys()) yield* group.subscriptions;
  }
}
