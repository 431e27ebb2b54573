import type { Campaign } from '../support/campaign.ts';
import { pause } from '../support/wait.ts';
import { BusyLoops } from './busy-loops.ts';

export const voters: readonly number[] = [0, 1, 2];
export const replica = 3;

type Fault = (campaign: Campaign, leader: number) => Promise<void>;

const listFollowers = (leader: number): number[] => voters.filter((voter) => voter !== leader);

/** A graceful stop while the followers are paused finds writes that can neither commit nor fail. */
const faults: Readonly<Record<string, Fault>> = {
  'pause of the followers': (campaign, leader) => pauseNodes(campaign, listFollowers(leader)),
  'pause of the leader': (campaign, leader) => pauseNodes(campaign, [leader]),
  'pause of the replica': (campaign) => pauseNodes(campaign, [replica]),
  'kill of the leader and stop of the replica': async (campaign, leader) => {
    await Promise.all([
      restart(campaign, leader, 'SIGKILL'),
      restart(campaign, replica, 'SIGTERM'),
    ]);
  },
  'stop of the leader without a quorum': async (campaign, leader) => {
    await Promise.all([
      pauseNodes(campaign, listFollowers(leader)),
      pause(campaign.between(50, 300)).then(() => restart(campaign, leader, 'SIGTERM')),
    ]);
  },
  'stop of a follower and kill of the replica': async (campaign, leader) => {
    const follower = campaign.pick(listFollowers(leader));
    await Promise.all([
      restart(campaign, follower, 'SIGTERM'),
      restart(campaign, replica, 'SIGKILL'),
    ]);
  },
};

/** Injects every fault once, and then random ones until the time is up. All nodes serve afterwards. */
export async function injectFaults(campaign: Campaign): Promise<void> {
  const busyLoops = new BusyLoops();
  campaign.scratch.atEnd(() => busyLoops.stop());
  const all = Object.entries(faults);
  for (let n = 0; n < all.length || !campaign.isOver; n++) {
    const [name, inject] = all[n] ?? campaign.pick(all);
    const leader = await campaign.cluster.leader(voters);
    // The loops rest while the nodes recover, which would otherwise take most of the run.
    await busyLoops.spinDuring(async () => {
      await pause(campaign.between(500, 1000));
      campaign.recordFault(name, `${name}; node ${leader} leads`);
      await inject(campaign, leader);
    });
    for (const nodeIndex of campaign.nodeIndexes) await campaign.cluster.waitUntilReady(nodeIndex);
  }
}

/** The pause outlasts the short deadlines, and sometimes the election timeout. */
async function pauseNodes(campaign: Campaign, nodeIndexes: readonly number[]): Promise<void> {
  const nodes = nodeIndexes.map((nodeIndex) => campaign.node(nodeIndex));
  for (const node of nodes) node.signal('SIGSTOP');
  await pause(campaign.between(600, 1400));
  for (const node of nodes) node.signal('SIGCONT');
}

async function restart(
  campaign: Campaign,
  nodeIndex: number,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<void> {
  const node = campaign.node(nodeIndex);
  node.signal(signal);
  await node.ended;
  campaign.start(nodeIndex);
}
