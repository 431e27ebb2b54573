import { type Advice, getAdvice, limits } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import {
  type Alarm,
  adviseOnRejection,
  type ClusterAlarm,
  type ClusterView,
  clusterAlarmNames,
  evaluateCluster,
  findObstacles,
  firstObstacle,
  formatObstacle,
  formatRestartAdvice,
  isCaughtUp,
  isRejection,
  isResponsive,
  isUnresponsive,
  isWarning,
  listVotersInAlarm,
} from '../../core/health/index.ts';
import { getClockAheadMs, selectReferenceClock } from './clocks.ts';
import { type JobAttention, noJobAttention } from './job-attention.ts';
import {
  explainMissingReplicas,
  listMissingReplicas,
  type MissingReplica,
  missingReplicaProblems,
} from './missing-replicas.ts';
import { type OldSecretStatus, oldSecretsOfNodes } from './old-secrets.ts';
import { type OpenAccessStatus, summariseOpenAccess } from './open-access.ts';
import { type OptionalSecurityStatus, summariseOptionalSecurity } from './optional-security.ts';
import { listReplicas, type ReplicaStatus } from './replicas.ts';
import {
  explainForeignNodes,
  type ForeignNode,
  foreignNodeProblems,
  listForeignNodes,
} from './strangers.ts';
import type { ClockOffset, ClusterSurvey, NodeResponse } from './survey.ts';
import { collectHealth } from './survey.ts';
import { listBlockingReplicas, listOlderMembers } from './upgrade-blockers.ts';

/** `unhealthy` means that writes fail; `degraded` that the cluster works but needs attention. */
export type ClusterVerdict = 'healthy' | 'degraded' | 'unhealthy';

export type MemberStatus = {
  readonly node: string;
  readonly address: string;
  readonly part: 'leader' | 'voter' | 'spare' | 'parked';
  readonly slot: string | null;
  /** `ready`, the reason that the member's `/readyz` gives, or `no answer`. */
  readonly state: string;
  /** The reason why the member did not respond, or `null` if it did. */
  readonly reason: string | null;
  readonly version: string | null;
  /** The number of entries behind the highest commit index, or `null` if unknown. */
  readonly lag: number | null;
  /** How long the leader has seen the member missing committed entries, or `null` if unknown. */
  readonly behindMs: number | null;
  /**
   * The time since the leader, or else the responding node, heard from the member. `null` if
   * unknown.
   */
  readonly silentMs: number | null;
  readonly diskFreeBytes: number | null;
  readonly dataBytes: number | null;
  readonly directoryUsage: NonNullable<Health['directoryUsage']> | null;
  /** The recent mean time to sync the log. */
  readonly syncMs: number | null;
  /**
   * How far the member's clock is ahead of most members' clocks, or 0 if that is within the
   * measurement error.
   */
  readonly clockAheadMs: number | null;
  readonly uptimeMs: number | null;
  readonly logLevel: string | null;
  readonly alarms: readonly Alarm[];
};

/**
 * `at` is the address of the node that reports the problem, or `null` for a cluster-wide problem.
 */
export type StatusProblem = ClusterAlarm & { readonly at: string | null };

