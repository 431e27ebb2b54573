import {
  ClusterError,
  isMember,
  type LogIndex,
  limits,
  nextIndex,
  truncateForMessage,
} from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import { comparePositions, type Position } from '../../../core/raft/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import { unavailableError } from '../refusals.ts';
import type { Cancel } from '../types.ts';
import { UnconfirmedChanges } from './unconfirmed-changes.ts';

type LocalReadGateDeps = Pick<CommonDeps, 'clock' | 'id' | 'options' | 'raft'> & {
  readonly applier: Applier;
};

type Phase =
  /** The node is applying the entries that it knew to be committed when it stopped. */
  | { readonly kind: 'replaying'; readonly through: LogIndex }
  /** The node has never had the cluster's data, or only a part from before it joined. */
  | { readonly kind: 'empty' }
  /** The node may have served the rest of its log before it stopped, but must not apply it now. */
  | { readonly kind: 'unconfirmed'; readonly changes: UnconfirmedChanges }
  | { readonly kind: 'open' };

type Waiter = { readonly path: Path | null; readonly endMs: number; readonly onEnded: () => void };

/**
 * Decides whether a node that has just started may answer from its own state (N7). Once the node has
 * caught up with a leader, the gate stays open.
 */
export class LocalReadGate {
  readonly #deps: LocalReadGateDeps;
  readonly #hasCaughtUp: () => boolean;
  /** The last entry that the node stored before this start, even if it has since lost it. */
  readonly #lastStored: Position;
  readonly #hasLostEntries: boolean;
  readonly #briefWaitsEndMs: number;
  readonly #waiters = new Set<Waiter>();
  #phase: Phase;

  constructor(deps: LocalReadGateDeps, hasCaughtUp: () => boolean) {
    const { commitIndex, lastPosition, suspect } = deps.raft.view();
    this.#deps = deps;
    this.#hasCaughtUp = hasCaughtUp;
    this.#lastStored = suspect ?? lastPosition;
    this.#hasLostEntries = suspect !== null;
    this.#briefWaitsEndMs = deps.clock.now() + limits.localReadWaitMs;
    this.#phase =
      commitIndex === 0 ? { kind: 'empty' } : { kind: 'replaying', through: commitIndex };
  }

  get isOpen(): boolean {
    return this.#phase.kind === 'open';
  }

  /** See `Node.checkLocalRead`. */
  check(path: Path | null): ClusterError | null {
    if (this.#phase.kind === 'open') return null;
    this.#advance();
    return this.#findObstacle(path)?.() ?? null;
  }

  /** See `Node.waitForLocalRead`. */
  wait(path: Path | null, isBrief: boolean, onEnded: () => void): Cancel {
    const waiter = { path, endMs: isBrief ? this.#briefWaitsEndMs : Infinity, onEnded };
    if (this.#deps.clock.now() < waiter.endMs) this.#waiters.add(waiter);
    else onEnded();
    return () => {
      this.#waiters.delete(waiter);
    };
  }

  onTick(nowMs: number): void {
    this.#advance();
    for (const waiter of this.#waiters) {
      if (nowMs < waiter.endMs && this.#findObstacle(waiter.path) !== null) continue;
      this.#waiters.delete(waiter);
      waiter.onEnded();
    }
  }

  /** Returns a function, because creating an error for every waiter and tick would be costly. */
  #findObstacle(path: Path | null): (() => ClusterError) | null {
    const phase = this.#phase;
    switch (phase.kind) {
      case 'open':
        return null;
      case 'replaying':
        return replayingError;
      case 'empty':
        return () => unavailableError('empty');
      case 'unconfirmed':
        if (phase.changes.mayChangePermissions) return () => unconfirmedError('permissions');
        return path !== null && phase.changes.affects(path)
          ? () => unconfirmedError(`"${truncateForMessage(path)}"`)
          : null;
    }
  }

  #advance(): void {
    if (this.#phase.kind === 'open') return;
    const { applied, state } = this.#deps.applier;
    if (this.#phase.kind === 'replaying') {
      if (applied.index < this.#phase.through) return;
      this.#phase = this.#examineReplayedState();
    }
    const hasAllStored =
      this.#phase.kind === 'unconfirmed' && comparePositions(applied, this.#lastStored) >= 0;
    if (hasAllStored || (state.lineage !== null && this.#hasCaughtUp()))
      this.#phase = { kind: 'open' };
  }

  #examineReplayedState(): Phase {
    const { applier, id, options, raft } = this.#deps;
    const { applied, state } = applier;
    // The entry that added a member follows everything that was written before it joined.
    const hasJoined = options.hasCaughtUpBefore ?? isMember(applier.snapshotMeta().membership, id);
    if (state.lineage === null || !hasJoined) return { kind: 'empty' };
    const { index: lastIndex } = raft.lastPosition;
    const count = lastIndex - applied.index;
    // An installed snapshot may have removed the start of the tail from the log.
    const entries =
      count > 0 && raft.firstIndex <= applied.index + 1
        ? raft.sliceEntries(
            nextIndex(applied.index),
            lastIndex,
            limits.unconfirmedEntriesMax,
            Infinity,
          )
        : [];
    const changes = new UnconfirmedChanges(state, entries);
    changes.mayChangePermissions ||= entries.length < count || this.#hasLostEntries;
    return { kind: 'unconfirmed', changes };
  }
}

const replayingError = (): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    'This node has just started and is still applying its log; retry, or use another node',
  );

const unconfirmedError = (subject: string): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    `No quorum: the last writes before this node restarted may have changed ${subject}, and no leader has confirmed them; use another node, or start a majority of the voters`,
  );
