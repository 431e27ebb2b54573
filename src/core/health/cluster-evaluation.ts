import {
  type Advice,
  adviseOnMismatch,
  getAdvice,
  isLoopback,
  isMismatch,
  limits,
  majority,
  tooOldAdvice,
} from '../../base/index.ts';
import type { Alarm } from './alarms.ts';
import { computeFailureTolerance, type UnlinkedPair } from './failure-tolerance.ts';
import {
  isBehind,
  isResponsive,
  isUnresponsive,
  listReadySpares,
  scale,
} from './member-liveness.ts';
import { findObstacles, firstObstacle } from './node-evaluation.ts';

/**
 * A member as seen by the leader or, if there is no leader, by a client that queried every node.
 */
export type MemberHealth = {
  readonly id: string;
  readonly address: string;
  /**
   * `parked` is a spare that an operator demoted. It becomes a voter again only if its id is
   * written to a slot in /ctl/cal.
   */
  readonly part: 'voter' | 'spare' | 'parked';
  /** Its slot in /ctl/cal, or `null` if none has its id. */
  readonly slot?: string | null;
  /** Time since the last contact, or `null` if there has been none. */
  readonly silentMs: number | null;
  /** How long the member has been missing committed entries, or `null` if unknown. */
  readonly behindMs: number | null;
  /** The replication mode. */
  readonly flow: 'probe' | 'replicate' | 'snapshot' | null;
  /** Why the member is unreachable, if known. */
  readonly trouble?: string | null;
  /** True if the member has just failed to answer a client, which the leader may not have noticed yet. */
  readonly hasMissedQuery?: boolean;
  /** True if the member has recently announced a clean stop. */
  readonly isRestarting?: boolean;
  /** True if the member runs on a reverted or copied data directory, and so does not participate. */
  readonly isReverted?: boolean;
  /** The voters to which the member has no link. */
  readonly unlinked?: readonly string[] | undefined;
};

/** The input to the health evaluation. A leader's health report has this shape. */
export type ClusterView = {
  readonly clusterName: string;
  /** The program that runs the reporting node. */
  readonly program?: string | null;
  /** The factor by which a long election timeout stretches the node's other timeouts. */
  readonly timeoutScale?: number | null;
  /** `null` if there is no leader. */
  readonly leaderAddress: string | null;
  readonly members: readonly MemberHealth[];
  /** Slots that no voter occupies. */
  readonly emptySlots: readonly string[];
  /** How long the leader has had an uncommitted entry, or `null` if unknown. */
  readonly uncommittedMs: number | null;
  /** The leader's active alarms. */
  readonly alarms: readonly Alarm[];
  /** The cluster's backup store. */
  readonly backup?: { readonly store: string; readonly keyFingerprint: string | null } | null;
};

export type ClusterAlarm = Alarm & {
  /** How long the condition has lasted, or `null` if unknown. */
  readonly forMs: number | null;
  /** Present if the alarm concerns only a voter that is restarting. */
  readonly isExpected?: true;
};

export type ClusterEvaluation = {
  /** Whether the cluster currently accepts writes. */
  readonly writes: boolean;
  /** How many more voters can fail, in the worst case, before writes stop. */
  readonly failureTolerance: number;
  /** Cluster-wide alarms, most severe first. */
  readonly alarms: readonly ClusterAlarm[];
};

/** The names of the alarms that the evaluation can return. */
export const clusterAlarmNames = [
  'no-leader',
  'no-commit',
  'voter-silent',
  'voter-behind',
  'voters-unlinked',
  'slot-empty',
  'few-voters',
] as const;

/** The number of voters needed to tolerate one failure. */
const recommendedVoters = 3;
const pairsShownMax = 5;

/**
 * Evaluates the health of a cluster. Status, alarms, metrics and the web view all use this pure
 * function.
 */
export function evaluateCluster(view: ClusterView): ClusterEvaluation {
  // If a successor cluster has replaced this one, a missing member may be healthy and belong to the
  // successor.
  if (view.alarms.some(({ name }) => name === 'superseded')) {
    return { writes: false, failureTolerance: 0, alarms: [] };
  }
  const voters = view.members.filter(({ part }) => part === 'voter');
  const needed = majority(voters.length);
  const healthy = voters.filter((voter) => isResponsive(voter, view) && !isBehind(voter, view));
  const commits =
    view.leaderAddress !== null && (view.uncommittedMs ?? 0) < scale(limits.uncommittedMs, view);
  if (!commits) {
    const alarms = [createBlockedAlarm(view, voters, needed)];
    return { writes: false, failureTolerance: 0, alarms };
  }
  const obstacles = findObstacles(view.alarms);
  const isServing = firstObstacle(obstacles, 'requests') === null;
  const isDiskFull = obstacles.some(({ name }) => name === 'disk-full');
  const pairs = listUnlinkedPairs(healthy);
  const dependable = healthy.filter(({ hasMissedQuery }) => hasMissedQuery !== true);
  return {
    writes: isServing && firstObstacle(obstacles, 'space') === null,
    // A cluster that has reached its memory quota can still commit, so its failure tolerance is
    // unchanged.
    failureTolerance:
      isServing && !isDiskFull
        ? computeFailureTolerance(dependable.length, needed, listUnlinkedPairs(dependable))
        : 0,
    alarms: [
      ...checkUnresponsiveVoters(view, voters),
      ...checkLaggingVoters(view, voters),
      ...checkLinks(healthy, pairs),
      // The seeds will fill the slots, and that obstacle says what to do if they are gone.
      ...(obstacles.some(({ name }) => name === 'awaiting-seeds')
        ? []
        : emptySlots(view, voters.length)),
      ...checkVoterCount(view, voters.length),
    ],
  };
}

