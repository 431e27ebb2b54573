import {
  assert,
  ClusterError,
  clusterId,
  firstMembership,
  getAdvice,
  limits,
  logIndex,
  type Membership,
  must,
  type NodeId,
  noBytes,
  noTime,
  soleMembership,
  term,
  utf8,
} from '../../../base/index.ts';
import {
  awaitsSeedsName,
  clusterNameFile,
  etcdSeedsFile,
  nameServiceFile,
  nodeFile,
  rosterFile,
  slotPath,
} from '../../../core/paths/index.ts';
import { createReservation, formatRoster } from '../../../core/roster/index.ts';
import {
  type Command,
  defaultTreeLimits,
  newestVersion,
  type TreeState,
} from '../../../core/tree/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { NodeHandle } from '../../node/index.ts';
import { generateLineageId, saveFirstState } from '../first-state.ts';
import { isLogEmpty, type NodeStore } from '../node-store.ts';
import { loadState } from '../recovery.ts';
import { BackupSearch } from '../restore/auto-restore.ts';
import { countSeeds, type InstanceDeps } from '../types.ts';
import { WaitLogger } from '../wait-logger.ts';
import { type BootstrapPermission, throwIfAborted } from './discovery.ts';
import { buildStateFromEtcd } from './etcd-bootstrap.ts';

const idBytes = 10;
const bootstrapRetryMs = 50;

/** A store whose log has been filled, and the state of its snapshot if that need not be loaded. */
export type Bootstrapped = { readonly store: NodeStore; readonly state?: TreeState };

/**
 * Fills the empty log of a node that knows no other nodes: from its cluster's backup if there is
 * one, and otherwise with the first entry of a new cluster. Like the next two functions, it returns
 * the store with the new contents of the log.
 */
export async function bootstrapAlone(deps: InstanceDeps, store: NodeStore): Promise<Bootstrapped> {
  // This deletes the value files of an interrupted attempt.
  await loadState(store);
  const backup = new BackupSearch({ ...store, deps }, deps.shutdownSignal);
  const restored = await restoreAlone(deps, backup).finally(() => backup.close());
  if (restored !== null) return { store: await saveRestored(restored, store) };
  return saveNewCluster(deps, store);
}

/** Writes the first entry of a cluster in which all `founders` are voters from the start. */
export const bootstrapWithFounders = (
  founders: ReadonlyMap<NodeId, string>,
  store: NodeStore,
): Promise<NodeStore> => saveFirstEntry(firstMembership(founders), store);

/**
 * Saves the cluster that discovery restored, or writes the first entry of a new one. Returns `null`
 * if the permission to bootstrap has expired.
 */
export async function bootstrapIfPermitted(
  { absentSeeds, isValid, restoredState }: BootstrapPermission,
  deps: InstanceDeps,
  store: NodeStore,
): Promise<Bootstrapped | null> {
  // The backup store has decided which node restores, because the permission to bootstrap may
  // expire during a long restore.
  if (restoredState !== undefined) return { store: await saveRestored(restoredState, store) };
  return isValid() ? saveNewCluster(deps, store, absentSeeds) : null;
}

async function saveNewCluster(
  deps: InstanceDeps,
  store: NodeStore,
  absentSeeds: readonly string[] = [],
): Promise<Bootstrapped> {
  const { initialEtcdData } = deps.options;
  const membership = soleMembership(store.nodeId, deps.address);
  if (initialEtcdData === undefined) {
    await store.intent?.permit('empty bootstrap');
    return { store: await saveFirstEntry(membership, store) };
  }
  await store.intent?.record({
    isRepeatedByStart: true,
    operation: 'the import of an etcd snapshot',
    remedy: `start doozer-etcd as before, with the snapshot at "${initialEtcdData.path}"`,
  });
  const first = { membership, command: createBootstrapCommand(store.nodeId, deps, absentSeeds) };
  const state = await buildStateFromEtcd(initialEtcdData, first, deps, store);
  return { store: await saveRestored(state, store), state };
}

/**
 * Restores the cluster from its backup when there are no other nodes to query. Returns `null` if
 * the store has no record of this cluster.
 */
async function restoreAlone(deps: InstanceDeps, backup: BackupSearch): Promise<TreeState | null> {
  const { clock } = deps.env;
  const waitLogger = new WaitLogger(clock, deps.logger);
  for (;;) {
    const result = await backup.restore();
    if (result === null || !('kind' in result)) return result;
    throwIfAborted(deps.shutdownSignal);
    if (result.kind === 'wait') waitLogger.report(result.reason, result.needsOperator);
    else
      waitLogger.report(
        `to be started with ${getAdvice(deps.options.program).joinOptions(`${result.addresses[0]}`)}, where its cluster is running`,
        true,
      );
    await pause(clock, limits.backupStandbyPollMs, deps.shutdownSignal);
  }
}

