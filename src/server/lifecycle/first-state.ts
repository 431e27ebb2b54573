// The first state of a log that does not start empty. Four operations create one, in the same steps:
// 1. Mark the directory as unfinished, so that no node starts from half of the work. The mark is the
//    `IntentFile`, except for `doozerd restore`, which uses `markRestore`.
// 2. Read the source: a backup, the directory's own log, or an etcd snapshot.
// 3. If the cluster continues, check that its members are gone, and claim its next epoch.
// 4. Build the state with `applyOffline`: see `nextEpoch` and `buildStateFromEtcd`.
// 5. `saveFirstState`.
// 6. Record the lineage, and remove the mark.
//
// They are `restoreDataDirectory`, `startEpoch`, and in a starting node `BackupSearch` and the import
// of an etcd snapshot. Each has its own driver, because a starting node waits and retries where a
// command fails, and may run between steps 4 and 5.
import { assert, encodeBase32, logIndex, noSession, type Term } from '../../base/index.ts';
import type { SnapshotMeta } from '../../core/raft/index.ts';
import {
  type ApplyResult,
  apply,
  type Change,
  type Command,
  noAuthorship,
  type TreeState,
} from '../../core/tree/index.ts';
import type { Random, RecoveredState } from '../../io/interfaces/index.ts';
import { nilOrigin } from '../../protocol/index.ts';
import { LocalSnapshot } from '../values/index.ts';
import type { NodeStore } from './node-store.ts';

const idBytes = 10;

/** Returns a random id for a cluster or an epoch. */
export const generateLineageId = (random: Random): string => encodeBase32(random.bytes(idBytes));

/** Wraps a command that no client or node has proposed. */
export const toOfflineCommand = (command: Command): Change['body'] => ({
  kind: 'command',
  envelope: {
    origin: nilOrigin,
    session: noSession,
    seq: 0,
    ackedBelow: 0,
    ...noAuthorship,
    command,
  },
});

/** Applies `body` as the next entry, without a log and without advancing the cluster's time. */
export const applyOffline = (state: TreeState, term: Term, body: Change['body']): ApplyResult =>
  apply(state, { index: logIndex(state.appliedIndex + 1), term, time: state.clusterTime, body });

/**
 * Saves `state` as the start of the log. It is durable when the promise resolves; an earlier crash
 * leaves the previous contents. @returns the hard state and snapshot that recovery would read.
 */
export async function saveFirstState(
  { log, snapshots, values }: Pick<NodeStore, 'log' | 'snapshots' | 'values'>,
  state: TreeState,
): Promise<Pick<RecoveredState, 'hardState' | 'snapshot'>> {
  const { appliedIndex: index, appliedTerm, clusterTime: time, membership } = state;
  assert(state.lineage !== null, 'E3: the first state of an epoch must belong to a cluster');
  const [voter, ...others] = membership.voters;
  assert(
    voter !== undefined && others.length === 0,
    'E3: an epoch must start with exactly one voter',
  );
  const position = { index, term: appliedTerm };
  const meta: SnapshotMeta = { ...position, time, membership, membershipAt: position };
  const sink = await snapshots.begin(meta);
  try {
    await new LocalSnapshot(values, state).writeAll(sink);
  } catch (error) {
    await sink.abort();
    throw error;
  }
  const hardState = { term: appliedTerm, votedFor: voter };
  // This write commits the new epoch: the log now starts at the snapshot.
  await log.save({
    snapshot: meta,
    hardState,
    truncateFrom: null,
    entries: [],
    lastPosition: position,
  });
  return { hardState, snapshot: meta };
}
