import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/**
 * On average every fifth fault kills two nodes, so that the cluster temporarily loses its quorum.
 */
const majorityEvery = 5;

export function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  return runChecked(scratch, reporter, argv, { name: 'kill-nine', voters: 3, faults });
}

async function faults(campaign: Campaign): Promise<void> {
  while (!campaign.isOver) {
    const first = await campaign.pickVictim();
    const second = (first + 1 + campaign.random.below(2)) % 3;
    const victims = campaign.random.below(majorityEvery) === 0 ? [first, second] : [first];
    await Promise.all(victims.map((nodeIndex) => campaign.kill(nodeIndex)));
    const kind = victims.length === 1 ? 'kill' : 'kill of a majority';
    const addresses = victims.map((nodeIndex) => campaign.cluster.address(nodeIndex)).join(' and ');
    campaign.recordFault(kind, `killed ${addresses}`);
    await campaign.sleep(100, 1500);
    for (const nodeIndex of victims) campaign.start(nodeIndex);
    for (const nodeIndex of victims) await campaign.waitUntilServing(nodeIndex);
    await campaign.sleep(0, 500);
  }
}
