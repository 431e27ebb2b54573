// Announces this node in the boot cluster.
import type { Lineage } from '../../base/index.ts';
import { isVoter } from '../../base/index.ts';
import type { Node } from '../node/index.ts';
import { Announcer } from './announcer.ts';
import { parseBootCluster } from './boot-cluster.ts';
import type { BootClaim, InstanceDeps } from './types.ts';

/** Returns `null` if no boot cluster is configured. */
export function createAnnouncer(
  { options, env, address, logger }: InstanceDeps,
  node: Node,
  lineage: () => Lineage | null,
  claim: BootClaim | null,
  onAddresses: (addresses: readonly string[]) => void,
): Announcer | null {
  const boot = parseBootCluster(options);
  if (boot === null) return null;
  const connect = (signal: AbortSignal) =>
    env.connect({ ...boot, signal, client: `doozerd ${node.id}` });
  const own = () => {
    const { members, raft } = node.status();
    const clusterId = lineage()?.clusterId;
    if (clusterId === undefined) return null;
    return {
      name: options.clusterName,
      id: node.id,
      address,
      clusterId,
      isVoter: isVoter(raft.membership, node.id),
      knowsLeader: raft.leader !== null,
      keepsData: options.dataDirectory !== null,
      members: raft.established ? new Set<string>(members.addresses.keys()) : null,
    };
  };
  return new Announcer({ connect, clock: env.clock, logger, own, found: onAddresses }, claim);
}
