import { anyIndex, limits } from '../../../../base/index.ts';
import { type Alarm, judgedNames } from '../../../../core/health/index.ts';
import type { Clock, Host, Timer } from '../../../../io/interfaces/index.ts';
import type { NodeHandle, NodeStatus } from '../../../node/index.ts';
import { judgementOf, troubleOf } from './health.ts';
import { memoryAlarmNames, memoryAlarms } from './memory-alarms.ts';

/** An alarm that is raised only after its condition has held for `patienceMs`. */
type Concern = Alarm & { readonly patienceMs: number };

/**
 * The alarms that `AlarmMonitor` manages: those of the node and, on a leader, those of the cluster.
 * Other components raise their alarms directly on the host's `alarms`.
 */
export const nodeAlarmNames = [
  ...judgedNames,
  ...memoryAlarmNames,
  'condemned',
  'disk-full',
  'disk-slow',
  'keys-not-backed-up',
  'older-copy',
  'start-unconfirmed',
  'state-differs',
  'state-dispute',
  'suspect',
] as const;

type NodeAlarmName = (typeof nodeAlarmNames)[number];

const lookEveryMs = 1000;
/**
 * Longer than an election, a short stall, or the time a spare needs to fill an empty slot or be
 * promoted.
 */
const leaderlessMs = 5000;
const slowMs = 5000;
/** Listing more connection errors would bury the rest of the alarm text. */
const troublesShown = 3;
const patienceMs: { readonly [name: string]: number } = {
  'no-commit': 3000,
  'slot-empty': 15_000,
  'few-voters': 15_000,
};

export type AlarmWatchParts = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly host: Host;
};

/** Checks this node's health once a second and updates the host's alarms. */
export class AlarmWatch {
  readonly #parts: AlarmWatchParts;
  readonly #since = new Map<string, number>();
  #timer: Timer | null = null;
  #stopped = false;

  constructor(parts: AlarmWatchParts) {
    this.#parts = parts;
  }

