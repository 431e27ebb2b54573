import { availableParallelism, loadavg } from 'node:os';
import { must } from '../../src/base/index.ts';
import { expect, nowMs, slowMachineFactor } from '../support/wait.ts';
import { ImportCommand } from './import-command.ts';
import { followingLine, type Migration, waitForClients } from './migration.ts';
import type { Side } from './sides.ts';

type Step = {
  /** The start of the line that the command prints before the step. */
  readonly line: string;
  /** The side that accepts writes at that moment, unless an earlier command has fenced etcd. */
  readonly writable: Side | 'neither side';
};

export const steps: readonly Step[] = [
  { line: 'comparing the mirror with etcd', writable: 'etcd' },
  { line: 'The mirror equals etcd', writable: 'etcd' },
  { line: 'stopping writes to etcd', writable: 'etcd' },
  { line: 'copying the last revisions', writable: 'neither side' },
  { line: 'copying the leases', writable: 'neither side' },
  { line: 'verifying', writable: 'neither side' },
  { line: 'opening doozer for writes', writable: 'neither side' },
  { line: 'doozer accepts writes', writable: 'doozer' },
];

const pauseMsMax = 2000 * slowMachineFactor;

/** Kills the command at each step that can be undone, and alternately aborts and repeats it. */
export async function interruptEachStep(migration: Migration): Promise<void> {
  const reversible = steps.filter(({ writable }) => writable !== 'doozer');
  for (const [i, step] of reversible.entries()) {
    await killAt(migration, step);
    // The last one is always aborted.
    if ((reversible.length - i) % 2 === 1) await abort(migration);
  }
}

/** Completes the cut-over in one run, and reports the pause in writes. */
export async function cutOver(migration: Migration): Promise<void> {
  const { reporter, sides, writers, objects } = migration;
  const startMs = nowMs();
  objects.longestWriteMs = 0;
  const output = await new ImportCommand(sides, 'cut-over').finish();
  const [load = 0] = loadavg();
  await writers.waitForProgress();
  const { longestPauseMs, writesPerSecond } = writers.measure(startMs);
  await waitForClients(migration, 'doozer');
  expectKnownSteps(output);
  const printedMs = Number(must(/writes paused for (\d+) ms/.exec(output), 'a pause')[1]);
  const cores = availableParallelism();
  reporter.result(
    `writes paused for ${printedMs} ms according to the command, and for ${longestPauseMs} ms through the proxy; the API server's slowest write took ${objects.longestWriteMs} ms (${writesPerSecond} writes per second, load average ${load.toFixed(1)} on ${cores} cores)`,
  );
  expect(
    Math.max(printedMs, longestPauseMs) < pauseMsMax,
    `writes pause for less than ${pauseMsMax} ms`,
  );
}

/** Kills the command at `step`, and repeats it to completion. */
export async function cutOverAfterKill(migration: Migration, step: Step): Promise<void> {
  await killAt(migration, step);
  const [outcome] =
    /^doozer accepts writes.*/m.exec(
      await new ImportCommand(migration.sides, 'cut-over').finish(),
    ) ?? [];
  await waitForClients(migration, 'doozer');
  migration.reporter.log(`--cut-over was repeated: ${outcome}`);
}

export async function expectIrreversible({ sides }: Migration): Promise<void> {
  await sides.expectWritable('doozer');
  const output = await new ImportCommand(sides, 'abort').finish(2);
  expect(output.includes('doozer accepts writes'), `--abort says why it is too late (${output})`);
  await sides.expectWritable('doozer');
}

async function killAt({ reporter, sides }: Migration, { line, writable }: Step): Promise<void> {
  await new ImportCommand(sides, 'cut-over', line).finish('SIGKILL');
  await sides.expectWritable(writable);
  reporter.log(`--cut-over was killed at "${line}"; ${writable} accepts writes`);
}

async function abort(migration: Migration): Promise<void> {
  const { reporter, sides, follower } = migration;
  follower.skipOutput();
  await new ImportCommand(sides, 'abort').finish();
  await sides.expectWritable('etcd');
  await follower.waitFor(followingLine);
  await sides.waitForMirror();
  await waitForClients(migration, 'etcd');
  reporter.log('after --abort, etcd accepts writes and the mirror follows it');
}

/** Fails if the command has gained a step at which the drill does not kill it. */
function expectKnownSteps(output: string): void {
  const otherLine =
    /^($| {2}\d\. |Clients must|Until they have|First stop|It would let|Warning: |stop etcd)/;
  const unknown = output
    .split('\n')
    .filter((text) => !otherLine.test(text) && !steps.some(({ line }) => text.startsWith(line)));
  expect(unknown.length === 0, `the drill knows each step of the command (${unknown.join('; ')})`);
}
