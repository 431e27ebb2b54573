import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Drill } from '../run.ts';
import { type DrillPlan, minuteMs, readCount } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import { findProgram } from '../support/programs.ts';
import { expect } from '../support/wait.ts';
import {
  type Comparison,
  compareScenario,
  compareSequence,
  isFailure,
  results,
} from './comparison.ts';
import { type Options, parseOptions } from './options.ts';
import { scenarios } from './scenarios/index.ts';
import { generateSequence } from './sequence.ts';

export const drillPlan: DrillPlan = {
  needs: ['etcd', 'etcdctl', 'etcdutl'],
  inAll: 'omitted',
  // The named scenarios take up to an hour if they run one at a time.
  timeoutMs: (argv) => (60 + 3 * readCount(argv, '--rounds')) * minuteMs,
};

type Job = { readonly name: string; readonly title?: string; run(): Promise<Comparison> };

export const drill: Drill = async (scratch, reporter, argv) => {
  const options = parseOptions(argv);
  if (options.scenarioNames.length > 0)
    for (const name of ['openssl', 'strace']) findProgram(name, name);
  const jobs = planJobs(scratch, options);
  const queue = jobs.values();
  const finished: { name: string; result: Comparison['result'] }[] = [];
  const work = async (): Promise<void> => {
    for (const { name, title, run } of queue) {
      const { result, transcript } = await run();
      if (scratch.isClosing) return;
      finished.push({ name, result });
      writeFileSync(join(scratch.folder, name, 'transcript.txt'), `${transcript}\n`);
      const isShown =
        jobs.length === 1 ||
        isFailure(result) ||
        result === 'worse only once' ||
        result === 'known difference';
      reporter.log(
        `${name}: ${result}${title ? ` (${title})` : ''}${isShown ? `\n${transcript}` : ''}`,
      );
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, work));
  expect(finished.length === jobs.length, 'every comparison has run');
  const counts = results.map(
    (each) => `${finished.filter(({ result }) => result === each).length} ${each}`,
  );
  reporter.result(counts.join(', '));
  const failed = finished.filter(({ result }) => isFailure(result)).map(({ name }) => name);
  expect(failed.length === 0, `doozer ends no worse than etcd in ${failed.join(', ')}`);
};

function planJobs(scratch: Scratch, { scenarioNames, seeds, steps }: Options): Job[] {
  if (steps !== null)
    return [{ name: 'steps', run: () => compareSequence(scratch, 'steps', steps) }];
  if (seeds.length > 0)
    return seeds.map((seed) => {
      const [name, sequence] = [`seed-${seed}`, generateSequence(seed)];
      return {
        name,
        title: sequence.title,
        run: () => compareSequence(scratch, name, sequence.steps),
      };
    });
  return Object.entries(scenarios)
    .filter(([name]) => scenarioNames.includes(name))
    .map(([name, scenario]) => ({ name, run: () => compareScenario(scratch, name, scenario) }));
}
