import { Option } from 'commander';
import type { ParsedFlags } from './go-flags.ts';

/**
 * A flag of `doozer` or `doozerd`. Parsing, help, man pages and completion all use this definition.
 */
export type Flag = {
  /** The name without dashes. */
  readonly name: string;
  /**
   * Other names. The help shows the first one-letter name and the first long one.
   */
  readonly aliases?: readonly string[];
  /** The placeholder for the value, which also selects its completion, or `null` for a switch. */
  readonly value: string | null;
  /** The description, in lower case and without a final full stop. */
  readonly text: string;
  /**
   * Runs before the command does anything. @throws CliError if the flag was given with an invalid
   * value.
   */
  readonly validate?: (flags: Pick<ParsedFlags, 'given'>) => void;
  /** The default value to show, unless the description mentions it. */
  readonly byDefault?: string | undefined;
};

export const flagNames = ({ aliases = [], name }: Flag): string[] => [name, ...aliases];

/** Adds one dash to a one-letter name, and two to a longer one. */
export const spellFlag = (name: string): string => `${name.length === 1 ? '-' : '--'}${name}`;

/** Returns the spellings that the help shows, such as `-a` and `--address`. */
export function shownSpellings(flag: Flag): string[] {
  const names = flagNames(flag);
  return [names.find(({ length }) => length === 1), names.find(({ length }) => length > 1)]
    .filter((name) => name !== undefined)
    .map(spellFlag);
}

/** Converts a flag to a commander option. */
export function toCommanderOption(flag: Flag): Option {
  const { byDefault, text, value } = flag;
  const words = value === null ? '' : ` <${value}>`;
  const option = new Option(`${shownSpellings(flag).join(', ')}${words}`, text);
  return byDefault === undefined ? option : option.default(byDefault, byDefault);
}
