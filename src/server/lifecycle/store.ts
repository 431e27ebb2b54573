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

/** Where one node's life is kept: a data folder, or nowhere. */
export type Store = {
  readonly nodeId: NodeId;
  /** Which cluster the folder belongs to, as far as is known durably. */
  readonly lineage: Lineage | null;
  readonly recovered: Recovered;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
  readonly starts: StartsStore;
  /** While there is a note, this node may only attach to the cluster it names. */
  readonly note: RejoinNote | null;
  readonly belongsTo: (lineage: Lineage, behaviourVersion: number) => Promise<void>;
  readonly attached: () => Promise<void>;
  /** The node was removed: notes where it belongs and keeps the old data aside. Then `stop`. */
  readonly retire: (note: RejoinNote) => Promise<void>;
  /** The folder is an older copy, and the next life goes on with it. Then `stop`. See `Wal.resumeAfter`. */
  readonly resumeAfter: (term: Term, known: KnownStarts) => Promise<void>;
  readonly stop: () => Promise<void>;
};

/** @throws ERR_LOCKED, ERR_DISK_CORRUPT, ERR_DISK_FAILED, naming the folder or file. */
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

/** The log knows its files by their names in the folder; a person needs the folder too. */
const inFolder = (folder: string, place: string, cause: ClusterError): ClusterError =>
  cause.message.includes(place)
    ? cause
    : new ClusterError(cause.code, `Data folder "${folder}": ${cause.message}`, { cause });

/** A folder is a member's or a replica's, from its first start on. */
async function checkPart(wal: Wal, isReplica: boolean): Promise<void> {
  if (wal.identity === null) return wal.setReplica(isReplica);
  if (isReplica === (await wal.isReplica())) return;
  const why = isReplica
    ? 'it is that of a member: a replica needs one of its own, which -data names'
    : 'it is that of a replica: start with -replica, or with another folder, which -data names';
  throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot start: ${why}`);
}

function refuseOtherName(kept: string, asked: string): void {
  if (kept === asked) return;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot start as cluster "${asked}": this folder belongs to cluster "${kept}"; start with -c ${kept}, or with another folder`,
  );
}

/** Nobody could clear the doubt, and a node that served all the same might deny what it acknowledged. */
function refuseAlone(id: NodeId, { suspect, snapshot, entries }: Recovered): void {
  // What it forgot as an older copy the others told it, and there are others.
  if (suspect === null || suspect.index === anyIndex) return;
  const newest = entries.findLast(({ kind }) => kind === 'membership');
  const { voters, outgoing } =
    newest?.kind === 'membership' ? newest.membership : snapshot.membership;
  if (outgoing !== null || voters.length !== 1 || voters[0] !== id) return;
  const last = entries.at(-1) ?? snapshot;
  throw new ClusterError(
    'ERR_DISK_CORRUPT',
    `Cannot start: this node alone votes, and of what it acknowledged up to index ${suspect.index} of term ${suspect.term} it can show no more than index ${last.index} of term ${last.term}; put the folder back from a copy, or give up the rest for good with "doozerd new-epoch DIR" ("doozerd check DIR" tells more)`,
  );
}

/** What recovery finds; or, if that is lost for good, what a new node begins with. */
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
  // The node whose identity is lost may have had the id of the note: that one counts its starts no further.
  if (note !== null && (await wal.wasUsedByUnknown())) {
    note = { ...note, nodeId: freshNodeId(random) };
  }
  // A crash may have come between the note and the setting aside.
  if (note !== null && wal.identity?.nodeId !== note.nodeId) {
    // It may be known to the system alone, and rules out founding a cluster: durable before the rest goes.
    await wal.writeRejoinNote(note);
    await wal.setAside();
  }
  refuseOtherName(wal.identity?.clusterName ?? note?.clusterName ?? clusterName, clusterName);
  if (wal.identity === null) {
    const nodeId = note?.nodeId ?? freshNodeId(random);
    await wal.createIdentity({ nodeId, lineage: null, clusterName, behaviourVersion: 0 });
  }
  const identity = wal.identity;
  if (identity === null) throw new TypeError('a folder has an identity once it was given one');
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