export type ClusterStatus = {
  readonly cluster: string;
  readonly verdict: ClusterVerdict;
  /** Short reasons why the cluster is not healthy. */
  readonly why: readonly string[];
  /** True if writes are being committed. */
  readonly writes: boolean;
  /** The time since the leader's last commit, or `null` if unknown. */
  readonly sinceCommitMs: number | null;
  /** How many more voters can fail without losing the majority. */
  readonly failureTolerance: number;
  /** Ordered by severity, each with its remedy. */
  readonly problems: readonly StatusProblem[];
  /** The alarms that concern single applications. They do not affect the verdict. */
  readonly warnings: readonly StatusProblem[];
  readonly leader: string | null;
  /** True if the leader's secret or TLS settings keep this command out. `writes` is then false, but unknown. */
  readonly isLeaderHidden: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly revision: number;
  readonly changePending: boolean;
  readonly emptySlots: readonly string[];
  /** True if all nodes run a new release and the cluster is waiting for `doozer finish-upgrade`. */
  readonly upgradeWaits: boolean;
  /** Describes each node that an upgrade in progress is waiting for. */
  readonly upgradeBlockers: readonly string[];
  readonly members: readonly MemberStatus[];
  readonly replicas: readonly ReplicaStatus[];
  /** The recorded replicas that neither respond nor read from a node that does. */
  readonly missingReplicas: readonly MissingReplica[];
  readonly oldSecrets: readonly OldSecretStatus[];
  /** `null` unless a node accepts plaintext or anonymous peers while TLS or a secret is introduced. */
  readonly optionalSecurity: OptionalSecurityStatus | null;
  /** `null` unless a node lets clients without a secret read. */
  readonly openAccess: OpenAccessStatus | null;
  /** `null` if the cluster runs a release without a memory quota. */
  readonly memory: NonNullable<Health['memory']> | null;
  /** `null` if the memory quota counts all data. */
  readonly disk: NonNullable<Health['disk']> | null;
  /** The time that the etcd history covers, if a limit has cut it shorter than Kubernetes expects. */
  readonly shortEtcdHistoryMs: number | null;
  readonly etcdMirror: NonNullable<Health['etcdMirror']> | null;
  /** The programs on the responding members and replicas that reject their stored configuration. */
  readonly configRejections: number;
  /** They do not affect the verdict. */
  readonly jobs: JobAttention;
};

/** Combines the responses of all nodes into the status of the cluster. */
export function summariseCluster(survey: ClusterSurvey): ClusterStatus {
  const { freshestHealth, responsesByAddress } = survey;
  const healths = collectHealth(responsesByAddress);
  const strangers = listForeignNodes(responsesByAddress);
  const clock = selectReferenceClock(
    [
      { id: freshestHealth.nodeId, address: freshestHealth.address },
      ...freshestHealth.members.filter(({ id }) => id !== freshestHealth.nodeId),
    ]
      .map((member) => getMemberResponse(responsesByAddress, member))
      .flatMap((answer) => (answer.kind === 'health' && answer.clockOffset) || []),
  );
  const commitIndex = Math.max(...healths.map((health) => health.commitIndex));
  const hasLeader = freshestHealth.role === 'leader';
  const members = freshestHealth.members
    .map((member) =>
      memberStatus(member, { freshestHealth, responsesByAddress, commitIndex, clock }),
    )
    .sort(bySlot);
  const view: ClusterView = {
    ...freshestHealth,
    leaderAddress: hasLeader ? freshestHealth.address : null,
    // Without a leader, no node tracks all the others, so treat those that responded to the survey
    // as live.
    members: freshestHealth.members.map((member) => {
      const answer = getMemberResponse(responsesByAddress, member);
      const problem = answer.kind === 'none' ? answer.reason : null;
      // A node that rejects this command runs, so the leader's report on it stands.
      const hasMissedQuery = problem !== null && !isRejection(problem);
      if (hasLeader) return { ...member, trouble: problem, hasMissedQuery };
      return {
        ...member,
        trouble: problem,
        silentMs: problem === null ? 0 : null,
        behindMs: null,
        isReverted: answer.kind === 'health' && isReverted(answer.health.alarms),
      };
    }),
  };
  const advice = getAdvice(view.program);
  // A leader that rejects this command may well be working, so the lack of one is not reported.
  const isLeaderHidden =
    !hasLeader &&
    members.some(
      ({ node, reason }) => isRejection(reason) && healths.some(({ leader }) => leader === node),
    );
  const evaluation = isLeaderHidden
    ? { writes: false, failureTolerance: 0, alarms: [] }
    : evaluateCluster(view);
  const reported = evaluation.alarms.flatMap(({ name }) => listVotersInAlarm(name, view));
  const { writes, failureTolerance } = evaluation;
  const alarms = evaluation.alarms.map((alarm) => ({
    ...alarm,
    next:
      (alarm.name === 'slot-empty' ? adviseOnJoiningNodes(view, healths) : null) ??
      addReplicaAdvice(adviceForAlarm(alarm, members, view, strangers), advice, healths),
  }));
  const replicas = listReplicas(responsesByAddress, commitIndex);
  const missingReplicas = listMissingReplicas(survey, replicas);
  const olderMembers = listOlderMembers(survey);
  const isUpgrading = freshestHealth.upgradeWaits === true || olderMembers.length > 0;
  const upgradeBlockers = isUpgrading ? [...olderMembers, ...listBlockingReplicas(survey)] : [];
  const addresses = [...members, ...replicas].map(({ address }) => address);
  const problems = [
    ...foreignNodeProblems(freshestHealth, strangers),
    ...alarms.map((alarm): StatusProblem => ({ ...alarm, at: null })),
    ...unresponsiveMemberProblems(members, reported, strangers, view),
    ...catchingUpProblems(view, members, reported),
    ...members.flatMap((one) => alarmProblems(one.address, listOwnAlarms(one, hasLeader))),
    ...unresponsiveReplicaProblems(replicas),
    ...missingReplicaProblems(missingReplicas),
    ...replicas.flatMap((one) =>
      alarmProblems(
        one.address,
        one.alarms.filter((alarm) => !isWarning(alarm)),
      ),
    ),
    ...clockSkewProblems(members),
  ];
  const reason = [
    ...explainForeignNodes(freshestHealth, strangers),
    ...summaryReasons(view, members, alarms),
    ...catchingUpProblems(view, members, reported).map(({ cause }) => cause),
    ...replicas.flatMap(explainUnreadyReplica),
    ...replicas
      .filter(({ alarms }) => alarms.some(({ name }) => name === 'writes-set-aside'))
      .map(({ address }) => `the replica at ${address} has writes-set-aside`),
    ...explainMissingReplicas(missingReplicas),
  ];
  return {
    cluster: freshestHealth.clusterName,
    verdict: writes ? (reason.length === 0 ? 'healthy' : 'degraded') : 'unhealthy',
    why: reason,
    writes,
    sinceCommitMs: freshestHealth.sinceCommitMs,
    failureTolerance,
    problems: problems.toSorted((a, b) => rankProblem(b) - rankProblem(a)),
    warnings: [...members, ...replicas].flatMap((one) =>
      alarmProblems(one.address, one.alarms.filter(isWarning)),
    ),
    leader: hasLeader ? freshestHealth.nodeId : null,
    isLeaderHidden,
    term: freshestHealth.term,
    commitIndex,
    revision: Math.max(...healths.map((health) => health.revision)),
    changePending: freshestHealth.changePending,
    emptySlots: freshestHealth.emptySlots,
    upgradeWaits: freshestHealth.upgradeWaits === true && upgradeBlockers.length === 0,
    upgradeBlockers,
    members,
    replicas,
    missingReplicas,
    memory:
      [freshestHealth, ...healths].find(({ memory, replica }) => memory && !replica)?.memory ??
      null,
    disk: freshestHealth.disk ?? null,
    shortEtcdHistoryMs: findShortHistoryMs(freshestHealth),
    etcdMirror: freshestHealth.etcdMirror ?? null,
    optionalSecurity: summariseOptionalSecurity(healths),
    openAccess: summariseOpenAccess(healths),
    oldSecrets: oldSecretsOfNodes(healths, addresses),
    jobs: noJobAttention,
    configRejections: countConfigRejections(survey, addresses),
  };
}

