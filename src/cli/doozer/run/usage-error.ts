import { type DurationRule, positiveMs } from '../../kit/arguments/durations.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';

/** Creates a usage error for `doozer run`. */
export const runUsageError = (what: string): CliError =>
  new CliError(`doozer: run: ${what}`, status.usage);

export const runDurationRule: DurationRule = { minMs: positiveMs, toError: runUsageError };
