import {
  assert,
  base32Of,
  ClusterError,
  clusterId,
  firstMembership,
  limits,
  logIndex,
  type Membership,
  type NodeId,
  noTime,
  soleMembership,
  term,
  utf8,
} from '../../base/index.ts';
import { clusterNameFile, nameServiceFile, nodeFile, slotPath } from '../../core/paths/index.ts';
import { type Command, newestVersion, usualLimits } from '../../core/tree/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Recovered } from '../../io/interfaces/index.ts';
import type { NodeHandle } from '../node/index.ts';
import { type FoundingPermission, throwIfAborted } from './discovery.ts';
import { Awaited } from './patience.ts';
import { BackupSearch, comeBack } from './returning.ts';
import type { Store } from './store.ts';
import { hintsOf, type LifeParts, type Return } from './types.ts';

/** The behaviour version of clusters that this release bootstraps. */
const behaviourVersion = newestVersion;
const idBytes = 10;
const foundAgainMs = 50;

/** Returns true if the log has never had an entry. */
export const isEmpty = ({ snapshot, entries }: Recovered): boolean =>
  snapshot.index === 0 && entries.length === 0;

/**
 * Bootstraps a cluster immediately if the log is empty and no other nodes are configured. Returns
 * the resulting log contents.
 */
export async function withFirstEntry(life: LifeParts, store: Store): Promise<Recovered> {
  const { options, mustAttach, through } = life;
  const { recovered, note } = store;
  if (!isEmpty(recovered)) return recovered;
  const { founders } = options;
  if (founders !== undefined) return saveFirstEntry(firstMembership(founders), store);
  const isTold = hintsOf(options).length > 0 || options.bootUri !== null;
  if (mustAttach || note !== null || isTold || through.length > 0) return recovered;
  if (store.lineage !== null) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot start from "${options.dataFolder}": the node started to join cluster "${options.clusterName}" but has no data yet; start it with -a and the address of a member`,
    );
  }
  for (;;) {
    const back = await waitForBackup(life, store);
    if (back === null) return saveFirstEntry(soleMembership(store.nodeId, life.address), store);
    const returned = await comeBack(back, life, store);
    if (returned !== null) return returned;
  }
}

/**
 * Polls the backup store when there are no other nodes to query. Returns `null` if the store has no
 * record of this cluster.
 */
async function waitForBackup(life: LifeParts, { nodeId }: Store): Promise<Return | null> {
  const { clock } = life.world;
  const awaited = new Awaited(clock, life.logger);
  const backup = new BackupSearch({ life, nodeId }, life.stopping);
  for (;;) {
    const back = await backup.look();
    if (back === null || 'restored' in back) return back;
    throwIfAborted(life.stopping);
    if (back.kind === 'wait') awaited.tell(back.why, back.isWrong);
    else
      awaited.tell(`to be started with -a ${back.through[0]}, where its cluster is running`, true);
    await pause(clock, limits.backupLookMs, life.stopping);
  }
}

/**
 * Writes the first log entry of a new cluster: the membership with its initial voters. The entry
 * counts as committed because every voter stores it durably. An earlier crash leaves an empty log,
 * and the bootstrap is repeated.
 *
 * @throws ERR_DISK_FAILED
 */
export async function saveFirstEntry(
  membership: Membership,
  { log, recovered }: Store,
): Promise<Recovered> {
  assert(isEmpty(recovered), 'E1: a cluster is bootstrapped only on an empty log');
  const through = { index: logIndex(1), term: term(1) };
  const hardState = { term: through.term, votedFor: membership.voters[0] ?? null };
  const entries = [{ ...through, time: noTime, kind: 'membership' as const, membership }];
  await log.save({ snapshot: null, hardState, truncateFrom: null, entries, through });
  return { ...recovered, hardState, entries };
}

/**
 * Restores the cluster from its backup, or bootstraps a new one if the permission is still valid.
 */
export async function founded(
  { isGood, back }: FoundingPermission,
  life: LifeParts,
  store: Store,
): Promise<Recovered | null> {
  // The backup store decides which node restores, because a restore may outlast the permission.
  if (back !== undefined) return comeBack(back, life, store);
  const membership = soleMembership(store.nodeId, life.address);
  return isGood() ? saveFirstEntry(membership, store) : null;
}

/** Proposes the command that initialises the tree, and retries until it is applied. */
export function found(node: NodeHandle, life: LifeParts, isOver: () => boolean): void {
  const command = foundCommand(node.id, life);
  const propose = (): void => {
    if (isOver() || node.view().lineage !== null) return;
    // Retry after a delay. A failed node rejects proposals synchronously, so an immediate retry
    // would loop forever.
    const failed = () => life.world.clock.after(foundAgainMs, propose);
    node.propose(command, { applied: () => {}, failed });
  };
  propose();
}

/**
 * Builds the tree's first command: revisions 1 to 6 as the legacy doozerd wrote them, plus any
 * additional voter slots.
 */
function foundCommand(id: NodeId, { world, options, address }: LifeParts): Command {
  const { clusterName: name, founders, seeds = [], bootUri, version } = options;
  const files = [
    { path: clusterNameFile, body: utf8(name) },
    { path: nodeFile(id, 'addr'), body: utf8(address) },
    { path: nodeFile(id, 'hostname'), body: utf8(world.hostname) },
    { path: nodeFile(id, 'version'), body: utf8(version) },
    { path: slotPath('0'), body: utf8(id) },
  ];
  const holders = founders === undefined ? seeds.map(() => '') : [...founders.keys()];
  for (const [slot, holder] of holders.entries()) {
    if (slot > 0) files.push({ path: slotPath(String(slot)), body: utf8(holder) });
  }
  // With a separate boot cluster, the cluster is not announced in its own tree.
  if (bootUri === null) files.push({ path: nameServiceFile(name, id), body: utf8(address) });
  return {
    kind: 'found',
    lineage: { clusterId: clusterId(base32Of(world.random.bytes(idBytes))), epoch: 1, epochId: '' },
    name,
    behaviourVersion,
    limits: { ...usualLimits, valueBytesMax: limits.valueBytesMax },
    files,
  };
}

/**
 * Verifies that the bootstrap permission is still valid. Without a data directory it expires with
 * its lease in the boot cluster, and another node may then have bootstrapped.
 *
 * @throws ERR_NO_LEASE if it has expired.
 */
export function checkStillGood(permission: FoundingPermission | null): void {
  if (permission?.boot === undefined || permission.isGood()) return;
  throw new ClusterError(
    'ERR_NO_LEASE',
    'Cannot bootstrap the cluster: this process was paused for so long that another node may have done so; restart it',
  );
}