/**
 * A full disk is the cause of a member's lag and of its empty slot. Writes that were set aside come next, because
 * other advice may replace the directory that has them.
 */
const rankProblem = ({ name }: StatusProblem): number =>
  ['writes-set-aside', 'disk-full'].indexOf(name);

const isReverted = (alarms: readonly Alarm[]): boolean =>
  alarms.some(({ name }) => name === 'older-copy');

/** Counts each node once, although the URI may name it by a second address. */
function countConfigRejections(
  { responsesByAddress }: ClusterSurvey,
  addresses: readonly string[],
): number {
  let count = 0;
  for (const address of new Set(addresses)) {
    const answer = responsesByAddress.get(address);
    if (answer?.kind === 'health') count += answer.health.configRejections ?? 0;
  }
  return count;
}

function memberStatus(
  member: Health['members'][number],
  {
    freshestHealth,
    responsesByAddress,
    commitIndex,
    clock,
  }: ClusterSurvey & { readonly commitIndex: number; readonly clock: ClockOffset | null },
): MemberStatus {
  const answer = getMemberResponse(responsesByAddress, member);
  const own = answer.kind === 'health' ? answer.health : null;
  const index = own?.appliedIndex ?? member.matchedIndex;
  return {
    node: member.id,
    address: member.address,
    part:
      freshestHealth.role === 'leader' && member.id === freshestHealth.nodeId
        ? 'leader'
        : member.part,
    slot: member.slot,
    state: own === null ? 'no answer' : getState(own),
    reason: answer.kind === 'none' ? answer.reason : null,
    version: own?.version ?? null,
    lag: index === null ? null : Math.max(0, commitIndex - index),
    behindMs: member.behindMs,
    silentMs: member.silentMs,
    diskFreeBytes: own?.diskFreeBytes ?? null,
    dataBytes: own?.dataBytes ?? null,
    directoryUsage: own?.directoryUsage ?? null,
    syncMs: own?.syncMs ?? null,
    clockAheadMs:
      answer.kind === 'health' && answer.clockOffset && clock
        ? getClockAheadMs(answer.clockOffset, clock)
        : null,
    uptimeMs: own?.uptimeMs ?? null,
    logLevel: own?.logLevel ?? null,
    alarms: own?.alarms ?? [],
  };
}

