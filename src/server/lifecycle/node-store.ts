import {
  assert,
  ClusterError,
  encodeBase32,
  errorMessage,
  formatEpoch,
  getAdvice,
  type Lineage,
  limits,
  type NodeId,
  sameLineage,
  type Term,
  unlimitedBudget,
} from '../../base/index.ts';
import type {
  BootHistoryStore,
  ClockStore,
  HistoryStore,
  LogStore,
  Random,
  RecoveredState,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import type { KnownStarts, RevertRecord } from '../../protocol/index.ts';
import type { ConflictRecord } from '../backup/index.ts';
import { createMemoryStartsStore } from '../node/index.ts';
import { Values } from '../values/index.ts';
import {
  type ContinuedData,
  canRebuild,
  createMemoryLog,
  describeSoleVoterLoss,
  hasDataAside,
  type IntentFile,
  isDamageError,
  isUnrecoverableError,
  listUnmergedCopies,
  openWal,
  type RejoinNote,
  rejectRebuilt,
  type SeedVote,
  type Wal,
} from '../wal/index.ts';
import { createRejoinNote, generateNodeId } from './join/removal.ts';
import { queryCluster } from './query.ts';
import { configuredAddresses, type InstanceDeps, type InstanceOptions } from './types.ts';
import type { UnmergedCopies } from './unmerged-alarm.ts';

/** Whether the cluster has the writes of the data that a node sets aside. */
export type CopyStanding =
  | { readonly kind: 'continued'; readonly data: ContinuedData }
  /** The data may have acknowledged writes that the cluster lacks. */
  | { readonly kind: 'unmerged' }
  | { readonly kind: 'unknown' };

/** The storage of one node instance: a data directory, or memory. */
export type NodeStore = {
  readonly nodeId: NodeId;
  /** The cluster that the data directory belongs to, if that has been recorded. */
  readonly lineage: Lineage | null;
  readonly recovered: RecoveredState;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
  readonly values: Values;
  /** Absent without a data directory. */
  readonly historyStore?: HistoryStore;
  readonly intent?: IntentFile;
  readonly bootHistoryStore: BootHistoryStore;
  readonly clockStore: ClockStore;
  /** Present if the node is empty, and its seeds vote on which of them bootstraps the cluster. */
  readonly seedVote?: SeedVote;
  /**
   * The note that a removed node writes before it rejoins. While it exists, the node may attach
   * only to the cluster that it names.
   */
  readonly rejoinNote: RejoinNote | null;
  readonly saveLineage: (lineage: Lineage, behaviourVersion: number) => Promise<void>;
  /** The conflict that was recorded before this start. It may be of an earlier epoch. */
  readonly conflict: ConflictRecord | null;
  readonly saveConflict: (conflict: ConflictRecord | null) => Promise<void>;
  readonly clearRejoinNote: () => Promise<void>;
  /** Writes the rejoin note of a removed node and sets its old data aside. Call `stop` next. */
  readonly setAsideForRejoin: (note: RejoinNote, standing: CopyStanding) => Promise<void>;
  /**
   * Lets the next instance continue with a reverted data directory. Call `stop` next.
   * See `Wal.resumeAfterRevert`.
   */
  readonly resumeAfterRevert: (
    term: Term,
    known: KnownStarts,
    reverts: RevertRecord,
  ) => Promise<void>;
  /** See `Wal.setLogAside`. Call `stop` next. */
  readonly setLogAside: (note: RejoinNote) => Promise<void>;
  /** The copies in `aside/` that may have writes which the cluster lacks. */
  readonly unmergedCopies?: UnmergedCopies;
  /** True if the directory contains data from before a removal. */
  readonly hasDataAside?: boolean;
  /** See `Wal.finishRepairs`. */
  readonly finishRepairs?: () => Promise<string[]>;
  readonly stop: () => Promise<void>;
};

/** Returns true if the log has never had an entry. */
export const isLogEmpty = ({ snapshot, entries }: RecoveredState): boolean =>
  snapshot.index === 0 && entries.length === 0;

/** @throws ERR_LOCKED, ERR_DISK_CORRUPT or ERR_DISK_FAILED, naming the directory or file. */
export async function openStore(deps: InstanceDeps): Promise<NodeStore> {
  const { dataDirectory } = deps.options;
  return dataDirectory === null ? createMemoryStore(deps) : openDirectoryStore(dataDirectory, deps);
}

const nonceBytes = 10;
const generateNonce = (random: Random): string => encodeBase32(random.bytes(nonceBytes));

/** Returns the id that `founders` assigns to this node, or a random one. */
function newNodeId({ address, env, options: { founders = new Map() } }: InstanceDeps): NodeId {
  return (
    [...founders.keys()].find((id) => founders.get(id) === address) ?? generateNodeId(env.random)
  );
}

function createMemoryStore(deps: InstanceDeps): NodeStore {
  const { random } = deps.env;
  const { recovered, log, snapshots } = createMemoryLog();
  const noop = async () => {};
  const clockStore = {
    originMs: null as number | null,
    async save(originMs: number): Promise<void> {
      clockStore.originMs = originMs;
    },
  };
  return {
    nodeId: deps.rejoinNote?.nodeId ?? newNodeId(deps),
    lineage: null,
    recovered,
    log,
    snapshots,
    values: new Values(),
    bootHistoryStore: createMemoryStartsStore(recovered.bootNumber, generateNonce(random)),
    clockStore,
    rejoinNote: deps.rejoinNote ?? null,
    saveLineage: noop,
    conflict: null,
    saveConflict: noop,
    clearRejoinNote: noop,
    setAsideForRejoin: noop,
    resumeAfterRevert: noop,
    setLogAside: noop,
    stop: () => log.stop(),
  };
}

async function openDirectoryStore(directory: string, deps: InstanceDeps): Promise<NodeStore> {
  const { env, options, logger } = deps;
  const { valueCacheBytes } = options.memory ?? unlimitedBudget;
  const disk = await env.openDisk(directory);
  let wal: Wal | null = null;
  try {
    wal = await openWal({
      disk,
      logger,
      clock: env.clock,
      options: { valueCacheBytes, ...options.wal },
    });
    await wal.intent.permit('start');
    await checkRole(wal, options);
    const store = {
      ...(await recoverOrReset(wal, deps)),
      hasDataAside: await hasDataAside(disk),
      unmergedCopies: { disk, paths: await listUnmergedCopies(disk) },
    };
    await wal.monitorFiles(env.clock, (paths) => updateFileAlarm(deps, paths));
    const { seedCount, seeds = [], seedUrls } = options;
    // A majority that restored the backup would replace a silent seed that may have later writes.
    const votes = seedCount !== undefined || (seedUrls !== undefined && !env.backup);
    if (!votes || store.lineage !== null || !isLogEmpty(store.recovered)) return store;
    // The votes of the two rules differ in form, so neither may read the other's.
    const electorate = seedCount === undefined ? seeds : ['counted', ...seeds];
    return { ...store, seedVote: await wal.openSeedVote(electorate) };
  } catch (error) {
    await wal?.stop();
    if (!(error instanceof ClusterError)) throw error;
    const named = withDirectoryName(directory, disk.name, error);
    if (!isDamageError(error) && !isDamageError(error.cause)) throw named;
    const remedy = getAdvice(options.program).recoverLastCopy(
      directory,
      await canRebuild(disk).catch(() => false),
    );
    throw new ClusterError(error.code, `${named.message}. ${remedy}`, { cause: error });
  }
}

function updateFileAlarm({ env: { host } }: InstanceDeps, paths: readonly string[] | null): void {
  const name = 'files-damaged';
  if (paths === null) return host?.alarms.withdraw(name);
  if (paths.length === 0) return host?.alarms.clear(name);
  host?.alarms.raise({
    name,
    cause: `files in the data directory were removed or damaged, and the node could not replace them yet: ${paths.join(', ')}`,
    next: 'do not restart this node, whose memory has their data. It needs free disk space and a cluster with a leader to replace them',
  });
}

/** Adds the data directory to an error from the log, which uses relative file names. */
const withDirectoryName = (
  directory: string,
  diskName: string,
  cause: ClusterError,
): ClusterError =>
  cause.message.includes(diskName)
    ? cause
    : new ClusterError(cause.code, `Data directory "${directory}": ${cause.message}`, { cause });

/** Checks that the directory is used in the same role, member or replica, as on its first start. */
async function checkRole(wal: Wal, { isReplica = false, program }: InstanceOptions): Promise<void> {
  if (wal.identity === null) return wal.setReplica(isReplica);
  if (isReplica === (await wal.isReplica())) return;
  const reason = isReplica
    ? 'it has no file "replica", so it belongs to a member: give the replica its own directory with --data-dir'
    : `it belongs to a replica: start with ${getAdvice(program).option('replica')}, or choose another directory with --data-dir`;
  throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot start: ${reason}`);
}

function checkClusterName(stored: string, requested: string): void {
  if (stored === requested) return;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot start as cluster "${requested}": this data directory belongs to cluster "${stored}"; start with --cluster ${stored}, or with another directory`,
  );
}

