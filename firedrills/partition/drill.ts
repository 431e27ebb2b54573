import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { Network, type Reachability } from '../support/network.ts';
import { parseDrillOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { pause } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip'],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** The environment variable that names the network namespace in which this process was started. */
const insideVariable = 'DOOZER_DRILL_NETWORK';
const shortestMs = 200;
const longestMs = 5000;

/**
 * Runs in two processes. The outer one creates the namespaces and always removes them. The inner
 * one runs the drill in the clients' namespace.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const options = parseDrillOptions(argv);
  // Three voters give the simplest partitions. A split of two against three needs five.
  const voters = options.seed % 2 === 0 ? 3 : 5;
  const inside = process.env[insideVariable];
  if (inside === undefined) {
    const given = ['--seconds', String(options.seconds), '--seed', String(options.seed)];
    await runOuter(scratch, reporter, given, voters);
    return;
  }
  exitWithParent();
  const network = new Network(inside, voters);
  await runChecked(scratch, reporter, argv, {
    name: 'partition',
    voters,
    addresses: network.addresses,
    prepare: (cluster) => {
      for (let nodeIndex = 0; nodeIndex < voters; nodeIndex++)
        cluster.viaAt.set(nodeIndex, network.via(nodeIndex));
    },
    faults: (campaign) => faults(campaign, network),
  });
}

async function runOuter(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
  voters: number,
): Promise<void> {
  const network = Network.make(voters);
  scratch.atEnd(async () => network.remove());
  const via = network.viaHub;
  await runInside(scratch, reporter, via, ['partition', ...argv], {
    [insideVariable]: network.name,
  });
}

type Partition = { readonly kind: string; readonly reach: Reachability };

async function faults(campaign: Campaign, network: Network): Promise<void> {
  const doublings = Math.log2(longestMs / shortestMs);
  while (!campaign.isOver) {
    const { kind, reach } = await choosePartition(campaign);
    const ms = Math.round(shortestMs * 2 ** ((campaign.random.below(1000) / 1000) * doublings));
    network.set(reach);
    campaign.recordFault(kind, `${kind}, ${ms} ms: ${describe(campaign.nodeIndexes, reach)}`);
    await pause(ms);
    // Sometimes the next partition follows without healing the network first.
    if (campaign.random.below(4) === 0) continue;
    network.set(() => true);
    await campaign.sleep(100, 1500);
  }
  network.set(() => true);
}

async function choosePartition(campaign: Campaign): Promise<Partition> {
  const { nodeIndexes, random } = campaign;
  const one = campaign.pick(nodeIndexes);
  const other = campaign.pick(nodeIndexes.filter((nodeIndex) => nodeIndex !== one));
  const middle = campaign.pick(
    nodeIndexes.filter((nodeIndex) => nodeIndex !== one && nodeIndex !== other),
  );
  // Neither side is empty.
  const side = nodeIndexes.map((nodeIndex) =>
    nodeIndex === one ? 1 : nodeIndex === other ? 0 : random.below(2),
  );
  const isIn = (nodeIndex: number) => side[nodeIndex] === 1;
  const partitions: (() => Partition | Promise<Partition>)[] = [
    async () => {
      const leader = (await campaign.leader()) ?? one;
      return { kind: 'leader isolated', reach: (a, b) => a !== leader && b !== leader };
    },
    async () => {
      const leader = (await campaign.leader()) ?? one;
      return { kind: 'leader cannot send', reach: (a) => a !== leader };
    },
    async () => {
      const leader = (await campaign.leader()) ?? one;
      return { kind: 'leader cannot receive', reach: (_, b) => b !== leader };
    },
    () => ({ kind: 'two sides', reach: (a, b) => isIn(a) === isIn(b) }),
    () => ({ kind: 'two sides, one way', reach: (a, b) => isIn(a) === isIn(b) || isIn(a) }),
    () => ({
      kind: 'bridge',
      reach: (a, b) => a === middle || b === middle || isIn(a) === isIn(b),
    }),
    () => ({
      kind: 'one link',
      reach: (a, b) => !((a === one && b === other) || (a === other && b === one)),
    }),
    () => ({ kind: 'one link, one way', reach: (a, b) => !(a === one && b === other) }),
    () => ({ kind: 'all isolated', reach: () => false }),
  ];
  return campaign.pick(partitions)();
}

const describe = (nodeIndexes: readonly number[], reach: Reachability): string => {
  const lost = nodeIndexes.flatMap((a) =>
    nodeIndexes.filter((b) => a !== b && !reach(a, b)).map((b) => `${a}>${b}`),
  );
  return lost.length === 0 ? 'no link is cut' : `cut ${lost.join(' ')}`;
};
