// The quorum is lost for good: one folder goes on as the sole voter of a new epoch of its cluster.
import {
  assert,
  base32Of,
  ClusterError,
  isMember,
  type Lineage,
  limits,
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
  votersOf,
} from '../base/index.ts';
import { changeOf } from '../node/index.ts';
import { epochFile, nameServiceFile, rootPath } from '../paths/index.ts';
import type { Disk, Logger, Random, Recovered } from '../ports/index.ts';
import { type EpochClaim, nilOrigin } from '../protocol/index.ts';
import type { Position, SnapshotMeta } from '../raft/index.ts';
import {
  apply,
  byNobody,
  type Change,
  type Command,
  encodeSnapshot,
  fileAt,
  heldSpaces,
  type KeysKnown,
  keysInNextEpoch,
  type TreeState,
  withoutSessions,
} from '../tree/index.ts';
import { openWal, type Wal } from '../wal/index.ts';
import { loadState } from './recovery.ts';
import type { Store } from './store.ts';

export type EpochParts = {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  /** The last epoch that others know of, and what they know all came to. Default: what this folder knows. */
  readonly known?: (from: Lineage, last: Position) => Promise<KnownEpochs>;
};

/** What others know of a cluster's epochs. */
export type KnownEpochs = {
  readonly epoch: number;
  readonly index: number;
  readonly revision: number;
  /**
   * Takes the next one, so that nobody else begins it too.
   *
   * @returns what is known of the keys that were given before it; `null`: not enough.
   * @throws ERR_BAD_ARGUMENT when somebody else was quicker.
   */
  readonly claim: (claim: EpochClaim) => Promise<readonly KeysKnown[] | null>;
};

/** What a folder holds, and what would become of it. */
export type EpochPlan = {
  readonly nodeId: NodeId;
  readonly clusterName: string;
  readonly from: Lineage;
  readonly to: Lineage;
  /** The end of the log; all of it is kept, whether it was ever acknowledged or not. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly revision: number;
  readonly revisionAfter: number;
  /** Up to where this node itself promised more than it can show; `null`: it can show all it promised. */
  readonly suspect: { readonly index: number; readonly term: number } | null;
  /** Who voted when the log ended, this node included if it did. */
  readonly voters: readonly NodeId[];
  /** The members that the folder knows besides this node; none of them may be there any more. */
  readonly others: readonly { readonly nodeId: NodeId; readonly address: string }[];
  /**
   * No majority was without this node, and it can show all it promised: everything that was ever acknowledged
   * is here. `false`: nobody knows.
   */
  readonly holdsAll: boolean;
  /** Key spaces that give nothing then until somebody says where they begin. */
  readonly heldSpaces: readonly string[];
};

const idBytes = 10;

/**
 * Opens a folder that no node runs on, with the repairs that a start makes, lets `decide` look at the plan, and if it
 * says so makes it durable: a snapshot of a new epoch whose sole voter this node is. Index and revision jump by
 * `limits.epochJump`, past all that a lost member may have told anybody, so that no lease, session or fencing
 * token of before is given out twice, and no watch goes on across what is missing.
 *
 * A crash on the way leaves the old epoch or the new one.
 *
 * @throws ERR_LOCKED, ERR_DISK_CORRUPT, ERR_DISK_FAILED; ERR_BAD_ARGUMENT for a folder of which no cluster can be
 *   made; what `decide` throws.
 */
export async function beginEpoch(
  parts: EpochParts,
  decide: (plan: EpochPlan) => Promise<boolean>,
): Promise<EpochPlan> {
  const wal = await openWal(parts);
  try {
    const { clusterName, nodeId } = await ownerOf(wal);
    const recovered = await wal.recover();
    const before = await stateOf(wal, recovered);
    const membership = newestIn(recovered).at(-1) ?? recovered.snapshot.membership;
    const from = lineageOf(before, membership, nodeId);
    const epochId = base32Of(parts.random.bytes(idBytes));
    const end = recovered.entries.at(-1) ?? recovered.snapshot;
    const known = await parts.known?.(from, end);
    const epoch = Math.max(from.epoch, known?.epoch ?? 0) + 1;
    const to = { clusterId: from.clusterId, epoch, epochId };
    const address = must(membership.addresses.get(nodeId), 'a member has an address');
    const afterAll = (keys: readonly KeysKnown[] | null): TreeState =>
      nextEpoch(before, {
        term: recovered.hardState.term,
        membership: soleMembership(nodeId, address),
        lineage: to,
        ...(known && { after: known }),
        keys,
      });
    let after = afterAll(known === undefined ? null : []);
    const plan: EpochPlan = {
      nodeId,
      clusterName,
      from,
      to,
      lastIndex: end.index,
      lastTerm: end.term,
      revision: before.revision,
      revisionAfter: after.revision,
      suspect: recovered.suspect,
      voters: votersOf(membership),
      others: othersOf(recovered, nodeId),
      holdsAll: recovered.suspect === null && newestIn(recovered).every((m) => needs(m, nodeId)),
      heldSpaces: heldSpaces(after),
    };
    if (await decide(plan)) {
      if (known !== undefined) {
        const { index, revision: highest } = known;
        const claim = { clusterName, lineage: to, index: logIndex(index), revision: highest };
        after = afterAll(await known.claim({ ...claim, address, isForced: true }));
      }
      const { log, snapshots } = wal;
      await saveState(
        {
          log,
          snapshots,
          belongsTo: (lineage, behaviourVersion) =>
            wal.updateIdentity({ lineage, behaviourVersion }),
        },
        after,
      );
    }
    return { ...plan, heldSpaces: heldSpaces(after) };
  } finally {
    await wal.stop();
  }
}