function getState({ life, alarms }: Health): string {
  const obstacle = firstObstacle(findObstacles(alarms), 'ready');
  return life !== 'ready' || obstacle === null ? life : formatObstacle(obstacle);
}

/** Returns the member's response, unless a different node now responds at its address. */
function getMemberResponse(
  answers: ReadonlyMap<string, NodeResponse>,
  member: { readonly id: string; readonly address: string },
): NodeResponse {
  const answer = answers.get(member.address) ?? { kind: 'none', reason: 'not queried' };
  if (answer.kind === 'none' || answer.health.nodeId === member.id) return answer;
  return { kind: 'none', reason: `${answer.health.nodeId} responds at that address` };
}

/** A spare that still catches up this long after its start needs attention. */
const spareStartMsMax = 600_000;
const startupAlarms: readonly string[] = ['catching-up', 'etcd-starting'];

/** The cluster does not depend on a spare, so adding or restarting one is routine. */
const isStartingSpare = ({ part, uptimeMs }: MemberStatus): boolean =>
  (part === 'spare' || part === 'parked') && uptimeMs !== null && uptimeMs < spareStartMsMax;

/** Returns a member's alarms, without those that the evaluation of the cluster already explains. */
function listOwnAlarms(member: MemberStatus, hasLeader: boolean): readonly Alarm[] {
  const alarms = member.alarms.filter(
    ({ name }) =>
      !(isStartingSpare(member) && startupAlarms.includes(name)) &&
      !(name === 'condemned' && isReverted(member.alarms)),
  );
  const explained: readonly string[] = hasLeader
    ? clusterAlarmNames.filter((name) => name !== 'no-leader')
    : clusterAlarmNames;
  return alarms.filter((alarm) => !explained.includes(alarm.name) && !isWarning(alarm));
}

/**
 * Returns advice if another node responds at the member's address, because a restart there cannot
 * bring the member back. Otherwise returns `null`.
 */
function adviceIfReplaced(
  one: MemberStatus,
  members: readonly MemberStatus[],
  strangers: readonly ForeignNode[],
  view: ClusterView,
): string | null {
  const kick = adviseKick(one, view);
  if (strangers.some(({ address }) => address === one.address)) {
    // A superseded cluster accepts no writes, so repairing its membership would not help.
    if (members.some(({ alarms }) => alarms.some(({ name }) => name === 'superseded')))
      return `if ${one.address} is the successor and you keep it, stop the other nodes, move their data directories aside, and start them again`;
    if (view.leaderAddress !== null && isResponsive(one, view)) return null;
    return `start ${one.node} with its data directory at another address${kick === null ? '' : `; ${kick}`}`;
  }
  const hasSuccessor = members.some(
    ({ address, node, reason }) => reason === null && address === one.address && node !== one.node,
  );
  return hasSuccessor ? kick : null;
}

/** A member that this machine cannot reach may be working, so only the leader's report justifies a removal. */
function adviseKick(one: MemberStatus, view: ClusterView): string | null {
  if (view.leaderAddress === null || !isUnresponsive(one, view)) return null;
  const { removeLostSpare, removeMember } = getAdvice(view.program);
  // Nothing is gained by removing a spare early, and its id may be gone before the operator acts.
  const isSpare = one.part === 'spare' || one.part === 'parked';
  return `if it is permanently lost, ${isSpare ? removeLostSpare(one.node) : `run ${removeMember(one.node)}`}`;
}

