// Finds the replicas that the cluster has a record of, but that read from none of its nodes. Such a
// replica may still serve old data.
import { isMismatch, type NodeId } from '../../base/index.ts';
import { adviseOnRejection, type ClusterAlarm } from '../../core/health/index.ts';
import { replicaFile, replicasDirectory } from '../../core/paths/index.ts';
import type { ReplicaStatus } from './replicas.ts';
import {
  type ClusterSurvey,
  collectHealth,
  isSameCluster,
  type NodeResponse,
  type NodeSource,
} from './survey.ts';

export type MissingReplica = {
  readonly node: NodeId;
  readonly address: string;
  /** Why the replica did not respond to this command. */
  readonly reason: string;
};

type Problem = ClusterAlarm & { readonly at: null };

const reportedMax = 10;

/**
 * Adds the responses of the recorded replicas that the survey has not reached. Other commands do
 * without this, because a replica that is long gone would make all their results incomplete.
 */
export async function addRecordedReplicas(
  source: NodeSource,
  survey: ClusterSurvey,
): Promise<ClusterSurvey> {
  const { freshestHealth, responsesByAddress } = survey;
  const unqueried = new Set((freshestHealth.recordedReplicas ?? []).map(({ address }) => address));
  for (const address of responsesByAddress.keys()) unqueried.delete(address);
  const query = async (address: string): Promise<[string, NodeResponse]> => {
    const answer = await source.query(address);
    if (answer.kind === 'none') return [address, answer];
    const { health } = answer;
    if (health.replica && isSameCluster(freshestHealth, health)) return [address, answer];
    // A replica that has missed a restore, or the replacement of all members, looks like a stranger.
    const reason = `${health.nodeId} responds at that address, but not as a replica of the current members`;
    return [address, { kind: 'none', reason }];
  };
  const added = await Promise.all([...unqueried].map(query));
  return { ...survey, responsesByAddress: new Map([...responsesByAddress, ...added]) };
}

/** Lists the recorded replicas that do not respond, and are not among the `known` ones. */
export function listMissingReplicas(
  { freshestHealth, responsesByAddress }: ClusterSurvey,
  known: readonly ReplicaStatus[],
): MissingReplica[] {
  const addresses = new Set(known.map(({ address }) => address));
  const ids = new Set(collectHealth(responsesByAddress).map(({ nodeId }) => nodeId));
  return (freshestHealth.recordedReplicas ?? []).flatMap(({ address, id }) => {
    const answer = responsesByAddress.get(address);
    if (answer === undefined || addresses.has(address) || ids.has(id)) return [];
    const reason =
      answer.kind === 'none' ? answer.reason : `${answer.health.nodeId} responds at that address`;
    return [{ node: id, address, reason }];
  });
}

/**
 * Returns short reasons for the summary line. Only a replica that is seen running counts, because
 * a lost one does no harm to the cluster.
 */
export const explainMissingReplicas = (missing: readonly MissingReplica[]): string[] =>
  missing
    .filter(({ reason }) => isMismatch(reason))
    .map(({ address, reason }) => {
      const doubt = reason.includes('no response') ? 'is slow, or ' : '';
      return `the replica at ${address} ${doubt}has other security settings`;
    });

export function missingReplicaProblems(missing: readonly MissingReplica[]): Problem[] {
  const problem = (cause: string, next: string): Problem => ({
    name: 'replica-missing',
    cause,
    next,
    forMs: null,
    at: null,
  });
  const problems = missing
    .toSorted((a, b) => Number(isMismatch(b.reason)) - Number(isMismatch(a.reason)))
    .slice(0, reportedMax)
    .map(({ address, node, reason }) =>
      problem(
        `the replica at ${address} reads from no node that responds, and has not reported a clean stop, so it may be serving old data: ${reason}`,
        `${adviseOnRejection(address, reason) ?? `at ${address}: restart the replica, or check its network`}; if it has been stopped for good, dismiss it: \`doozer del ${replicaFile(node)} -1\``,
      ),
    );
  if (missing.length <= reportedMax) return problems;
  const next = `list them, and delete the files in ${replicasDirectory} of those that are gone: \`doozer --json status\``;
  return [...problems, problem(`${missing.length} replicas are missing in all`, next)];
}
