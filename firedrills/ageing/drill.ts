import { mkdirSync, readFileSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { quoteForShell } from '../../src/base/index.ts';
import { drillPlan as combinedPlan } from '../combined/drill.ts';
import { Player } from '../combined/episodes.ts';
import { portCount, productionSubnet } from '../combined/lan.ts';
import { createSite, installPackages } from '../combined/set-up.ts';
import type { Packages, Site } from '../combined/site.ts';
import type { Drill } from '../run.ts';
import { Network } from '../support/network.ts';
import { parseIntegerOptions, takeOption, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import { hasQueueAndStores } from '../support/released.ts';
import type { Reporter } from '../support/reporter.ts';
import { runInside } from '../support/run-inside.ts';
import { createProbeEnv, measureProbes } from '../support/usage.ts';
import { nowMs, pause } from '../support/wait.ts';
import { findGrowth, formatUsage, type Sample } from './growth.ts';

export const drillPlan: DrillPlan = combinedPlan;

/** Contains the `Job` of the inner process. */
const jobVariable = 'DOOZER_DRILL_JOB';
type Job = { readonly network: string; readonly packages: Packages; readonly minutes: number };

const monthCount = 12;
/** A step is shorter than the day by which certificates are backdated. */
const stepsPerMonth = 32;
const daysPerStep = 366 / monthCount / stepsPerMonth;
const churnTasks = ['files', 'locks', 'connections', 'services'];

export const drill: Drill = async (scratch, reporter, argv) => {
  const inherited = process.env[jobVariable];
  if (inherited !== undefined) return age(scratch, reporter, JSON.parse(inherited) as Job);
  const rest = [...argv];
  const release = takeOption(rest, '--package');
  const { minutes } = parseIntegerOptions(rest, { minutes: 20 });
  if (minutes < 15 || minutes > 600)
    throw new UsageError(`--minutes ${minutes}: must be from 15 to 600, so that the caches fill`);
  const packages = await installPackages(scratch, release);
  const network = Network.make(portCount, undefined, productionSubnet, true);
  scratch.atEnd(async () => network.remove());
  const job: Job = { network: network.name, packages, minutes };
  await runInside(scratch, reporter, network.viaHub, ['ageing', ...argv], {
    [jobVariable]: JSON.stringify(job),
  });
};

async function deploy(site: Site, probes: string): Promise<void> {
  mkdirSync(probes);
  site.customise = ({ env, name }) => {
    // A certificate of a day would expire between two steps of the clock.
    env['DOOZERD_TLS_LIFETIME'] = '30d';
    // The default would take the whole run to fill.
    env['DOOZERD_LOG_KEPT'] = '64M';
    // A forced collection would lower the resident memory of server1.
    if (!['server1', 'operator'].includes(name)) Object.assign(env, createProbeEnv(probes));
    if (name === 'server3') env['NODE_OPTIONS'] += ' --max-old-space-size=128';
  };
  await site.deploy();
  const host = await site.add('churn');
  site.configure(host);
  const add = 'doozer access add churn --write /churn --write /service --uri';
  const uri = await site.operate(add, { isLogged: false });
  Object.assign(host.env, { DOOZER_URI: uri.trim(), DRILL_ADDRESS: host.address });
  const words = [fileURLToPath(new URL('churn.ts', import.meta.url)), site.packages.tested];
  host.units.set('churn', `node ${words.map(quoteForShell).join(' ')}`);
}

async function age(scratch: Scratch, reporter: Reporter, job: Job): Promise<void> {
  const site = await createSite(scratch, job.network, job.packages);
  const probes = join(scratch.folder, 'probes');
  await deploy(site, probes);
  reporter.log(`deployed in ${scratch.folder}`);
  const player = new Player(scratch, reporter, site);
  const startMs = nowMs();
  const problems = (await player.play([])).map(({ text }) => text);
  await site.host('churn').boot();
  const hosts = [...site.hosts.values()];
  const months: Map<string, Sample>[] = [];
  for (let step = 1; step <= monthCount * stepsPerMonth; step++) {
    for (const host of hosts) host.setClock(step * daysPerStep);
    await pause((job.minutes * minuteMs) / monthCount / stepsPerMonth);
    if (step % 8 === 0) await player.resources.sample(hosts, (nowMs() - startMs) / 1000);
    if (step % stepsPerMonth === 0)
      reporter.log(`month ${months.push(await measure(site, probes))}`);
  }
  problems.push(...(await player.play([])).map(({ text }) => text));
  process.stdout.write(`\n${player.resources.format()}\n`);
  problems.push(...checkUsage(months), ...checkChurn(site, reporter));
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

async function measure(site: Site, probes: string): Promise<Map<string, Sample>> {
  const samples = new Map<string, Sample>();
  for (const [name, usage] of await measureProbes(probes)) {
    const { bfree, blocks, bsize } = statfsSync(site.host(name.replace(/ .*/, '')).diskPath ?? '');
    samples.set(name, { ...usage, diskBytes: (blocks - bfree) * bsize });
  }
  return samples;
}

function checkUsage(months: readonly ReadonlyMap<string, Sample>[]): string[] {
  process.stdout.write('MiB of heap + MiB of buffers / descriptors, after each month:\n');
  const names = [...(months[0]?.keys() ?? [])];
  if (names.length === 0) return ['no process was measured'];
  return names.flatMap((name) => {
    const samples = months.flatMap((month) => month.get(name) ?? []);
    process.stdout.write(`${name.padEnd(22)}${samples.map(formatUsage).join('  ')}\n`);
    if (samples.length < months.length) return `${name} has exited`;
    return findGrowth(samples).map((growth) => `${name}: ${growth}`);
  });
}

function checkChurn(site: Site, reporter: Reporter): string[] {
  const lines = readFileSync(site.host('churn').logFile, 'utf8').split('\n');
  const problems = lines.filter((line) => line.startsWith('failed')).slice(0, 10);
  const newTasks = hasQueueAndStores(site.packages.tested) ? ['jobs', 'sessions'] : [];
  for (const task of [...churnTasks, ...newTasks]) {
    reporter.result(`${lines.filter((line) => line === task).length} rounds of ${task}`);
    if (!lines.slice(-500).includes(task)) problems.push(`the rounds of ${task} have stopped`);
  }
  return problems;
}