/** Recovers the data directory. If its data is permanently lost, starts empty as a new node. */
async function recoverOrReset(wal: Wal, deps: InstanceDeps): Promise<NodeStore> {
  try {
    return await recovered(wal, deps);
  } catch (error) {
    if (!(error instanceof ClusterError) || !isUnrecoverableError(error)) throw error;
    await wal.writeRejoinNote(await prepareRejoinAfterLoss(deps, wal, error));
    return recovered(wal, deps);
  }
}

async function recovered(wal: Wal, deps: InstanceDeps): Promise<NodeStore> {
  const { clusterName } = deps.options;
  const { random } = deps.env;
  let note = await wal.readRejoinNote();
  // The directory's identity file was lost, and that node may have run under the id in the rejoin
  // note. Its boot count is unknown, so the id must not be reused.
  if (note !== null && (await wal.wasUsedWithoutIdentity())) {
    note = { ...note, nodeId: generateNodeId(random) };
  }
  // A crash may have occurred between writing the note and setting the data aside.
  if (note !== null && wal.identity?.nodeId !== note.nodeId) {
    // The rejoin note may be only in the page cache. It prevents a bootstrap, so make it durable
    // before the other files are moved.
    await wal.writeRejoinNote(note);
    await wal.moveDataAside(note.continued);
  }
  const storedName = wal.identity?.clusterName ?? note?.clusterName ?? clusterName;
  if (note !== null || wal.identity?.lineage !== null) checkClusterName(storedName, clusterName);
  if (wal.identity === null) {
    const nodeId = note?.nodeId ?? newNodeId(deps);
    await wal.initialiseDirectory({ nodeId, lineage: null, clusterName, behaviourVersion: 0 });
  }
  const identity = wal.identity;
  if (identity === null)
    throw new TypeError('the data directory has no identity after one was created');
  const { onLoadProgress } = deps.env;
  onLoadProgress?.({ nodeId: identity.nodeId, step: 'reading the log' });
  const found = await wal
    .recover((examined) => {
      rejectRebuilt(examined);
      const loss = describeSoleVoterLoss(identity.nodeId, examined);
      if (loss === null) return;
      const { damage } = examined.scannedLog;
      const place =
        damage === null ? '' : ` ("${damage.file}" at byte ${damage.offset}: ${damage.found})`;
      throw new ClusterError(
        'ERR_DISK_CORRUPT',
        `Cannot start: ${loss}${place}; ${getAdvice(deps.options.program).recoverSoleVoter}`,
      );
    }, deps.options.catchUpLogBytes ?? limits.catchUpLogBytes)
    .finally(() => onLoadProgress?.(null));
  if (storedName !== clusterName) {
    // A directory that has never joined a cluster only has the name of a failed attempt.
    if (!isLogEmpty(found) || found.hardState.term > 0) checkClusterName(storedName, clusterName);
    await wal.updateIdentity({ clusterName });
  }
  // The operation was complete but for this step.
  if (!isLogEmpty(found)) await wal.intent.clear();
  return {
    nodeId: identity.nodeId,
    lineage: identity.lineage,
    recovered: found,
    log: wal.log,
    snapshots: wal.snapshots,
    values: wal.values,
    historyStore: wal.history,
    finishRepairs: () => wal.finishRepairs(),
    bootHistoryStore: await wal.recordBoot(found.bootNumber, generateNonce(random)),
    clockStore: await wal.openClock(),
    rejoinNote: note,
    intent: wal.intent,
    saveLineage: async (lineage, behaviourVersion) => {
      const { identity: stored } = wal;
      const known = stored?.lineage ?? null;
      const isSame = known !== null && sameLineage(known, lineage);
      if (isSame && stored?.behaviourVersion === behaviourVersion) return;
      await wal.updateIdentity({ lineage, behaviourVersion });
      await wal.intent.clear();
    },
    conflict: await wal.readConflict(),
    saveConflict: (conflict) => wal.saveConflict(conflict),
    clearRejoinNote: () => wal.clearRejoinNote(),
    setAsideForRejoin: async (rejoin, standing) => {
      assert(rejoin.nodeId !== identity.nodeId, 'E2: a removed node must rejoin under a new id');
      if (standing.kind === 'unmerged') await wal.markUnmerged();
      const continued = standing.kind === 'continued' ? standing.data : undefined;
      await wal.writeRejoinNote({ ...rejoin, continued });
      await wal.moveDataAside(continued);
    },
    resumeAfterRevert: (...plan) => wal.resumeAfterRevert(...plan),
    setLogAside: (rejoin) => wal.setLogAside(rejoin),
    stop: () => wal.stop(),
  };
}

