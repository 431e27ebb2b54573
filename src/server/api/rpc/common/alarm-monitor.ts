import {
  type Advice,
  anyIndex,
  decodeUtf8,
  getAdvice,
  isMismatch,
  isVoter,
  limits,
} from '../../../../base/index.ts';
import {
  checkBackupKeep,
  checkMirror,
  clusterAlarmNames,
  type RaisedAlarm,
} from '../../../../core/health/index.ts';
import { backupKeepName, nodeFile } from '../../../../core/paths/index.ts';
import { fileAt, type TreeState } from '../../../../core/tree/index.ts';
import { repeat } from '../../../../io/async/index.ts';
import type { Clock, Host, Timer } from '../../../../io/interfaces/index.ts';
import type { NodeHandle, NodeStatus } from '../../../node/index.ts';
import type { AlarmDetails } from './alarm-details.ts';
import { capacityAlarmNames, checkCapacities } from './capacity-alarms.ts';
import { ClientPressureAlarms, clientPressureAlarmNames } from './client-pressure-alarms.ts';
import { DirectoryQuotaAlarms, directoryQuotaAlarmNames } from './directory-quota-alarms.ts';
import { createDiskFullAlarm } from './disk-usage.ts';
import { getMirrorStatus } from './etcd-mirror.ts';
import { evaluateClusterHealth, getPeerError } from './health.ts';
import { checkHeldKeys } from './held-keys-alarm.ts';
import type { LargestUserFinder } from './largest-user/finder.ts';
import { checkQuotas, quotaAlarmNames } from './quota-alarms.ts';
import { ServiceFileCounter } from './service-file-counter.ts';

/** An alarm that is raised only after its condition has held for `waitMaxMs`. */
type AlarmCondition = RaisedAlarm & { readonly raiseAfterMs: number };

/**
 * The alarms that `AlarmMonitor` manages: those of the node and, on a leader, those of the cluster.
 * Other components raise their alarms directly on the host's `alarms`.
 */
export const nodeAlarmNames = [
  ...clusterAlarmNames,
  ...quotaAlarmNames,
  ...capacityAlarmNames,
  ...clientPressureAlarmNames,
  ...directoryQuotaAlarmNames,
  'backup-keep-differs',
  'condemned',
  'disk-full',
  'disk-slow',
  'etcd-mirror-behind',
  'keys-not-backed-up',
  'keys-on-hold',
  'older-copy',
  'start-unconfirmed',
  'state-differs',
  'state-dispute',
  'suspect',
  'values-damaged',
] as const;

type NodeAlarmName = (typeof nodeAlarmNames)[number];

const checkIntervalMs = 1000;
/**
 * Longer than an election, a short stall, or the time a spare needs to fill an empty slot or be
 * promoted.
 */
const leaderlessMs = 5000;
const slowMs = 5000;
/** Listing more connection errors would bury the rest of the alarm text. */
const peerErrorsShownMax = 3;
const waitMaxMs: { readonly [name: string]: number } = {
  'no-commit': 3000,
  'voters-unlinked': 3000,
  'slot-empty': 15_000,
  'few-voters': 15_000,
};

export type AlarmMonitorDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly host: Host;
  readonly details?: AlarmDetails;
  readonly largestUserFinder?: LargestUserFinder;
};

