import { type Client, connect } from '../../src/client/connect/index.ts';
import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import {
  attachEmptyNode,
  getMemberAddresses,
  retireNode,
  waitForVoters,
} from '../support/members.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** The minimum timeout: unresponsive members are removed after one second. */
const timeoutArgs = ['-timeout', '1'];
/** Long enough for ten elections and removals on a busy machine. */
const withinMs = 60_000;
const voters = 3;

export function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const seconds = Number(argv[argv.indexOf('--seconds') + 1]) || 10;
  return runChecked(scratch, reporter, argv, {
    name: 'replace',
    voters,
    // Each round uses one address and takes more than a second.
    spares: seconds + 10,
    args: timeoutArgs,
    faults,
  });
}

async function faults(campaign: Campaign): Promise<void> {
  await using client = await connect({ addresses: campaign.addresses });
  let next = voters;
  for (let round = 0; !campaign.isOver; round++) {
    // Alternate between a new node that fills an empty slot, and a spare that takes over
    // immediately.
    const withSpare = round % 2 === 1;
    if (withSpare) await attachEmptyNode(campaign, client, next++);
    await loseVoter(campaign, client);
    if (!withSpare) await attachEmptyNode(campaign, client, next++);
    const tookMs = await waitForVoters(campaign, client, voters);
    campaign.reporter.log(`three voters again after another ${tookMs} ms`);
    await campaign.sleep(0, 500);
  }
}

/**
 * Kills a voter permanently, or pauses it until it is removed and then resumes it, so that it
 * returns as a spare.
 */
async function loseVoter(campaign: Campaign, client: Client): Promise<void> {
  const { value } = await until('all members to be known', withinMs, () =>
    getMemberAddresses(client),
  );
  const nodeIndexes = campaign.nodeIndexes.filter((nodeIndex) =>
    value.voters.includes(campaign.cluster.address(nodeIndex)),
  );
  const index = campaign.pick(nodeIndexes);
  const address = campaign.cluster.address(index);
  const node = campaign.node(index);
  const resumes = campaign.random.below(2) === 0;
  if (resumes) node.signal('SIGSTOP');
  else await node.kill();
  campaign.recordFault(resumes ? 'stop' : 'kill', `${resumes ? 'stopped' : 'killed'} ${address}`);
  const { tookMs } = await until('the node to be removed', withinMs, async () =>
    (await getMemberAddresses(client)).voters.includes(address) ? null : true,
  );
  campaign.reporter.log(`the node is no longer a voter after ${tookMs} ms`);
  if (resumes) {
    // The resumed node must not disrupt the cluster. After that it is no longer needed.
    node.signal('SIGCONT');
    campaign.recordFault('resume of a removed node', `resumed ${address}`);
    await campaign.sleep(300, 1500);
    await node.kill();
  }
  retireNode(campaign, index);
}
