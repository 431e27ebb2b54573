import { ClusterError, formatByteSize } from '../../src/base/index.ts';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { limitMemory, statusKib } from '../support/health.ts';
import { selectShard, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { type EtcdScenario, runEtcdScenario } from './etcd.ts';
import { runPausedReaders } from './paused-readers.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux'],
  inAll: 'omitted',
  // Each scenario fills a cluster.
  timeoutMs: () => 60 * minuteMs,
};

type Scenario = {
  readonly name: string;
  readonly description: string;
  /** The command that starts a node under the limit. */
  readonly via: readonly string[];
  readonly valueBytes: number;
  readonly writers: number;
  readonly alarm: 'memory-full' | 'disk-quota-full';
};

const scenarios = (): readonly Scenario[] => [
  {
    name: 'small-heap',
    description: 'a heap of 64 MiB and values of 100 bytes',
    via: ['env', 'NODE_OPTIONS=--max-old-space-size=64'],
    valueBytes: 100,
    writers: 256,
    alarm: 'memory-full',
  },
  {
    name: 'large-values',
    description: '600 MiB of memory and values of 1 MiB',
    via: limitMemory(600),
    valueBytes: 1024 * 1024,
    writers: 4,
    alarm: 'disk-quota-full',
  },
];

const etcdScenarios: readonly EtcdScenario[] = ([256, 512] as const).flatMap((limitMib) =>
  [64, 500].map((valueBytes) => ({
    name: `etcd-${limitMib}m-${valueBytes}b`,
    limitMib,
    valueBytes,
  })),
);

const sliceScenario: EtcdScenario = {
  name: 'slice-256m',
  limitMib: 256,
  valueBytes: 64,
  isLimitHidden: true,
};

const pausedReaders = { name: 'paused-readers', run: runPausedReaders };

const voters = [0, 1, 2];
const replica = 3;
const waitMaxMs = 60_000;
const leaseMs = 15_000;

/** Fills clusters with little memory until they reject writes, then restarts and empties them. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  for (const scenario of selectScenarios(argv)) {
    if ('run' in scenario) {
      reporter.log('one member with 512 MiB, and readers that pause');
      await scenario.run(scratch, reporter);
    } else if ('limitMib' in scenario) {
      const { limitMib, valueBytes } = scenario;
      reporter.log(`three members with ${limitMib} MiB and etcd values of ${valueBytes} bytes`);
      await runEtcdScenario(scratch, reporter, scenario);
    } else {
      reporter.log(`three voters and a replica with ${scenario.description}`);
      await run(scratch, reporter, scenario);
    }
  }
}

/** @throws UsageError */
function selectScenarios(
  argv: readonly string[],
): readonly (Scenario | EtcdScenario | typeof pausedReaders)[] {
  const all = [...scenarios(), ...etcdScenarios, sliceScenario, pausedReaders];
  if (argv.length === 0) return all;
  if (argv.length === 2 && argv[0] === '--shard') return selectShard(all, argv[1] ?? '');
  const selected = all.filter(({ name }) => name === argv[1]);
  if (argv.length === 2 && argv[0] === '--scenario' && selected.length > 0) return selected;
  const names = all.map(({ name }) => name).join(', ');
  throw new UsageError(`use --shard K/N, or --scenario NAME with one of ${names}`);
}

