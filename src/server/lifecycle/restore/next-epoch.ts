// Derives the first state of an epoch from the last known state of the previous one. Pure.
import {
  type Lineage,
  limits,
  logIndex,
  type Membership,
  type NodeId,
  noBytes,
  noLease,
  revision,
  soleMembership,
  type Term,
  term,
  utf8,
} from '../../../base/index.ts';
import {
  awaitsSeedsName,
  epochFile,
  nameServiceFile,
  nodeFile,
  type Path,
  rootPath,
} from '../../../core/paths/index.ts';
import {
  type Command,
  fileAt,
  findRaiseObstacle,
  jumpEtcdRevision,
  type KeySpaceState,
  keysInNextEpoch,
  noAuthorship,
  oldestServedVersion,
  type TreeState,
  withoutSessions,
} from '../../../core/tree/index.ts';
import type { ClaimedEpoch, EpochEnds } from '../../backup/index.ts';
import { applyOffline, toOfflineCommand } from '../first-state.ts';

export type NextEpochOptions = Partial<EpochEnds> & {
  /** The highest term in which any member may have voted. */
  readonly term: Term;
  readonly membership: Membership;
  readonly lineage: Lineage;
  /**
   * The highest index and revision known elsewhere, if any. The new epoch starts far beyond both
   * these and those of `before`.
   */
  readonly highestKnown?: { readonly index: number; readonly revision: number };
  /**
   * The unique keys known to have been issued, or `null` if other nodes may have issued further
   * keys or may still do so.
   */
  readonly keySpaces: readonly KeySpaceState[] | null;
  /** True if the epoch accepts no writes until a majority of its seeds are voters. */
  readonly awaitsSeeds?: boolean;
  readonly deletedPaths?: readonly Path[];
};

/** Returns the first state of the epoch that replaces a lost cluster, with one voter. */
export const successorState = (
  restored: TreeState,
  nodeId: NodeId,
  address: string,
  { claim, ...ends }: ClaimedEpoch,
): TreeState =>
  nextEpoch(restored, {
    term: restored.appliedTerm,
    membership: soleMembership(nodeId, address),
    lineage: claim.lineage,
    highestKnown: claim,
    awaitsSeeds: true,
    ...ends,
  });

/**
 * Returns the first state of the next epoch. Old members are dropped as in a normal removal, with
 * their slots, addresses, node files and name service entries. Existing leases get one more full
 * lifetime, and all sessions end. The etcd revision jumps, and its history is dropped.
 */
export function nextEpoch(before: TreeState, next: NextEpochOptions): TreeState {
  const { membership, lineage, highestKnown = { index: 0, revision: 0 } } = next;
  const newTerm = term(Math.max(next.term, before.appliedTerm) + 1);
  const index = logIndex(Math.max(highestKnown.index, before.appliedIndex) + limits.epochJump);
  const command = (state: TreeState, write: Command): TreeState =>
    applyOffline(state, newTerm, toOfflineCommand(write)).state;
  let { state } = applyOffline(withoutSessions(before), newTerm, {
    kind: 'membership',
    membership,
  });
  for (const id of before.membership.addresses.keys()) {
    const path = nameServiceFile(before.name, id);
    if (fileAt(state, path) !== null) state = command(state, { kind: 'delete', path, guard: -1 });
  }
  for (const path of next.deletedPaths ?? [])
    state = command(state, { kind: 'delete', path, guard: -1 });
  const body = utf8(String(index));
  state = command(state, { kind: 'set', path: epochFile, body, guard: -1 });
  for (const id of membership.voters) {
    const path = nodeFile(id, awaitsSeedsName);
    if (next.awaitsSeeds === true)
      state = command(state, { kind: 'set', path, body: noBytes, guard: -1 });
    else if (fileAt(state, path) !== null)
      state = command(state, { kind: 'delete', path, guard: -1 });
  }
  const { etcdRevision = 0, isComplete = true } = next;
  // A cluster that later had the etcd API was past the obstacle.
  if (etcdRevision > 0 || findRaiseObstacle(state) === null)
    state = command(state, { kind: 'raiseVersion', behaviourVersion: oldestServedVersion });
  // The API was enabled after the restored state. Enabling it again later would repeat revisions.
  if (etcdRevision > 0 && state.etcd === null) {
    const action = { kind: 'enable', historyBytesMax: next.etcdHistoryBytesMax ?? 0 } as const;
    state = command(state, { kind: 'etcd', action });
  }
  // Unless it was imported, an epoch's etcd revision is at most its tree revision.
  const highestEtcdRevision = Math.max(etcdRevision, isComplete ? 0 : highestKnown.revision);
  const newRevision = revision(Math.max(highestKnown.revision, state.revision) + limits.epochJump);
  return {
    ...keysInNextEpoch(state, lineage.epoch, next.keySpaces),
    lineage,
    etcd: state.etcd && jumpEtcdRevision(state.etcd, highestEtcdRevision),
    appliedIndex: index,
    revision: newRevision,
    lastEvent: {
      ...{
        kind: 'nop',
        path: rootPath,
        body: noBytes,
        revision: newRevision,
        previous: null,
        lease: noLease,
      },
      ...noAuthorship,
    },
  };
}