  start(): void {
    if (this.#stopped) return;
    this.#timer = this.#parts.clock.after(lookEveryMs, () => {
      this.look();
      this.start();
    });
  }

  look(): void {
    const { node, clock, host } = this.#parts;
    const nowMs = clock.now();
    const status = node.status();
    const concerns = [
      ...digestConcerns(status),
      ...memoryAlarms(status).map((alarm): Concern => ({ ...alarm, patienceMs: 0 })),
      ...keyConcerns(status),
      ...ownConcerns(status, host),
      ...(judgementOf(node, host)?.alarms ?? []).map(
        ({ name, cause, next }): Concern => ({
          name,
          cause,
          next,
          patienceMs: patienceMs[name] ?? 0,
        }),
      ),
    ];
    const names = new Set(concerns.map(({ name }) => name));
    for (const name of this.#since.keys()) if (!names.has(name)) this.#since.delete(name);
    const due = concerns.filter(({ name, patienceMs }) => {
      const since = this.#since.get(name) ?? nowMs;
      this.#since.set(name, since);
      return nowMs - since >= patienceMs;
    });
    host.alarms.settle(nodeAlarmNames, due);
  }

  /** Stops checking and clears the alarms that this monitor raised. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#parts.host.alarms.settle(nodeAlarmNames, []);
  }
}

const concern = (
  name: NodeAlarmName,
  cause: string,
  next: string,
  patienceMs = 0,
): readonly Concern[] => [{ name, cause, next, patienceMs }];

function digestConcerns({ digests }: NodeStatus): readonly Concern[] {
  const { diverged, outvoted, dispute } = digests;
  return [
    ...(diverged === null
      ? []
      : concern(
          'condemned',
          `this node's state at index ${diverged.index} differed from the majority's`,
          'no action is needed if this clears within a minute: the node fetches the correct state automatically. If it recurs, replace the machine',
        )),
    ...(outvoted.length === 0
      ? []
      : concern(
          'state-differs',
          `the state of ${outvoted.join(', ')} differs from that of a majority`,
          'check the alarms on the affected node: it replaces its state automatically',
        )),
    ...(dispute === null
      ? []
      : concern(
          'state-dispute',
          `voters differ at index ${dispute.index} and no majority agrees: ${[...dispute.groups].map(([digest, ids]) => `${ids.join(' ')} hold ${digest.slice(0, 8)}`).join(', ')}`,
          'start the missing voters; otherwise see docs/operations/troubleshooting.md, "Nodes that differ"',
        )),
  ];
}

function keyConcerns({ keysAtRisk }: NodeStatus): readonly Concern[] {
  if (keysAtRisk === null) return [];
  const { isExhausted, space } = keysAtRisk;
  return concern(
    'keys-not-backed-up',
    isExhausted
      ? `keys of "${space}" are refused until the backup catches up, because a restore would issue them again`
      : `the backup is stalled and "${space}" has used half of its -skip; its keys are refused when the rest is used`,
    'repair the backup: `doozer backup status`',
  );
}

/** Formats the errors of failed peer connections, which are usually the root cause of the alarm. */
function troublesText({ peers }: NodeStatus): string {
  const troubles = peers.flatMap((peer) => {
    const trouble = troubleOf(peer);
    return trouble === null ? [] : [`; no link with ${peer.address}: ${trouble}`];
  });
  return troubles.slice(0, troublesShown).join('');
}

/** Members that move notify only current members, so a node that was removed meanwhile cannot find them. */
function movedAdvice({ peers }: NodeStatus): string {
  const reachesNoPeer = peers.length > 0 && peers.every(({ trouble }) => trouble !== null);
  return reachesNoPeer
    ? 'if the cluster has moved, restart this node with the new address of a voter: `-a HOST:PORT`. Otherwise '
    : '';
}

function ownConcerns(status: NodeStatus, host: Host): readonly Concern[] {
  const { raft, diskFull, isOlderCopy, replica, waitsFor } = status;
  const { suspect, leader } = raft;
  const syncMs = host.sustainedSyncMs();
  const startVoters = `${movedAdvice(status)}start the missing voters: \`doozer status\` lists them`;
  return [
    ...(diskFull
      ? concern(
          'disk-full',
          `less than ${limits.diskLowBytes} bytes are free, or there is no space for the next log segment`,
          'free up space on the disk of the data directory, or delete files: `doozer del PATH -1`',
        )
      : []),
    ...(syncMs >= limits.slowSyncMs
      ? concern(
          'disk-slow',
          `syncs of the log repeatedly take ${limits.slowSyncMs} ms or more`,
          'check what else writes to the disk of the data directory: `iostat -x 5`; if this node is the leader, run `doozer transfer`',
          slowMs,
        )
      : []),
    ...(suspect === null
      ? []
      : concern(
          'suspect',
          `acknowledged log data ${suspect.index === anyIndex ? '' : `up to index ${suspect.index} `}of term ${suspect.term} can no longer be read`,
          'start the other voters, which will bring this node up to date. Then check this disk: `doozerd check DIR`',
        )),
    ...(isOlderCopy
      ? concern(
          'older-copy',
          "this node's data directory is an older copy: the node does not participate until it has a new id",
          'no action is needed if this clears within a minute; otherwise start the missing voters, and see docs/operations/troubleshooting.md, "An outdated data directory"',
        )
      : []),
    ...(waitsFor !== null && !isOlderCopy
      ? concern(
          'start-unconfirmed',
          `this node has just started and is waiting for a majority to confirm that its data directory is current; no response from: ${waitsFor.join(', ')}${troublesText(status)}`,
          startVoters,
          leaderlessMs,
        )
      : []),
    ...(leader === null && replica !== null
      ? concern(
          'no-leader',
          replica.source === null
            ? 'this replica cannot find a node to read from'
            : `${replica.source}, the source of this replica, has no leader`,
          replica.source === null
            ? 'restart it with -a and the address of a running member: `doozer status` lists them'
            : 'start the missing voters: `doozer status` lists them',
          leaderlessMs,
        )
      : []),
    ...(leader === null && replica === null
      ? concern(
          'no-leader',
          `this node has no leader: a majority of voters is down, or this node is cut off${troublesText(status)}`,
          `${startVoters}. If their data directories are lost, see docs/operations/troubleshooting.md, "Loss of the quorum"`,
          leaderlessMs,
        )
      : []),
  ];
}
