import { randomInt } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Drill } from '../run.ts';
import { Network } from '../support/network.ts';
import { parseIntegerOptions, takeOption, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs, readCount } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { runInside } from '../support/run-inside.ts';
import { nowMs } from '../support/wait.ts';
import { Player } from './episodes.ts';
import { portCount, productionSubnet } from './lan.ts';
import {
  dealSchedule,
  faultNames,
  formatSchedule,
  parseSchedule,
  type Schedule,
  shortenSchedule,
} from './schedule.ts';
import { createSite, installPackages } from './set-up.ts';
import type { Packages } from './site.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'nft', 'unshare', 'mkfs.ext4', 'perl', 'faketime', 'sqlite3', 'minio'],
  inAll: 'omitted',
  timeoutMs: (argv) =>
    argv.includes('--schedule')
      ? 24 * 60 * minuteMs
      : (readCount(argv, '--minutes') + 40) * minuteMs,
};

/** Contains the `Job` of the inner process. */
const jobVariable = 'DOOZER_DRILL_JOB';

type Job = {
  readonly network: string;
  readonly packages: Packages;
  readonly schedule: Schedule;
  /** No episode starts after this time. */
  readonly minutes: number | null;
  readonly outcomeFile: string;
};

/** The first breach of a run, and the episodes up to it. */
type Outcome = { readonly promise: number; readonly played: Schedule };

/** The outer process creates the namespaces. The inner one runs in the hub, and plays one schedule. */
export const drill: Drill = async (scratch, reporter, argv) => {
  const job = process.env[jobVariable];
  if (job !== undefined) return playSchedule(scratch, reporter, JSON.parse(job) as Job);
  const rest = argv.filter((word) => word !== '--shorten');
  const [given, release] = [takeOption(rest, '--schedule'), takeOption(rest, '--package')];
  const unknown = rest.find((word) => word.startsWith('--') && !/^--(minutes|seed)$/.test(word));
  if (unknown !== undefined)
    throw new UsageError(
      `unknown option "${unknown}"; the options are --minutes N, --seed N, --package VERSION|FILE, --schedule FAULTS and --shorten`,
    );
  const { minutes, seed } = parseIntegerOptions(rest, { minutes: 20, seed: randomInt(1_000_000) });
  const shortens = argv.includes('--shorten');
  if (shortens && given === null)
    throw new UsageError('--shorten needs the --schedule that a failed run has printed');
  if (minutes < 1 || minutes > 600)
    throw new UsageError(`--minutes ${minutes}: must be from 1 to 600`);
  const schedule = given === null ? dealSchedule(seed, 2 * minutes) : parseSchedule(given);
  if (given === null) reporter.log(`seed ${seed}`);
  const packages = await installPackages(scratch, release);

  const outcomeFile = join(scratch.folder, 'outcome.json');
  const play = async (candidate: Schedule): Promise<Outcome | null> => {
    if (candidate !== schedule) reporter.log(`trying ${formatSchedule(candidate)}`);
    const network = Network.make(portCount, undefined, productionSubnet, true);
    scratch.atEnd(async () => network.remove());
    rmSync(outcomeFile, { force: true });
    const next: Job = {
      network: network.name,
      packages,
      schedule: candidate,
      minutes: given === null ? minutes : null,
      outcomeFile,
    };
    try {
      await runInside(scratch, reporter, network.viaHub, ['combined', ...argv], {
        [jobVariable]: JSON.stringify(next),
      });
      return null;
    } catch (error) {
      if (!existsSync(outcomeFile)) throw error;
      return JSON.parse(readFileSync(outcomeFile, 'utf8')) as Outcome;
    } finally {
      network.remove();
    }
  };
  const outcome = await play(schedule);
  if (outcome === null) return;
  const { played, promise } = outcome;
  const shortest = shortens
    ? await shortenSchedule(
        played,
        async (candidate) => (await play(candidate))?.promise === promise,
      )
    : played;
  const options = `${release === null ? '' : `--package ${release} `}--schedule ${formatSchedule(shortest)}`;
  throw new Error(
    `promise ${promise} is breached; replay it with: npm run drill -- combined ${options}`,
  );
};

async function playSchedule(scratch: Scratch, reporter: Reporter, job: Job): Promise<void> {
  const site = await createSite(scratch, job.network, job.packages);
  await site.deploy();
  reporter.log(`deployed in ${scratch.folder}`);
  const player = new Player(scratch, reporter, site);
  const endMs = nowMs() + (job.minutes ?? Number.POSITIVE_INFINITY) * minuteMs;
  const played: Schedule[number][] = [];
  let breachCount = 0;
  for (const episode of [[], ...job.schedule]) {
    if (nowMs() > endMs || !player.isUsable) break;
    if (episode.length > 0)
      reporter.log(`episode ${played.push(episode)}: ${formatSchedule([episode])}`);
    const findings = await player.play(episode).catch((error: unknown) => {
      reporter.log(`the schedule so far: ${formatSchedule(played)}`);
      throw error;
    });
    for (const { excuse, promise, text } of findings) {
      reporter.log(
        excuse ? `  excused: ${text} (${excuse})` : `  BREACH of promise ${promise}: ${text}`,
      );
      if (!excuse && breachCount++ === 0)
        writeFileSync(job.outcomeFile, JSON.stringify({ promise, played } satisfies Outcome));
    }
  }
  process.stdout.write(`\n${player.resources.format()}\n`);
  const occurred = faultNames.filter((name) => played.flat().some((fault) => fault.name === name));
  reporter.log(`${occurred.length} of ${faultNames.length} faults occurred: ${occurred.join(' ')}`);
  reporter.log(
    `these did not: ${faultNames.filter((name) => !occurred.includes(name)).join(' ') || 'none'}`,
  );
  for (const advice of player.operator.unclear)
    reporter.log(`the operator could not follow ${advice}`);
  if (breachCount > 0) throw new Error(`${breachCount} breaches in: ${formatSchedule(played)}`);
}
