// A node that was once started without --join has bootstrapped its own cluster. When it is later
// started with --join, it must not silently continue in that cluster.
import { ClusterError, type Lineage, quoteForShell } from '../../base/index.ts';
import type { Node } from '../node/index.ts';
import { queryNode } from './query.ts';
import { configuredAddresses, type InstanceDeps } from './types.ts';

const queryTimeoutMs = 2000;

/**
 * Checks that the nodes named by the operator belong to the same cluster as the data directory. One
 * match is enough. The node also continues if any of them is unreachable, or if its own cluster has
 * other members.
 *
 * @throws ERR_WRONG_CLUSTER if all of them belong to other clusters and this node is the only
 * member of its own.
 */
export async function checkSameCluster(
  deps: InstanceDeps,
  node: Pick<Node, 'id' | 'status' | 'setReportedMembers'>,
  lineage: Lineage,
  signal: AbortSignal,
): Promise<void> {
  const { options, address, logger } = deps;
  const { clusterName, dataDirectory } = options;
  const timeoutMs = queryTimeoutMs;
  const checkAddress = async (at: string): Promise<void> => {
    const { lineage: theirs, membership } = await queryNode(
      deps,
      node.id,
      at,
      timeoutMs,
      signal,
      (client) => client.members({ timeoutMs, signal }),
    );
    if (theirs === null) throw new ClusterError('ERR_UNREACHABLE', `${at} has no cluster yet`);
    if (theirs.clusterId !== lineage.clusterId) {
      throw new ClusterError(
        'ERR_WRONG_CLUSTER',
        `${at} belongs to cluster "${clusterName}" with the id ${theirs.clusterId}`,
      );
    }
    if (!signal.aborted) node.setReportedMembers(membership.addresses);
  };
  const others = configuredAddresses(options).filter((at) => at !== address);
  const errors: unknown[] = await Promise.any(others.map(checkAddress)).then(
    () => [],
    (error: AggregateError): unknown[] => error.errors,
  );
  const isWrongCluster = (error: unknown): error is ClusterError =>
    error instanceof ClusterError && error.code === 'ERR_WRONG_CLUSTER';
  const other = errors.find(isWrongCluster);
  if (other === undefined) return;
  const isAlone = node.status().raft.membership.addresses.size === 1;
  if (!isAlone || !errors.every(isWrongCluster)) {
    // Continue anyway: another cluster may have reused an old address, and the other members need
    // this node.
    logger.error(
      { error: other.message },
      'an address given with --join or --seed belongs to another cluster',
    );
    return;
  }
  const move = `mv ${quoteForShell(`${dataDirectory}`)} ${quoteForShell(`${dataDirectory}.old`)}`;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot continue: data directory "${dataDirectory}" belongs to cluster "${clusterName}" with the id ${lineage.clusterId}, but ${other.message}. To join that cluster, move this directory away and start again: ${move}. To keep this cluster, start without --join and --seed`,
    { cause: other },
  );
}
