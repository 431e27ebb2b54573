// The implementation of each kind of plan step.

import type { NodeId } from '../../src/base/index.ts';
import { slotPath } from '../../src/core/paths/index.ts';
import type { MembershipChange } from '../../src/core/raft/index.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import type { OldCopy, SimCluster } from '../cluster.ts';
import {
  damageValues,
  flipBit,
  loseDirectoryEntry,
  loseSector,
  truncateSnapshot,
} from '../disk/damage.ts';
import type { FailingOperation } from '../disk/disk.ts';
import type { PowerCutMode } from '../disk/image.ts';
import type { Machine } from '../machine.ts';
import { drawPartition } from '../net/shapes.ts';
import type { PlanStep, StepKind } from '../plan.ts';
import { corrupt, corruptDisk, corruptTail } from './corrupt.ts';
import { floodWithEvents, isolateLeader } from './cut-off.ts';
import { changeDirectoryQuota } from './directory-quotas.ts';
import { restartLastHolder } from './last-holder.ts';
import { overrule } from './overrule.ts';
import { throttle } from './slow-links.ts';
import { formStaleQuorum } from './stale-quorum.ts';

type StepHandler = (cluster: SimCluster, machine: Machine, step: PlanStep) => void;

export function executeStep(cluster: SimCluster, step: PlanStep): void {
  if (cluster.haveFaultsStopped) return;
  cluster.world.trace(() => `-- ${step.kind} ${step.forMs} ms`);
  handlers[step.kind](cluster, cluster.pickVictim(step.who), step);
}

const pickMachine = ({ machines }: SimCluster, { choice }: PlanStep): Machine =>
  machines[choice % machines.length] as Machine;

const pause =
  (clockStops: boolean): StepHandler =>
  ({ coverageCounts, everFaultedMachines: faultedMachines, world }, machine, { forMs }) => {
    faultedMachines.add(machine);
    coverageCounts.pauses++;
    machine.pause(clockStops);
    world.after(forMs, () => machine.resume());
  };

const failNext =
  (what: FailingOperation): StepHandler =>
  (cluster, machine) => {
    cluster.everFaultedMachines.add(machine);
    cluster.machinesWithDiskFaults.add(machine);
    cluster.coverageCounts.diskErrors++;
    machine.disk.failNext(what);
  };

/** Creates a step in which an operator writes to a slot. */
const slotWrite =
  (bodyOf: (cluster: SimCluster, step: PlanStep) => string): StepHandler =>
  (cluster, _, step) => {
    cluster.hasOperatorShrunkCluster = true;
    const slot = slotPath(`${step.choice % 6}`);
    cluster.tryOperatorAction((client) => client.set(slot, bodyOf(cluster, step)));
  };

/** Creates a step in which an operator requests a membership change. */
const membershipStep =
  (
    changeOf: (id: NodeId, step: PlanStep, cluster: SimCluster) => MembershipChange | null,
  ): StepHandler =>
  (cluster, { nodeId }, step) => {
    const change = nodeId === null ? null : changeOf(nodeId, step, cluster);
    if (change === null) return;
    cluster.hasOperatorShrunkCluster = true;
    cluster.tryOperatorAction((client) => client.admin.changeMembership(change, null));
  };

const remove = membershipStep((id) => ({ kind: 'remove', id }));

/**
 * Crashes the machine in the middle of its startup or shutdown, and restarts it shortly afterwards.
 */
function killSoon(cluster: SimCluster, machine: Machine, ms: number): void {
  cluster.everFaultedMachines.add(machine);
  cluster.world.after(ms, () => {
    if (machine.state === 'down') return;
    cluster.crashAndRestart(machine, ms % 2 === 0 ? 'kill' : 'cutPower', ms);
  });
}

const pickNodeId = (cluster: SimCluster, step: PlanStep): string =>
  pickMachine(cluster, step).nodeId ?? 'NOBODY';

