import { resolve } from 'node:path';
import { errorMessage, must } from '../../src/base/index.ts';
import { CannotRun } from '../support/cannot-run.ts';
import { runChecked } from '../support/checked-drill.ts';
import { UsageError } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { FullDisks, voters } from './cluster.ts';
import { type FileSystem, fileSystems, SmallDisk, unmountLeftovers } from './small-disk.ts';
import { runScenario, scenarios } from './sole-voter.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux', 'root'],
  inAll: 'first',
  timeoutMs: standardTimeoutMs,
};

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const rest = [...argv];
  const requested = takeOption(rest, '--file-systems')?.split(',').map(parseFileSystem);
  const releaseOption = takeOption(rest, '--release');
  const release = releaseOption && resolve(releaseOption);
  unmountLeftovers();
  const usable = findMountable(scratch, reporter, requested);

  const kinds = Array.from({ length: voters }, (_, i) =>
    must(usable[i % usable.length], 'a file system must be usable'),
  );
  reporter.log(`a cluster on ${kinds.join(', ')}`);
  const disks = kinds.map((kind) => new SmallDisk(scratch, kind));
  await runChecked(scratch, reporter, rest, {
    name: 'full-disk',
    voters,
    prepare: (cluster) => {
      for (const [nodeIndex, disk] of disks.entries()) {
        cluster.argsAt.set(nodeIndex, ['--data-dir', disk.data]);
        if (release !== undefined) cluster.releaseAt.set(nodeIndex, release);
      }
    },
    faults: (campaign) => new FullDisks(campaign, disks).run(),
  });
  await Promise.all(scratch.nodes.map((node) => node.kill()));

  const failed: string[] = [];
  for (const scenario of scenarios.filter(({ fileSystem }) => usable.includes(fileSystem))) {
    const name = `${scenario.fileSystem}, ${scenario.name}`;
    try {
      await runScenario(scratch, scenario, release);
      reporter.log(`${name}: passed`);
    } catch (error) {
      if (scratch.isClosing) throw error;
      reporter.log(`${name}: FAILED: ${errorMessage(error)}`);
      failed.push(name);
    }
  }
  if (failed.length > 0) throw new Error(`a sole voter failed on: ${failed.join('; ')}`);
  reporter.result(`passed on ${usable.join(', ')}`);
}

/** Removes a flag and its value from `argv`, and returns the value. */
function takeOption(argv: string[], flag: string): string | undefined {
  if (!argv.includes(flag)) return undefined;
  const [, value] = argv.splice(argv.indexOf(flag), 2);
  if (!value) throw new UsageError(`${flag} needs a value`);
  return value;
}

function parseFileSystem(name: string): FileSystem {
  const found = fileSystems.find((known) => known === name);
  if (found !== undefined) return found;
  throw new UsageError(`--file-systems ${name}: choose from ${fileSystems.join(', ')}`);
}

/** @throws CannotRun if a requested file system cannot be mounted, or none can. */
function findMountable(
  scratch: Scratch,
  reporter: Reporter,
  requested: readonly FileSystem[] | undefined,
): FileSystem[] {
  const usable = (requested ?? fileSystems).filter((fileSystem) => {
    try {
      new SmallDisk(scratch, fileSystem).unmount();
      return true;
    } catch (error) {
      const reason = `${fileSystem}, which this machine cannot mount: ${errorMessage(error)}`;
      if (requested !== undefined) throw new CannotRun(`needs ${reason}`);
      reporter.result(`SKIPPED ${reason}`);
      return false;
    }
  });
  if (usable.length === 0) throw new CannotRun('cannot mount an image of any file system');
  return usable;
}
