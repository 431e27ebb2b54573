import { parseIntegerOptions, takeOption, UsageError } from '../support/options.ts';
import { scenarios } from './scenarios/index.ts';
import { parseSteps, type Step } from './sequence.ts';

export type Options = {
  readonly jobs: number;
  readonly seeds: readonly number[];
  readonly steps: readonly Step[] | null;
  readonly scenarioNames: readonly string[];
};

/** Each job occupies up to 40 of the drill's 1000 ports. */
const jobsMax = 16;
const usage =
  'use --only NAME,... or --steps LIST or --seed S [--rounds N], and optionally --jobs N';

/** @throws UsageError */
export function parseOptions(argv: readonly string[]): Options {
  const unknown = argv.find(
    (flag, i) => i % 2 === 0 && !/^--(only|steps|seed|rounds|jobs)$/.test(flag),
  );
  if (unknown !== undefined) throw new UsageError(`unknown option "${unknown}"; ${usage}`);
  const rest = [...argv];
  const [only, steps] = [takeOption(rest, '--only'), takeOption(rest, '--steps')];
  const { jobs, rounds, seed } = parseIntegerOptions(rest, { jobs: 3, rounds: 1, seed: 1 });
  const isRandom = rest.includes('--seed') || rest.includes('--rounds');
  const modeCount = [only !== null, steps !== null, isRandom].filter(Boolean).length;
  if (modeCount > 1) throw new UsageError(`the options conflict; ${usage}`);
  if (jobs < 1 || jobs > jobsMax)
    throw new UsageError(`--jobs ${jobs}: must be from 1 to ${jobsMax}`);
  if (rounds < 1) throw new UsageError(`--rounds ${rounds}: must be at least 1`);
  const known = Object.keys(scenarios);
  const scenarioNames = modeCount === 0 ? known : [...new Set(only?.split(','))];
  for (const name of scenarioNames)
    if (!known.includes(name))
      throw new UsageError(`unknown scenario "${name}"; the scenarios are ${known.join(', ')}`);
  return {
    jobs,
    seeds: isRandom ? Array.from({ length: rounds }, (_, i) => seed + i) : [],
    steps: steps === null ? null : parseSteps(steps),
    scenarioNames,
  };
}
