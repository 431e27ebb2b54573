import type { Health } from '../../client/index.ts';
import type { Alarm } from '../../core/health/index.ts';
import type { NodeResponse } from './survey.ts';

/** The status of a replica, as reported by itself or by its source. */
export type ReplicaStatus = {
  readonly address: string;
  /** The address of the node that it reads from, or `null` if it has none at the moment. */
  readonly source: string | null;
  /** The number of replicas between this one and a member. */
  readonly depth: number;
  /** The maximum age of its state, or `null` if unknown. */
  readonly ageMs: number | null;
  /** The number of entries behind the highest commit index, or `null` if unknown. */
  readonly lag: number | null;
  /** The reason why the replica did not respond, or `null` if it did. */
  readonly reason: string | null;
  readonly version: string | null;
  readonly alarms: readonly Alarm[];
};

/** Lists the replicas depth-first, so that each follows its source. */
export function listReplicas(
  answers: ReadonlyMap<string, NodeResponse>,
  commitIndex: number,
): readonly ReplicaStatus[] {
  const statuses: ReplicaStatus[] = [];
  const add = (
    address: string,
    reportedSource: string | null,
    index: number | null,
    depth: number,
  ): void => {
    if (statuses.some((one) => one.address === address)) return;
    const answer = answers.get(address);
    const health = answer?.kind === 'health' ? answer.health : null;
    const appliedIndex = health?.appliedIndex ?? index;
    statuses.push({
      address,
      source: health?.replica?.source ?? reportedSource,
      depth,
      ageMs: health?.replica?.ageMs ?? null,
      lag: appliedIndex === null ? null : Math.max(0, commitIndex - appliedIndex),
      reason: answer?.kind === 'none' ? answer.reason : null,
      version: health?.version ?? null,
      alarms: health?.alarms ?? [],
    });
    if (health !== null) addReaders(health, depth + 1);
  };
  const addReaders = ({ address, replicas }: Health, depth: number): void => {
    for (const reader of replicas ?? []) add(reader.address, address, reader.index, depth);
  };
  const healths = [...answers.values()].flatMap((one) => (one.kind === 'health' ? one.health : []));
  for (const health of healths) if (!health.replica) addReaders(health, 0);
  // Add the replicas that have no path to a member, including cycles.
  for (const { address, replica } of healths) if (replica) add(address, null, null, 0);
  return statuses;
}