/** Returns the ids of the voters that the alarm `name` reports as unresponsive or lagging. */
export function listVotersInAlarm(name: string, view: ClusterView): readonly string[] {
  const isNamed = (voter: MemberHealth): boolean => {
    if (name === 'voter-silent') return isUnresponsive(voter, view);
    if (name === 'voter-behind') return isResponsive(voter, view) && isBehind(voter, view);
    return (
      (name === 'no-leader' || name === 'no-commit') &&
      (!isResponsive(voter, view) || isBehind(voter, view))
    );
  };
  return view.members
    .filter((member) => member.part === 'voter' && isNamed(member))
    .map(({ id }) => id);
}

const formatMembers = (members: readonly MemberHealth[]): string =>
  members.map(({ id, address }) => `${id} at ${address}`).join(', ');

/** Lists members, each with the reason why it is unreachable, if known. */
const formatMissingMembers = (members: readonly MemberHealth[]): string =>
  members
    .map((one) => `${formatMembers([one])}${one.trouble ? ` (${one.trouble})` : ''}`)
    .join(', ');

/**
 * Returns advice for recovering an unresponsive node. It suggests "restart" because "start" does
 * not affect a hung process, and points to the log of a node that cannot run.
 */
export const formatRestartAdvice = (advice: Advice, addresses: string): string =>
  `${formatRestart(advice, addresses)}; if that does not help, check its log${isLocal(addresses) ? '' : `: ${advice.showLog}`}`;

const isTooOld = (reason?: string | null): boolean => reason?.includes(tooOldAdvice) === true;

/** Returns true if `reason` shows that a node runs, but has other security settings or too old a release. */
export const isRejection = (reason?: string | null): boolean =>
  isMismatch(reason) || isTooOld(reason);

/** Returns true if each of these members has rejected a connection, so none of them is lost. */
const areAllRunning = (missing: readonly MemberHealth[]): boolean =>
  missing.length > 0 && missing.every(({ trouble }) => isRejection(trouble));

/** Returns the advice for a node that has rejected a connection for `reason`, or `null` if it may be down. */
export function adviseOnRejection(address: string, reason?: string | null): string | null {
  if (isTooOld(reason)) return `at ${address}: this node is too old, so ${tooOldAdvice}`;
  return reason?.includes('is loading its data')
    ? `at ${address}: wait, because a restart would begin the loading again`
    : adviseOnMismatch(address, reason);
}

function formatRecoveryAdvice(advice: Advice, missing: readonly MemberHealth[]): string[] {
  const rejections = missing.flatMap((one) => adviseOnRejection(one.address, one.trouble) ?? []);
  const down = missing.filter((one) => adviseOnRejection(one.address, one.trouble) === null);
  if (down.length === 0) return rejections;
  // A node whose disk is not mounted starts with an empty directory, and a new id.
  const replaced = down.filter(({ trouble }) => trouble?.endsWith('responds at that address'));
  if (replaced.length > 0)
    rejections.push(`at ${formatAddresses(replaced)}: check that the data's disk is mounted`);
  return [...rejections, formatRestartAdvice(advice, formatAddresses(down))];
}

const formatRestart = (advice: Advice, addresses: string): string =>
  `at ${addresses}: ${isLocal(addresses) ? 'restart the node' : advice.restart}`;

/** Members with loopback addresses share a machine, so they cannot all be the one systemd unit. */
const isLocal = (addresses: string): boolean =>
  addresses.split(', ').every((address) => isLoopback(address.slice(0, address.lastIndexOf(':'))));

const formatAddresses = (members: readonly MemberHealth[]): string =>
  members.map(({ address }) => address).join(', ');

const isOrAre = (count: number): string => (count === 1 ? 'is' : 'are');

/**
 * Returns the alarm for a cluster that cannot commit. New members cannot be added in this state, so
 * existing ones must be recovered.
 */
