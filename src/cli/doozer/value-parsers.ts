// Parsers of option values. The message of an `InvalidArgumentError` follows the option and its value.
import { InvalidArgumentError } from 'commander';
import { findPurposeProblem, unstatedPurpose } from '../../base/index.ts';
import { parseAnyDuration } from '../kit/arguments/durations.ts';
import { parseLeaseId, parseRevision, parseWhole } from '../kit/arguments/numbers.ts';
import { CliError, status } from '../kit/output/cli-error.ts';

/** Parses an option that may be repeated. */
export const collect = (text: string, previous: readonly string[]): string[] => [...previous, text];

const expecting =
  (expected: string, parse: (text: string) => number | null) =>
  (text: string): number => {
    const number = parse(text);
    if (number !== null) return number;
    throw new InvalidArgumentError(`expected ${expected}`);
  };

export const parseWholeOption = expecting('a whole number, such as 1000', parseWhole);
export const parseRevisionOption = expecting('an integer', parseRevision);
export const parseLeaseOption = expecting('a positive integer', parseLeaseId);
/** Returns milliseconds. */
export const parseDurationValue = expecting('a duration, such as 30s', parseAnyDuration);

export function parseMessage(text: string): string {
  const message = text.trim();
  // An empty variable would otherwise make the next option, such as --dry-run, the message.
  const problem = /^--?[a-z][\w-]*(=|$)/i.test(message)
    ? 'it looks like an option, as when a variable is not set; if it is the message, start it with a word'
    : findPurposeProblem({ ...unstatedPurpose, message });
  if (problem === null) return message;
  throw new CliError(`doozer: invalid --message: ${problem}`, status.usage);
}
