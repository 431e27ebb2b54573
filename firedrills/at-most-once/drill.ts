import { existsSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Drill } from '../run.ts';
import { Campaign } from '../support/campaign.ts';
import { buildGoProgram } from '../support/go.ts';
import { readFinalState } from '../support/history/read-finals.ts';
import { countFaults } from '../support/leader-kills.ts';
import { UsageError } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { freeAddresses, type Scratch, top } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { countOutcomes, findViolations, type History, type Write } from './check.ts';
import { injectFaults, replica, voters } from './faults.ts';
import { goClients, startGoWriters } from './go-writers.ts';
import { libraryClients, startLibraryWriters } from './library-writers.ts';

export const drillPlan: DrillPlan = {
  needs: ['go'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const secondsByDefault = 20;
const shownViolationsMax = 10;

export const drill: Drill = async (scratch, reporter, argv) => {
  const program = await buildGoProgram(scratch, 'firedrills/at-most-once/writers.go');
  const endpoints = await freeAddresses(voters.length + 1);
  const campaign = await startCluster(scratch, reporter, argv, endpoints);
  const { cluster, options } = campaign;
  const baseline = await cluster.withClient(voters, (client) => client.revision());
  const writers = [
    await startGoWriters(scratch, program, endpoints),
    await startLibraryWriters(scratch, cluster.addresses, options.seed),
  ];
  campaign.startClock();
  await injectFaults(campaign);
  const writes = (await Promise.all(writers.map((stop) => stop()))).flat();
  const history = await readHistory(campaign, baseline);

  const violations = findViolations(writes, history);
  for (const violation of violations.slice(0, shownViolationsMax))
    reporter.log(`VIOLATION: ${violation}`);
  if (violations.length > 0) {
    const file = join(scratch.folder, 'history.json');
    writeFileSync(file, JSON.stringify({ violations, writes, history: [...history] }));
    throw new Error(`${violations.length} violations; the whole history is in ${file}`);
  }
  for (const node of scratch.nodes)
    expect(!node.exitedUnexpectedly, `${node.address} runs until the drill stops it`);
  expectCoverage(reporter, writes, history, [...endpoints, ...cluster.addresses]);
  reporter.result(`${writes.length} writes under ${countFaults(campaign)} faults, none repeated`);
};

async function startCluster(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
  endpoints: readonly string[],
): Promise<Campaign> {
  const rest = ['--seconds', String(secondsByDefault), ...argv];
  const [, directory = ''] = rest.includes('--package')
    ? rest.splice(rest.indexOf('--package'), 2)
    : ['', top];
  if (directory === '' || !existsSync(join(directory, 'bin', 'doozerd.js')))
    throw new UsageError(`--package "${directory}": must be the directory of a built doozer`);
  const campaign = await Campaign.bootstrap(scratch, reporter, rest, {
    voters: voters.length,
    spares: 1,
    prepare: (cluster) => {
      const sources = voters.map((voter) => cluster.address(voter)).join();
      for (const [i, endpoint] of endpoints.entries()) {
        const role = i === replica ? ['-replica', '-a', sources] : ['-timeout', '0'];
        cluster.argsAt.set(i, ['-etcd', endpoint, ...role]);
        cluster.releaseAt.set(i, resolve(directory));
      }
    },
  });
  campaign.start(replica);
  for (const endpoint of endpoints) {
    await until(`${endpoint} to be healthy`, 20_000, async () =>
      (await fetch(`http://${endpoint}/health`)).ok ? true : null,
    );
  }
  return campaign;
}

async function readHistory({ cluster }: Campaign, baseline: number): Promise<History> {
  // A write through each node follows any that the node still has to forward.
  let newest = baseline;
  for (const nodeIndex of [...voters, replica]) {
    const written = await until(`a final write through node ${nodeIndex}`, 10_000, () =>
      cluster.withClient([nodeIndex], (client) => client.set('/end', '')),
    );
    newest = written.value;
  }
  const { oldest, changes } = await readFinalState(cluster.address(0), baseline, newest);
  expect(oldest === baseline, `the history starts at revision ${baseline}, not ${oldest}`);
  const history = new Map<string, number[]>();
  for (const { path, body, revision } of changes)
    if (path.includes('/at-most-once/'))
      history.set(body, [...(history.get(body) ?? []), revision]);
  return history;
}

/** Fails a run that could not have shown a repeated write. */
function expectCoverage(
  reporter: Reporter,
  writes: readonly Write[],
  history: History,
  addresses: readonly string[],
): void {
  for (const client of [...Object.values(goClients), ...Object.values(libraryClients)]) {
    const own = writes.filter((write) => write.client === client);
    const { acknowledged, none, unknown, unknownButApplied } = countOutcomes(own, history);
    reporter.result(
      `${client}: ${acknowledged} acknowledged, ${none} rejected, ${unknown} unknown, of which ${unknownButApplied} took effect`,
    );
    expect(acknowledged > 0, `a write of the ${client} is acknowledged`);
    expect(unknownButApplied > 0, `a write of the ${client} takes effect without a response`);
  }
  for (const address of addresses) {
    const own = writes.filter((write) => write.address === address);
    const { acknowledged, unknown } = countOutcomes(own, history);
    expect(acknowledged > 0, `a write through ${address} is acknowledged`);
    expect(unknown > 0, `a write through ${address} has an unknown outcome`);
  }
}