const queryDeadlineMs = 10_000;
const attemptTimeoutMs = 3000;
const retryDelayMs = 500;

/**
 * Creates the note that tells this node where to rejoin, but only after a majority without this
 * node has responded and identified its cluster. Until then the data directory may be the only
 * remaining copy and is left untouched.
 * @throws `cause`, extended with the command to run, if no member is known or none responded.
 */
async function prepareRejoinAfterLoss(
  deps: InstanceDeps,
  wal: Wal,
  cause: ClusterError,
): Promise<RejoinNote> {
  const { identity } = wal;
  if (identity === null) throw cause;
  const { env, options, logger } = deps;
  const { clock } = env;
  const { nodeId: was } = identity;
  const addresses = [
    ...new Set([...configuredAddresses(options), ...(await wal.readMemberAddresses())]),
  ];
  if (addresses.length === 0) throw cannotRejoinError(options, cause, 'no other member is known');
  const endMs = clock.now() + queryDeadlineMs;
  const target = { addresses, openTimeoutMs: attemptTimeoutMs };
  for (;;) {
    try {
      const { lineage, membership } = await queryCluster(deps, was, target, async (client) => {
        // A linearizable read proves that a majority is working without this node.
        await client.revision();
        return client.admin.members();
      });
      if (lineage === null || !isSameOrLaterEpoch(lineage, identity.lineage)) {
        const found =
          lineage === null ? 'unknown' : `${lineage.clusterId}, epoch ${formatEpoch(lineage)}`;
        throw cannotRejoinError(
          options,
          cause,
          `${addresses.join(', ')} belongs to another cluster, ${found}`,
        );
      }
      const others = [...membership.addresses].flatMap(([id, at]) => (id === was ? [] : at));
      const note = createRejoinNote(deps, lineage, others);
      logger.error(
        { error: cause.message, was, becomes: note.nodeId, kept: 'aside' },
        'this node lost acknowledged or stored data; rejoining under a new id',
      );
      return note;
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT') throw error;
      const lastError = errorMessage(error);
      if (clock.now() + retryDelayMs >= endMs) {
        const reason = `no majority responded at ${addresses.join(', ')}: ${lastError}`;
        throw cannotRejoinError(options, cause, reason);
      }
    }
    await new Promise<void>((resolve) => clock.after(retryDelayMs, resolve));
  }
}

/**
 * Accepts the same or a later epoch of this cluster. Nodes of a superseded epoch may still be
 * running, but lack all later writes.
 */
const isSameOrLaterEpoch = (found: Lineage, own: Lineage | null): boolean =>
  own === null || (found.clusterId === own.clusterId && found.epoch >= own.epoch);

const cannotRejoinError = (
  options: InstanceOptions,
  cause: ClusterError,
  reason: string,
): ClusterError =>
  new ClusterError(
    'ERR_DISK_CORRUPT',
    `${cause.message}. ${getAdvice(options.program).recoverDamagedNode(reason, options.clusterName, `${options.dataDirectory}`)}`,
    { cause },
  );
