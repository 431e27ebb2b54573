import { bytesText } from '../../base/index.ts';
import {
  type ClusterStatus,
  clusterStatusOf,
  type MemberStatus,
  type Problem,
  type Verdict,
} from '../operators/cluster-status.ts';
import { checkFiles, type FileCheck } from '../operators/invalid-files.ts';
import { oldSecretsOfClients, oldSecretText } from '../operators/old-secrets.ts';
import type { ReplicaStatus } from '../operators/replicas.ts';
import { survey } from '../operators/survey.ts';
import { columns, spanText } from '../operators/table.ts';
import { titled, wrapped } from '../operators/wrapped.ts';
import type { Verb } from '../verb.ts';

const statusFor = { healthy: 0, degraded: 1, unhealthy: 2 } as const satisfies Record<
  Verdict,
  number
>;

export const clusterStatus: Verb = {
  name: 'status',
  args: [],
  summary: 'print the health of the cluster',
  help: `Queries all members in parallel, with a timeout of two seconds each. The summary shows whether writes are being
committed, how many more voters can fail, and what to do next. Tables of the members and their machines follow.
The last line shows how much of the memory quota the data uses. During a secret rotation, the summary also lists the
clients that still use the old secret.

Exit status 0: healthy. 1: working, but needs attention, because a member is unresponsive or lagging, a slot is empty,
there are too few voters, a disk is slow, an alarm is raised, or an access or route file is invalid. 2: writes fail,
because there is no leader, too few voters keep up, no node responds, or the memory quota is reached.

  LAG     the number of committed entries that the member is behind
  HEARD   the time since the leader last heard from the member
  FREE    the free space on its disk
  DATA    the size of its data directory
  SYNC    the recent time to sync its log to disk
  CLOCK   how far its clock is ahead of the leader's
  BEHIND  the maximum age of a replica's state; each replica is listed below its source

With -json: one object with "cluster", "verdict", "why", "writes", "sinceCommitMs", "failureTolerance", "problems", "leader",
"term", "commitIndex", "revision", "changePending", "emptySlots", "upgradeWaits", "members", "replicas", "oldSecrets" and "memory".`,
  run: async (context) => {
    const nodes = clusterStatusOf(await survey(context));
    // Files cannot be read without a leader.
    const found = nodes.writes ? withFiles(nodes, await checkFiles(context)) : nodes;
    await context.print(textOf(found), found);
    return statusFor[found.verdict];
  },
};

function withFiles(nodes: ClusterStatus, files: FileCheck): ClusterStatus {
  const { clients, invalidCount: count, problems } = files;
  const invalid = `${count} access or route ${count === 1 ? 'file is' : 'files are'} invalid`;
  return {
    ...nodes,
    ...(count > 0 && { verdict: 'degraded', why: [...nodes.why, invalid] }),
    problems: [...nodes.problems, ...problems],
    oldSecrets: [...nodes.oldSecrets, ...oldSecretsOfClients(clients)],
  };
}

function textOf(it: ClusterStatus): string {
  const verdict = it.why.length === 0 ? it.verdict : `${it.verdict}: ${it.why.join('; ')}`;
  const answers: [string, string][] = [
    ['writes', writesText(it)],
    ['may be lost', lossesText(it)],
    ...it.oldSecrets.map((one): [string, string] => ['old secret', oldSecretText(one)]),
    ...alikeOnce(it.problems).flatMap(({ next, forMs, cause, at }, i): [string, string][] => [
      [i === 0 ? 'next' : 'then', next],
      [
        'because',
        `${at.length === 0 ? '' : `${at.join(', ')}: `}${cause}${forMs === null ? '' : `, for ${spanText(forMs)}`}`,
      ],
    ]),
  ];
  if (it.problems.length === 0) {
    const next = it.upgradeWaits
      ? 'nothing; once you are sure that you will not downgrade, run `doozer finish-upgrade`'
      : 'nothing';
    answers.push(['next', next]);
  }
  const summary = `${wrapped(`cluster ${it.cluster} is ${verdict}`, 0)}\n\n${titled(answers)}`;
  if (it.members.length === 0) return summary;
  return `${summary}
${wrapped(leaderText(it), 0)}

${columns([['SLOT', 'NODE', 'ADDRESS', 'PART', 'STATE', 'LAG', 'HEARD'], ...it.members.map(memberRow)])}
${columns([['ADDRESS', 'UP', 'FREE', 'DATA', 'SYNC', 'CLOCK', 'VERSION'], ...it.members.filter(({ reason }) => reason === null).map(machineRow)])}${replicasText(it.replicas)}${memoryText(it)}`;
}