const controlPaths = (id: string): readonly string[] => [
  '/ctl/err',
  '/ctl/name',
  '/ctl/cal/0',
  '/ctl/cal/x',
  '/ctl/cal/1/2',
  `/ctl/node/${id}/addr`,
  `/ctl/node/${id}/writable`,
  `/ctl/node/${id}/state`,
  `/ctl/node/${id}`,
  '/ctl/node/NOBODY/applied',
  '/ctl/ns/sim/NOBODY',
  '/ctl/x',
];

const handlers: Readonly<Record<StepKind, StepHandler>> = {
  // Processes and power
  crash: (cluster, machine, { forMs }) => cluster.crashAndRestart(machine, 'kill', forMs),
  powerCut: (cluster, machine, { forMs }) => cluster.crashAndRestart(machine, 'cutPower', forMs),
  blackout: (cluster, _, { choice, forMs }) => {
    cluster.coverageCounts.blackouts++;
    for (const [i, each] of cluster.machines.entries()) {
      cluster.everFaultedMachines.add(each);
      if (each.state === 'down') continue;
      cluster.world.after((choice >> i) % 7, () => each.cutPower());
      cluster.startMachineLater(each, 10 + ((choice >> (2 * i)) % (forMs + 1)));
    }
  },
  pause: pause(false),
  freeze: pause(true),
  terminate: (cluster, machine, { forMs }) => {
    cluster.everFaultedMachines.add(machine);
    machine.terminate();
    // A running process is restarted by its exit handler, so start only a machine that is already
    // down.
    if (machine.state === 'down') cluster.startMachineLater(machine, forMs);
  },
  silence: (cluster, machine, { forMs }) => {
    const { silenceMs } = cluster.plan.shape;
    cluster.crashAndRestart(machine, 'kill', Math.max(forMs, 2 * silenceMs + 500));
  },
  move: (cluster, machine, step) => {
    const { coverageCounts, machines } = cluster;
    coverageCounts.moves++;
    const some =
      [[machine], [machine, pickMachine(cluster, step)]][(step.choice >> 8) % 3] ?? machines;
    cluster.killAndChangeAddresses([...new Set(some)]);
    for (const each of some) {
      cluster.everFaultedMachines.add(each);
      cluster.startMachineLater(each, step.forMs);
    }
  },
  wrongWallClock: (cluster, machine, { choice, forMs }) =>
    cluster.wrongClock.setWallClock(machine, choice, forMs),
  jumpClock: (cluster, victim, { choice }) => {
    const machine = cluster.plan.hasExpiry
      ? cluster.wrongClock.onJump(victim, choice % 20_000)
      : victim;
    cluster.everFaultedMachines.add(machine);
    cluster.hasClockJumped = true;
    machine.jumpClock(choice % 20_000);
  },

  // Network
  partition: (cluster, { address }, { choice, forMs }) =>
    cluster.partition(drawPartition(cluster.addresses, choice, address), forMs),
  heal: ({ net }) => net.healAll(),
  clog: (cluster, { address }, step) => {
    cluster.hadNetworkFault = true;
    cluster.net.stallRoute(address, pickMachine(cluster, step).address, step.forMs);
  },
  reset: (cluster, { address }, step) => {
    cluster.hadNetworkFault = true;
    cluster.coverageCounts.resets++;
    const side = (['both', 'a', 'b'] as const)[step.choice % 3] ?? 'both';
    cluster.net.resetPeerConnections(address, pickMachine(cluster, step).address, side);
  },
  resetClients: (cluster, { address }) => {
    cluster.hadNetworkFault = true;
    cluster.coverageCounts.resets++;
    cluster.net.resetClients(address);
  },
  throttle,
  quota: (
    { coverageCounts, everFaultedMachines: faultedMachines, machinesWithDiskFaults, world },
    machine,
    { forMs },
  ) => {
    faultedMachines.add(machine);
    machinesWithDiskFaults.add(machine);
    coverageCounts.quotas++;
    machine.memoryBudget.quotaBytes = 1;
    world.after(forMs, () => {
      // Use a huge but finite quota, so that the node publishes it in place of its earlier small
      // quota.
      machine.memoryBudget.quotaBytes = 2 ** 40;
    });
  },
  directoryQuota: (cluster, _, step) => changeDirectoryQuota(cluster, step),
  cutOff: isolateLeader,
  lastHolder: restartLastHolder,
  overrule,
  flood: floodWithEvents,

  // Disks
  failRead: failNext('read'),
  failWrite: failNext('write'),
  failSync: failNext('sync'),
  full: (
    { coverageCounts, everFaultedMachines: faultedMachines, machinesWithDiskFaults, world },
    machine,
    { choice, forMs },
  ) => {
    const { disk } = machine;
    faultedMachines.add(machine);
    machinesWithDiskFaults.add(machine);
    coverageCounts.diskFull++;
    if (choice % 3 === 0) disk.copyOnWrite?.takeSnapshot(disk.directoryTree.root);
    disk.capacityBytes = disk.usedBytes + (choice % 20_000);
    world.after(forMs, () => {
      disk.capacityBytes = null;
    });
  },
  rot: (cluster) => corruptDisk(cluster, flipBit),
  rotValues: (cluster) => corruptDisk(cluster, damageValues),
  crashInCleaning: (cluster, machine, { choice, forMs }) => {
    const { disk } = machine;
    disk.onSnapshotRenamed = () => {
      disk.onSnapshotRenamed = null;
      cluster.world.after(((choice >> 2) % 100) * (0.05 + disk.speed.slowMs / 10), () => {
        if (cluster.haveFaultsStopped || machine.state === 'down') return;
        cluster.crashAndRestart(machine, choice % 4 === 0 ? 'kill' : 'cutPower', forMs);
      });
    };
  },
  rotTail: (cluster, _, { choice }) => {
    if (cluster.corruptibleMachine === null || !corruptTail(cluster)) return;
    // Restart at once so that the damage is detected. Sometimes restart all machines.
    for (const each of choice % 4 === 0 ? cluster.machines : [cluster.corruptibleMachine]) {
      if (each.state !== 'down')
        cluster.crashAndRestart(each, 'cutPower', 10 + ((choice >> 4) % 200));
    }
  },
  misdirect: (cluster) =>
    corruptDisk(cluster, (disk) => {
      disk.misdirectNext();
      return 'a misdirected write';
    }),
  loseName: (cluster) => corruptDisk(cluster, loseDirectoryEntry),
  loseSector: (cluster) => corruptDisk(cluster, loseSector),
  truncateSnapshot: (cluster) => corruptDisk(cluster, truncateSnapshot),
  loseDataDirectory: (cluster, _, { forMs }) =>
    corrupt(cluster, (machine) => {
      cluster.crashAndRestart(machine, 'kill', forMs);
      machine.loseDataDirectory();
      cluster.coverageCounts.foldersLost++;
      return 'everything';
    }),
  oldCopy: copyFolders,
  oldCopies: copyFolders,
  clone: copyFolders,
  staleQuorum: formStaleQuorum,

  // Operators
  attach: (cluster, _, { choice }) => {
    const machine = cluster.addMachine();
    if (machine === null) return;
    cluster.coverageCounts.attaches++;
    cluster.startMachine(machine);
    if (choice % 3 === 0) killSoon(cluster, machine, (choice >> 4) % 60);
  },
  addSlot: (cluster, _, { choice }) =>
    cluster.tryOperatorAction((client) =>
      client.set(slotPath(`${choice % 6}`), '', { ifAbsent: true }),
    ),
  emptySlot: slotWrite(() => ''),
  nameSlot: slotWrite(pickNodeId),
  deleteSlot: (cluster, _, { choice }) => {
    cluster.hasOperatorShrunkCluster = true;
    cluster.tryOperatorAction((client) => client.delete(slotPath(`${choice % 6}`)));
  },
  scribble: (cluster, _, step) => {
    const { atMs, choice } = step;
    cluster.coverageCounts.scribbles++;
    cluster.hasOperatorShrunkCluster = true;
    const paths = controlPaths(pickNodeId(cluster, step));
    const path = paths[choice % paths.length] as string;
    cluster.tryOperatorAction((client) =>
      choice % 5 === 0 ? client.delete(path) : client.set(path, `scribble ${atMs}`),
    );
  },
  promote: membershipStep((id) => ({ kind: 'promote', id })),
  demote: membershipStep((id, { choice }) => ({ kind: 'demote', id, park: choice % 2 === 0 })),
  remove: (cluster, machine, step) => {
    // Sometimes crash the removed node while it moves its old data away and rejoins under a new id.
    if (step.choice % 3 === 0) killSoon(cluster, machine, (step.choice >> 4) % 400);
    remove(cluster, machine, step);
  },
  replace: membershipStep((id, step, cluster) => {
    const other = pickMachine(cluster, step).nodeId;
    if (other === null || other === id) return null;
    return { kind: 'replace', out: id, in: other, keep: step.choice % 2 === 0 };
  }),
  finishUpgrade: (cluster) => {
    const command = { kind: 'raiseVersion', behaviourVersion: newestVersion } as const;
    const onApplied = (): void => void cluster.checkers.counts.upgradesFinished++;
    cluster.findLeader()?.node?.propose({ command, waiter: { onApplied, onFailed: () => {} } });
  },
  transfer: (cluster, { nodeId }, { choice }) => {
    const leader = cluster.findLeader();
    cluster.coverageCounts.operatorChanges++;
    const to = choice % 2 === 0 || nodeId === leader?.nodeId ? null : nodeId;
    leader?.node?.transferLeadership(to).catch(() => {});
  },
};

