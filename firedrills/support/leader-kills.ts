import type { Campaign } from './campaign.ts';
import { nowMs } from './wait.ts';

/** The approximate interval between kills. */
const everyMs = 2000;

/**
 * Kills and restarts the leader every two seconds until the time is up. All nodes are running when
 * it returns.
 */
export async function killLeaders(campaign: Campaign): Promise<void> {
  while (!campaign.isOver) {
    const sinceMs = nowMs();
    const nodeIndex = (await campaign.leader()) ?? campaign.pick(campaign.nodeIndexes);
    await campaign.kill(nodeIndex);
    campaign.recordFault('kill of the leader', `killed ${campaign.cluster.address(nodeIndex)}`);
    await campaign.sleep(50, 500);
    campaign.start(nodeIndex);
    await campaign.waitUntilServing(nodeIndex);
    const spareMs = everyMs - (nowMs() - sinceMs);
    if (spareMs > 0) await campaign.sleep(spareMs, spareMs + 1);
  }
}

export const countFaults = (campaign: Campaign): number =>
  Object.values(campaign.faults).reduce((sum, count) => sum + count, 0);
