// Parses the options of `doozer` by the GNU conventions: options may follow arguments, `--` ends
// them, and one-letter switches can be combined. As in Go's `flag` package, a long option may also
// have a single dash.

import { suggestName } from '../../base/index.ts';
import {
  type BadFlag,
  type Flag,
  flagNames,
  type ParsedFlags,
  parseGoBoolean,
  spellFlag,
} from './flags.ts';

/** Which words can be options. */
export type FlagPlacement =
  /** Only those before the first argument. */
  | 'leading'
  /** All those before `--`. */
  | 'anywhere'
  /** All of them: `--` protects only the next word. */
  | 'actions'
  /** Those before the second argument. A `--` after the first argument is kept in `rest`. */
  | 'program'
  /** Like `program`, but the first argument is optional, so every `--` is kept. */
  | 'optional-name';

/** The result of an unknown option also has its name. */
export type BadGnuFlag = BadFlag & { readonly unknownName?: string };

type GivenFlag = ParsedFlags['given'][number];

/** A lone dash and a negative number are arguments. */
const isOption = (word: string): boolean => /^-(?!\.?[0-9])./s.test(word);

/** Parses `words`. The result has each flag under its `name`, whichever alias was given. */
export function parseGnuFlags(
  words: readonly string[],
  table: readonly Flag[],
  placement: FlagPlacement,
): ParsedFlags | BadGnuFlag {
  const hasProgram = placement === 'program' || placement === 'optional-name';
  const argumentsMax = placement === 'leading' ? 1 : hasProgram ? 2 : Number.POSITIVE_INFINITY;
  const given: GivenFlag[] = [];
  const rest: string[] = [];
  let at = 0;
  while (at < words.length && rest.length < argumentsMax) {
    const word = words[at++] ?? '';
    if (word === '--') {
      if (hasProgram && (rest.length > 0 || placement === 'optional-name')) rest.push(word);
      if (placement !== 'actions') break;
      rest.push(...words.slice(at, ++at));
    } else if (isOption(word)) {
      const option = parseOption(word, words[at], table);
      if ('reason' in option) return { kind: 'bad', flagMissingValue: null, given, ...option };
      given.push(...option.given);
      if (option.consumesNextArgument) at++;
    } else rest.push(word);
  }
  return { kind: 'parsed', given, positionals: [...rest, ...words.slice(at)] };
}

type ParsedOption =
  | { readonly given: readonly GivenFlag[]; readonly consumesNextArgument?: boolean }
  | { readonly reason: string; readonly flagMissingValue?: string; readonly unknownName?: string };

function parseOption(word: string, next: string | undefined, table: readonly Flag[]): ParsedOption {
  const [, dashes, name = '', value] = /^(--?)([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  if (dashes === undefined) return { reason: `invalid option "${word}"` };
  const find = (text: string) => table.find((known) => flagNames(known).includes(text));
  const flag = find(name);
  if (flag === undefined) {
    const letters = dashes === '-' && value === undefined ? Array.from(name, find) : [undefined];
    if (letters.every((one): one is Flag => one?.valuePlaceholder === null)) {
      return { given: letters.map((one) => [one.name, 'true']) };
    }
    const renamed = table.find(({ removedNames }) => removedNames?.includes(name));
    if (renamed !== undefined)
      return { reason: `unknown option ${dashes}${name}; use ${spellFlag(renamed.name)}` };
    const near = suggestName(name, table.flatMap(flagNames));
    const hint = near === null ? '' : `; did you mean ${spellFlag(near)}?`;
    return { reason: `unknown option ${dashes}${name}${hint}`, unknownName: name };
  }
  if (flag.valuePlaceholder === null) {
    const isOn = value === undefined || parseGoBoolean(value);
    return isOn === null
      ? { reason: `invalid value "${value}" for ${spellFlag(name)}: expected true or false` }
      : { given: [[flag.name, String(isOn)]] };
  }
  const text = value ?? next;
  return text === undefined
    ? { reason: `option ${spellFlag(name)} needs a value`, flagMissingValue: flag.name }
    : { given: [[flag.name, text]], consumesNextArgument: value === undefined };
}
