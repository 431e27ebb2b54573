import type { Client } from '../../src/client/connect/index.ts';
import type { Campaign } from './campaign.ts';
import { DoozerClient, verbs } from './doozer-client.ts';
import { until } from './wait.ts';

/** Long enough for removals and promotions on a busy machine. */
const withinMs = 60_000;

/** Addresses of members. */
export type MemberAddresses = {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
};

/** Returns the addresses of the voters and learners. @throws during a membership change. */
export async function getMemberAddresses(client: Client): Promise<MemberAddresses> {
  const { membership } = await client.admin.members();
  if (membership.outgoing !== null) throw new Error('a membership change is in progress');
  const addressOf = (id: (typeof membership.voters)[number]) => membership.addresses.get(id) ?? '';
  return {
    voters: [...membership.voters].map(addressOf),
    learners: [...membership.learners].map(addressOf),
  };
}

/**
 * Waits until there are exactly `voters` voters, each with the current id of a running node.
 * Returns the elapsed time.
 */
export async function waitForVoters(
  campaign: Campaign,
  client: Client,
  voters: number,
): Promise<number> {
  const { tookMs } = await until(`${voters} running nodes to be voters`, withinMs, async () => {
    const { voters: now } = (await client.admin.members()).membership;
    if (now.length !== voters) return null;
    // A node that lost its data returns at the same address with a new id, while its old id is
    // still a voter.
    const addresses = campaign.nodeIndexes.map((nodeIndex) => campaign.cluster.address(nodeIndex));
    const live = await Promise.all(addresses.map(getNodeId));
    return now.every((id) => live.includes(id)) ? true : null;
  });
  return tookMs;
}

async function getNodeId(address: string): Promise<string> {
  const client = await DoozerClient.connect(address);
  try {
    const { value } = await client.request({ verb: verbs.self }, 2000);
    return Buffer.from(value ?? []).toString();
  } finally {
    client.close();
  }
}

/** Starts an empty node and waits until it is a member. */
export async function attachEmptyNode(
  campaign: Campaign,
  client: Client,
  nodeIndex: number,
): Promise<void> {
  const address = campaign.cluster.address(nodeIndex);
  campaign.start(nodeIndex, campaign.pick(campaign.nodeIndexes));
  campaign.reporter.log(`attached a new node: ${address}`);
  await until('the new node to become a member', withinMs, async () => {
    const { voters, learners } = await getMemberAddresses(client);
    return voters.includes(address) || learners.includes(address) ? true : null;
  });
  campaign.addresses.push(address);
}

/** Marks a node as permanently gone and removes its address from the clients' list. */
export function retireNode(campaign: Campaign, nodeIndex: number): void {
  campaign.nodes[nodeIndex] = null;
  campaign.addresses.splice(campaign.addresses.indexOf(campaign.cluster.address(nodeIndex)), 1);
}
