import { createHash, randomInt } from 'node:crypto';
import type { Client } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import { CounterLoad } from './counter-load.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const voters = [0, 1, 2];
/** The first replica follows a member. The others follow the first replica or a member. */
const replicas = [3, 4, 5, 6];
const restMsMax = 700;
/** Every fourth kill hits a replica that is still starting. */
const earlyEvery = 4;
const startMsMax = 600;

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { kills, seed } = parseIntegerOptions(argv, { kills: 60, seed: randomInt(1_000_000) });
  reporter.seed = seed;
  const cluster = await DrillCluster.plan(scratch, voters.length + replicas.length);
  await cluster.startThreeVoters(reporter);
  const toAddresses = (nodeIndexes: readonly number[]) =>
    nodeIndexes.map((nodeIndex) => cluster.address(nodeIndex));
  for (const nodeIndex of replicas) {
    const sources = nodeIndex === replicas[0] ? [1, 2] : [3, 0];
    cluster.argsAt.set(nodeIndex, ['-replica', '-a', toAddresses(sources).join()]);
  }
  const counting = new CounterLoad(seed, toAddresses(voters), toAddresses(replicas));
  scratch.atEnd(() => counting.stop());
  counting.start();
  let left = kills;
  const killLoops = replicas.map(async (nodeIndex) => {
    for (let n = 0; left > 0; n++) {
      left--;
      await killOnce(cluster, nodeIndex, counting, n % earlyEvery === 0);
    }
    cluster.start(nodeIndex);
    await verifyReplica(cluster, nodeIndex);
  });
  await Promise.all(killLoops);
  await counting.stop();
  const { acknowledged, unknown, total } = await counting.verify();
  reporter.result(
    `${kills} kills of ${replicas.length} replicas, which matched the cluster after each restart; ` +
      `${acknowledged} increments succeeded, ${unknown} have an unknown outcome, and the counters total ${total}`,
  );
}

async function killOnce(
  cluster: DrillCluster,
  nodeIndex: number,
  { random }: CounterLoad,
  isEarly: boolean,
): Promise<void> {
  const node = cluster.start(nodeIndex);
  if (isEarly) await pause(random.below(startMsMax));
  else {
    await verifyReplica(cluster, nodeIndex);
    await pause(random.below(restMsMax));
  }
  expect(node.isRunning, `the replica at ${node.address} runs until it is killed`);
  await node.kill();
}

/** Verifies that a replica and a member have the same files at the replica's latest revision. */
async function verifyReplica(cluster: DrillCluster, nodeIndex: number): Promise<void> {
  const { value: revision } = await until(
    `the replica at ${cluster.address(nodeIndex)}`,
    30_000,
    () => cluster.withClient([nodeIndex], (client) => client.revision()),
  );
  const [own, theirs] = await Promise.all(
    [nodeIndex, 0].map((each) =>
      cluster.withClient([each], (client) => digestAt(client, revision)),
    ),
  );
  expect(
    own === theirs,
    `${cluster.address(nodeIndex)} has the same files as the cluster at revision ${revision}`,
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
