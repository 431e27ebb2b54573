import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/connect/index.ts';
import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { waitForVoters } from '../support/members.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const voters = 3;
const withinMs = 60_000;

export function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  return runChecked(scratch, reporter, argv, {
    name: 'old-copy',
    voters,
    prepare: (cluster) => {
      for (const nodeIndex of cluster.addresses.keys()) {
        cluster.argsAt.set(nodeIndex, ['--data-dir', dataDirectory(scratch, nodeIndex)]);
      }
    },
    faults,
  });
}

const dataDirectory = (scratch: Scratch, nodeIndex: number): string =>
  join(scratch.folder, `data-${nodeIndex}`);

async function faults(campaign: Campaign): Promise<void> {
  await using client = await connect({ addresses: campaign.addresses });
  for (
    let nodeIndex = campaign.random.below(voters);
    !campaign.isOver;
    nodeIndex = (nodeIndex + 1) % voters
  ) {
    await rollBack(campaign, client, nodeIndex);
    await killAnother(campaign, client, nodeIndex);
  }
}

/**
 * Copies a node's data directory, lets the node continue, and then restarts it from the now
 * outdated copy.
 */
async function rollBack(campaign: Campaign, client: Client, nodeIndex: number): Promise<void> {
  const { cluster, scratch, reporter } = campaign;
  const directory = dataDirectory(scratch, nodeIndex);
  const copy = `${directory}-copy`;
  await campaign.kill(nodeIndex);
  rmSync(copy, { recursive: true, force: true });
  cpSync(directory, copy, { recursive: true });
  campaign.start(nodeIndex);
  await campaign.waitUntilServing(nodeIndex);
  await campaign.waitForProgress();
  await campaign.kill(nodeIndex);
  rmSync(directory, { recursive: true });
  cpSync(copy, directory, { recursive: true });
  campaign.start(nodeIndex);
  campaign.recordFault(
    'old copy',
    `restarted ${cluster.address(nodeIndex)} from a reverted data directory`,
  );
  const aside = await until('the node to set its reverted data directory aside', withinMs, () =>
    existsSync(join(directory, 'aside', '1')) ? true : null,
  );
  const votingMs = await waitForVoters(campaign, client, voters);
  reporter.log(
    `the reverted data directory was set aside after ${aside.tookMs} ms, and the node was a voter again ${votingMs} ms later`,
  );
}

/** Kills one of the other two nodes, so that the quorum depends on the node that rejoined. */
async function killAnother(campaign: Campaign, client: Client, nodeIndex: number): Promise<void> {
  const other = campaign.pick(campaign.nodeIndexes.filter((each) => each !== nodeIndex));
  await campaign.kill(other);
  campaign.recordFault('kill', `killed ${campaign.cluster.address(other)}`);
  const tookMs = await campaign.waitForProgress();
  campaign.reporter.log(`writes succeed again after ${tookMs} ms`);
  campaign.start(other);
  await campaign.waitUntilServing(other);
  await waitForVoters(campaign, client, voters);
}
