import { randomInt } from 'node:crypto';

/** The options of every drill with a checked history. */
export type DrillOptions = {
  /** How long faults are injected. */
  readonly seconds: number;
  /** Determines the faults and their targets. Their timing still depends on the machine. */
  readonly seed: number;
};

const secondsByDefault = 6;
const secondsMax = 7 * 24 * 3600;

/** An invalid command-line argument. */
export class UsageError extends Error {}

/**
 * Parses integer options of the form `--NAME N`. `options` gives their names and defaults. @throws
 * UsageError
 */
export function parseIntegerOptions<T extends Readonly<Record<string, number>>>(
  argv: readonly string[],
  options: T,
): T {
  const given: Record<string, number> = { ...options };
  for (let i = 0; i < argv.length; i += 2) {
    const [flag = '', text = ''] = argv.slice(i, i + 2);
    const name = flag.replace(/^--/, '');
    if (!flag.startsWith('--') || !Object.hasOwn(options, name)) {
      const known = Object.keys(options).map((each) => `--${each} N`);
      throw new UsageError(`unknown option "${flag}"; the options are ${known.join(' and ')}`);
    }
    const value = Number(text);
    if (text === '' || !Number.isInteger(value) || value < 0 || value > 2 ** 31) {
      throw new UsageError(`${flag} ${text}: must be a whole number from 0 to ${2 ** 31}`);
    }
    given[name] = value;
  }
  return given as T;
}

/** @throws UsageError */
export function parseDrillOptions(argv: readonly string[]): DrillOptions {
  const { seconds, seed } = parseIntegerOptions(argv, {
    seconds: secondsByDefault,
    seed: randomInt(1_000_000),
  });
  if (seconds < 1 || seconds > secondsMax) {
    throw new UsageError(`--seconds ${seconds}: must be from 1 to ${secondsMax}`);
  }
  return { seconds, seed };
}

/**
 * Returns the share of `cases` that `--shard K/N` selects: every Nth one, starting with the Kth.
 *
 * @throws UsageError
 */
export function selectShard<T>(cases: readonly T[], shard: string): T[] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? [];
  if (index < 1 || index > count || count > cases.length)
    throw new UsageError(`--shard ${shard}: must be K/N, with 1 <= K <= N <= ${cases.length}`);
  return cases.filter((_, i) => i % count === index - 1);
}

/** Removes `flag` and its value from `argv`, and returns the value, or `null` without the flag. */
export const takeOption = (argv: string[], flag: string): string | null =>
  argv.includes(flag) ? (argv.splice(argv.indexOf(flag), 2)[1] ?? '') : null;
