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

/** Well above the longest election timeout, which is one second. */
const longestMs = 3000;
const shortestMs = 50;
const majorityEvery = 5;

export function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  return runChecked(scratch, reporter, argv, { name: 'pause', voters: 3, faults });
}

async function faults(campaign: Campaign): Promise<void> {
  while (!campaign.isOver) {
    const first = await campaign.pickVictim();
    const second = (first + 1 + campaign.random.below(2)) % 3;
    const victims = campaign.random.below(majorityEvery) === 0 ? [first, second] : [first];
    // The duration is log-uniform, so that short pauses are as frequent as long ones.
    const doublings = Math.log2(longestMs / shortestMs);
    const ms = Math.round(shortestMs * 2 ** ((campaign.random.below(1000) / 1000) * doublings));
    for (const nodeIndex of victims) campaign.node(nodeIndex).signal('SIGSTOP');
    const addresses = victims.map((nodeIndex) => campaign.cluster.address(nodeIndex)).join(' and ');
    campaign.recordFault(
      victims.length === 1 ? 'pause' : 'pause of a majority',
      `${ms} ms: ${addresses}`,
    );
    await pause(ms);
    for (const nodeIndex of victims) campaign.node(nodeIndex).signal('SIGCONT');
    await campaign.sleep(50, 800);
  }
}