/** Returns advice if running nodes are about to fill every empty slot. The leader does not know of them yet. */
function adviseOnJoiningNodes(view: ClusterView, healths: readonly Health[]): string | null {
  const joining = new Set(
    healths
      .filter(
        ({ life, members, replica }) => life === 'joining' && members.length === 0 && !replica,
      )
      .filter(({ nodeId }) => !view.members.some(({ id }) => id === nodeId))
      .map(({ address }) => address),
  );
  const spares = view.members.filter((one) => one.part === 'spare' && isResponsive(one, view));
  if (joining.size === 0 || joining.size + spares.length < view.emptySlots.length) return null;
  return `wait for ${[...joining].join(', ')} to join; if this persists, check the log there: ${getAdvice(view.program).showLog}`;
}

/** Extends the advice on a lost quorum, if a replica has more than every member that responds. */
function addReplicaAdvice(next: string, advice: Advice, healths: readonly Health[]): string {
  const [best] = healths.toSorted(
    (a, b) => b.commitIndex - a.commitIndex || (a.replica ? 1 : 0) - (b.replica ? 1 : 0),
  );
  if (!best?.replica || !next.endsWith(advice.recoverQuorum)) return next;
  return `${next}; the replica at ${best.address} can then rebuild the cluster with \`doozerd new-epoch\``;
}

function adviceForAlarm(
  { name, next }: ClusterAlarm,
  members: readonly MemberStatus[],
  view: ClusterView,
  strangers: readonly ForeignNode[],
): string {
  if (name !== 'voter-silent') return next;
  const named = listVotersInAlarm(name, view);
  const silent = members.filter(({ node, reason }) => reason !== null && named.includes(node));
  const replaced = silent.flatMap((one) => adviceIfReplaced(one, members, strangers, view) ?? []);
  // Keep the alarm's own advice unless all unresponsive voters were replaced. Both lists are empty
  // if the voter responds to this command and only the leader cannot reach it.
  const others = replaced.length === 0 || replaced.length < silent.length ? [next] : [];
  return [...replaced, ...others].join('; ');
}

/**
 * Reports members that did not respond to the survey, although the leader has not flagged them as
 * unresponsive.
 */
function unresponsiveMemberProblems(
  members: readonly MemberStatus[],
  reported: readonly string[],
  strangers: readonly ForeignNode[],
  view: ClusterView,
): readonly StatusProblem[] {
  const silent = members.filter(({ node, reason }) => reason !== null && !reported.includes(node));
  return silent.map((one) => ({
    name: 'no-answer',
    cause: `${one.node} at ${one.address} does not respond: ${one.reason}`,
    next: adviceIfReplaced(one, members, strangers, view) ?? adviceForMember(one, view),
    forMs: null,
    at: null,
  }));
}

function adviceForMember(one: MemberStatus, view: ClusterView): string {
  const { address, part, reason } = one;
  const rejection = adviseOnRejection(address, reason);
  if (rejection !== null) return rejection;
  if (isResponsive(one, view)) {
    return 'retry, because it may be stopping; if this persists, it reaches the leader but is unreachable from here: on its machine, check the firewall and `ip address`';
  }
  const restart = formatRestartAdvice(getAdvice(view.program), address);
  const kick = part === 'leader' || part === 'voter' ? null : adviseKick(one, view);
  return kick === null ? restart : `${kick}; if it is not lost, ${restart}`;
}

/**
 * Reports voters that respond but have not caught up yet. Until they have, the operator must not
 * stop another voter.
 */
const catchingUpProblems = (
  view: ClusterView,
  members: readonly MemberStatus[],
  reported: readonly string[],
): readonly StatusProblem[] =>
  members
    .filter(
      (one) =>
        view.leaderAddress !== null &&
        one.part === 'voter' &&
        one.reason === null &&
        !isCaughtUp(one, view) &&
        !reported.includes(one.node),
    )
    .map(({ address, node }) => ({
      name: 'voter-returns',
      cause: `${node} has not caught up with the leader`,
      next: 'do not stop another node until it has caught up; check with `doozer status`',
      forMs: null,
      at: address,
    }));

