import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/connect/index.ts';
import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { allVote } from '../support/members.ts';
import type { Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { until } from '../support/wait.ts';

const voters = 3;
const withinMs = 60_000;

export function drill(scratch: Scratch, story: Story, words: readonly string[]): Promise<void> {
  return runChecked(scratch, story, words, {
    name: 'old-copy',
    voters,
    prepare: (cluster) => {
      for (const place of cluster.addresses.keys()) {
        cluster.argsAt.set(place, ['-data', folderOf(scratch, place)]);
      }
    },
    faults,
  });
}

const folderOf = (scratch: Scratch, place: number): string => join(scratch.folder, `data-${place}`);

async function faults(campaign: Campaign): Promise<void> {
  const client = await connect({ addresses: campaign.addresses });
  try {
    for (
      let place = campaign.random.below(voters);
      !campaign.isOver;
      place = (place + 1) % voters
    ) {
      await putBack(campaign, client, place);
      await loseAnother(campaign, client, place);
    }
  } finally {
    await client.close();
  }
}

/** Copies a node's data directory, lets the node run on, and then restarts it from the copy. */
async function putBack(campaign: Campaign, client: Client, place: number): Promise<void> {
  const { cluster, scratch, story } = campaign;
  const folder = folderOf(scratch, place);
  const copy = `${folder}-copy`;
  await campaign.kill(place);
  rmSync(copy, { recursive: true, force: true });
  cpSync(folder, copy, { recursive: true });
  campaign.start(place);
  await campaign.answers(place);
  await campaign.progress();
  await campaign.kill(place);
  rmSync(folder, { recursive: true });
  cpSync(copy, folder, { recursive: true });
  campaign.start(place);
  campaign.fault(
    'old copy',
    `restarted ${cluster.address(place)} from an older copy of its data directory`,
  );
  const aside = await until('the copy to be set aside', withinMs, () =>
    existsSync(join(folder, 'aside', '1')) ? true : null,
  );
  const votingMs = await allVote(campaign, client, voters);
  story.tell(
    `the copy was set aside after ${aside.tookMs} ms, and the node was a voter again ${votingMs} ms later`,
  );
}

/** Kills one of the other two nodes, so that the quorum depends on the node that rejoined. */
async function loseAnother(campaign: Campaign, client: Client, place: number): Promise<void> {
  const other = campaign.pick(campaign.places.filter((each) => each !== place));
  await campaign.kill(other);
  campaign.fault('kill', `killed ${campaign.cluster.address(other)}`);
  const tookMs = await campaign.progress();
  campaign.story.tell(`writes succeed again after ${tookMs} ms`);
  campaign.start(other);
  await campaign.answers(other);
  await allVote(campaign, client, voters);
}