/**
 * Merges problems with the same cause and remedy into one that lists all the affected addresses.
 */
export function alikeOnce(problems: readonly Problem[]) {
  const found = new Map<string, Problem[]>();
  for (const problem of problems) {
    const key = `${problem.cause}\n${problem.next}`;
    found.set(key, [...(found.get(key) ?? []), problem]);
  }
  return [...found.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    return [{ ...first, at: [first, ...others].flatMap(({ at }) => at ?? []) }];
  });
}

/** Printed last, so that the lines before it stay where scripts expect them. */
function memoryText({ memory }: ClusterStatus): string {
  if (memory === null) return '';
  const { usedBytes, quotaBytes } = memory;
  const percent = Math.floor((100 * usedBytes) / quotaBytes);
  return `\nmemory: the data uses ${bytesText(usedBytes)} of the ${bytesText(quotaBytes)} quota (${percent} %)\n`;
}

const replicasText = (replicas: readonly ReplicaStatus[]): string =>
  replicas.length === 0
    ? ''
    : `\n${columns([['REPLICA', 'READS FROM', 'BEHIND', 'LAG', 'VERSION'], ...replicas.map(replicaRow)])}`;

/** Returns true if the cluster commits and only its memory quota rejects writes. */
function isOnlyFull({ problems }: ClusterStatus): boolean {
  const has = (wanted: string): boolean => problems.some(({ name }) => name === wanted);
  return has('memory-full') && !['no-leader', 'no-commit', 'disk-full', 'superseded'].some(has);
}

function writesText(it: ClusterStatus): string {
  const { writes, sinceCommitMs } = it;
  if (isOnlyFull(it)) return 'NO new data: deletes and overwrites are committed';
  if (!writes) return 'NO: writes are not being committed';
  if (sinceCommitMs === null) return 'are committed';
  const isLately = sinceCommitMs < 60_000;
  const since = isLately ? `${(sinceCommitMs / 1000).toFixed(1)} s` : spanText(sinceCommitMs);
  return `are committed, the last one ${since} ago`;
}

function lossesText(it: ClusterStatus): string {
  const { writes, failureTolerance: count, members } = it;
  const voters = members.filter(({ part }) => part === 'voter' || part === 'leader').length;
  if (!writes && !isOnlyFull(it)) return 'none: the cluster is already unavailable';
  if (count === 0) return 'none now: writes stop if another voter fails';
  return `${count} of ${voters} voters`;
}

function leaderText(it: ClusterStatus): string {
  const leader = it.members.find(({ node }) => node === it.leader);
  const led = leader === undefined ? 'no leader' : `led by ${leader.node} at ${leader.address}`;
  const pending = it.changePending ? ', members are changing' : '';
  return `${led}, term ${it.term}, commit ${it.commitIndex}, revision ${it.revision}${pending}`;
}

const memberRow = (member: MemberStatus): string[] => [
  member.slot ?? '-',
  member.node,
  member.address,
  member.part,
  member.state,
  member.lag === null ? '-' : String(member.lag),
  spanText(member.silentMs),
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
  spanText(member.uptimeMs),
  bytesText(member.diskFreeBytes),
  bytesText(member.dataBytes),
  member.syncMs === null ? '-' : `${member.syncMs} ms`,
  member.clockAheadMs === null ? '-' : `${(member.clockAheadMs / 1000).toFixed(1)} s`,
  member.version ?? '-',
];
