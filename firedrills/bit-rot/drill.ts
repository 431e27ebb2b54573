import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { connect } from '../../src/client/connect/index.ts';
import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import { attachEmptyNode, retireNode, waitForVoters } from '../support/members.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import { type BitFlip, corruptSegment, corruptSnapshot, corruptVote } from './corrupt.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const voters = 3;
/**
 * A node that can no longer start is replaced after this timeout. A node that can start returns
 * sooner.
 */
const timeoutArgs = ['-timeout', '4'];
/** The number of values to write: slightly more than the 64 MiB of log that triggers a snapshot. */
const bodies = 270;
const bodyBytes = 256 * 1024;
/** Matches the log lines with which a node reports corruption. */
const corruptionPattern =
  /damaged|suspect|rotten|corrupt|is lost|checksum|cannot be read|repaired/i;
const withinMs = 60_000;

type CorruptionKind = 'segment' | 'snapshot' | 'vote' | 'vote, both copies';

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const seconds = Number(argv[argv.indexOf('--seconds') + 1]) || 10;
  await runChecked(scratch, reporter, argv, {
    name: 'bit-rot',
    voters,
    spares: seconds + 10,
    args: timeoutArgs,
    prepare: (cluster) => {
      for (const nodeIndex of cluster.addresses.keys()) {
        cluster.argsAt.set(nodeIndex, ['--data-dir', dataDirectory(scratch, nodeIndex)]);
      }
    },
    before: (campaign) => writeSnapshots(campaign),
    faults: (campaign) => faults(campaign),
  });
}

const dataDirectory = (scratch: Scratch, nodeIndex: number): string =>
  join(scratch.folder, `data-${nodeIndex}`);

/**
 * Writes enough to make every node take a snapshot. It runs before the load, because nodes retain
 * history only from the snapshot onwards.
 */
async function writeSnapshots({
  cluster,
  nodeIndexes,
  scratch,
  reporter,
}: Campaign): Promise<void> {
  const client = await DoozerClient.connect(cluster.address(0), 2000);
  const value = Buffer.alloc(bodyBytes, 7);
  let left = bodies;
  const writer = async (i: number) => {
    while (left-- > 0) {
      const request = { verb: verbs.set, path: `/large/f${i}`, value, rev: -1 };
      const response = await client.request(request, 20_000);
      expect(response.errCode === null, `a large file is written (${response.errDetail})`);
    }
  };
  await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(writer));
  client.close();
  const hasSnapshot = (nodeIndex: number) =>
    readdirSync(join(dataDirectory(scratch, nodeIndex), 'snapshots')).some((name) =>
      name.endsWith('.snap'),
    );
  await until('every node to write a snapshot', withinMs, () =>
    nodeIndexes.every(hasSnapshot) ? true : null,
  );
  reporter.log('every node has a snapshot');
}

async function faults(campaign: Campaign): Promise<void> {
  const kinds: readonly CorruptionKind[] = ['segment', 'snapshot', 'vote', 'vote, both copies'];
  const client = await connect({ addresses: campaign.addresses });
  const tally = { flips: 0, noticed: 0, replaced: 0 };
  let next = voters;
  try {
    for (let round = campaign.random.below(4); !campaign.isOver; round++) {
      const kind = kinds[round % kinds.length] ?? 'segment';
      const nodeIndex = await campaign.pickVictim();
      await campaign.kill(nodeIndex);
      const flips = corrupt(campaign, dataDirectory(campaign.scratch, nodeIndex), kind);
      const address = campaign.cluster.address(nodeIndex);
      if (flips.length > 0) {
        tally.flips++;
        const where = flips.map(
          ({ file, byte, bit }) => `${basename(file)} byte ${byte} bit ${bit}`,
        );
        campaign.recordFault(kind, `${kind} of ${address}: flipped ${where.join(' and ')}`);
      }
      if (await startCorruptedNode(campaign, nodeIndex, flips, kind, tally))
        await campaign.waitForProgress();
      else {
        tally.replaced++;
        retireNode(campaign, nodeIndex);
        await attachEmptyNode(campaign, client, next++);
      }
      await waitForVoters(campaign, client, voters);
      await campaign.sleep(100, 500);
    }
  } finally {
    await client.close();
  }
  campaign.reporter.result(
    `${tally.flips} corruptions, ${tally.noticed} reported in the log, ${tally.replaced} nodes refused to start and were replaced`,
  );
}

function corrupt({ random }: Campaign, directory: string, kind: CorruptionKind): BitFlip[] {
  switch (kind) {
    case 'segment':
      return [corruptSegment(directory, random)].filter((flip) => flip !== null);
    case 'snapshot':
      return [corruptSnapshot(directory, random)].filter((flip) => flip !== null);
    case 'vote':
      return [corruptVote(directory, random.below(2), random)];
    case 'vote, both copies':
      return [corruptVote(directory, 0, random), corruptVote(directory, 1, random)];
  }
}

/**
 * Starts a corrupted node and returns whether it runs. A node that refuses to start must report the
 * reason.
 */
async function startCorruptedNode(
  campaign: Campaign,
  nodeIndex: number,
  flips: readonly BitFlip[],
  kind: CorruptionKind,
  tally: { noticed: number },
): Promise<boolean> {
  const logFile = campaign.node(nodeIndex).logFile;
  const before = readFileSync(logFile).length;
  campaign.start(nodeIndex);
  const node = campaign.node(nodeIndex);
  campaign.expectedExits.add(node);
  const { value: runs } = await until('the corrupted node to start or exit', withinMs, () =>
    probeNode(node),
  );
  // Its last output may not have reached the file yet.
  await pause(20);
  const output = readFileSync(logFile).subarray(before).toString();
  const isReported =
    corruptionPattern.test(output) ||
    existsSync(join(dataDirectory(campaign.scratch, nodeIndex), 'damaged'));
  if (isReported && flips.length > 0) tally.noticed++;
  const last = output.trim().split('\n').at(-1)?.slice(0, 220) ?? '';
  campaign.reporter.log(
    runs
      ? `the node runs${isReported ? ' and reported the corruption' : ''}`
      : `the node refuses to start: ${last}`,
  );
  if (!runs) {
    const named = flips.some(({ file }) => last.includes(basename(file)));
    expect(
      named || corruptionPattern.test(last),
      `a node that refuses to start reports the reason (${last})`,
    );
  }
  // Corruption of a synced record must be detected. The vote and the end of a snapshot each have a
  // redundant copy.
  if (kind === 'segment' && flips.length > 0) {
    expect(isReported, `corruption in ${flips[0]?.file} at byte ${flips[0]?.byte} is detected`);
  }
  if (kind === 'vote, both copies')
    expect(!runs || isReported, 'a node that lost its vote exits or reports the loss');
  return runs;
}

async function probeNode(node: Doozerd): Promise<boolean | null> {
  if (!node.isRunning) return false;
  const client = await DoozerClient.connect(node.address);
  try {
    const response = await client.request({ verb: verbs.get, path: '/ctl/name' }, 6000);
    return response.errCode === null ? true : null;
  } finally {
    client.close();
  }
}
