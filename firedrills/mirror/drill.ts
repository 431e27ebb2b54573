import { randomInt } from 'node:crypto';
import { createPrng, formatByteSize, type Prng } from '../../src/base/index.ts';
import type { Drill } from '../run.ts';
import { Network } from '../support/network.ts';
import { parseIntegerOptions, UsageError } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { expect, nowMs, pause } from '../support/wait.ts';
import { checkClaims, waitUntilEqual, waitUntilReportedEqual } from './checks.ts';
import { type Fault, planFaults } from './faults.ts';
import { Follower } from './follower.ts';
import { machineCount, Site } from './site.ts';
import { Writer } from './writer.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'openssl', 'etcd'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

/** Names the network of the job that this process runs. */
const insideVariable = 'DOOZER_DRILL_NETWORK';
const jobsMax = 16;
const jobIntervalMs = 10_000;
/** Compiled code and the first use of each path account for a few MiB. */
const heapGrowthBytesMax = 8 * 1024 * 1024;
const handleGrowthMax = 20;

export const drill: Drill = async (scratch, reporter, argv) => {
  const defaults = { rounds: 5, seed: randomInt(1_000_000), jobs: 5 };
  const { rounds, seed, jobs } = parseIntegerOptions(argv, defaults);
  if (rounds < 1) throw new UsageError(`--rounds ${rounds}: must be at least 1`);
  if (jobs < 1 || jobs > jobsMax)
    throw new UsageError(`--jobs ${jobs}: must be from 1 to ${jobsMax}`);
  reporter.seed = seed;
  const inside = process.env[insideVariable];
  if (inside !== undefined) {
    exitWithParent();
    return await runJob(scratch, reporter, new Network(inside, machineCount), seed, rounds);
  }
  const networks = Array.from({ length: Math.min(jobs, rounds) }, (_, index) => {
    const network = Network.make(machineCount, index);
    scratch.atEnd(async () => network.remove());
    return network;
  });
  const failed: string[] = [];
  await Promise.all(
    networks.map(async ({ hub, name }, index) => {
      // The start of a job needs much more CPU time than its rounds.
      await pause(index * jobIntervalMs);
      if (scratch.isClosing) return;
      const own = `--jobs 1 --seed ${seed + index} --rounds ${Math.ceil((rounds - index) / jobs)}`;
      const [via, args] = [
        ['ip', 'netns', 'exec', hub],
        ['mirror', ...own.split(' ')],
      ];
      await runInside(scratch, reporter, via, args, { [insideVariable]: name }).catch(() =>
        failed.push(own),
      );
    }),
  );
  expect(failed.length === 0, `every job passes; repeat with ${failed.join(', or with ')}`);
  reporter.result(`all ${rounds} rounds ended with an equal mirror`);
};

async function runJob(
  scratch: Scratch,
  reporter: Reporter,
  network: Network,
  seed: number,
  roundCount: number,
): Promise<void> {
  const hasTls = seed % 2 === 1;
  const site = await Site.start(scratch, network, hasTls);
  const writer = new Writer(site, createPrng(~seed));
  await writer.fill();
  const follower = await Follower.start(site);
  const prng = createPrng(seed);
  const first = await follower.measure();
  let last = first;
  for (let round = 1; round <= roundCount; round++) {
    const faults = planFaults(prng);
    const title = `seed ${seed}, round ${round}: ${faults.map(({ name }) => name).join('; ')}`;
    follower.note(title);
    try {
      const outcome = await Promise.race([runRound(site, writer, faults, prng), follower.failure]);
      last = await follower.measure();
      reporter.log(`${title}\n          ${outcome}; heap ${formatByteSize(last.heapBytes)}`);
      expect(
        last.heapBytes - first.heapBytes < heapGrowthBytesMax &&
          last.handleCount - first.handleCount < handleGrowthMax,
        `--follow does not grow, but went from ${JSON.stringify(first)} to ${JSON.stringify(last)}`,
      );
    } catch (error) {
      reporter.log(`${title}\n--- the output of --follow\n${follower.tail()}`);
      throw error;
    }
  }
  expect(writer.acknowledgedCount > roundCount, 'etcd has accepted writes');
  reporter.result(
    `seed ${seed}, ${hasTls ? 'with' : 'without'} TLS: ${writer.acknowledgedCount} writes, ${follower.loadCount} snapshots loaded; the heap of --follow went from ${formatByteSize(first.heapBytes)} to ${formatByteSize(last.heapBytes)}, and its handles from ${first.handleCount} to ${last.handleCount}`,
  );
}

/** Returns what happened, for the log. */
async function runRound(
  site: Site,
  writer: Writer,
  faults: readonly Fault[],
  prng: Prng,
): Promise<string> {
  const lengthMs = Math.max(...faults.map(({ startMs, lengthMs }) => startMs + lengthMs));
  const checkAtMs = lengthMs / 2 + prng.below(Math.ceil(lengthMs / 2));
  const inject = async (): Promise<string[]> => {
    const effects = await writer.writeDuring(
      Promise.all(faults.map((fault) => pause(fault.startMs).then(() => fault.run(site)))),
    );
    const healedMs = nowMs();
    await waitUntilEqual(site);
    const seconds = Math.round((nowMs() - healedMs) / 1000);
    return [...effects.filter((effect) => effect !== undefined), `equal after ${seconds} s`];
  };
  const [claims, effects] = await Promise.all([
    pause(checkAtMs).then(() => checkClaims(site, writer)),
    inject(),
  ]);
  await waitUntilReportedEqual(site, writer);
  site.expectRunning();
  return [claims, ...effects].join('; ');
}
