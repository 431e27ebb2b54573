import { createPrng, limits } from '../../../../base/index.ts';
import { type EtcdState, isEtcdMirror, type Scan } from '../../../../core/tree/index.ts';
import type { Cancel, Lane, NodeHandle, Slice } from '../../../node/index.ts';
import type { Server } from '../../rpc/index.ts';
import {
  type ChangeBatch,
  type EventBatch,
  readBatch,
  SharedChange,
  scanEvents,
} from './changes.ts';
import { RangeIndex } from './range-index.ts';

/** A watch that keeps up with the hub. Its callbacks must not throw. */
export type HubSubscriber = {
  readonly key: string;
  /** The exclusive end of the range, or `null` for a single key. */
  readonly endKey: string | null;
  /** `EventOption` flags. */
  readonly eventOptions: number;
  /** Earlier revisions are not delivered. */
  readonly nextRevision: number;
  /** Receives all events of the revisions `from` to `through`. */
  readonly deliver: (batch: EventBatch, from: number, through: number) => void;
  /** The hub cannot deliver the revisions from `from` on. The subscriber must leave it. */
  readonly fallBehind: (from: number) => void;
};

/** The subscribers of one key or range. */
type SubscriberGroup = Set<HubSubscriber>;

/** The cost of sending one response, in scan steps. */
export const responseSteps = 2;
const skipsPerStep = 32;
/** The most states that wait for delivery. Each retains history that was compacted since. */
const statesMax = 4;

/**
 * Delivers new changes to the watches that keep up. It works in rounds: it reads one batch of
 * revisions, looks up the watches of each changed key, and gives each watch its events at once.
 * Rounds run in the scheduler, so the apply loop does no work per watch.
 */
export class EtcdWatchHub {
  readonly #node: NodeHandle;
  readonly #lane: Lane;
  readonly #index: RangeIndex<SubscriberGroup>;
  readonly #groups = new Set<SubscriberGroup>();
  readonly #roundListeners = new Set<() => void>();
  /** The latest state, preceded by the last one before each compaction that came too early. */
  #undeliveredStates: EtcdState[] = [];
  #round: Scan<void> | null = null;
  #roundEndRevision = 0;
  readonly #retainers = new Set<() => void>();
  #wasMirror = false;
  #roundBytes = 0;
  #unsubscribe: Cancel | null = null;

  constructor({ node, scheduler, environment }: Server) {
    this.#node = node;
    this.#lane = scheduler.createPriorityLane();
    const prng = createPrng(environment.random.seed());
    this.#index = new RangeIndex(() => prng.below(2 ** 30));
  }

  /** The last revision of the current or latest round. A new subscriber must start after it. */
  get revision(): number {
    return this.#roundEndRevision;
  }

  /** True between rounds, when every subscriber has exactly the events up to `revision`. */
  get isBetweenRounds(): boolean {
    return this.#round === null;
  }

  /** True if the current round has delivered so much that it must leave large responses for later. */
  get isOverBudget(): boolean {
    return this.#round !== null && this.#roundBytes > limits.etcdWatchRoundBytes;
  }

