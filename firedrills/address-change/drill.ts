import { join } from 'node:path';
import { connect } from '../../src/client/connect/index.ts';
import { WriteLoad } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { type Doozerd, freeAddresses, type Scratch } from '../support/processes.ts';
import { verifyAcknowledged } from '../support/read-back.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const withinMs = 30_000;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const addresses = await freeAddresses(9);
  const load = new WriteLoad(addresses, 4, 2000);
  const cluster = new MovingCluster(scratch, addresses.slice(0, 3));
  cluster.start(0, 1, 2);
  reporter.log(`three nodes are voters after ${await cluster.waitUntilHealthy()} ms`);

  await cluster.kill(0, 1, 2);
  cluster.at = addresses.slice(3, 6);
  cluster.start(0, 1, 2);
  reporter.result(
    `all nodes changed address at once: healthy after ${await cluster.waitUntilHealthy()} ms`,
  );

  await cluster.kill(2);
  for (const nodeIndex of [0, 1]) {
    await cluster.kill(nodeIndex);
    cluster.at[nodeIndex] = addresses[6 + nodeIndex] ?? '';
    cluster.start(nodeIndex);
    await cluster.waitUntilHealthy([0, 1]);
  }
  cluster.at[2] = addresses[8] ?? '';
  cluster.start(2);
  reporter.result(
    `one node was down while the others changed address: healthy after ${await cluster.waitUntilHealthy()} ms`,
  );

  await cluster.kill(0, 1, 2);
  const [first = '', second = '', third = ''] = cluster.at;
  cluster.at = [second, first, third];
  cluster.start(0, 1, 2);
  reporter.result(
    `two nodes swapped addresses: healthy after ${await cluster.waitUntilHealthy()} ms`,
  );

  await load.stop();
  const read = await verifyAcknowledged(third, load.acknowledged);
  expect(read > 0, 'some writes were acknowledged');
  reporter.result(`all ${read} acknowledged writes are present`);
}

/** Three nodes whose data directories stay the same while their addresses change. */
class MovingCluster {
  readonly #scratch: Scratch;
  readonly #nodes: Doozerd[] = [];
  at: string[];

  constructor(scratch: Scratch, at: string[]) {
    this.#scratch = scratch;
    this.at = at;
  }

  start(...nodeIndexes: number[]): void {
    for (const nodeIndex of nodeIndexes) {
      const address = this.at[nodeIndex] ?? '';
      const data = join(this.#scratch.folder, `data-${nodeIndex}`);
      const argv = ['-l', address, '-w', 'false', '--data-dir', data, '-seed', this.at.join()];
      this.#nodes[nodeIndex] = this.#scratch.doozerd(address, argv);
    }
  }

  async kill(...nodeIndexes: number[]): Promise<void> {
    await Promise.all(nodeIndexes.map(async (nodeIndex) => this.#nodes[nodeIndex]?.kill()));
  }

  /**
   * Waits until the given nodes are voters, serve requests, and advertise their current addresses.
   */
  async waitUntilHealthy(nodeIndexes: readonly number[] = [0, 1, 2]): Promise<number> {
    const now = nodeIndexes.map((nodeIndex) => this.at[nodeIndex] ?? '');
    const { tookMs } = await until(`members at ${now.join()}`, withinMs, async () => {
      for (const address of now) {
        await using client = await connect({
          addresses: [address],
          onlyThese: true,
          openTimeoutMs: 1000,
        });
        await client.revision({ timeoutMs: 1000 });
        const id = await client.self();
        const { voters, addresses, outgoing } = (await client.admin.members()).membership;
        const advertised = Buffer.from((await client.get(`/ctl/node/${id}/addr`))?.body ?? []);
        const votes =
          voters.length === 3 && outgoing === null && voters.some((voter) => voter === id);
        const isListed = [...addresses].some(([of, at]) => of === id && at === address);
        if (!votes || !isListed || advertised.toString() !== address) return null;
      }
      return true;
    });
    return tookMs;
  }
}
