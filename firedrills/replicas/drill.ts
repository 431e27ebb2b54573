import { createHash, randomInt } from 'node:crypto';
import type { Client } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { numbersGiven } from '../support/options.ts';
import type { Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { expect, pause, until } from '../support/wait.ts';
import { Counting } from './counting.ts';

const voters = [0, 1, 2];
/** The first replica follows a member. The others follow the first replica or a member. */
const replicas = [3, 4, 5, 6];
const restMsMax = 700;
/** Every fourth kill hits a replica that is still starting. */
const earlyEvery = 4;
const startMsMax = 600;

export async function drill(
  scratch: Scratch,
  story: Story,
  words: readonly string[],
): Promise<void> {
  const { kills, seed } = numbersGiven(words, { kills: 60, seed: randomInt(1_000_000) });
  story.seed = seed;
  const cluster = await DrillCluster.plan(scratch, voters.length + replicas.length);
  await cluster.three(story);
  const addressesOf = (places: readonly number[]) => places.map((place) => cluster.address(place));
  for (const place of replicas) {
    const sources = place === replicas[0] ? [1, 2] : [3, 0];
    cluster.argsAt.set(place, ['-replica', '-a', addressesOf(sources).join()]);
  }
  const counting = new Counting(seed, addressesOf(voters), addressesOf(replicas));
  scratch.atEnd(() => counting.stop());
  counting.start();
  let left = kills;
  const turns = replicas.map(async (place) => {
    for (let n = 0; left > 0; n++) {
      left--;
      await killOnce(cluster, place, counting, n % earlyEvery === 0);
    }
    cluster.start(place);
    await isSame(cluster, place);
  });
  await Promise.all(turns);
  await counting.stop();
  const { acknowledged, unknown, total } = await counting.judge();
  story.figure(
    `${kills} kills of ${replicas.length} replicas, which matched the cluster after each restart; ` +
      `${acknowledged} increments succeeded, ${unknown} have an unknown outcome, and the counters total ${total}`,
  );
}

async function killOnce(
  cluster: DrillCluster,
  place: number,
  { random }: Counting,
  isEarly: boolean,
): Promise<void> {
  const node = cluster.start(place);
  if (isEarly) await pause(random.below(startMsMax));
  else {
    await isSame(cluster, place);
    await pause(random.below(restMsMax));
  }
  expect(node.isRunning, `the replica at ${node.address} runs until it is killed`);
  await node.kill();
}

/** Verifies that a replica and a member have the same files at the replica's latest revision. */
async function isSame(cluster: DrillCluster, place: number): Promise<void> {
  const { value: revision } = await until(`the replica at ${cluster.address(place)}`, 30_000, () =>
    cluster.ask([place], (client) => client.rev()),
  );
  const [own, theirs] = await Promise.all(
    [place, 0].map((each) => cluster.ask([each], (client) => digestAt(client, revision))),
  );
  expect(
    own === theirs,
    `${cluster.address(place)} has the same files as the cluster at revision ${revision}`,
  );
}

async function digestAt(client: Client, revision: number): Promise<string> {
  const hash = createHash('sha256');
  for await (const file of client.walk('/**', { revision })) {
    hash.update(`${file.path} ${file.revision} ${file.created} ${file.body.length} `);
    hash.update(file.body);
  }
  return hash.digest('hex');
}
