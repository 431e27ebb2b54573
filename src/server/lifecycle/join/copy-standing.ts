// Decides whether the cluster has the writes of a node that is about to set its data aside.
import type { Lineage } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Node } from '../../node/index.ts';
import { hasIntactData } from '../leftover-pruner.ts';
import type { CopyStanding } from '../node-store.ts';
import { queryWithLeader, scaleTimeout } from '../query.ts';
import type { InstanceDeps } from '../types.ts';

const queryTimeoutMs = 3000;

type Cluster = { readonly lineage: Lineage; readonly addresses: readonly string[] };

/**
 * Boot histories do not reveal peers that were reverted to a recent copy, but their log does, unless it
 * has been compacted. An entry that was never committed is no loss, and an ordinary removal leaves some.
 */
export async function assessCopy(
  node: Node,
  deps: InstanceDeps,
  cluster: Cluster & { readonly lastRecoveredIndex: number },
): Promise<CopyStanding> {
  const ownEntries = node.ownEntries();
  if (ownEntries === 'otherHistory') return { kind: 'unmerged' };
  const { appliedIndex: index, appliedTerm: term } = node.view();
  const { lastPosition } = node.status().raft;
  const find = (position: Position) => findEntry(node, deps, cluster, position);
  if (ownEntries === 'contested')
    return { kind: (await find(lastPosition)) === 'present' ? 'unknown' : 'unmerged' };
  // The stored commit index lags behind, so any recovered entry may be committed.
  const last = index >= cluster.lastRecoveredIndex ? { index, term } : lastPosition;
  const found = await find(last);
  if (found === 'absent')
    return { kind: (await find(node.committedPosition())) === 'absent' ? 'unmerged' : 'unknown' };
  if (found === 'noResponse' || ownEntries !== 'continued') return { kind: 'unknown' };
  const data = { nodeId: node.id, lastIndex: last.index, isIntact: hasIntactData(node) };
  return { kind: 'continued', data };
}

/** Asks whether the cluster has committed the entry at `position`. */
async function findEntry(
  { id }: Node,
  deps: InstanceDeps,
  { lineage: { epochId }, addresses }: Cluster,
  { index, term }: Position,
): Promise<'present' | 'absent' | 'compacted' | 'noResponse'> {
  const signal = deps.shutdownSignal;
  const options = { timeoutMs: scaleTimeout(deps, queryTimeoutMs), signal };
  try {
    return await queryWithLeader(deps, id, { addresses, signal }, async (client) => {
      // A linearizable read brings the responding node up to date.
      await client.revision(options);
      const after = { epochId, index, term };
      const { outcome, committed } = await client.admin.entries(after, { ...options, bytesMax: 1 });
      if (outcome === 'diverged' || committed.index < index) return 'absent';
      return outcome === 'compacted' ? 'compacted' : 'present';
    });
  } catch {
    return 'noResponse';
  }
}
