import {
  assert,
  type LogIndex,
  logIndex,
  type Membership,
  must,
  nextIndex,
  type Revision,
  Ring,
} from '../../base/index.ts';
import type { Entry, Position, SnapshotMeta } from '../../core/raft/index.ts';
import { apply, type Change, type TreeState, type View } from '../../core/tree/index.ts';
import { History, Hub, type PinStep } from '../../core/watch/index.ts';
import { changeOf } from '../../protocol/index.ts';
import type { Common } from './common.ts';
import { digestEveryEntries } from './digest-points.ts';
import type { Digests } from './digests.ts';
import type { KeyGuard } from './key-guard.ts';
import type { Leases } from './leases.ts';
import type { Writes } from './writes.ts';

export type ApplierParts = Common & {
  readonly writes: Writes;
  readonly leases: Leases;
  readonly digests: Digests;
  readonly keyGuard: KeyGuard;
};

/** Holds the tree, its history and who waits for it; takes committed entries in, in order. */
export class Applier {
  readonly #parts: ApplierParts;
  readonly #history: History;
  /** Who waits for events. */
  readonly hub: Hub;
  #state: TreeState;
  #membership: Membership;
  #membershipAt: Position;
  #applied: Position;
  /** Committed and not applied yet, by index. After a start that may be the whole log. */
  #queue: Ring<Entry>;
  #isFrozen = false;
  #workRevision: Revision;

