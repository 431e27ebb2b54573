import { ClusterError, getAdvice, type NodeId } from '../../base/index.ts';
import { type BootCluster, parseBootCluster } from './bootstrap/boot-cluster.ts';
import { isLogEmpty, type NodeStore } from './node-store.ts';
import type { InstanceDeps } from './types.ts';

/** How an empty node finds its cluster. Only the two kinds of discovery can end in a bootstrap. */
export type JoinPlan =
  /** The node knows that its cluster exists, so it retries the attach without a time limit. */
  | { readonly kind: 'rejoin' }
  /** The node attaches through the given addresses, and fails if none responds in time. */
  | { readonly kind: 'attach' }
  | { readonly kind: 'discoverBySeeds' }
  | { readonly kind: 'discoverByBootCluster'; readonly bootCluster: BootCluster };

export type StartPlan =
  | { readonly kind: 'resume' }
  | { readonly kind: 'bootstrapAlone' }
  | { readonly kind: 'bootstrapWithFounders'; readonly founders: ReadonlyMap<NodeId, string> }
  | JoinPlan;

/**
 * Decides how a node starts, from its options and its store. Pure. The first rule that applies wins.
 *
 * @throws ERR_BAD_ARGUMENT if the boot URI is invalid, or an interrupted join has no address to
 * continue with.
 */
export function planStart(deps: InstanceDeps, store: NodeStore): StartPlan {
  const { options } = deps;
  const { founders, seeds = [] } = options;
  if (!isLogEmpty(store.recovered)) return { kind: 'resume' };
  // The node was removed or lost its data.
  if (deps.isRejoining || store.rejoinNote !== null) return { kind: 'rejoin' };
  if (founders !== undefined) return { kind: 'bootstrapWithFounders', founders };
  // A cluster added the node in an earlier run, which ended before any entry arrived.
  const wasAdded = store.lineage !== null;
  const hadData = store.hasDataAside === true || (wasAdded && store.recovered.suspect !== null);
  if (seeds.length > 0)
    return wasAdded || hadData ? { kind: 'rejoin' } : { kind: 'discoverBySeeds' };
  const bootCluster = parseBootCluster(options);
  if (bootCluster !== null) return { kind: 'discoverByBootCluster', bootCluster };
  if (options.attach.length > 0 || deps.joinAddresses.length > 0) return { kind: 'attach' };
  if (hadData) {
    const advice = getAdvice(options.program);
    const cause = store.hasDataAside
      ? 'the data of this node was moved to "aside"'
      : 'the log is damaged from its first entry';
    throw new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot start from "${options.dataDirectory}": ${cause}, and no member is known; start it with ${advice.option('join')} and the address of a member. ${advice.recoverLastCopy(`${options.dataDirectory}`, false)}`,
    );
  }
  if (wasAdded) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot start from "${options.dataDirectory}": the node started to join cluster "${options.clusterName}" but has no data yet; start it with ${getAdvice(options.program).option('join')} and the address of a member`,
    );
  }
  return { kind: 'bootstrapAlone' };
}
