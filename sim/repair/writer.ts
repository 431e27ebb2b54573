import { ClusterError } from '../../src/base/index.ts';
import type { Client } from '../../src/client/index.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';
import type { Fleet } from './fleet.ts';

const intervalMs = 400;

/** Writes one new file after another, through whichever machine leads. */
export class Writer {
  readonly #fleet: Fleet;
  readonly #acknowledgedPaths: string[] = [];
  /** When the latest acknowledged write was sent. */
  lastSuccessStartedAtMs = Number.NEGATIVE_INFINITY;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  async run(): Promise<never> {
    const { world } = this.#fleet;
    let client: Client | null = null;
    for (let n = 0; ; n++) {
      await sleep(world, intervalMs);
      const { leader } = this.#fleet;
      if (leader === null) continue;
      client ??= this.#fleet.createClient([leader]);
      const [path, startMs] = [`/written/${n}`, world.nowMs];
      try {
        await client.set(path, 'x', { timeoutMs: 1000 });
        this.#acknowledgedPaths.push(path);
        this.lastSuccessStartedAtMs = startMs;
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        await client.close();
        client = null;
      }
    }
  }

  async checkNothingLost(): Promise<void> {
    const client = this.#fleet.createClient(this.#fleet.voters);
    const paths = [...this.#acknowledgedPaths];
    const files = await Promise.all(paths.map((path) => client.get(path)));
    await client.close();
    const lost = paths.filter((_, i) => files[i] === null);
    if (lost.length > 0)
      throw new Violation('durable', `acknowledged, but missing: ${lost.join(' ')}`);
  }
}