  constructor(parts: ApplierParts, state: TreeState, meta: SnapshotMeta) {
    this.#parts = parts;
    this.#state = state;
    this.#workRevision = state.revision;
    this.#history = new History({
      revisionsMax: parts.options.historyRevisions,
      viewSweeps: parts.options.historySeconds,
      bytesMax: parts.memory.historyBytes,
      eventSweeps: parts.options.eventSeconds,
      eventBytesMax: parts.memory.historyEventBytes,
    });
    this.#history.start(state);
    this.hub = new Hub(this.#history, (task) => parts.clock.soon(task));
    this.#membership = meta.membership;
    this.#membershipAt = meta.membershipAt;
    this.#applied = { index: meta.index, term: meta.term };
    this.#queue = new Ring(nextIndex(meta.index));
  }

  get state(): TreeState {
    return this.#state;
  }

  get applied(): Position {
    return this.#applied;
  }

  /** What `run` would apply. What waits while the state stands still is the log's, and no copy. */
  get pendingCount(): number {
    return this.#isFrozen ? 0 : this.#queue.end - this.#queue.first;
  }

  /** The last committed entry that was handed over, applied or not. */
  get takenIndex(): LogIndex {
    return logIndex(this.#queue.end - 1);
  }

  /**
   * The newest revision that is more than a node's word of how far it is. What a start or a snapshot brought counts as
   * such.
   */
  get workRevision(): Revision {
    return this.#workRevision;
  }

  get oldest(): Revision {
    return this.#history.oldest;
  }

  /** What a snapshot of the present state stands for. */
  meta(): SnapshotMeta {
    return {
      ...this.#applied,
      time: this.#state.clusterTime,
      membership: this.#membership,
      membershipAt: this.#membershipAt,
    };
  }

  push(committed: readonly Entry[]): void {
    for (const entry of committed) this.#queue.push(entry);
  }

  /** Applies what waits until `isLate()` says to let others run; at least one entry. True when all is done. */
  run(isLate: () => boolean): boolean {
    assert(!this.#isFrozen, 'C2: a diverged state is not built upon');
    let count = 0;
    while (this.pendingCount > 0) {
      this.#apply(must(this.#queue.shift(), 'the queue holds what its count says'));
      if ((++count & 63) === 0) this.#forgetOutrun();
      // After every entry, since a single one can take milliseconds.
      if (!isLate()) continue;
      this.#forgetOutrun();
      break;
    }
    return this.pendingCount === 0;
  }

  /** The state becomes that of a snapshot. What it jumped over is told as compacted, never skipped. */
  install(state: TreeState, meta: SnapshotMeta): void {
    assert(meta.index > this.#applied.index, 'a snapshot only goes forward');
    this.#queue = new Ring(nextIndex(meta.index));
    this.#begin(state, meta);
  }

  /** The state is wrong, and stands still until another one takes its place. */
  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  freeze(): void {
    this.#isFrozen = true;
  }

  /**
   * Another node's state takes the place of this one, which is wrong, and what the log holds after it
   * is applied to it. The log knows nothing of this: `meta` lies within what it handed over.
   */
  replace(state: TreeState, meta: SnapshotMeta): void {
    assert(this.#isFrozen, 'C2: only a diverged state is replaced');
    assert(meta.index >= this.#applied.index, 'C2: what was applied stays applied');
    assert(meta.index <= this.takenIndex, 'C2: the log goes on where the state ends');
    while (this.#queue.first <= meta.index) this.#queue.shift();
    this.#begin(state, meta);
  }

  #begin(state: TreeState, meta: SnapshotMeta): void {
    assert(state.appliedIndex === meta.index, 'a snapshot is the state at its index');
    this.#isFrozen = false;
    this.#state = state;
    this.#workRevision = state.revision;
    this.#applied = { index: meta.index, term: meta.term };
    this.#history.start(state);
    this.#setMembership(meta.membership, meta.membershipAt);
    this.#parts.keyGuard.load(state, meta.index);
    this.hub.restart();
  }

  viewAt(revision: Revision): View | 'compacted' | 'future' {
    return this.#history.viewAt(revision);
  }

  pin(revision: Revision, step: PinStep): void {
    this.#history.pin(revision, step);
  }

  /** Once a second: what is older than the history may be goes. */
  sweep(): void {
    this.#history.sweep();
  }

  #forgetOutrun(): void {
    const { core, options } = this.#parts;
    // What is committed will be applied, however long that takes.
    if (core.commitIndex - this.#applied.index > options.historyRevisions) this.#history.outrun();
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.#applied.index + 1, 'R1: entries are applied one by one, in order');
    const change = changeOf(entry);
    const { state, reply, events } = apply(this.#state, change);
    if (state.revision > this.#state.revision && !isPulse(change)) {
      this.#workRevision = state.revision;
    }
    this.#state = state;
    const newTerm = entry.term > this.#applied.term;
    this.#applied = { index: entry.index, term: entry.term };
    this.#history.push(state, events);
    if (events.length > 0) this.hub.publish(events);
    if (entry.index % digestEveryEntries === 0) this.#parts.digests.passed(state);
    if (newTerm) this.#parts.owner.termApplied(entry.term);
    if (change.body.kind === 'membership')
      this.#setMembership(change.body.membership, this.#applied);
    if (change.body.kind === 'command' && reply !== null) {
      if (reply.kind === 'granted') this.#parts.leases.granted(reply.lease);
      const { command, origin } = change.body.envelope;
      if (command.kind === 'revoke') this.#parts.leases.revoked(command.lease);
      if (command.kind === 'takeKeys' && reply.kind === 'keys' && reply.form === 'short') {
        this.#parts.keyGuard.changed(command.space, state, entry.index);
      }
      if (origin.node === this.#parts.id && origin.boot === this.#parts.boot) {
        this.#parts.writes.applied(origin.n, reply);
      }
    }
  }

  #setMembership(membership: Membership, at: Position): void {
    this.#membership = membership;
    this.#membershipAt = at;
    this.#parts.owner.membershipApplied(membership, at);
  }
}

/** A node says how far it is, and nothing else. */
const isPulse = ({ body }: Change): boolean =>
  body.kind === 'command' &&
  body.envelope.command.kind === 'publish' &&
  body.envelope.command.files.every(({ name }) => name === 'applied');