const unresponsiveReplicaProblems = (
  replicas: readonly ReplicaStatus[],
): readonly StatusProblem[] =>
  replicas
    .filter(({ reason }) => reason !== null)
    .map(({ address, reason }) => ({
      name: 'no-answer',
      cause: `the replica at ${address} does not respond: ${reason}`,
      next:
        adviseOnRejection(address, reason) ?? formatRestartAdvice(getAdvice('doozerd'), address),
      forMs: null,
      at: null,
    }));

function explainUnreadyReplica({ address, alarms }: ReplicaStatus): string[] {
  const obstacle = firstObstacle(findObstacles(alarms), 'ready');
  if (obstacle === null) return [];
  return [`the replica at ${address} is not ready (${formatObstacle(obstacle)})`];
}

const alarmProblems = (address: string, alarms: readonly Alarm[]): readonly StatusProblem[] =>
  alarms.map((alarm) => ({ ...alarm, forMs: null, at: address }));

const hasClockSkew = ({ clockAheadMs: ms }: MemberStatus): boolean =>
  ms !== null && Math.abs(ms) >= limits.clockSkewWarningMs;

const clockSkewProblems = (members: readonly MemberStatus[]): readonly StatusProblem[] =>
  members.filter(hasClockSkew).map(({ address, clockAheadMs: ms }) => ({
    name: 'clock-differs',
    cause: `its clock is ${Math.round(Math.abs(ms ?? 0) / 1000)} s ${(ms ?? 0) > 0 ? 'ahead of' : 'behind'} the other members', so its log timestamps and certificate expiry checks are off`,
    next: `at ${address}: \`timedatectl status\``,
    forMs: null,
    at: address,
  }));

/** Alarms that the summary describes in its own words. */
const summarisedAlarms: readonly string[] = ['no-leader', 'voter-silent', 'slot-empty'];

/** The states that no alarm accompanies. */
const lifecycleStates: readonly string[] = ['joining', 'draining', 'removed', 'stopped'];

function summaryReasons(
  view: ClusterView,
  members: readonly MemberStatus[],
  judged: readonly ClusterAlarm[],
): string[] {
  const hasLeader = view.leaderAddress !== null;
  const silent = members.filter(({ reason }) => reason !== null);
  const silentMembers = members.filter(
    (one) => hasLeader && one.reason === null && one.part === 'voter' && isUnresponsive(one, view),
  );
  const other = members.filter(
    (one) =>
      one.reason === null &&
      lifecycleStates.includes(one.state) &&
      !(one.state === 'joining' && isStartingSpare(one)),
  );
  const own = members
    .map((one) => ({ node: one.node, names: listOwnAlarms(one, hasLeader) }))
    .filter(({ names }) => names.length > 0);
  return [
    ...(hasLeader ? [] : ['no responding node is the leader']),
    ...judged
      .filter(({ name }) => !summarisedAlarms.includes(name))
      .map(({ cause }) => cause.split(': ', 1)[0] ?? cause),
    ...silent.map(({ node }) => `${node} does not respond`),
    ...silentMembers.map(({ node }) => `the leader has not heard from ${node}`),
    ...other.map(({ node, state }) => `${node} is ${state}`),
    ...view.emptySlots.map((slot) => `slot ${slot} is empty`),
    ...own.map(({ node, names }) => `${node} has ${names.map(({ name }) => name).join(', ')}`),
    ...members
      .filter(hasClockSkew)
      .map(({ node }) => `the clock of ${node} differs from the others`),
  ];
}

const bySlot = (a: MemberStatus, b: MemberStatus): number => {
  if (a.slot === null || b.slot === null)
    return (a.slot === null ? 1 : 0) - (b.slot === null ? 1 : 0);
  const [x, y] = [Number(a.slot), Number(b.slot)];
  return Number.isFinite(x) && Number.isFinite(y) ? x - y : a.slot < b.slot ? -1 : 1;
};

function findShortHistoryMs({ clockMs, etcdHistoryCutoffMs = null }: Health): number | null {
  if (clockMs === null || etcdHistoryCutoffMs === null) return null;
  const coveredMs = Math.max(0, clockMs - etcdHistoryCutoffMs);
  return coveredMs < limits.etcdHistoryExpectedMs ? coveredMs : null;
}
