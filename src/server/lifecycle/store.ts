import {
  anyIndex,
  assert,
  base32Of,
  ClusterError,
  type Lineage,
  type NodeId,
  sameLineage,
  type Term,
} from '../../base/index.ts';
import type {
  LogStore,
  Random,
  Recovered,
  SnapshotStore,
  StartsStore,
} from '../../io/interfaces/index.ts';
import type { KnownStarts } from '../../protocol/index.ts';
import { startsInMemory } from '../node/index.ts';
import { isLost, memoryLog, openWal, type RejoinNote, type Wal } from '../wal/index.ts';
import { noteAfterLoss } from './lost.ts';
import { freshNodeId } from './removal.ts';
import type { LifeParts } from './types.ts';

/** The storage of one node instance: a data directory, or memory. */
export type Store = {
  readonly nodeId: NodeId;
  /** The cluster that the data directory belongs to, if that has been recorded. */
  readonly lineage: Lineage | null;
  readonly recovered: Recovered;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
  readonly starts: StartsStore;
  /** While a rejoin note exists, the node may attach only to the cluster that it names. */
  readonly note: RejoinNote | null;
  readonly belongsTo: (lineage: Lineage, behaviourVersion: number) => Promise<void>;
  readonly attached: () => Promise<void>;
  /** Writes the rejoin note of a removed node and sets its old data aside. Call `stop` next. */
  readonly retire: (note: RejoinNote) => Promise<void>;
  /**
   * Lets the next instance continue with a directory that is an older copy. Call `stop` next. See
   * `Wal.resumeAfter`.
   */
  readonly resumeAfter: (term: Term, known: KnownStarts) => Promise<void>;
  readonly stop: () => Promise<void>;
};

/** @throws ERR_LOCKED, ERR_DISK_CORRUPT or ERR_DISK_FAILED, naming the directory or file. */
export async function openStore(life: LifeParts): Promise<Store> {
  const { dataFolder } = life.options;
  return dataFolder === null ? memoryStore(life) : folderStore(dataFolder, life);
}

const nonceBytes = 10;
const freshNonce = (random: Random): string => base32Of(random.bytes(nonceBytes));

function memoryStore({
  address,
  options: { founders = new Map() },
  world: { random },
}: LifeParts): Store {
  const { recovered, log, snapshots } = memoryLog();
  const nothing = async () => {};
  return {
    nodeId: [...founders.keys()].find((id) => founders.get(id) === address) ?? freshNodeId(random),
    lineage: null,
    recovered,
    log,
    snapshots,
    starts: startsInMemory(recovered.boot, freshNonce(random)),
    note: null,
    belongsTo: nothing,
    attached: nothing,
    retire: nothing,
    resumeAfter: nothing,
    stop: () => log.stop(),
  };
}

async function folderStore(folder: string, life: LifeParts): Promise<Store> {
  const { world, options, logger } = life;
  const { wal: sizes } = options;
  const disk = await world.disk(folder);
  let wal: Wal | null = null;
  try {
    wal = await openWal({ disk, logger, clock: world.clock, ...(sizes && { options: sizes }) });
    await checkPart(wal, options.isReplica === true);
    return await recoveredOrNew(wal, life);
  } catch (error) {
    await wal?.stop();
    throw error instanceof ClusterError ? inFolder(folder, disk.name, error) : error;
  }
}

/** Adds the data directory to an error from the log, which uses relative file names. */
const inFolder = (folder: string, place: string, cause: ClusterError): ClusterError =>
  cause.message.includes(place)
    ? cause
    : new ClusterError(cause.code, `Data directory "${folder}": ${cause.message}`, { cause });

/** Checks the directory's role. Its first start fixes it as a member's or a replica's. */
async function checkPart(wal: Wal, isReplica: boolean): Promise<void> {
  if (wal.identity === null) return wal.setReplica(isReplica);
  if (isReplica === (await wal.isReplica())) return;
  const why = isReplica
    ? 'it belongs to a member: give the replica its own directory with -data'
    : 'it belongs to a replica: start with -replica, or choose another directory with -data';
  throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot start: ${why}`);
}

function refuseOtherName(kept: string, asked: string): void {
  if (kept === asked) return;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot start as cluster "${asked}": this data directory belongs to cluster "${kept}"; start with -c ${kept}, or with another directory`,
  );
}