async function ownerOf(wal: Wal): Promise<{ clusterName: string; nodeId: NodeId }> {
  const { identity } = wal;
  if (identity === null) throw useless('no node ever lived in it');
  const note = await wal.readRejoinNote();
  if (note !== null) {
    throw useless(`its node is to come back to the cluster at ${note.addresses.join(', ')}`);
  }
  return identity;
}

const useless = (why: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot begin a new epoch with this folder: ${why}`);

/** The state at the end of the log: entries nobody may ever have committed are taken in as well. */
async function stateOf(wal: Wal, recovered: Recovered): Promise<TreeState> {
  let state = await loadState({ recovered, snapshots: wal.snapshots });
  for (const entry of recovered.entries) state = apply(state, changeOf(entry)).state;
  return state;
}

function lineageOf({ lineage }: TreeState, membership: Membership, nodeId: NodeId): Lineage {
  if (lineage === null) throw useless('it holds no data of a cluster');
  if (!isMember(membership, nodeId)) throw useless('its node was removed from the cluster');
  return lineage;
}

/** The last two memberships known here: of the newest nobody knows whether it was ever committed. */
function newestIn({ snapshot, entries }: Recovered): Membership[] {
  const all = entries.flatMap((entry) => (entry.kind === 'membership' ? [entry.membership] : []));
  return [snapshot.membership, ...all].filter((m) => m.voters.length > 0).slice(-2);
}

/** Every majority under `m` has `nodeId` in it. With joint changes that holds for what followed unseen, too. */
function needs({ voters, outgoing }: Membership, nodeId: NodeId): boolean {
  const inAll = (set: readonly NodeId[]) => set.includes(nodeId) && set.length <= 2;
  return inAll(voters) || (outgoing !== null && inAll(outgoing));
}

function othersOf(recovered: Recovered, nodeId: NodeId): EpochPlan['others'] {
  const addresses = new Map(newestIn(recovered).flatMap((m) => [...m.addresses]));
  addresses.delete(nodeId);
  return [...addresses].map(([id, address]) => ({ nodeId: id, address }));
}

/** What is new in an epoch. */
export type NextEpoch = {
  /** The highest that anybody may have voted in. */
  readonly term: Term;
  readonly membership: Membership;
  readonly lineage: Lineage;
  /** Both are passed by far, and so is what `before` holds. Absent: nobody knows more than that. */
  readonly after?: { readonly index: number; readonly revision: number };
  /** What is known of the keys that were given before; `null`: others may have given the next ones, or will. */
  readonly keys: readonly KeysKnown[] | null;
};

/**
 * The old members leave as a removal makes them leave: slots, addresses and their own files go, and the names by which they
 * were found. Old leases last once more, and no old session goes on.
 */
export function nextEpoch(before: TreeState, next: NextEpoch): TreeState {
  const { membership, lineage, after = { index: 0, revision: 0 } } = next;
  const ofTerm = term(Math.max(next.term, before.appliedTerm) + 1);
  const index = logIndex(Math.max(after.index, before.appliedIndex) + limits.epochJump);
  const take = (state: TreeState, body: Change['body']): TreeState =>
    apply(state, {
      index: logIndex(state.appliedIndex + 1),
      term: ofTerm,
      time: state.clusterTime,
      body,
    }).state;
  const command = (state: TreeState, write: Command): TreeState =>
    take(state, {
      kind: 'command',
      envelope: {
        ...{ origin: nilOrigin, session: noSession, seq: 0, ackedBelow: 0, ...byNobody },
        command: write,
      },
    });
  let state = take(withoutSessions(before), { kind: 'membership', membership });
  for (const id of before.membership.addresses.keys()) {
    const path = nameServiceFile(before.name, id);
    if (fileAt(state, path) !== null) state = command(state, { kind: 'delete', path, guard: -1 });
  }
  const body = utf8(String(index));
  state = command(state, { kind: 'set', path: epochFile, body, guard: -1 });
  const at = revision(Math.max(after.revision, state.revision) + limits.epochJump);
  return {
    ...keysInNextEpoch(state, lineage.epoch, next.keys),
    lineage,
    appliedIndex: index,
    revision: at,
    lastEvent: {
      ...{
        kind: 'nop',
        path: rootPath,
        body: noBytes,
        revision: at,
        previous: null,
        lease: noLease,
      },
      ...byNobody,
    },
  };
}

/** Where a state is written down, for a log that begins with it. */
export type Target = Pick<Store, 'log' | 'snapshots' | 'belongsTo'>;

/** Durable when the promise resolves; a crash before leaves what was there. @returns what a recovery would find. */
export async function saveState(
  { log, snapshots, belongsTo }: Target,
  state: TreeState,
): Promise<Pick<Recovered, 'hardState' | 'snapshot'>> {
  const { appliedIndex: index, appliedTerm, clusterTime: time, membership } = state;
  const lineage = must(state.lineage, 'E3: the first state of an epoch belongs to a cluster');
  const [voter, ...others] = membership.voters;
  assert(voter !== undefined && others.length === 0, 'E3: an epoch starts with exactly one voter');
  const position = { index, term: appliedTerm };
  const meta: SnapshotMeta = { ...position, time, membership, membershipAt: position };
  const sink = await snapshots.begin(meta);
  try {
    for (const chunk of encodeSnapshot(state)) await sink.write(chunk);
    await sink.finish();
  } catch (error) {
    await sink.abort();
    throw error;
  }
  const hardState = { term: appliedTerm, votedFor: voter };
  // From here on it is the new epoch: the log begins with the snapshot.
  await log.save({
    snapshot: meta,
    hardState,
    truncateFrom: null,
    entries: [],
    through: position,
  });
  await belongsTo(lineage, state.behaviourVersion);
  return { hardState, snapshot: meta };
}