async function run(scratch: Scratch, reporter: Reporter, scenario: Scenario): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 4);
  for (const nodeIndex of [...voters, replica]) cluster.viaAt.set(nodeIndex, scenario.via);
  for (const nodeIndex of voters)
    cluster.argsAt.set(nodeIndex, ['--disk-quota', '256M', '--log-kept', '0']);
  cluster.argsAt.set(replica, ['-replica']);
  const first = scratch.nodes.length;
  const [a, b, c] = await cluster.startThreeVoters(reporter);
  const follower = cluster.start(replica, 0);
  const client = await connect({ addresses: [cluster.address(0), cluster.address(1)] });
  scratch.atEnd(() => client.close());
  const lease = await client.grant(leaseMs);
  await client.set('/leased', 'kept', { lease });

  const names = await fill(client, scenario);
  const count = names.length;
  reporter.result(`${scenario.name}: ${count} files, then ERR_QUOTA_EXCEEDED`);
  await expectAlarm(cluster, scenario);

  await c.kill();
  await write(client, scenario, 2 * count, (i) => `/data/${names[i % count]}`);
  const restarted = cluster.start(2);
  await caughtUp(cluster, await client.revision());
  const isBySnapshot = restarted.output.includes('snapshot installed');
  expect(
    isBySnapshot,
    'the restarted voter installed a snapshot while its own tree was at the quota',
  );
  reporter.log('at the quota: every file was overwritten twice, and a voter caught up by snapshot');
  expect(!lease.isLost, 'the lease is kept alive at the quota');

  const running = [a, b, restarted, follower];
  reporter.result(`${scenario.name}: peak resident memory ${peaks(running)}`);
  await Promise.all(running.map((node) => node.kill()));
  const again = [...voters.map((nodeIndex) => cluster.start(nodeIndex)), cluster.start(replica, 0)];
  for (const nodeIndex of voters) await cluster.waitUntilReady(nodeIndex, waitMaxMs);
  const { length: files } = await cluster.withClient([0], namesIn);
  expect(files === count, `all ${count} files survive a restart, not ${files}`);

  const deleted = await cluster.doozer(voters, ['del', '-recursive', '-yes', '/data']);
  expect(deleted.status === 0, `del -recursive succeeds (${deleted.stderr.trim()})`);
  await caughtUp(cluster, await client.set('/after', 'there is room again'));
  reporter.log('after a restart of all nodes and del -recursive, writes succeed again');
  for (const node of scratch.nodes.slice(first)) {
    expect(!node.exitedUnexpectedly, `${node.address} did not crash:\n${node.tail()}`);
  }
  await client.close();
  await Promise.all(again.map((node) => node.kill()));
}

/** Creates files until every writer is rejected, and returns their names. */
async function fill(client: Client, scenario: Scenario): Promise<string[]> {
  const errors = await write(
    client,
    scenario,
    Number.POSITIVE_INFINITY,
    (i) => `/data/${i}`,
    'ERR_QUOTA_EXCEEDED',
  );
  expect(errors === scenario.writers, 'every writer is rejected');
  return namesIn(client);
}

async function namesIn(client: Client): Promise<string[]> {
  const names: string[] = [];
  for await (const name of client.list('/data')) names.push(name);
  return names;
}

/** Writes `total` values concurrently. Returns the number of writers that `expected` stopped. */
async function write(
  client: Client,
  { valueBytes, writers }: Scenario,
  total: number,
  pathOf: (i: number) => string,
  expected?: string,
): Promise<number> {
  const value = Buffer.alloc(valueBytes, 'x');
  let next = 0;
  let stopped = 0;
  const writer = async (): Promise<void> => {
    try {
      while (next < total) await client.set(pathOf(next++), value, { timeoutMs: waitMaxMs });
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== expected) throw error;
      stopped++;
    }
  };
  await Promise.all(Array.from({ length: writers }, writer));
  return stopped;
}

async function expectAlarm(cluster: DrillCluster, { alarm }: Scenario): Promise<void> {
  await until(`the status to report ${alarm}`, 20_000, async () => {
    const { status, stdout } = await cluster.doozer(voters, ['status']);
    const expected = new RegExp(`${alarm}.*NO new data.*1 of 3 voters`, 's');
    return status === 2 && expected.test(stdout) ? true : null;
  });
}

async function caughtUp(cluster: DrillCluster, revision: number): Promise<void> {
  for (const nodeIndex of [...voters, replica]) {
    await until(
      `${cluster.address(nodeIndex)} to reach revision ${revision}`,
      waitMaxMs,
      async () => {
        const status = await cluster.withClient([nodeIndex], (client) => client.admin.status());
        return status.revision >= revision ? true : null;
      },
      200,
    );
  }
}

const peaks = (nodes: readonly Doozerd[]): string =>
  nodes.map(({ pid }) => formatByteSize(statusKib(pid, 'VmHWM') * 1024)).join(', ');
