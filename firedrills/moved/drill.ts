import { join } from 'node:path';
import { connect } from '../../src/client/connect/index.ts';
import { Load } from '../support/doozer-client.ts';
import { type Doozerd, freePorts, type Scratch } from '../support/processes.ts';
import { acknowledgedAreThere } from '../support/read-back.ts';
import type { Story } from '../support/story.ts';
import { expect, until } from '../support/wait.ts';

const withinMs = 30_000;

export async function drill(scratch: Scratch, story: Story): Promise<void> {
  const addresses = (await freePorts(9)).map((port) => `127.0.0.1:${port}`);
  const load = new Load(addresses, 4, 2000);
  const cluster = new Moving(scratch, addresses.slice(0, 3));
  cluster.start(0, 1, 2);
  story.tell(`three nodes are voters after ${await cluster.whole()} ms`);

  await cluster.kill(0, 1, 2);
  cluster.at = addresses.slice(3, 6);
  cluster.start(0, 1, 2);
  story.figure(`all moved at once: healthy after ${await cluster.whole()} ms`);

  await cluster.kill(2);
  for (const place of [0, 1]) {
    await cluster.kill(place);
    cluster.at[place] = addresses[6 + place] ?? '';
    cluster.start(place);
    await cluster.whole([0, 1]);
  }
  cluster.at[2] = addresses[8] ?? '';
  cluster.start(2);
  story.figure(
    `one node was down while the others moved: healthy after ${await cluster.whole()} ms`,
  );

  await cluster.kill(0, 1, 2);
  const [first = '', second = '', third = ''] = cluster.at;
  cluster.at = [second, first, third];
  cluster.start(0, 1, 2);
  story.figure(`two nodes swapped addresses: healthy after ${await cluster.whole()} ms`);

  await load.stop();
  const read = await acknowledgedAreThere(third, load.acknowledged);
  expect(read > 0, 'some writes were acknowledged');
  story.figure(`all ${read} acknowledged writes are present`);
}

/** Three nodes whose data directories stay the same while their addresses change. */
class Moving {
  readonly #scratch: Scratch;
  readonly #nodes: Doozerd[] = [];
  at: string[];

  constructor(scratch: Scratch, at: string[]) {
    this.#scratch = scratch;
    this.at = at;
  }

  start(...places: number[]): void {
    for (const place of places) {
      const address = this.at[place] ?? '';
      const data = join(this.#scratch.folder, `data-${place}`);
      const words = ['-l', address, '-w', 'false', '-data', data, '-seed', this.at.join()];
      this.#nodes[place] = this.#scratch.doozerd(address, words);
    }
  }

  async kill(...places: number[]): Promise<void> {
    await Promise.all(places.map(async (place) => this.#nodes[place]?.kill()));
  }

  /**
   * Waits until the given nodes are voters, serve requests, and advertise their current addresses.
   */
  async whole(places: readonly number[] = [0, 1, 2]): Promise<number> {
    const now = places.map((place) => this.at[place] ?? '');
    const { tookMs } = await until(`members at ${now.join()}`, withinMs, async () => {
      for (const address of now) {
        const client = await connect({
          addresses: [address],
          onlyThese: true,
          openTimeoutMs: 1000,
        });
        try {
          await client.rev({ timeoutMs: 1000 });
          const id = await client.self();
          const { voters, addresses, outgoing } = (await client.members()).membership;
          const told = Buffer.from((await client.get(`/ctl/node/${id}/addr`))?.body ?? []);
          const votes =
            voters.length === 3 && outgoing === null && voters.some((voter) => voter === id);
          const isTold = [...addresses].some(([of, at]) => of === id && at === address);
          if (!votes || !isTold || told.toString() !== address) return null;
        } finally {
          await client.close();
        }
      }
      return true;
    });
    return tookMs;
  }
}
