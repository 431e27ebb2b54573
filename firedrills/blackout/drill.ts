import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { pause } from '../support/wait.ts';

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
  return runChecked(scratch, reporter, argv, { name: 'blackout', voters: 3, faults });
}

async function faults(campaign: Campaign): Promise<void> {
  const nodeIndexes = campaign.nodeIndexes;
  while (!campaign.isOver) {
    await campaign.sleep(200, 1500);
    await Promise.all(nodeIndexes.map((nodeIndex) => campaign.kill(nodeIndex)));
    campaign.recordFault('blackout', 'killed all nodes');
    await pause(campaign.between(0, 300));
    // Power returns to one machine at a time.
    const first = campaign.random.below(nodeIndexes.length);
    for (const nodeIndex of nodeIndexes) {
      campaign.start((first + nodeIndex) % nodeIndexes.length);
      if (campaign.random.below(3) === 0) await pause(campaign.between(0, 400));
    }
    const tookMs = await campaign.waitForProgress();
    campaign.reporter.log(`requests succeed again ${tookMs} ms after the last node started`);
  }
}
