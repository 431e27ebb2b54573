// Prints the time of each test file, and starts the slowest first, so that none of them runs alone at the end.
import { readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { BaseSequencer, type Reporter, type TestModule, type TestSpecification } from 'vitest/node';
import { top } from '../../tools/lib/files.mjs';

/** A fresh clone lacks vitest's own cache of the times. `RECORD_TIMES=1` rewrites this file. */
const recordFile = join(top, 'test', 'slow-files.json');
const recordedSecondsMin = 10;

const toName = (file: string): string => relative(top, file).replaceAll('\\', '/');

export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const recorded = JSON.parse(readFileSync(recordFile, 'utf8'));
    const toSeconds = ({ moduleId }: TestSpecification): number => recorded[toName(moduleId)] ?? 0;
    // The files of a project stay together, because a worker cannot change its project.
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project.name);
    return [...projects.values()].flatMap((own) => own.sort((a, b) => toSeconds(b) - toSeconds(a)));
  }
}

export const timesReporter: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const times = modules
      .map((module): [string, number] => {
        const { collectDuration, duration } = module.diagnostic();
        return [toName(module.moduleId), (collectDuration + duration) / 1000];
      })
      .sort(([, a], [, b]) => b - a);
    const lines = times.map(([name, seconds]) => `${seconds.toFixed(1).padStart(7)} s  ${name}`);
    console.log(`\nThe time of each file, slowest first:\n${lines.join('\n')}\n`);
    if (process.env['RECORD_TIMES'] === undefined) return;
    const slow = times
      .filter(([, seconds]) => seconds >= recordedSecondsMin)
      .map(([name, seconds]) => [name, Math.round(seconds)]);
    writeFileSync(recordFile, `${JSON.stringify(Object.fromEntries(slow), null, 2)}\n`);
  },
};
