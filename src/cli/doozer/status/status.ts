import { formatByteSize, formatCount } from '../../../base/index.ts';
import { findObstacles, firstObstacle } from '../../../core/health/index.ts';
import type {
  ClusterStatus,
  ClusterVerdict,
  MemberStatus,
  StatusProblem,
} from '../../../operations/status/cluster-status.ts';
import { describeJobAttention } from '../../../operations/status/job-attention.ts';
import { groupProblems, readStatus } from '../../../operations/status/read-status.ts';
import type { ReplicaStatus } from '../../../operations/status/replicas.ts';
import type { ClusterSurvey } from '../../../operations/status/survey.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { formatTitledRows, wrapText } from '../../kit/output/wrap-text.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { formatOldSecret, formatOpenAccess, formatOptionalSecurity } from './security-rows.ts';
import { findStaleAddresses, listGivenAddresses } from './stale-addresses.ts';
import { createNodeSource } from './survey.ts';

const exitStatuses = { healthy: 0, degraded: 1, unhealthy: 2 } as const satisfies Record<
  ClusterVerdict,
  number
>;

type StatusOptions = { readonly all?: boolean };

export const clusterStatus: Action<StatusOptions> = async (context) => {
  const found = await readStatus(await context.connect(), createNodeSource(context), {
    checkAddresses: (survey, nodes) => checkAddresses(context, survey, nodes),
  });
  const isTerminal = context.terminal.isOutputTty === true;
  const showsDirectories = !isTerminal || context.options.all || found.members.some(hasDiskConcern);
  await context.print(formatStatus(found, showsDirectories), found);
  return exitStatuses[found.verdict];
};

function checkAddresses(
  context: CommandContext,
  { freshestHealth, responsesByAddress }: ClusterSurvey,
  nodes: ClusterStatus,
): StatusProblem | null {
  const replicas = [...nodes.replicas, ...nodes.missingReplicas].map(({ address }) => address);
  const given = listGivenAddresses(context).filter((address) => !replicas.includes(address));
  return nodes.leader === null
    ? null
    : findStaleAddresses(given, freshestHealth, responsesByAddress);
}

const hasDiskConcern = ({ alarms, directoryUsage }: MemberStatus): boolean =>
  (directoryUsage?.leftoverBytes ?? 0) > 0 ||
  alarms.some(({ name }) => /^disk-(?:quota-)?(?:low|full)$/.test(name));

function formatStatus(status: ClusterStatus, showsDirectories: boolean): string {
  const verdict =
    status.why.length === 0 ? status.verdict : `${status.verdict}: ${status.why.join('; ')}`;
  const rows: [string, string][] = [
    ['writes', formatWrites(status)],
    ['can fail', formatFailureTolerance(status)],
    ...formatMirror(status),
    ...formatOptionalSecurity(status.optionalSecurity),
    ...status.oldSecrets.map((one): [string, string] => ['old secret', formatOldSecret(one)]),
    ...groupProblems(status.problems).flatMap(
      ({ next, forMs, cause, at }, i): [string, string][] => [
        [i === 0 ? 'next' : 'then', next],
        [
          'because',
          `${at.length === 0 ? '' : `${at.join(', ')}: `}${cause}${forMs === null ? '' : `, for ${formatElapsed(forMs)}`}`,
        ],
      ],
    ),
  ];
  const { problems, upgradeBlockers, upgradeWaits } = status;
  if (upgradeBlockers.length > 0) {
    rows.push(
      [
        problems.length === 0 ? 'next' : 'then',
        'upgrade the remaining nodes before you finish the upgrade',
      ],
      ['because', upgradeBlockers.join('; ')],
    );
  } else if (problems.length === 0) {
    const next = upgradeWaits
      ? 'nothing; once you are sure that you will not downgrade, run `doozer finish-upgrade`'
      : 'nothing';
    rows.push(['next', next]);
  }
  if (status.shortEtcdHistoryMs !== null) {
    rows.push([
      'warning',
      `the etcd history is at its limit and covers only ${formatElapsed(status.shortEtcdHistoryMs)}, but Kubernetes expects 5 minutes; raise the limit with \`doozer etcd history-limit\`, or the quotas (docs/operations/memory.md)`,
    ]);
  }
  for (const { at, cause, next } of groupProblems(status.warnings))
    rows.push(['warning', `${at.length === 0 ? '' : `${at.join(', ')}: `}${cause}; ${next}`]);
  if (status.configRejections > 0) {
    const programs = formatCount(status.configRejections, 'program');
    rows.push(['config', `rejected by ${programs}; run "doozer config status"`]);
  }
  const jobs = describeJobAttention(status.jobs);
  if (jobs !== null) rows.push(['jobs', `${jobs}; run "doozer jobs"`]);
  for (const { delayed, failed, oldestDueMs, path, running, waiting, workers } of status.jobs
    .queues) {
    const age = oldestDueMs === null ? '' : ` (oldest ${formatElapsed(Date.now() - oldestDueMs)})`;
    const counts = `${waiting} waiting${age}, ${delayed} delayed, ${running} running, ${failed} failed`;
    rows.push(['queue', `${path}: ${counts}; ${formatCount(workers, 'worker')}`]);
  }
  // The row `not secure` already covers a rollout in progress.
  if (status.optionalSecurity === null) rows.push(...formatOpenAccess(status.openAccess));
  const summary = `${wrapText(`cluster ${status.cluster} is ${verdict}`, 0)}\n\n${formatTitledRows(rows)}`;
  if (status.members.length === 0) return summary;
  return `${summary}
${wrapText(formatLeader(status), 0)}

${formatTable([['SLOT', 'NODE', 'ADDRESS', 'PART', 'STATE', 'LAG', 'HEARD'], ...status.members.map(memberRow)])}
${formatTable([['ADDRESS', 'UP', 'FREE', 'DATA', 'SYNC', 'CLOCK', 'VERSION'], ...status.members.filter(({ reason }) => reason === null).map(machineRow)])}${formatReplicas(status.replicas)}${showsDirectories ? formatDirectories(status.members) : ''}${formatQuotas(status)}`;
}

