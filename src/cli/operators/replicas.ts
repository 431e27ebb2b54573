import type { Health } from '../../client/index.ts';
import type { Alarm } from '../../core/health/index.ts';
import type { Answer } from './survey.ts';

/** A node that is no member, as far as somebody who answered knows of it. */
export type ReplicaStatus = {
  readonly address: string;
  /** Where it reads; `null`: nowhere now. */
  readonly source: string | null;
  /** Replicas between it and a member. */
  readonly depth: number;
  /** How old its state may be; `null`: not known. */
  readonly ageMs: number | null;
  /** Entries it is behind the highest commit; `null`: not known. */
  readonly lag: number | null;
  /** Why it did not answer. */
  readonly reason: string | null;
  readonly version: string | null;
  readonly alarms: readonly Alarm[];
};

/** Each behind the node that feeds it. */
export function replicasIn(
  answers: ReadonlyMap<string, Answer>,
  commitIndex: number,
): readonly ReplicaStatus[] {
  const found: ReplicaStatus[] = [];
  const add = (address: string, told: string | null, index: number | null, depth: number): void => {
    if (found.some((one) => one.address === address)) return;
    const answer = answers.get(address);
    const health = answer?.kind === 'health' ? answer.health : null;
    const has = health?.appliedIndex ?? index;
    found.push({
      address,
      source: health?.replica?.source ?? told,
      depth,
      ageMs: health?.replica?.ageMs ?? null,
      lag: has === null ? null : Math.max(0, commitIndex - has),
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
  // Those that no member feeds now, or that feed themselves.
  for (const { address, replica } of healths) if (replica) add(address, null, null, 0);
  return found;
}
