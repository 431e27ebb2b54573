import { getAdvice } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import type { ClusterAlarm } from '../../core/health/index.ts';
import type { ClusterSurvey } from './survey.ts';

/** A node of another cluster that responds at an address of this one, or at one in the URI. */
export type ForeignNode = { readonly address: string; readonly clusterName: string };

export const listForeignNodes = (answers: ClusterSurvey['responsesByAddress']): ForeignNode[] =>
  [...answers].flatMap(([address, answer]) =>
    answer.kind === 'none' && answer.foreignNodeHealth
      ? [{ address, clusterName: answer.foreignNodeHealth.clusterName }]
      : [],
  );

/** Returns short reasons for the summary line. */
export const explainForeignNodes = (best: Health, strangers: readonly ForeignNode[]): string[] => [
  ...new Set(
    strangers.map(({ address, clusterName }) =>
      clusterName === best.clusterName
        ? 'there are two clusters with this name'
        : `${address} belongs to cluster "${clusterName}"`,
    ),
  ),
];

/** The advice never discards data, because the other cluster may be in use. */
export function foreignNodeProblems(
  best: Health,
  strangers: readonly ForeignNode[],
): readonly (ClusterAlarm & { readonly at: null })[] {
  const { joinOptions, peerOptions } = getAdvice(best.program);
  const names = new Set(strangers.map(({ clusterName }) => clusterName));
  // That cluster is probably the successor, and the alarm says how to choose between the two.
  if (best.alarms.some(({ name }) => name === 'superseded')) names.delete(best.clusterName);
  return [...names].map((name) => {
    const addresses = strangers
      .filter(({ clusterName }) => clusterName === name)
      .map(({ address }) => address)
      .join(', ');
    const remove = `remove ${addresses} from the clients' addresses, and from ${peerOptions.join(' and ')}`;
    const problem =
      name === best.clusterName
        ? {
            name: 'two-clusters',
            cause: `this cluster is at ${best.address}, and another one called "${name}" responds at ${addresses}, so clients may write to either`,
            next: `if the other cluster is in use, leave it running, and ${remove}; if it was started by mistake, stop its nodes, move their data directories aside, and start them with ${joinOptions(best.address)}`,
          }
        : {
            name: 'other-cluster',
            cause: `${addresses} belongs to cluster "${name}", so clients that use it without a cluster name may write there`,
            next: `leave that cluster running, and ${remove}`,
          };
    return { ...problem, forMs: null, at: null };
  });
}
