import { limits } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import { type ClusterSurvey, collectHealth } from './survey.ts';

/** The native protocol version identifies a release, as it does when nodes admit each other. */
const getLatestProtocol = (healths: readonly Health[]): number =>
  Math.max(...healths.filter(({ replica }) => !replica).map(({ protocol }) => protocol));

/** Describes each responding member that runs an older release than another member. */
export function listOlderMembers({ freshestHealth, responsesByAddress }: ClusterSurvey): string[] {
  const healths = collectHealth(responsesByAddress);
  const latest = getLatestProtocol(healths);
  return freshestHealth.members.flatMap(({ id, address }) => {
    const health = healths.find(({ nodeId }) => nodeId === id);
    if (health === undefined || health.protocol >= latest) return [];
    return [`${id} at ${address} runs the older release ${health.version}`];
  });
}

/**
 * Describes each replica that would, or might, stop serving if the upgrade were finished now. No
 * member can tell, because a node knows only the replicas that read from it directly.
 */
export function listBlockingReplicas({ responsesByAddress }: ClusterSurvey): string[] {
  const healths = collectHealth(responsesByAddress);
  const latest = getLatestProtocol(healths);
  const older = healths
    .filter(({ replica, protocol }) => replica && protocol < latest)
    .map(({ address, version }) => `the replica at ${address} runs the older release ${version}`);
  const unknown = healths
    .flatMap(({ replicas }) => replicas ?? [])
    .flatMap(({ address }) => {
      const answer = responsesByAddress.get(address);
      if (answer?.kind === 'health') return [];
      const reason = answer?.reason ?? 'the chain of replicas is too long';
      return [`the release of the replica at ${address} is unknown (${reason})`];
    });
  const unlisted = healths
    .filter(({ replicas }) => (replicas?.length ?? 0) >= limits.replicasShownMax)
    .map(({ address }) => `${address} may have more replicas than it can list`);
  return [...new Set([...older, ...unknown, ...unlisted])];
}
