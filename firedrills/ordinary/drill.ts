import { randomInt } from 'node:crypto';
import { createPrng } from '../../src/base/index.ts';
import { drillPlan as combinedPlan } from '../combined/drill.ts';
import { portCount, productionSubnet } from '../combined/lan.ts';
import { createSite, installPackages } from '../combined/set-up.ts';
import type { Packages } from '../combined/site.ts';
import type { Drill } from '../run.ts';
import { Network } from '../support/network.ts';
import { parseIntegerOptions, takeOption, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { runInside } from '../support/run-inside.ts';
import { Deployment } from './deployment.ts';
import { formatFigures } from './figures.ts';
import { type StepName, stepNames } from './steps.ts';
import { Week } from './week.ts';

export const drillPlan: DrillPlan = {
  needs: [...combinedPlan.needs, 'openssl'],
  inAll: 'omitted',
  timeoutMs: () => 25 * minuteMs,
};

/** Contains the `Job` of the inner process. */
const jobVariable = 'DOOZER_DRILL_JOB';
type Job = {
  readonly network: string;
  readonly packages: Packages;
  readonly steps: readonly StepName[];
};

/** The upgrade is first, so that all other steps test the same release. */
function dealSteps(seed: number): StepName[] {
  const prng = createPrng(seed);
  const left = stepNames.filter((name) => name !== 'upgrade');
  return ['upgrade', ...[...left].flatMap(() => left.splice(prng.below(left.length), 1))];
}

function parseSteps(text: string): StepName[] {
  const names = text.split(',') as StepName[];
  if (!names.every((name, i) => stepNames.includes(name) && names.indexOf(name) === i))
    throw new UsageError(`--steps ${text}: must be some of ${stepNames.join()}, each at most once`);
  if (names.indexOf('upgrade') > 0) throw new UsageError(`--steps ${text}: upgrade must be first`);
  return names;
}

export const drill: Drill = async (scratch, reporter, argv) => {
  const inherited = process.env[jobVariable];
  if (inherited !== undefined) return runWeek(scratch, reporter, JSON.parse(inherited) as Job);
  const rest = [...argv];
  const [given, release] = [takeOption(rest, '--steps'), takeOption(rest, '--package')];
  const unknown = rest.find((word) => word.startsWith('--') && word !== '--seed');
  if (unknown !== undefined)
    throw new UsageError(
      `unknown option "${unknown}"; the options are --seed N, --steps NAMES and --package VERSION|FILE`,
    );
  const { seed } = parseIntegerOptions(rest, { seed: randomInt(1_000_000) });
  const steps = given === null ? dealSteps(seed) : parseSteps(given);
  if (given === null) {
    reporter.seed = seed;
    reporter.log(`seed ${seed}`);
  }
  const packages = await installPackages(scratch, release, { isOtherReleased: true });
  const network = Network.make(portCount, undefined, productionSubnet, true);
  scratch.atEnd(async () => network.remove());
  const job: Job = { network: network.name, packages, steps };
  await runInside(scratch, reporter, network.viaHub, ['ordinary', ...argv], {
    [jobVariable]: JSON.stringify(job),
  });
};

async function runWeek(scratch: Scratch, reporter: Reporter, job: Job): Promise<void> {
  const deployment = new Deployment(scratch, await createSite(scratch, job.network, job.packages));
  const isOutdated = job.steps[0] === 'upgrade';
  await deployment.start(isOutdated);
  reporter.log(`deployed in ${scratch.folder}`);
  const week = new Week(deployment);
  let breachCount = 0;
  const report = (breaches: readonly string[]): void => {
    breachCount += breaches.length;
    for (const breach of breaches) reporter.log(`  BREACH: ${breach}`);
  };
  deployment.addLongRequests();
  for (const name of job.steps) {
    if (!week.isUsable) break;
    reporter.log(name);
    report(await week.run(name));
  }
  if (week.isUsable) report(await week.findLosses());
  process.stdout.write(`\n${formatFigures(week.figures)}\n`);
  if (breachCount > 0) throw new Error(`${breachCount} breaches in: --steps ${job.steps.join()}`);
}
