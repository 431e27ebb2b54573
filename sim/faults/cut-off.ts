// Fault steps that isolate a busy leader while the other nodes continue without it.
import { type ClusterError, type NodeId, utf8 } from '../../src/base/index.ts';
import type { Path } from '../../src/core/paths/index.ts';
import type { MembershipChange } from '../../src/core/raft/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { splitPartition } from '../net/shapes.ts';
import type { PlanStep } from '../plan.ts';
import { SimProcess } from '../process.ts';
import { runDoozerTasks } from '../workloads/doozer.ts';
import { Requester } from '../workloads/requester.ts';
import { drawTasks, type TaskVerb } from '../workloads/tasks.ts';

/** How often the operator polls for a new leader. */
const pollMs = 3;
const visitorTasks = 20;
/** The duration and interval of lease renewals through a single node. */
const renewForMs = 3000;
const renewEveryMs = 40;

/**
 * Isolates the leader, alone or with one follower, while a membership change is in its log. The
 * leader accepts writes that may never replicate, and a client reads from it the paths that others
 * change meanwhile. The other nodes may see its connections reset at once. Their next leader may be
 * asked for a membership change before it has committed anything.
 */
export function isolateLeader(cluster: SimCluster, machine: Machine, step: PlanStep): void {
  const leader = cluster.findLeader();
  const { nodeId } = machine;
  if (leader === null || nodeId === null) return;
  const { addresses, net, world } = cluster;
  const { choice, who } = step;
  // Sometimes heal early, so that delayed messages arrive while the old leader still believes that
  // it leads.
  const forMs = (choice >> 15) % 2 === 0 ? step.forMs : step.forMs % 500;
  change(cluster, leader, pickChange(nodeId, choice));
  const other = addresses[(choice >> 12) % addresses.length] as string;
  const side = choice % 2 === 0 ? [leader.address] : [leader.address, other];
  const shape = splitPartition(addresses, side, (who >> 2) % 3 === 0 ? 'out' : 'both');
  world.after((choice >> 4) % 6, () => {
    cluster.partition(shape, forMs);
    if ((choice >> 6) % 2 === 0) {
      for (const to of addresses)
        if (!side.includes(to)) net.resetPeerConnections(to, leader.address, 'a');
    }
    proposeWrites(cluster, leader, (choice >> 8) % 9);
    startSingleNodeClient(cluster, leader, ['get', 'get', 'get', 'rev']);
    if ((choice >> 10) % 2 === 0) renewThroughNode(cluster, leader);
    onNextLeader(cluster, leader, forMs, (next) => {
      if ((choice >> 7) % 2 === 0) change(cluster, next, pickChange(nodeId, choice >> 3));
      startSingleNodeClient(cluster, next, ['overwrite', 'nop']);
    });
  });
}

const pickChange = (id: NodeId, choice: number): MembershipChange =>
  choice % 3 === 0
    ? { kind: 'promote', id }
    : choice % 3 === 1
      ? { kind: 'demote', id, park: true }
      : { kind: 'remove', id };

function change(cluster: SimCluster, { node }: Machine, membershipChange: MembershipChange): void {
  cluster.coverageCounts.operatorChanges++;
  cluster.hasOperatorShrunkCluster = true;
  node?.changeMembership(membershipChange, null).catch(() => {});
}

/** Writes more events at once than a watcher has credits for, or than the history retains. */
export function floodWithEvents(cluster: SimCluster, _: Machine, { choice }: PlanStep): void {
  const leader = cluster.findLeader();
  if (leader !== null) proposeWrites(cluster, leader, 200 + (choice % 200));
}

/** Proposes writes directly on a node, to the run driver's own path, which no client uses. */
export function proposeWrites(
  cluster: SimCluster,
  { node, isUp }: Machine,
  count: number,
  bytes = 0,
): void {
  if (node === null || !isUp) return;
  const { history } = cluster;
  for (let n = 0; n < count; n++) {
    const text = `stranded ${history.nextLogicalTime()}`;
    const onFailed = ({ effect }: ClusterError): void => {
      if (effect === 'none') history.noEffectWriteBodies.add(text);
    };
    const body = utf8(text.padEnd(bytes));
    const command = { kind: 'set', path: '/alive' as Path, body, guard: -1 } as const;
    node.propose({ command, waiter: { onApplied: () => {}, onFailed } });
  }
}

/** Starts a legacy client that knows only this node and repeatedly reads or writes one path. */
export function startSingleNodeClient(cluster: SimCluster, host: Machine, verbs: TaskVerb[]): void {
  const { world, history } = cluster;
  const process = new SimProcess(world);
  cluster.clientProcesses.add(process);
  const name = `v${cluster.shortLivedClientCount++}`;
  const prng = world.createPrng(name);
  const tasks = drawTasks(prng, visitorTasks, 5 + prng.below(30), 0).map((task) => ({
    ...task,
    verb: verbs[task.randomChoice % verbs.length] ?? 'get',
    // Make all tasks use the same path.
    randomChoice: task.randomChoice - (task.randomChoice % 12),
  }));
  const requester = new Requester(name, history);
  void runDoozerTasks({ cluster, process, requester, prng }, [host], tasks);
}

/**
 * Repeatedly renews an existing lease through this node only. After each successful renewal the
 * client may rely on the lease for the returned time, whichever node is leader.
 */
function renewThroughNode(cluster: SimCluster, host: Machine): void {
  const { world, history } = cluster;
  const { node } = host;
  const workload = `s${cluster.shortLivedClientCount++}`;
  const held = [...(node?.view().leases.entries() ?? [])].find(
    ([, { session, id }]) => session === null && !history.extraRenewersByLease.has(id),
  )?.[1];
  if (held === undefined) return;
  const { id, lengthMs } = held;
  let sign: { readonly sentAtMs: number; readonly validForMs: number } | null = null;
  history.extraRenewersByLease.set(id, {
    workload,
    lease: id,
    lengthMs,
    getLastRenewal: () => sign,
  });
  const endMs = world.nowMs + renewForMs;
  const renew = (): void => {
    if (cluster.haveFaultsStopped || world.nowMs > endMs) return;
    world.after(renewEveryMs, renew);
    const sentAtMs = world.nowMs;
    host.callNode((asked) => {
      asked.keepAlive([id], true, {
        onRemainingMs: ([leftMs = 0]) => {
          if (leftMs > 0) sign = { sentAtMs, validForMs: leftMs };
        },
        onFailed: () => {},
      });
    });
  };
  renew();
}

/** Calls `act` as soon as another node becomes leader. */
function onNextLeader(
  cluster: SimCluster,
  before: Machine,
  forMs: number,
  act: (next: Machine) => void,
): void {
  const { world, checkers } = cluster;
  const { counts } = checkers;
  const endMs = world.nowMs + forMs;
  let known = counts.elections;
  const poll = (): void => {
    if (cluster.haveFaultsStopped || world.nowMs > endMs) return;
    world.after(pollMs, poll);
    // Poll only after an election, because querying a slow node advances its clock.
    if (counts.elections === known) return;
    known = counts.elections;
    const leader = cluster.findLeader();
    if (leader !== null && leader !== before) act(leader);
  };
  poll();
}