/** How much unsynced data a copy of a running node's data directory contains. */
const modes: readonly PowerCutMode[] = ['all kept', 'all lost', 'each for itself'];
const restartMsMax = 300;

/**
 * Copies the data directory of one or several machines, usually while the node is stopped. After
 * `forMs`, the copy either replaces the directory or is started on another machine alongside the
 * original.
 */
function copyFolders(cluster: SimCluster, machine: Machine, step: PlanStep): void {
  const { world, machines } = cluster;
  const { kind, choice, forMs } = step;
  const isSelected = (_: Machine, i: number): boolean => (choice >> (10 + i)) % 2 === 0;
  const copied = kind === 'oldCopies' ? machines.filter(isSelected) : [machine];
  for (const [i, each] of copied.entries()) {
    const copy = takeCopy(cluster, each, choice >> i);
    world.after(forMs + ((choice >> i) % 20), () => {
      if (cluster.haveFaultsStopped) return;
      if (kind === 'clone') startClone(cluster, copy);
      else rollBack(cluster, each, copy, choice >> i);
    });
  }
}

function takeCopy(cluster: SimCluster, machine: Machine, choice: number): OldCopy {
  const isRunning = choice % 4 === 0;
  if (!isRunning) cluster.crashAndRestart(machine, 'kill', (choice >> 4) % restartMsMax);
  return cluster.copyDataDirectory(machine, isRunning ? modes[(choice >> 2) % 3] : 'all kept');
}

function rollBack(cluster: SimCluster, machine: Machine, copy: OldCopy, choice: number): void {
  cluster.coverageCounts.oldCopies++;
  cluster.crashAndRestart(
    machine,
    choice % 2 === 0 ? 'kill' : 'cutPower',
    (choice >> 6) % restartMsMax,
  );
  cluster.restoreOldCopy(machine, copy);
}

function startClone(cluster: SimCluster, copy: OldCopy): void {
  // In a single-member cluster, no peer could detect that the node runs twice.
  const members = cluster.machines.map(
    ({ node }) => node?.status().raft.membership.addresses.size ?? 0,
  );
  if (Math.max(...members) < 2) return;
  const machine = cluster.addMachine();
  if (machine === null) return;
  cluster.coverageCounts.clones++;
  cluster.restoreOldCopy(machine, copy);
  cluster.startMachine(machine);
}
