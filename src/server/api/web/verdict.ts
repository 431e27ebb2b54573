// Judges the cluster from the reports of all members, with the rules of `doozer status`.
import {
  type Alarm,
  clusterAlarmNames,
  evaluateCluster,
  isWarning,
  listVotersInAlarm,
} from '../../../core/health/index.ts';
import type { MemberReport } from '../rpc/index.ts';
import type { ReportById } from './member-survey.ts';
import type { ClusterFacts } from './messages.ts';

type Verdict = Pick<ClusterFacts, 'judgement' | 'alarms'> & {
  /** `null` if no responding node is the leader. */
  readonly leader: MemberReport | null;
};

const seeStatus = 'run `doozer status`';
const isClusterAlarm = ({ name }: Alarm): boolean => clusterAlarmNames.some((one) => one === name);

/** @param isOperator Other nodes report to this one as to an operator, so their texts may name files. */
export function judgeCluster(own: MemberReport, others: ReportById, isOperator: boolean): Verdict {
  const responding = [own, ...others.values()].filter((report) => report !== null);
  const [leader = null] = responding
    .filter(({ role, term }) => role === 'leader' && term >= own.term)
    .sort((a, b) => b.term - a.term);
  const view = { ...(leader ?? own), leaderAddress: leader?.address ?? null };
  const evaluation = leader && evaluateCluster(view);
  const evaluated = evaluation?.alarms ?? [];
  const explained = evaluated.flatMap(({ name }) => listVotersInAlarm(name, view));
  const alarms = [
    ...own.alarms,
    ...evaluated.filter(({ name }) => !own.alarms.some((alarm) => alarm.name === name)),
    ...view.members.flatMap(({ id, address }): Alarm[] => {
      const report = others.get(id);
      if (report === null && !explained.includes(id))
        return [
          {
            name: 'no-answer',
            cause: `${id} at ${address} does not respond to this node`,
            next: seeStatus,
          },
        ];
      return (report?.alarms ?? [])
        .filter((alarm) => !isClusterAlarm(alarm))
        .map((alarm) =>
          isOperator
            ? { ...alarm, cause: `at ${address}: ${alarm.cause}` }
            : { name: alarm.name, cause: `at ${address}`, next: seeStatus },
        );
    }),
  ];
  const { writes = false, failureTolerance = 0 } = evaluation ?? {};
  const isDegraded = alarms.some((alarm) => !isWarning(alarm));
  const isComplete = view.members.every(({ id }) => id === own.nodeId || others.has(id));
  const verdict = !writes ? 'unhealthy' : isDegraded ? 'degraded' : 'healthy';
  // A member that has yet to respond may be the leader, or have an alarm.
  const isKnown = isComplete || (leader !== null && verdict !== 'healthy');
  return { leader, alarms, judgement: isKnown ? { verdict, failureTolerance } : null };
}