function createBlockedAlarm(
  view: ClusterView,
  voters: readonly MemberHealth[],
  needed: number,
): ClusterAlarm {
  const advice = getAdvice(view.program);
  if (voters.length === 0) {
    const ifLost = view.backup
      ? `; if the cluster had data, and every server with that data is permanently lost, ${advice.restoreBackup}`
      : '';
    return {
      name: 'no-leader',
      cause: 'these nodes have not joined a cluster yet',
      next: `check each node's log to see what it is waiting for: ${advice.showLog}${ifLost}`,
      forMs: null,
    };
  }
  const missing = voters.filter((voter) => !isResponsive(voter, view));
  const behind = voters.filter((voter) => isResponsive(voter, view) && isBehind(voter, view));
  const reverted = voters.filter(({ isReverted }) => isReverted);
  const count = voters.length - missing.length - behind.length - reverted.length;
  const cause = [
    `${count} of ${voters.length} voters ${isOrAre(count)} up to date, ${needed} ${isOrAre(needed)} needed`,
    ...(missing.length === 0 ? [] : [`missing: ${formatMissingMembers(missing)}`]),
    ...(behind.length === 0 ? [] : [`behind: ${formatMembers(behind)}`]),
    ...(reverted.length === 0 ? [] : [`reverted or copied directory: ${formatMembers(reverted)}`]),
  ].join('; ');
  const next = [
    ...formatRecoveryAdvice(advice, missing),
    ...(behind.length === 0 ? [] : [formatRestart(advice, formatAddresses(behind))]),
  ].join('; ');
  if (view.leaderAddress !== null) {
    return {
      name: 'no-commit',
      cause: `writes are not being committed: ${cause}`,
      next: next || 'wait, or check which disk is slow: `doozer status`',
      forMs: view.uncommittedMs,
    };
  }
  // Voters that change address notify only current members, so the responding spares may have been
  // removed.
  const spares = view.members.filter(
    (member) => member.part !== 'voter' && isResponsive(member, view),
  );
  const moved =
    missing.length === voters.length && spares.length > 0
      ? `if the voters have moved, restart ${formatAddresses(spares)} with the new address of one: \`${advice.joinOptions('HOST:PORT')}\`; otherwise `
      : '';
  const ifLost = areAllRunning(missing)
    ? ''
    : `; if their data directories are permanently lost, ${advice.recoverQuorum}`;
  const alarm = { name: 'no-leader', cause: `the cluster has no leader: ${cause}`, forMs: null };
  // A node raises this alarm once an election is overdue. Voters that may lack entries need all votes.
  const isOverdue = view.alarms.some(({ name }) => name === 'no-leader');
  const exclusion = excludeReverted(view, reverted);
  if (missing.length > 0 && (count < needed || isOverdue))
    return { ...alarm, next: `${moved}${next}${ifLost}${ifLost && exclusion}` };
  const checkAgain = `an election takes about a second; check again: ${advice.showStatus}`;
  if (!isOverdue) return { ...alarm, next: checkAgain };
  const ifLasting =
    reverted.length > 0
      ? `if this lasts a minute, stop the node at ${formatAddresses(reverted)}, and put its own latest directory back`
      : 'if all voters run and this lasts a minute, check the links between them. If a node runs on a snapshot or on a directory from a copy of the cluster, stop it and put its own latest directory back';
  return {
    ...alarm,
    next: `${checkAgain}; ${ifLasting}. If that is lost, ${advice.recoverQuorum}${exclusion}`,
  };
}

/** A copy's log may have the highest term, and would then look like the most current one. */
function excludeReverted(view: ClusterView, reverted: readonly MemberHealth[]): string {
  const others = view.members.filter((one) => !one.isReverted && isResponsive(one, view));
  if (reverted.length === 0 || others.length === 0) return '';
  return `. Choose among ${formatAddresses(others)}, and not ${formatAddresses(reverted)}, whatever their terms`;
}

/** Routine work restarts one voter at a time. */
const markIfRestarting = (voters: readonly MemberHealth[]): Pick<ClusterAlarm, 'isExpected'> =>
  voters.length === 1 && voters[0]?.isRestarting ? { isExpected: true } : {};

function checkUnresponsiveVoters(
  view: ClusterView,
  voters: readonly MemberHealth[],
): readonly ClusterAlarm[] {
  const silent = voters.filter((voter) => isUnresponsive(voter, view));
  if (silent.length === 0) return [];
  const advice = getAdvice(view.program);
  const lostIds = silent.filter(({ trouble }) => !isRejection(trouble)).map(({ id }) => id);
  const spares = listReadySpares(view).map(({ address }) => address);
  const ifLost = areAllRunning(silent)
    ? []
    : [`if a machine is permanently lost, ${advice.replaceMember(view, lostIds, spares)}`];
  return [
    {
      name: 'voter-silent',
      cause: `voter ${formatMissingMembers(silent)} ${isOrAre(silent.length)} unresponsive`,
      next: [...formatRecoveryAdvice(advice, silent), ...ifLost].join('; '),
      forMs: Math.max(...silent.map(({ silentMs }) => silentMs ?? 0)),
      ...markIfRestarting(silent),
    },
  ];
}

