import { Option } from 'commander';
import type { FlagKinds, ParsedFlags } from './go-flags.ts';

/**
 * A flag of `doozer` or `doozerd`. Parsing, help, man pages and completion all use this definition.
 */
export type Flag = {
  /** The name without dashes. */
  readonly name: string;
  /** The placeholder for the value, which also selects its completion, or `null` for a switch. */
  readonly value: string | null;
  /** The description, in lower case and without a final full stop. */
  readonly text: string;
  /**
   * Runs before the command does anything. @throws CliError if the flag was given with an invalid
   * value.
   */
  readonly validate?: (flags: Pick<ParsedFlags, 'given'>) => void;
  /**
   * The commands that declare the flag, filled in by `createFlagTable`. Absent for a global flag.
   */
  readonly verbs?: readonly string[];
  /** The default value to show, unless the description mentions it. */
  readonly byDefault?: string | undefined;
};

/** Returns for each flag whether it is a switch or takes a value. */
export const toFlagKinds = (flags: readonly Flag[]): FlagKinds =>
  Object.fromEntries(flags.map(({ name, value }) => [name, value === null ? 'switch' : 'value']));

/** Converts a flag to a commander option. Names of more than one letter get two dashes. */
export function toCommanderOption({ byDefault, name, text, value, verbs }: Flag): Option {
  const dashes = name.length === 1 ? '-' : '--';
  const words = value === null ? '' : ` <${value}>`;
  const users = verbs === undefined ? '' : `${verbs.join(', ')}: `;
  const option = new Option(`${dashes}${name}${words}`, users + text);
  return byDefault === undefined ? option : option.default(byDefault, byDefault);
}
