// Repeatedly fills and frees the disks of a cluster under load.
import type { Campaign } from '../support/campaign.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import { nowMs, pause, until } from '../support/wait.ts';
import { mib, type SmallDisk } from './small-disk.ts';

export const voters = 3;
/** The maximum size and duration of one round of large writes. */
const roundBytes = 40 * mib;
const roundMs = 3000;
const largeBytes = mib / 4;
/** Every third round fills all disks at once. */
const allEvery = 3;
/** The delay before a process is restarted, as a supervisor would do. */
const restartMs = 500;

export class FullDisks {
  readonly #campaign: Campaign;
  readonly #disks: readonly SmallDisk[];
  /** The number of processes that exited because their disk was full. */
  #ended = 0;

  constructor(campaign: Campaign, disks: readonly SmallDisk[]) {
    this.#campaign = campaign;
    this.#disks = disks;
  }

  async run(): Promise<void> {
    const campaign = this.#campaign;
    for (let round = 0; !campaign.isOver; round++) {
      await campaign.sleep(200, 800);
      // Fill all disks in the first round, while the segments are small and space is short.
      const isAll = round % allEvery === 0;
      const full = isAll ? campaign.nodeIndexes : [await campaign.pickVictim()];
      const leader = await campaign.leader();
      for (const nodeIndex of full) this.#disks[nodeIndex]?.fill();
      const kind = full[0] === leader ? 'full disk of the leader' : 'full disk';
      campaign.recordFault(
        isAll ? 'all disks full' : kind,
        `filled the disk of ${this.#name(full)}`,
      );
      await this.#largeWrites(full);
      const endMs = nowMs() + campaign.between(1000, 2500);
      while (nowMs() < endMs) {
        await this.#supervise();
        await pause(50);
      }
      const [probed = 0] = full;
      campaign.reporter.log(`responses while full: ${await this.#probe(probed)}`);
      for (const nodeIndex of full) this.#disks[nodeIndex]?.free();
      await this.#waitForRecovery(full);
    }
    campaign.reporter.result(`processes that exited because their disk was full: ${this.#ended}`);
  }

  #name(nodeIndexes: readonly number[]): string {
    return nodeIndexes.map((nodeIndex) => this.#campaign.cluster.address(nodeIndex)).join(', ');
  }

  /** Writes large files until a write fails, a full node exits, or the round reaches its limit. */
  async #largeWrites(full: readonly number[]): Promise<void> {
    const { cluster, reporter } = this.#campaign;
    const through = full.length === voters ? 0 : ((full[0] ?? 0) + 1) % voters;
    const client = await DoozerClient.connect(cluster.address(through), 2000);
    const value = Buffer.alloc(largeBytes, 120);
    const endMs = nowMs() + roundMs;
    let left = roundBytes / largeBytes;
    const allRun = () => full.every((nodeIndex) => this.#campaign.node(nodeIndex).isRunning);
    const writer = async (i: number): Promise<string | null> => {
      while (left-- > 0 && nowMs() < endMs && allRun()) {
        const request = { verb: verbs.set, path: `/large/f${i}`, value, rev: -1 };
        const result = await client.request(request, 6000).catch((error: Error) => error);
        if (result instanceof Error) return result.message;
        if (result.errCode !== null) return result.errDetail;
      }
      return null;
    };
    const results = await Promise.all([0, 1, 2, 3].map(writer));
    client.close();
    const refusals = [...new Set(results.filter((message) => message !== null))];
    if (refusals.length > 0) reporter.log(`large writes: ${refusals.join('; ')}`);
  }

  /**
   * Restarts processes that exited, as a supervisor does. An exit for any reason but a full disk is
   * a violation.
   */
  async #supervise(): Promise<void> {
    const { cluster, expectedExits, nodes, reporter } = this.#campaign;
    for (const [nodeIndex, node] of nodes.entries()) {
      if (node === null || node.isRunning) continue;
      const message = node.tail(3).trim().split('\n').at(-1)?.slice(0, 200) ?? '';
      if (/ENOSPC|no space|full/i.test(message)) expectedExits.add(node);
      this.#ended++;
      reporter.log(`${cluster.address(nodeIndex)} exited: ${message}`);
      await pause(restartMs);
      this.#campaign.start(nodeIndex);
    }
  }

  /** Sends a read, a delete and a write to a node, and returns a summary of the responses. */
  async #probe(nodeIndex: number): Promise<string> {
    const value = Buffer.from('x');
    const requests = {
      read: { verb: verbs.get, path: '/ctl/name' },
      delete: { verb: verbs.delete, path: '/large/f0', rev: -1 },
      write: { verb: verbs.set, path: '/large/probe', value, rev: -1 },
    };
    try {
      const client = await DoozerClient.connect(this.#campaign.cluster.address(nodeIndex), 1000);
      const result: string[] = [];
      for (const [what, request] of Object.entries(requests)) {
        const response = await client.request(request, 6000).catch((error: Error) => error);
        const message =
          response instanceof Error
            ? response.message
            : (response.errDetail ?? (response.errCode === null ? 'done' : `${response.errCode}`));
        result.push(`${what}: ${message}`);
      }
      client.close();
      return result.join('; ');
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  /** Verifies that every node accepts writes once space is freed, after a restart if necessary. */
  async #waitForRecovery(full: readonly number[]): Promise<void> {
    const freedMs = nowMs();
    for (const nodeIndex of full) {
      await until(`${this.#name([nodeIndex])} to accept a write again`, 60_000, async () => {
        await this.#supervise();
        const result = await this.#probe(nodeIndex);
        if (!result.includes('write: done')) throw new Error(result);
        return true;
      });
    }
    const tookMs = Math.round(nowMs() - freedMs);
    this.#campaign.reporter.log(
      `${this.#name(full)} accepts writes ${tookMs} ms after space was freed`,
    );
  }
}