/**
 * Rejects a sole voter with a suspect log. No other node could restore the missing entries, and
 * serving without them could lose acknowledged writes.
 */
function refuseAlone(id: NodeId, { suspect, snapshot, entries }: Recovered): void {
  // This marker comes from resuming an older copy. Other nodes reported that loss, so this node is
  // not alone.
  if (suspect === null || suspect.index === anyIndex) return;
  const newest = entries.findLast(({ kind }) => kind === 'membership');
  const { voters, outgoing } =
    newest?.kind === 'membership' ? newest.membership : snapshot.membership;
  if (outgoing !== null || voters.length !== 1 || voters[0] !== id) return;
  const last = entries.at(-1) ?? snapshot;
  throw new ClusterError(
    'ERR_DISK_CORRUPT',
    `Cannot start: this node is the only voter, and it acknowledged entries up to index ${suspect.index} of term ${suspect.term} but its log ends at index ${last.index} of term ${last.term}; restore the data directory from a copy, or discard the missing entries permanently with "doozerd new-epoch DIR" (see "doozerd check DIR" for details)`,
  );
}

/** Recovers the data directory. If its data is permanently lost, starts empty as a new node. */
async function recoveredOrNew(wal: Wal, life: LifeParts): Promise<Store> {
  const { clusterName } = life.options;
  const { random } = life.world;
  try {
    return await recovered(wal, clusterName, random);
  } catch (error) {
    if (!(error instanceof ClusterError) || !isLost(error)) throw error;
    await wal.writeRejoinNote(await noteAfterLoss(life, wal, error));
    return recovered(wal, clusterName, random);
  }
}

async function recovered(wal: Wal, clusterName: string, random: Random): Promise<Store> {
  let note = await wal.readRejoinNote();
  // The lost identity may have used the id in the note. Its boot count is unknown, so that id must
  // not be reused.
  if (note !== null && (await wal.wasUsedByUnknown())) {
    note = { ...note, nodeId: freshNodeId(random) };
  }
  // A crash may have occurred between writing the note and setting the data aside.
  if (note !== null && wal.identity?.nodeId !== note.nodeId) {
    // The note may be only in the page cache. It prevents a bootstrap, so make it durable before
    // the other files are moved.
    await wal.writeRejoinNote(note);
    await wal.setAside();
  }
  refuseOtherName(wal.identity?.clusterName ?? note?.clusterName ?? clusterName, clusterName);
  if (wal.identity === null) {
    const nodeId = note?.nodeId ?? freshNodeId(random);
    await wal.createIdentity({ nodeId, lineage: null, clusterName, behaviourVersion: 0 });
  }
  const identity = wal.identity;
  if (identity === null)
    throw new TypeError('the data directory has no identity after one was created');
  const found = await wal.recover();
  refuseAlone(identity.nodeId, found);
  return {
    nodeId: identity.nodeId,
    lineage: identity.lineage,
    recovered: found,
    log: wal.log,
    snapshots: wal.snapshots,
    starts: await wal.begin(found.boot, freshNonce(random)),
    note,
    belongsTo: async (lineage, behaviourVersion) => {
      const { identity: noted } = wal;
      const known = noted?.lineage ?? null;
      const isSame = known !== null && sameLineage(known, lineage);
      if (isSame && noted?.behaviourVersion === behaviourVersion) return;
      await wal.updateIdentity({ lineage, behaviourVersion });
    },
    attached: () => wal.clearRejoinNote(),
    retire: async (rejoin) => {
      assert(rejoin.nodeId !== identity.nodeId, 'E2: a removed node rejoins under a new id');
      await wal.writeRejoinNote(rejoin);
      await wal.setAside();
    },
    resumeAfter: (term, known) => wal.resumeAfter(term, known),
    stop: () => wal.stop(),
  };
}
