// Checks that a restarted node's data still belongs to the right cluster: the one that the operator
// named, and not one that a restore has replaced.
import { ClusterError, getAdvice, type Lineage, limits, quoteForShell } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import { describeSuccessor, readClaims } from '../backup/index.ts';
import type { Node } from '../node/index.ts';
import { shouldGiveWay } from './bootstrap/absent-seeds.ts';
import { type DialTarget, lookUp, toDialTargets } from './host-names.ts';
import type { NodeStore } from './node-store.ts';
import { queryNode, scaleTimeout } from './query.ts';
import { configuredAddresses, type InstanceDeps } from './types.ts';

const queryTimeoutMs = 2000;

/**
 * Checks that the nodes named by the operator belong to the same cluster as the data directory. A
 * node that was once started without --join has bootstrapped its own cluster, and must not silently
 * continue in it. One match is enough. The node also continues if any of them is unreachable, or if
 * its own cluster has other members. Nodes that should give way to it get time to stop.
 *
 * @throws ERR_WRONG_CLUSTER if all of them belong to other clusters and this node is the only
 * member of its own.
 */
export async function checkSameCluster(
  deps: InstanceDeps,
  node: Pick<Node, 'id' | 'status' | 'setReportedMembers' | 'view'>,
  lineage: Lineage,
  signal: AbortSignal,
  mayWait = true,
): Promise<void> {
  const { env, options, address, logger } = deps;
  const { clusterName, dataDirectory } = options;
  const timeoutMs = scaleTimeout(deps, queryTimeoutMs);
  let mustRepeat = false;
  const compareWith = async (target: DialTarget, client: Client): Promise<void> => {
    const at = target.via ?? target.address;
    const { lineage: theirs, membership } = await client.admin.members({ timeoutMs, signal });
    if (theirs === null) throw new ClusterError('ERR_UNREACHABLE', `${at} has no cluster yet`);
    if (theirs.clusterId !== lineage.clusterId) {
      const other = { address: target.address, client, epoch: theirs.epoch };
      if (mayWait && (await shouldGiveWay(deps, node, other, { timeoutMs, signal })))
        mustRepeat = true;
      throw new ClusterError(
        'ERR_WRONG_CLUSTER',
        `${at} belongs to cluster "${clusterName}" with the id ${theirs.clusterId}`,
      );
    }
    if (!signal.aborted) node.setReportedMembers(membership.addresses);
  };
  const checkAddress = (target: DialTarget): Promise<void> =>
    queryNode(deps, node.id, target, timeoutMs, signal, (client) => compareWith(target, client));
  const targets = await Promise.all(
    configuredAddresses(options)
      .filter((at) => at !== address)
      .map(async (at) => toDialTargets(at, await lookUp(env, at))),
  );
  const others = targets
    .flat()
    .filter(
      ({ via }) => via === undefined || (via !== address && !env.network?.isListenAddress(via)),
    );
  const errors: unknown[] = await Promise.any(others.map(checkAddress)).then(
    () => [],
    (error: AggregateError): unknown[] => error.errors,
  );
  if (mustRepeat) {
    // They stay if they may not query this node.
    await pause(env.clock, scaleTimeout(deps, limits.giveWayMs), signal);
    return signal.aborted ? undefined : checkSameCluster(deps, node, lineage, signal, false);
  }
  const isWrongCluster = (error: unknown): error is ClusterError =>
    error instanceof ClusterError && error.code === 'ERR_WRONG_CLUSTER';
  const other = errors.find(isWrongCluster);
  if (other === undefined) return;
  const { joinOtherCluster, otherClusterMessage, peerOptions } = getAdvice(options.program);
  // Scripts replace a member when they find this field of etcd.
  if (options.program === 'doozer-etcd' && errors.every(isWrongCluster))
    logger.error(
      { error: 'cluster ID mismatch' },
      'all other initial members belong to another cluster',
    );
  const isAlone = node.status().raft.membership.addresses.size === 1;
  if (!isAlone || !errors.every(isWrongCluster)) {
    // Continue anyway: another cluster may have reused an old address, and the other members need
    // this node.
    logger.error({ error: other.message }, otherClusterMessage);
    return;
  }
  const move = `mv ${quoteForShell(`${dataDirectory}`)} ${quoteForShell(`${dataDirectory}.old`)}`;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot continue: data directory "${dataDirectory}" belongs to cluster "${clusterName}" with the id ${lineage.clusterId}, but ${other.message}. To join that cluster, ${joinOtherCluster(move)}. To keep this cluster, start without ${peerOptions.join(' and ')}`,
    { cause: other },
  );
}

/**
 * Checks the backup store at startup for a cluster that replaced this one while the node was down.
 * The members then find out before they elect a leader, and do not accept writes that would be
 * lost. The backup copier repeats the check later.
 */
export async function checkForSuccessor(
  { logger, options, env }: InstanceDeps,
  node: Pick<Node, 'setSuperseded'>,
  lineage: Lineage,
): Promise<void> {
  if (env.backup === undefined) return;
  try {
    const store = await env.backup.openStore();
    const { successor } = await readClaims({ ...store, logger }, lineage);
    if (successor !== null)
      node.setSuperseded(describeSuccessor(store, options.clusterName, successor).why);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    logger.debug({ error: error.message }, 'failed to check the backup store for a successor');
  }
}

/**
 * Vetoes a restore in progress before the snapshot is loaded, which can take longer than the
 * restoring node waits. The result is ignored, because the identity file may name an earlier epoch
 * than the snapshot. `checkForSuccessor` runs again once the state is known, and reports any error.
 */
export function vetoRestoreEarly(deps: InstanceDeps, { lineage, recovered }: NodeStore): void {
  if (lineage === null || recovered.snapshot.index === 0) return;
  checkForSuccessor(deps, { setSuperseded: () => {} }, lineage).catch(() => {});
}