function formatMirror({ etcdMirror }: ClusterStatus): [string, string][] {
  if (etcdMirror === null) return [];
  const { lagMs, lagRevisions, problem, source } = etcdMirror;
  const lag = `complete ${formatElapsed(lagMs)} ago, ${formatCount(lagRevisions, 'revision')} behind`;
  return [['etcd keys', `read-only mirror of ${source}, ${lag}${problem ? `; ${problem}` : ''}`]];
}

function formatDirectories(members: readonly MemberStatus[]): string {
  const parts = ['live', 'history', 'log', 'dead', 'held', 'leftover', 'other'] as const;
  const rows = members.flatMap(({ address, directoryUsage: usage }) =>
    usage ? [[...parts.map((part) => formatByteSize(usage[`${part}Bytes`])), address]] : [],
  );
  // The address is last, so that only the table of machines has lines that start with it.
  const header = [...parts.map((part) => part.toUpperCase()), 'DISK OF'];
  return rows.length === 0 ? '' : `\n${formatTable([header, ...rows])}`;
}

function formatQuotas({ disk, memory }: ClusterStatus): string {
  return memory === null ? '' : `\n${formatQuota('disk', disk)}${formatQuota('memory', memory)}`;
}

function formatQuota(resource: string, quota: ClusterStatus['memory']): string {
  if (quota === null) return '';
  const { usedBytes, quotaBytes } = quota;
  const percent = Math.floor((100 * usedBytes) / quotaBytes);
  return `${resource}: the data uses ${formatByteSize(usedBytes)} of the ${formatByteSize(quotaBytes)} quota (${percent} %)\n`;
}

const formatReplicas = (replicas: readonly ReplicaStatus[]): string =>
  replicas.length === 0
    ? ''
    : `\n${formatTable([['REPLICA', 'READS FROM', 'BEHIND', 'LAG', 'VERSION'], ...replicas.map(replicaRow)])}`;

/** Returns true if the cluster commits and only a quota rejects writes. */
function isOnlyFull({ members, problems }: ClusterStatus): boolean {
  const obstacles = findObstacles(members.find(({ part }) => part === 'leader')?.alarms ?? []);
  return (
    ['memory-full', 'disk-quota-full'].includes(firstObstacle(obstacles, 'space')?.name ?? '') &&
    firstObstacle(obstacles, 'requests') === null &&
    !problems.some(({ name }) => name === 'no-commit')
  );
}

const unknownWithoutLeader = 'unknown: this command cannot connect to the leader';

function formatWrites(status: ClusterStatus): string {
  const { writes, sinceCommitMs } = status;
  if (status.isLeaderHidden) return unknownWithoutLeader;
  if (isOnlyFull(status)) return 'NO new data: deletes and overwrites are committed';
  if (!writes) return 'NO: writes are not being committed';
  if (sinceCommitMs === null) return 'are committed';
  const isRecent = sinceCommitMs < 60_000;
  const since = isRecent ? `${(sinceCommitMs / 1000).toFixed(1)} s` : formatElapsed(sinceCommitMs);
  return `are committed, the last one ${since} ago`;
}

function formatFailureTolerance(status: ClusterStatus): string {
  const { writes, failureTolerance: count, members } = status;
  const voters = members.filter(({ part }) => part === 'voter' || part === 'leader').length;
  if (status.isLeaderHidden) return unknownWithoutLeader;
  if (!writes && !isOnlyFull(status)) return 'none: the cluster is already unavailable';
  if (count === 0) return 'none now: writes stop if another voter fails';
  return `${count} of ${voters} voters, and writes would continue`;
}

function formatLeader(status: ClusterStatus): string {
  const leader = status.members.find(({ node }) => node === status.leader);
  const led = leader === undefined ? 'no leader' : `led by ${leader.node} at ${leader.address}`;
  const pending = status.changePending ? ', members are changing' : '';
  return `${led}, term ${status.term}, commit ${status.commitIndex}, revision ${status.revision}${pending}`;
}

const memberRow = (member: MemberStatus): string[] => [
  member.slot ?? '-',
  member.node,
  member.address,
  member.part,
  member.state,
  member.lag === null ? '-' : String(member.lag),
  formatElapsed(member.silentMs),
];

const replicaRow = (replica: ReplicaStatus): string[] => [
  `${'  '.repeat(replica.depth)}${replica.address}`,
  replica.source ?? 'nobody',
  replica.reason ?? (replica.ageMs === null ? '-' : `${(replica.ageMs / 1000).toFixed(1)} s`),
  replica.lag === null ? '-' : String(replica.lag),
  replica.version ?? '-',
];

const machineRow = (member: MemberStatus): string[] => [
  member.address,
  formatElapsed(member.uptimeMs),
  formatByteSize(member.diskFreeBytes),
  formatByteSize(member.dataBytes),
  member.syncMs === null ? '-' : `${member.syncMs} ms`,
  member.clockAheadMs === null ? '-' : `${(member.clockAheadMs / 1000).toFixed(1)} s`,
  member.version ?? '-',
];