function checkLaggingVoters(
  view: ClusterView,
  voters: readonly MemberHealth[],
): readonly ClusterAlarm[] {
  const behind = voters.filter((voter) => isResponsive(voter, view) && isBehind(voter, view));
  if (behind.length === 0) return [];
  const isReceivingSnapshot = behind.every(({ flow }) => flow === 'snapshot');
  const reason = isReceivingSnapshot
    ? 'a snapshot is being sent'
    : 'a disk or the network is slow, or replication has stalled';
  return [
    {
      name: 'voter-behind',
      cause: `voter ${formatMembers(behind)} ${isOrAre(behind.length)} reachable but missing committed entries: ${reason}`,
      next: isReceivingSnapshot
        ? 'wait; if the transfer does not finish, check the network'
        : `wait if the lag is shrinking; otherwise, ${formatRestart(getAdvice(view.program), formatAddresses(behind))}`,
      forMs: Math.max(...behind.map(({ behindMs }) => behindMs ?? 0)),
      ...markIfRestarting(behind),
    },
  ];
}

/** One report is enough, because the other voter may run a release that sends none. */
const listUnlinkedPairs = (voters: readonly MemberHealth[]): UnlinkedPair[] =>
  voters.flatMap((a, i) =>
    voters.flatMap((b, j): UnlinkedPair[] =>
      i < j && (a.unlinked?.includes(b.id) || b.unlinked?.includes(a.id)) ? [[i, j]] : [],
    ),
  );

function checkLinks(
  voters: readonly MemberHealth[],
  pairs: readonly UnlinkedPair[],
): readonly ClusterAlarm[] {
  if (pairs.length === 0) return [];
  const shown = pairs
    .slice(0, pairsShownMax)
    .map((pair) => pair.map((i) => formatMembers(voters.slice(i, i + 1))).join(' and '));
  const more = pairs.length > shown.length ? ` (${pairs.length} pairs in all)` : '';
  return [
    {
      name: 'voters-unlinked',
      cause: `there is no link between ${shown.join(', nor between ')}${more}: they cannot vote for each other if the leader fails`,
      next: 'check the firewall, routes, certificates and secrets between these nodes, whose logs give the reason; keep the leader running until then',
      forMs: null,
    },
  ];
}

function emptySlots(view: ClusterView, voters: number): readonly ClusterAlarm[] {
  const { emptySlots: empty, members } = view;
  const [slot] = empty;
  if (slot === undefined) return [];
  const spares = members.filter((member) => member.part === 'spare' && isResponsive(member, view));
  // The first voters of a cluster are recorded in their slots a moment after their promotion.
  const unrecorded = members.filter((member) => member.part === 'voter' && member.slot === null);
  const openCount = Math.max(0, empty.length - unrecorded.length);
  const parked = members.find(({ part }) => part === 'parked');
  const advice = getAdvice(view.program);
  const take = parked === undefined ? advice.fillSlot(view) : advice.promote(parked.address);
  return [
    {
      name: 'slot-empty',
      cause: `slot ${empty.join(', ')} ${isOrAre(empty.length)} empty: the cluster has ${voters} of ${voters + openCount} voters`,
      next:
        spares.length < openCount
          ? `${take}; or, to run with fewer voters: \`doozer del /ctl/cal/${slot} -1\``
          : 'wait: a spare takes an empty slot once it has received the log',
      forMs: null,
    },
  ];
}

/** Warns if the cluster cannot tolerate a failure. A single node is assumed to be intentional. */
function checkVoterCount(view: ClusterView, voters: number): readonly ClusterAlarm[] {
  const { members, emptySlots: empty } = view;
  if (voters >= recommendedVoters || members.length < 2 || empty.length > 0) return [];
  const missingVoters = recommendedVoters - voters;
  const spares = members.filter((member) => member.part !== 'voter' && isResponsive(member, view));
  const advice = getAdvice(view.program);
  const promote = spares.slice(0, missingVoters).map(({ address }) => advice.promote(address));
  const start = advice.addVoter(view);
  return [
    {
      name: 'few-voters',
      cause: `${voters} of ${members.length} members ${voters === 1 ? 'votes' : 'vote'}: writes stop if ${voters === 1 ? 'it' : 'either'} fails`,
      next: [...promote, ...(promote.length < missingVoters ? [start] : [])].join('; '),
      forMs: null,
    },
  ];
}
