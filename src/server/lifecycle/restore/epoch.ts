// Recovery from permanent loss of quorum: one data directory continues as the sole voter of a new
// epoch of its cluster.
import {
  assert,
  ClusterError,
  encodeBase32,
  isMember,
  type Lineage,
  limits,
  listVoters,
  logIndex,
  type Membership,
  must,
  type NodeId,
  noBytes,
  noLease,
  noSession,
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
import { hasQuorum, type Position, type SnapshotMeta } from '../../../core/raft/index.ts';
import {
  apply,
  type Change,
  type Command,
  etcdVersion,
  type File,
  fileAt,
  jumpEtcdRevision,
  type KeySpaceState,
  keysInNextEpoch,
  listKeySpacesOnHold,
  noAuthorship,
  type TreeState,
  withoutSessions,
} from '../../../core/tree/index.ts';
import type { Disk, Logger, Random, RecoveredState } from '../../../io/interfaces/index.ts';
import { type EpochClaim, nilOrigin } from '../../../protocol/index.ts';
import type { ClaimedEpoch, EpochEnds } from '../../backup/index.ts';
import { LocalSnapshot, setDamageMarker } from '../../values/index.ts';
import {
  applyLog,
  openWal,
  previewRecovery,
  type ReplayedLog,
  rebuiltIndex,
  repairFromLog,
  type Wal,
} from '../../wal/index.ts';
import type { NodeStore } from '../node-store.ts';
import { loadState } from '../recovery.ts';

export type EpochDeps = {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  /** Leaves out the startup repairs, which may discard damaged files. `decide` must then refuse. */
  readonly isPreview?: boolean;
  /** How to finish after an interruption, until which no node starts. Absent for a dry run. */
  readonly remedy?: string;
  /**
   * Returns the latest epoch, index and revision known outside this data directory. By default only
   * local information is used.
   */
  readonly readKnownEpochs?: (from: Lineage, last: Position) => Promise<KnownEpochs>;
};

/** Information about a cluster's epochs from sources other than this data directory. */
export type KnownEpochs = {
  readonly epoch: number;
  readonly index: number;
  readonly revision: number;
  /**
   * Claims the next epoch, so that no other node starts it too.
   *
   * @returns what is known to have been issued before it.
   * @throws ERR_BAD_ARGUMENT if another node claimed it first.
   */
  readonly claimNextEpoch: (claim: EpochClaim) => Promise<EpochEnds>;
};

/** The contents of a data directory and the effect of starting a new epoch from it. */
export type EpochPlan = {
  readonly nodeId: NodeId;
  readonly clusterName: string;
  readonly from: Lineage;
  readonly to: Lineage;
  /** The end of the log. Every entry is kept, including entries that were never acknowledged. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly revisionBefore: number;
  readonly revisionAfter: number;
  /**
   * The position up to which this node may have acknowledged entries that it has lost, or `null` if
   * it lost none.
   */
  readonly lostThrough: { readonly index: number; readonly term: number } | null;
  /** True if the state file or the end of the log was lost, with an unknown number of entries. */
  readonly hasLostFiles: boolean;
  /** The files whose lost values the log reads. One that was written from its lost value is deleted. */
  readonly lostValues: readonly { readonly path: string; readonly isDeleted: boolean }[];
  /** The voters at the end of the log, including this node if it was one. */
  readonly voters: readonly NodeId[];
  /** The other members recorded in the data directory. None of them may still be running. */
  readonly otherMembers: readonly { readonly nodeId: NodeId; readonly address: string }[];
  /** Returns true if these members could elect a leader of the old epoch. */
  readonly isQuorum: (nodeIds: readonly string[]) => boolean;
  /**
   * True if this directory is known to contain every acknowledged write, because the node was part
   * of every majority and lost no entries.
   */
  readonly hasAllAcknowledgedWrites: boolean;
  /**
   * Key spaces that will issue no keys in the new epoch until an operator sets their starting
   * point.
   */
  readonly heldSpaces: readonly string[];
};

const idBytes = 10;

/**
 * Starts a new epoch from the data directory of a stopped node. Opens the directory with the usual
 * startup repairs and passes the plan to `decide`. If `decide` approves, writes a snapshot in which
 * this node is the sole voter.
 *
 * Index and revision jump by `limits.epochJump`, past any value that a lost member may have
 * returned. No lease, session or fencing token is therefore issued twice, and no watch resumes
 * across the gap. A crash leaves either the old epoch or the new one.
 *
 * @throws ERR_LOCKED, ERR_DISK_CORRUPT, ERR_DISK_FAILED; ERR_BAD_ARGUMENT if the directory cannot
 * form a cluster; any error from `decide`.
 */
export async function startEpoch(
  deps: EpochDeps,
  decide: (plan: EpochPlan) => Promise<boolean>,
): Promise<EpochPlan> {
  const wal = await openWal({ ...deps, rebuildsLostFiles: deps.remedy !== undefined });
  const { intent } = wal;
  let withdrawIntent: (() => Promise<void>) | null = null;
  try {
    const identity = await readOwner(wal);
    const { clusterName: storedName, nodeId } = identity;
    if (deps.remedy !== undefined) {
      const interrupted = await intent.read();
      await intent.record({
        isRepeatedByStart: false,
        operation: 'making this node the only voter',
        remedy: deps.remedy,
      });
      withdrawIntent = () => (interrupted === null ? intent.clear() : intent.record(interrupted));
    }
    const {
      state: before,
      lostReads,
      placeholderPaths,
      recovered,
    } = await (deps.isPreview ? previewRecovery(deps.disk, identity) : replayLog(wal));
    const membership = lastMemberships(recovered).at(-1) ?? recovered.snapshot.membership;
    const from = requireLineage(before, membership, nodeId);
    // A rebuilt identity has no name yet.
    const clusterName = storedName || before.name;
    if (storedName === '' && !deps.isPreview)
      await wal.updateIdentity({
        clusterName,
        lineage: from,
        behaviourVersion: before.behaviourVersion,
      });
    const epochId = encodeBase32(deps.random.bytes(idBytes));
    const end = recovered.entries.at(-1) ?? recovered.snapshot;
    const known = await deps.readKnownEpochs?.(from, end);
    const epoch = Math.max(from.epoch, known?.epoch ?? 0) + 1;
    const to = { clusterId: from.clusterId, epoch, epochId };
    const address = must(membership.addresses.get(nodeId), 'every member must have an address');
    const buildState = (ends: Pick<EpochEnds, 'keySpaces'>): TreeState =>
      nextEpoch(before, {
        term: recovered.hardState.term,
        membership: soleMembership(nodeId, address),
        lineage: to,
        deletedPaths: placeholderPaths,
        ...(known && { highestKnown: known }),
        ...ends,
      });
    let after = buildState({ keySpaces: known === undefined ? null : [] });
    const plan: EpochPlan = {
      nodeId,
      clusterName,
      from,
      to,
      lastIndex: end.index,
      lastTerm: end.term,
      revisionBefore: before.revision,
      revisionAfter: after.revision,
      lostThrough: recovered.suspect?.index === rebuiltIndex ? null : recovered.suspect,
      hasLostFiles: recovered.suspect?.index === rebuiltIndex,
      lostValues: [...new Set(lostReads.map(({ path }) => path))].map((path) => ({
        path,
        isDeleted: placeholderPaths.includes(path),
      })),
      voters: listVoters(membership),
      otherMembers: listOtherMembers(recovered, nodeId),
      isQuorum: (ids) =>
        lastMemberships(recovered).some((m) => hasQuorum(m, (id) => ids.includes(id))),
      hasAllAcknowledgedWrites:
        recovered.suspect === null &&
        lastMemberships(recovered).every((m) => isInEveryMajority(m, nodeId)),
      heldSpaces: listKeySpacesOnHold(after),
    };
    if (await decide(plan)) {
      if (known !== undefined) {
        const { index, revision: highest } = known;
        const claim = { clusterName, lineage: to, index: logIndex(index), revision: highest };
        after = buildState(await known.claimNextEpoch({ ...claim, address, isForced: true }));
      }
      const { log, snapshots, values } = wal;
      withdrawIntent = null;
      await saveState(
        {
          log,
          snapshots,
          values,
          saveLineage: (lineage, behaviourVersion) =>
            wal.updateIdentity({ lineage, behaviourVersion }),
        },
        after,
      );
      await intent.clear();
    }
    return { ...plan, heldSpaces: listKeySpacesOnHold(after) };
  } finally {
    await Promise.resolve(withdrawIntent?.()).finally(() => wal.stop());
  }
}

async function readOwner(wal: Wal): Promise<NonNullable<Wal['identity']>> {
  const { identity } = wal;
  if (identity === null)
    throw unusableDirectoryError(
      (await wal.wasUsedWithoutIdentity())
        ? 'its file "node" is missing; "doozerd check" shows how to continue'
        : 'no node has ever used it',
    );
  const note = await wal.readRejoinNote();
  if (note !== null) {
    throw unusableDirectoryError(
      `its node is waiting to rejoin the cluster at ${note.addresses.join(', ')}`,
    );
  }
  return identity;
}

const unusableDirectoryError = (reason: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start a new epoch from this data directory: ${reason}`,
  );

/**
 * Returns the state at the end of the log, including entries that may never have been committed.
 */
async function replayLog(wal: Wal): Promise<ReplayedLog> {
  const recovered = await wal.recover();
  const { snapshots, values } = wal;
  const state = await loadState({ recovered, snapshots, values });
  // The new epoch discards the log, and with it the copies of damaged values.
  const lostCount = await repairFromLog(values, listFiles(state), (file, body) => {
    values.move(file, body);
    return values.waitIfBacklogged();
  });
  await values.flush();
  if (lostCount > 0 && values.files !== null) await setDamageMarker(values.files.disk, true);
  return { ...(await applyLog(values, state, recovered.entries)), recovered };
}

function* listFiles({ files }: TreeState): Generator<File> {
  for (const [, file] of files.entries()) yield file;
}

function requireLineage({ lineage }: TreeState, membership: Membership, nodeId: NodeId): Lineage {
  if (lineage === null) throw unusableDirectoryError('it contains no cluster data');
  if (!isMember(membership, nodeId))
    throw unusableDirectoryError('its node was removed from the cluster');
  return lineage;
}

/**
 * Returns the last two memberships in the log. Both matter because the latest may never have been
 * committed.
 */
function lastMemberships({ snapshot, entries }: RecoveredState): Membership[] {
  const all = entries.flatMap((entry) => (entry.kind === 'membership' ? [entry.membership] : []));
  return [snapshot.membership, ...all].filter((m) => m.voters.length > 0).slice(-2);
}

/**
 * Returns true if every majority of the membership includes `nodeId`. Joint consensus extends this
 * to later changes that this node never saw.
 */
function isInEveryMajority({ voters, outgoing }: Membership, nodeId: NodeId): boolean {
  const isRequiredIn = (set: readonly NodeId[]) => set.includes(nodeId) && set.length <= 2;
  return isRequiredIn(voters) || (outgoing !== null && isRequiredIn(outgoing));
}

function listOtherMembers(recovered: RecoveredState, nodeId: NodeId): EpochPlan['otherMembers'] {
  const addresses = new Map(lastMemberships(recovered).flatMap((m) => [...m.addresses]));
  addresses.delete(nodeId);
  return [...addresses].map(([id, address]) => ({ nodeId: id, address }));
}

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
  const applyBody = (state: TreeState, body: Change['body']): TreeState =>
    apply(state, {
      index: logIndex(state.appliedIndex + 1),
      term: newTerm,
      time: state.clusterTime,
      body,
    }).state;
  const command = (state: TreeState, write: Command): TreeState =>
    applyBody(state, {
      kind: 'command',
      envelope: {
        ...{ origin: nilOrigin, session: noSession, seq: 0, ackedBelow: 0, ...noAuthorship },
        command: write,
      },
    });
  let state = applyBody(withoutSessions(before), { kind: 'membership', membership });
  for (const id of before.membership.addresses.keys()) {
    const path = nameServiceFile(before.name, id);
    if (fileAt(state, path) !== null) state = command(state, { kind: 'delete', path, guard: -1 });
  }
  for (const path of next.deletedPaths ?? [])
    state = command(state, { kind: 'delete', path, guard: -1 });
  const body = utf8(String(index));
  state = command(state, { kind: 'set', path: epochFile, body, guard: -1 });
  for (const id of next.awaitsSeeds === true ? membership.voters : []) {
    const path = nodeFile(id, awaitsSeedsName);
    state = command(state, { kind: 'set', path, body: noBytes, guard: -1 });
  }
  const { etcdRevision = 0, isComplete = true } = next;
  // The API was enabled after the restored state. Enabling it again later would repeat revisions.
  if (etcdRevision > 0 && state.etcd === null) {
    state = command(state, { kind: 'raiseVersion', behaviourVersion: etcdVersion });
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

/** The storage to which the initial state of a log is written. */
export type StateStorage = Pick<NodeStore, 'log' | 'snapshots' | 'values' | 'saveLineage'>;

/**
 * Saves `state` as the start of the log. It is durable when the promise resolves; an earlier crash
 * leaves the previous contents. @returns the hard state and snapshot that recovery would read.
 */
export async function saveState(
  { log, snapshots, values, saveLineage }: StateStorage,
  state: TreeState,
): Promise<Pick<RecoveredState, 'hardState' | 'snapshot'>> {
  const { appliedIndex: index, appliedTerm, clusterTime: time, membership } = state;
  const lineage = must(state.lineage, 'E3: the first state of an epoch must belong to a cluster');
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
  await saveLineage(lineage, state.behaviourVersion);
  return { hardState, snapshot: meta };
}
