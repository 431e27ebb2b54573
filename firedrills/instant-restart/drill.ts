import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

export function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  return runChecked(scratch, reporter, argv, { name: 'instant-restart', voters: 3, faults });
}

async function faults(campaign: Campaign): Promise<void> {
  const { cluster, reporter } = campaign;
  const slotsBefore = await cluster.slots([0]);
  for (let nodeIndex = 0; !campaign.isOver; nodeIndex = (nodeIndex + 1) % 3) {
    await campaign.kill(nodeIndex);
    campaign.start(nodeIndex);
    campaign.recordFault('bounce', `killed and restarted ${cluster.address(nodeIndex)}`);
    const tookMs = await campaign.waitUntilServing(nodeIndex);
    reporter.log(`the node responds after ${tookMs} ms`);
    await campaign.sleep(0, 400);
  }
  await Promise.all(campaign.nodeIndexes.map((nodeIndex) => campaign.kill(nodeIndex)));
  for (const nodeIndex of campaign.nodeIndexes) campaign.start(nodeIndex);
  campaign.recordFault('bounce of all', 'killed and restarted all three nodes');
  for (const nodeIndex of campaign.nodeIndexes) await campaign.waitUntilServing(nodeIndex);
  expect((await cluster.slots([0])) === slotsBefore, 'no slot changed');
}