  /**
   * Keeps the hub running until the result is called. Unless retained, it costs a write nothing.
   *
   * @param onKeysReplaced  must call the result. A mirror has started, perhaps at a lower revision.
   */
  retain(onKeysReplaced: () => void): Cancel {
    if (this.#retainers.add(onKeysReplaced).size === 1) {
      this.#wasMirror = isEtcdMirror(this.#node.view());
      this.#roundEndRevision = this.#node.view().etcd?.revision ?? 0;
      this.#unsubscribe = this.#node.onEtcdChange(() => this.#onChange());
    }
    return () => {
      this.#retainers.delete(onKeysReplaced);
      if (this.#retainers.size > 0) return;
      this.#unsubscribe?.();
      this.#lane.cancel(this);
      this.#undeliveredStates = [];
      this.#round = null;
    };
  }

  add(subscriber: HubSubscriber): void {
    const { key, endKey } = subscriber;
    let group = this.#index.get(key, endKey);
    if (group === undefined) {
      group = new Set();
      this.#index.add(key, endKey, group);
      this.#groups.add(group);
    }
    group.add(subscriber);
  }

  delete(subscriber: HubSubscriber): void {
    const { key, endKey } = subscriber;
    const group = this.#index.get(key, endKey);
    if (group === undefined || !group.delete(subscriber) || group.size > 0) return;
    this.#index.delete(key, endKey);
    this.#groups.delete(group);
  }

  /** Calls `listener`, which must not throw, after every round until `offRoundEnd`. */
  onRoundEnd(listener: () => void): void {
    this.#roundListeners.add(listener);
  }

  offRoundEnd(listener: () => void): void {
    this.#roundListeners.delete(listener);
  }

  /** Runs rounds for one time slice of the scheduler. */
  runSlice(slice: Slice): boolean {
    while (!slice.isExhausted) {
      this.#round ??= this.#startRound();
      if (this.#round === null) return false;
      if (slice.run(this.#round).done !== true) break;
      this.#round = null;
      for (const listener of this.#roundListeners) listener();
    }
    return true;
  }

  #onChange(): void {
    const state = this.#node.view();
    const { etcd } = state;
    if (etcd === null) return;
    const wasMirror = this.#wasMirror;
    this.#wasMirror = isEtcdMirror(state);
    if ((this.#wasMirror && !wasMirror) || etcd.revision < this.#roundEndRevision) {
      for (const onKeysReplaced of [...this.#retainers]) onKeysReplaced();
      return;
    }
    if (etcd.revision === this.#roundEndRevision) return;
    const states = this.#undeliveredStates;
    if (states.at(-1)?.compactRevision === etcd.compactRevision || states.length === statesMax) {
      states.pop();
    }
    states.push(etcd);
    this.#lane.enqueue(this);
  }

  #startRound(): Scan<void> | null {
    const from = this.#roundEndRevision + 1;
    this.#roundBytes = 0;
    this.#undeliveredStates = this.#undeliveredStates.filter(({ revision }) => revision >= from);
    const [etcd] = this.#undeliveredStates;
    if (etcd === undefined) return null;
    if (from < etcd.compactRevision) {
      this.#roundEndRevision = etcd.compactRevision - 1;
      return this.#markSubscribersBehind(from, this.#roundEndRevision);
    }
    const batch = readBatch(etcd, from, etcd.revision);
    this.#roundEndRevision = batch.throughRevision;
    return this.#deliver(batch, from);
  }

  *#deliver(
    { changes, changeCount, throughRevision: through }: ChangeBatch,
    from: number,
  ): Scan<void> {
    const matches = new Map<SubscriberGroup, SharedChange[]>();
    let count = 0;
    for (const change of changes) {
      const groups = this.#index.findAllContaining(change.kv.key);
      count += groups.length;
      if (count > changeCount + limits.etcdWatchMatchesMax)
        return yield* this.#markSubscribersBehind(from, through);
      let shared: SharedChange | undefined;
      for (const group of groups) {
        shared ??= new SharedChange(change);
        if (matches.get(group)?.push(shared) === undefined) matches.set(group, [shared]);
      }
      yield 1 + (groups.length >>> 3);
    }
    let skippedCount = 0;
    for (const [group, matched] of matches) {
      const byOptions: (EventBatch | undefined)[] = [];
      for (const subscriber of group) {
        const { eventOptions, nextRevision } = subscriber;
        byOptions[eventOptions] ??= yield* scanEvents(matched, (it) => it.toEvent(eventOptions));
        let batch = byOptions[eventOptions];
        // Thousands of a lock's waiters may filter out the same puts, or have started after them.
        if (batch.events.length === 0 || nextRevision > through) {
          if (++skippedCount % skipsPerStep === 0) yield 1;
          continue;
        }
        if (nextRevision > from)
          batch = yield* scanEvents(matched, (change) =>
            change.revision < nextRevision ? null : change.toEvent(eventOptions),
          );
        // The watch may have been cancelled during a scan.
        if (!group.has(subscriber)) continue;
        this.#roundBytes += batch.bytes;
        if (batch.events.length > 0) subscriber.deliver(batch, from, through);
        yield responseSteps + (Math.min(matched.length, limits.etcdWatchBatchEvents) >>> 3);
      }
    }
  }

  /** Leaves these revisions to the subscribers, which read the history or find it compacted. */
  *#markSubscribersBehind(from: number, through: number): Scan<void> {
    for (const group of this.#groups) {
      for (const subscriber of group) {
        if (subscriber.nextRevision <= through) subscriber.fallBehind(from);
        yield 1;
      }
    }
  }
}