/**
 * Writes the first log entry of a new cluster: the membership with its initial voters. The entry
 * counts as committed because every voter stores it durably. An earlier crash leaves an empty log,
 * and the bootstrap is repeated.
 *
 * @throws ERR_DISK_FAILED
 */
export async function saveFirstEntry(membership: Membership, store: NodeStore): Promise<NodeStore> {
  const { log, recovered } = store;
  assert(isLogEmpty(recovered), 'E1: a cluster is bootstrapped only on an empty log');
  const lastPosition = { index: logIndex(1), term: term(1) };
  // An abandoned restore may have stored a later term.
  const currentTerm = term(Math.max(lastPosition.term, recovered.hardState.term));
  const hardState = { term: currentTerm, votedFor: membership.voters[0] ?? null };
  const entries = [{ ...lastPosition, time: noTime, kind: 'membership' as const, membership }];
  await log.save({ snapshot: null, hardState, truncateFrom: null, entries, lastPosition });
  return { ...store, recovered: { ...recovered, hardState, entries } };
}

async function saveRestored(state: TreeState, store: NodeStore): Promise<NodeStore> {
  const saved = await saveFirstState(store, state);
  // This also removes the mark of the unfinished operation.
  await store.saveLineage(
    must(state.lineage, 'a first state has a lineage'),
    state.behaviourVersion,
  );
  // Loading this snapshot would take a file that can still grow for a replaced one.
  await store.values.sealFiles();
  return { ...store, recovered: { ...store.recovered, ...saved, entries: [] } };
}

/** Proposes the command that initialises the tree, and retries until it is applied. */
export function proposeBootstrap(
  node: NodeHandle,
  deps: InstanceDeps,
  isOver: () => boolean,
  absentSeeds: readonly string[] = [],
): void {
  const command = createBootstrapCommand(node.id, deps, absentSeeds);
  const propose = (): void => {
    if (isOver() || node.view().lineage !== null) return;
    // Retry after a delay. A failed node rejects proposals synchronously, so an immediate retry
    // would loop forever.
    const onFailed = () => deps.env.clock.after(bootstrapRetryMs, propose);
    node.propose({ command, waiter: { onApplied: () => {}, onFailed } });
  };
  propose();
}

/**
 * Builds the tree's first command: revisions 1 to 6 as the legacy doozerd wrote them, plus any
 * additional voter slots.
 */
function createBootstrapCommand(
  id: NodeId,
  { env, options, address }: InstanceDeps,
  absentSeeds: readonly string[],
): Command {
  const { clusterName, founders, bootUri, version } = options;
  const seedCount = countSeeds(options);
  const files = [
    { path: clusterNameFile, body: utf8(clusterName) },
    { path: nodeFile(id, 'addr'), body: utf8(address) },
    { path: nodeFile(id, 'hostname'), body: utf8(env.hostname) },
    { path: nodeFile(id, 'version'), body: utf8(version) },
    { path: slotPath('0'), body: utf8(id) },
  ];
  const holders = founders === undefined ? Array<string>(seedCount).fill('') : [...founders.keys()];
  for (const [slot, holder] of holders.entries()) {
    if (slot > 0) files.push({ path: slotPath(String(slot)), body: utf8(holder) });
  }
  if (seedCount > 1) files.push({ path: nodeFile(id, awaitsSeedsName), body: noBytes });
  if (options.seedUrls !== undefined)
    files.push({ path: etcdSeedsFile, body: utf8([...options.seedUrls.keys()].join('\n')) });
  // etcd's operators expect to find, update or remove a member that has never started.
  const entries = absentSeeds.map((seed) => ({
    ...createReservation(env.random.bytes(idBytes), [options.seedUrls?.get(seed) ?? ''], 'voter'),
    addressWhenListed: seed,
  }));
  if (entries.length > 0) {
    const body = formatRoster({ entries, removedNodeIds: [], removedAddresses: [] }, 1);
    files.push({ path: rosterFile, body });
  }
  // With a separate boot cluster, the cluster is not announced in its own tree.
  if (bootUri === null) files.push({ path: nameServiceFile(clusterName, id), body: utf8(address) });
  return {
    kind: 'found',
    lineage: {
      clusterId: clusterId(generateLineageId(env.random)),
      epoch: 1,
      epochId: '',
    },
    name: clusterName,
    behaviourVersion: options.firstBehaviourVersion ?? newestVersion,
    limits: { ...defaultTreeLimits, valueBytesMax: limits.valueBytesMax },
    files,
  };
}

/**
 * Verifies that the bootstrap permission is still valid. Without a data directory it expires with
 * its lease in the boot cluster, and another node may then have bootstrapped.
 *
 * @throws ERR_NO_LEASE if it has expired.
 */
export function checkPermissionValid(permission: BootstrapPermission | null): void {
  if (permission?.bootClusterLease === undefined || permission.isValid()) return;
  throw new ClusterError(
    'ERR_NO_LEASE',
    'Cannot bootstrap the cluster: this process was paused for so long that another node may have done so; restart it',
  );
}
