import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Campaign } from '../support/campaign.ts';
import { CannotRun } from '../support/cannot-run.ts';
import { runChecked } from '../support/checked-drill.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { hasExited, run } from '../support/root.ts';
import { nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['root'],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** The size of each disk, just enough for a few log segments and a snapshot. */
const diskMib = 256;
const mib = 1024 * 1024;
/** The maximum size and duration of one round of large writes. */
const roundBytes = 40 * mib;
const roundMs = 3000;
const largeBytes = mib / 4;
const mountPrefix = 'doozer-full-disk-';
const voters = 3;
/** Every third round fills all disks at once. */
const allEvery = 3;
/** The delay before a process is restarted, as a supervisor would do. */
const restartMs = 500;

/** Repeatedly fills and frees the small disks on which the nodes run. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  message: readonly string[],
): Promise<void> {
  unmountLeftovers();
  const disks = Array.from({ length: voters }, (_, nodeIndex) =>
    mountSmallDisk(scratch, nodeIndex),
  );
  await runChecked(scratch, reporter, message, {
    name: 'full-disk',
    voters,
    prepare: (cluster) => {
      for (const [nodeIndex, disk] of disks.entries()) {
        cluster.argsAt.set(nodeIndex, ['-data', join(disk, 'data')]);
      }
    },
    faults: (campaign) => new FullDisks(campaign, disks).run(),
  });
}

function mountSmallDisk(scratch: Scratch, nodeIndex: number): string {
  const directory = join(scratch.folder, `small-disk-${nodeIndex}`);
  mkdirSync(directory);
  const name = `${mountPrefix}${process.pid}`;
  try {
    run('mount', '-t', 'tmpfs', '-o', `size=${diskMib}m`, name, directory);
  } catch (error) {
    throw new CannotRun(`cannot mount a tmpfs: ${error instanceof Error ? error.message : error}`);
  }
  scratch.atEnd(async (keep) => {
    const data = join(directory, 'data');
    if (keep && existsSync(data)) cpSync(data, `${directory}-data`, { recursive: true });
    run('umount', '-l', directory);
  });
  return directory;
}

/** Unmounts the disks left behind by drills that were killed. */
function unmountLeftovers(): void {
  for (const line of readFileSync('/proc/mounts', 'utf8').split('\n')) {
    const [name = '', directory = ''] = line.split(' ');
    if (name.startsWith(mountPrefix) && hasExited(Number(name.slice(mountPrefix.length))))
      run('umount', '-l', directory);
  }
}

/** Writes to `file` until the disk is completely full. */
function fill(file: string): void {
  const handle = openSync(file, 'w');
  try {
    const chunk = Buffer.alloc(64 * 1024, 1);
    for (let written = 0; written <= diskMib * mib; ) written += writeSync(handle, chunk);
    throw new Error(`${file} is not on a small disk`);
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error;
  } finally {
    closeSync(handle);
  }
}

class FullDisks {
  readonly #campaign: Campaign;
  readonly #disks: readonly string[];
  /** The number of processes that exited because their disk was full. */
  #ended = 0;

  constructor(campaign: Campaign, disks: readonly string[]) {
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
      for (const nodeIndex of full) fill(this.#ballast(nodeIndex));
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
      for (const nodeIndex of full) rmSync(this.#ballast(nodeIndex));
      await this.#waitForRecovery(full);
    }
    campaign.reporter.result(`processes that exited because their disk was full: ${this.#ended}`);
  }

  #name(nodeIndexes: readonly number[]): string {
    return nodeIndexes.map((nodeIndex) => this.#campaign.cluster.address(nodeIndex)).join(', ');
  }

  #ballast(nodeIndex: number): string {
    return join(this.#disks[nodeIndex] ?? '', 'ballast');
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