/** Checks this node's health once a second and updates the host's alarms. */
export class AlarmMonitor {
  readonly #deps: AlarmMonitorDeps;
  readonly #conditionStartMsByName = new Map<string, number>();
  readonly #serviceFileCounter = new ServiceFileCounter();
  readonly #clientPressureAlarms = new ClientPressureAlarms();
  readonly #directoryQuotaAlarms = new DirectoryQuotaAlarms();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: AlarmMonitorDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = repeat(this.#deps.clock, checkIntervalMs, () => this.updateAlarms());
  }

  updateAlarms(): void {
    const { node, clock, host } = this.#deps;
    const nowMs = clock.now();
    const status = node.status();
    const state = node.view();
    const directoryAlarms = this.#directoryQuotaAlarms.check(state.quotas.list(), nowMs);
    const limitAlarms = [
      ...directoryAlarms,
      ...checkQuotas(status, getAdvice(host.program)),
      ...checkCapacities(state, host, this.#serviceFileCounter.continueCounting(state)),
      ...this.#clientPressureAlarms.check(host, nowMs),
      ...(status.raft.role === 'leader' ? checkMirror(getMirrorStatus(state, host)) : []),
    ];
    const conditions = [
      ...checkDigests(status),
      ...limitAlarms.map((alarm): AlarmCondition => ({ ...alarm, raiseAfterMs: 0 })),
      ...checkKeyBackup(status, host),
      ...checkMembersBackupKeep(status, state),
      ...checkHeldKeys(status, state).map((alarm) => ({ ...alarm, raiseAfterMs: 0 })),
      ...checkValues(status, getAdvice(host.program)),
      ...checkLocalNode(status, host),
      ...(evaluateClusterHealth(node, host)?.alarms ?? []).map(
        ({ name, cause, next, isExpected = false }): AlarmCondition => ({
          name,
          cause,
          next,
          isExpected,
          raiseAfterMs: waitMaxMs[name] ?? 0,
        }),
      ),
    ];
    const names = new Set(conditions.map(({ name }) => name));
    for (const name of this.#conditionStartMsByName.keys())
      if (!names.has(name)) this.#conditionStartMsByName.delete(name);
    const due = conditions.filter(({ name, raiseAfterMs }) => {
      const since = this.#conditionStartMsByName.get(name) ?? nowMs;
      this.#conditionStartMsByName.set(name, since);
      return nowMs - since >= raiseAfterMs;
    });
    // `disk-full` replaces it, so its cause has not gone.
    if (status.isDiskFull && !names.has('disk-low')) host.alarms.withdraw('disk-low');
    host.alarms.reconcile(nodeAlarmNames, due);
    for (const { name, detail } of directoryAlarms) this.#deps.details?.set(name, detail);
    this.#deps.largestUserFinder?.update();
  }

  /** Stops checking and withdraws the alarms that this monitor raised. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#deps.largestUserFinder?.stop();
    for (const name of nodeAlarmNames) this.#deps.host.alarms.withdraw(name);
  }
}

const createCondition = (
  name: NodeAlarmName,
  cause: string,
  next: string,
  raiseAfterMs = 0,
): readonly AlarmCondition[] => [{ name, cause, next, raiseAfterMs }];

const redact = (conditions: readonly AlarmCondition[], redactedCause: string) =>
  conditions.map((condition): AlarmCondition => ({ ...condition, redactedCause }));

function checkValues({ valueDamage }: NodeStatus, advice: Advice): readonly AlarmCondition[] {
  const { blocksLog, lostCount, lostNames, pending } = valueDamage;
  if (lostCount === 0) return [];
  const examples = lostNames.map((name) => JSON.stringify(name)).join(', ');
  const summary = `no copy was found of ${lostCount === 1 ? 'a value that is' : `${lostCount} values that are`} damaged on this node's disk`;
  const causes = [
    `${summary}: ${examples}${lostCount > lostNames.length ? ' and others' : ''}`,
    ...pending,
    ...(blocksLog ? ['the node cannot apply its log without them'] : []),
  ];
  const steps = [
    'start any stopped member, and put back any file that is missing from "values" in the data directory',
    ...(blocksLog
      ? [`if no member can apply its log, stop them all and continue with one: ${advice.newEpoch}`]
      : []),
    'list the keys: `doozer lost-keys`',
    'to give them up: `doozer lost-keys --drop`',
  ];
  return redact(createCondition('values-damaged', causes.join('; '), steps.join('; ')), summary);
}

function checkDigests({ digestComparison }: NodeStatus): readonly AlarmCondition[] {
  const { ownDivergence, divergedPeers, dispute } = digestComparison;
  return [
    ...(ownDivergence === null
      ? []
      : createCondition(
          'condemned',
          `this node's state at index ${ownDivergence.index} differed from the majority's`,
          'no action is needed if this clears within a minute: the node fetches the correct state automatically. If it recurs, replace the machine',
        )),
    ...(divergedPeers.length === 0
      ? []
      : createCondition(
          'state-differs',
          `the state of ${divergedPeers.join(', ')} differs from that of a majority`,
          'check the alarms on the affected node: it replaces its state automatically',
        )),
    ...(dispute === null
      ? []
      : createCondition(
          'state-dispute',
          `voters differ at index ${dispute.index} and no majority agrees: ${[...dispute.votersByDigest].map(([digest, ids]) => `${ids.join(' ')} hold ${digest.slice(0, 8)}`).join(', ')}`,
          'start the missing voters; otherwise see docs/operations/troubleshooting.md, "Nodes that differ"',
        )),
  ];
}

function checkKeyBackup(status: NodeStatus, { alarms }: Host): readonly AlarmCondition[] {
  const { hasKeyConflict, keysAtRisk } = status;
  if (hasKeyConflict && !alarms.active.some(({ name }) => name === 'backup-conflict'))
    return createCondition(
      'keys-not-backed-up',
      'keys of the forms number and short are refused, because a member has reported a conflict with the backup',
      "follow that member's alarm backup-conflict; if no member has it, this clears within seconds",
    );
  if (keysAtRisk === null) return [];
  const { isExhausted, space } = keysAtRisk;
  const formatCause = (subject: string): string =>
    isExhausted
      ? `keys of ${subject} are refused until the backup catches up, because a restore would issue them again`
      : `the backup is stalled and ${subject} has used half of its -skip; its keys are refused when the rest is used`;
  const next = 'repair the backup: `doozer backup status`';
  return redact(
    createCondition('keys-not-backed-up', formatCause(`"${space}"`), next),
    formatCause('a key space'),
  );
}

/** Only the leader raises this alarm, because every node sees the same difference. */
function checkMembersBackupKeep({ raft }: NodeStatus, state: TreeState): readonly AlarmCondition[] {
  if (raft.role !== 'leader') return [];
  const textByAddress = new Map<string, string>();
  for (const [id, address] of raft.membership.addresses) {
    const file = fileAt(state, nodeFile(id, backupKeepName));
    if (file !== null) textByAddress.set(address, decodeUtf8(file.body));
  }
  const alarm = checkBackupKeep(textByAddress);
  return alarm === null ? [] : [{ ...alarm, raiseAfterMs: limits.backupKeepDiffersMs }];
}

/** Formats the errors of failed peer connections, which are usually the root cause of the alarm. */
function formatPeerErrors({ peers }: NodeStatus): string {
  const peerErrors = peers.flatMap((peer) => {
    const problem = getPeerError(peer);
    return problem === null ? [] : [`; no link with ${peer.address}: ${problem}`];
  });
  return peerErrors.slice(0, peerErrorsShownMax).join('');
}

/** Peers that reject this node are running, so starting them would not help. */
function mismatchAdvice({ peers }: NodeStatus): string {
  return peers.some(({ trouble }) => isMismatch(trouble))
    ? 'give this node and its peers the same secret, and certificates from the same CA. Otherwise '
    : '';
}

/**
 * Advises on a cluster whose nodes have changed address. They announce their new addresses only to
 * current members, so a node that was removed in the meantime cannot find them.
 */
function movedAdvice({ peers }: NodeStatus, { joinOptions }: Advice): string {
  const reachesNoPeer = peers.length > 0 && peers.every(({ trouble }) => trouble !== null);
  return reachesNoPeer
    ? `if the cluster has moved, restart this node with the new address of a voter: \`${joinOptions('HOST:PORT')}\`. Otherwise `
    : '';
}

/** Returns true if each other voter has a link, or has rejected one because of a data directory. */
function areOtherVotersRunning({ peers, raft: { membership } }: NodeStatus): boolean {
  const others = peers.filter(({ id }) => isVoter(membership, id));
  return (
    membership.voters.length > 0 &&
    others.every(({ isLinked, trouble }) => isLinked || trouble?.includes('data directory:'))
  );
}

function checkLocalNode(status: NodeStatus, host: Host): readonly AlarmCondition[] {
  const { raft, isDiskFull, isDataDirectoryReverted, replica, awaitedConfirmers } = status;
  const { suspect, leader } = raft;
  const syncMs = host.sustainedSyncMs();
  const advice = getAdvice(host.program);
  const startVoters = `${mismatchAdvice(status)}${movedAdvice(status, advice)}start the missing voters: ${advice.showStatus} lists them`;
  const areVotersRunning = areOtherVotersRunning(status);
  const followStatus = `follow the advice of ${advice.showStatus}`;
  return [
    ...(isDiskFull ? [{ ...createDiskFullAlarm(status, host), raiseAfterMs: 0 }] : []),
    ...(syncMs >= limits.slowSyncMs
      ? createCondition(
          'disk-slow',
          `syncs of the log repeatedly take ${limits.slowSyncMs} ms or more`,
          `check what else writes to the disk of the data directory: \`iostat -x 5\`; if this node is the leader, run ${advice.transferLeadership}`,
          slowMs,
        )
      : []),
    ...(suspect === null
      ? []
      : suspect.index === anyIndex
        ? createCondition(
            'suspect',
            `this node may lack acknowledged entries up to term ${suspect.term}, because a data directory was reverted or copied`,
            `no action is needed once the cluster has a leader; otherwise ${followStatus}`,
          )
        : createCondition(
            'suspect',
            `acknowledged log data up to index ${suspect.index} of term ${suspect.term} can no longer be read`,
            `${areVotersRunning ? 'wait for' : 'start'} the other voters, which will bring this node up to date. Then check this disk: ${advice.checkDirectory}`,
          )),
    ...(isDataDirectoryReverted
      ? createCondition(
          'older-copy',
          "this node's data directory is reverted, or has another history than the cluster: the node does not participate",
          `no action is needed if this clears within a minute; otherwise ${followStatus}, and see docs/operations/troubleshooting.md, "A reverted data directory"`,
        )
      : []),
    ...(awaitedConfirmers !== null && !isDataDirectoryReverted
      ? createCondition(
          'start-unconfirmed',
          `this node has just started and is waiting for a majority to confirm that its data directory is current; no confirmation from: ${awaitedConfirmers.join(', ')}${formatPeerErrors(status)}`,
          areVotersRunning ? followStatus : startVoters,
          leaderlessMs,
        )
      : []),
    ...(leader === null && replica !== null
      ? createCondition(
          'no-leader',
          replica.sourceAddress === null
            ? 'this replica cannot find a node to read from'
            : `${replica.sourceAddress}, the source of this replica, has no leader`,
          replica.sourceAddress === null
            ? "restart it with the members' secret and TLS settings, and with --join and the address of a running member: `doozer status` lists them"
            : 'start the missing voters: `doozer status` lists them',
          leaderlessMs,
        )
      : []),
    ...(leader === null && replica === null
      ? createCondition(
          'no-leader',
          `this node has no leader: ${areVotersRunning ? 'the voters run, but do not elect one' : 'a majority of voters is down, or this node is cut off'}${formatPeerErrors(status)}`,
          areVotersRunning
            ? followStatus
            : `${startVoters}. If their data directories are lost, ${advice.recoverQuorum}`,
          leaderlessMs,
        )
      : []),
  ];
}
