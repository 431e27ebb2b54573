// Links with little bandwidth: as a fault during a run, and as a liveness check after it.
import { decodeUtf8 } from '../../src/base/index.ts';
import { joinPath, slotsDirectory } from '../../src/core/paths/index.ts';
import { children, fileAt } from '../../src/core/tree/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { calmSettings } from '../net/network.ts';
import type { PlanStep } from '../plan.ts';
import { sleep, until } from '../until.ts';
import { Violation } from '../witness.ts';
import { proposeWrites } from './cut-off.ts';

const kib = 1024;

/** Limits all traffic to and from one machine, and writes enough to fill its links for a while. */
export function throttle(cluster: SimCluster, machine: Machine, { choice, forMs }: PlanStep): void {
  cluster.hadNetworkFault = true;
  cluster.coverageCounts.throttles++;
  const bytesPerSecond = (64 * kib) << (choice % 3);
  cluster.world.after(forMs, cluster.net.throttle(machine.address, bytesPerSecond));
  const writer = (choice >> 2) % 2 === 0 ? cluster.findLeader() : machine;
  if (writer !== null) proposeWrites(cluster, writer, 1 + ((choice >> 3) % 3), 24 * kib);
}

/**
 * At this rate one large value takes five seconds to send, which is longer than any timeout between
 * nodes.
 */
const checkBytesPerSecond = 32 * kib;
const checkValueBytes = 160 * kib;
const checkValues = 2;
const settleMs = 3000;
/** Allows for heartbeats, and for clocks that run fast. */
const overhead = 1.3;

/**
 * Checks that a member of a healthy cluster receives large entries over a slow link, in little more
 * time and bytes than they need.
 */
export async function checkSlowLink(cluster: SimCluster, core: readonly Machine[]): Promise<void> {
  const { net, world } = cluster;
  cluster.endClients();
  net.settings = calmSettings;
  for (const { disk } of core) disk.speed = { slowMs: 0.2, tailMs: 0 };
  await sleep(world, settleMs);
  const leader = cluster.findLeader();
  const followers =
    leader?.node?.status().raft.followerProgress.filter(({ caughtUp }) => caughtUp) ?? [];
  const slow = core.find(({ nodeId }) => followers.some((follower) => follower.id === nodeId));
  // A leader without a slot is about to transfer leadership, which would look like an election.
  if (leader === null || slow === undefined || !hasSlot(leader)) return;
  world.trace(() => `-- the links of ${slow.name} are slow`);
  cluster.hadNetworkFault = true;
  cluster.coverageCounts.slowLinkChecks++;
  net.throttle(slow.address, checkBytesPerSecond);
  const route = net.getRoute(leader.address, slow.address);
  const sentBefore = route.sentBytes;
  proposeWrites(cluster, leader, checkValues, checkValueBytes);
  await sleep(world, 500);
  const { lastPosition, term } = leader.node?.status().raft ?? {};
  const bytesMax = overhead * checkValues * checkValueBytes;
  const hasAll = (): boolean => (slow.node?.view().appliedIndex ?? 0) >= (lastPosition?.index ?? 0);
  const description = `${slow.name} catches up over a slow link`;
  await until(world, hasAll, description, (1000 * bytesMax) / checkBytesPerSecond);
  const sentBytes = route.sentBytes - sentBefore;
  if (sentBytes > bytesMax) {
    throw new Violation('progress', `${slow.name} was sent ${sentBytes} bytes, over ${bytesMax}`);
  }
  if (leader.node?.status().raft.term !== term) {
    throw new Violation('stability', `the slow links of ${slow.name} caused an election`);
  }
}

function hasSlot({ nodeId, node }: Machine): boolean {
  const view = node?.view();
  if (view === undefined) return false;
  return [...children(view, slotsDirectory)].some((name) => {
    const slot = fileAt(view, joinPath(slotsDirectory, name));
    return slot !== null && decodeUtf8(slot.body) === nodeId;
  });
}
