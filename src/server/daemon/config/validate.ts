import { parseUri } from '../../../client/discovery/index.ts';
import type { NumberSpec, OptionSpec, ValueFormat } from './spec.ts';
import { type OptionName, type OptionValues, optionEntries } from './table.ts';

/** Describes how `doozerd` or `startNode` names options and reports errors. */
export type OptionFrontEnd = {
  /** Whether `flagMax` applies instead of `max`. */
  readonly isCommandLine: boolean;
  /** Returns the option's name as the user writes it. */
  readonly formatOptionName: (name: OptionName) => string;
  readonly formatNumber: (value: number, type: NumberSpec['type']) => string;
  /** Creates the error for a value that is not what `expected` describes. */
  readonly createInvalidValueError: (
    name: OptionName,
    value: string | number,
    expected: string,
  ) => Error;
  /** Creates any other error. `kind` is `range` if a number or the length of a list is at fault. */
  readonly createError: (kind: 'range' | 'usage', message: string) => Error;
};

/** Checks the options against the table and returns their normalised values. Applies no defaults. */
export function validate(given: OptionValues, frontEnd: OptionFrontEnd): OptionValues {
  const values: OptionValues = Object.fromEntries(
    optionEntries.map(([name, spec]) => [name, normalise(name, spec, given[name], frontEnd)]),
  );
  for (const [name, spec] of optionEntries) {
    if (isSet(values[name])) checkRelations(name, spec, values, frontEnd);
  }
  const { createError, formatOptionName } = frontEnd;
  const uri = values.bootUri === undefined ? null : parseUri(values.bootUri);
  if (uri?.kind === 'invalid') {
    throw createError('usage', `${formatOptionName('bootUri')}: invalid uri: ${uri.reason}`);
  }
  if (isSet(values.oldSecret) && values.oldSecret === values.readOnlySecret) {
    throw createError(
      'usage',
      `${formatOptionName('oldSecret')} equals ${formatOptionName('readOnlySecret')}, but one secret cannot have both permissions: choose another ${formatOptionName('readOnlySecret')}`,
    );
  }
  return values;
}

type Value = OptionValues[OptionName];

export const isSet = (value: Value): boolean =>
  Array.isArray(value) ? value.length > 0 : value !== undefined && value !== '' && value !== false;

function normalise(
  name: OptionName,
  spec: OptionSpec,
  value: Value,
  frontEnd: OptionFrontEnd,
): Value {
  if (value === undefined || spec.type === 'boolean') return value;
  if (value === '' && spec.secret === 'whole') {
    const message = `${frontEnd.formatOptionName(name)} is set but empty; give it a value, or omit it`;
    throw frontEnd.createError('usage', message);
  }
  const parse = (text: string, format: ValueFormat): string => {
    const parsed = format.parse(text);
    if (parsed === null) throw frontEnd.createInvalidValueError(name, text, format.expected);
    return parsed;
  };
  if (spec.type === 'string') return spec.format ? parse(value as string, spec.format) : value;
  if (spec.type !== 'list') return checkRange(name, spec, value as number, frontEnd);
  const items = [...new Set((value as readonly string[]).map((text) => parse(text, spec.format)))];
  if (items.length <= (spec.maxItems ?? Number.POSITIVE_INFINITY)) return items;
  throw frontEnd.createError(
    'range',
    `${frontEnd.formatOptionName(name)} has ${items.length} values, but the maximum is ${spec.maxItems}`,
  );
}

function checkRange(
  name: OptionName,
  spec: NumberSpec,
  value: number,
  frontEnd: OptionFrontEnd,
): number {
  const { formatNumber, isCommandLine } = frontEnd;
  const { min, type, zeroDisables = false } = spec;
  const max = isCommandLine ? (spec.flagMax ?? spec.max) : spec.max;
  // A fractional number of seconds on the command line need not be a whole number of milliseconds.
  const isInRange = value >= min && value <= max && (isCommandLine || Number.isInteger(value));
  if (isInRange || (zeroDisables && value === 0)) return value;
  const range = `from ${formatNumber(min, type)} to ${formatNumber(max, type)}`;
  const expected = isCommandLine ? range : `a whole number ${range}`;
  throw frontEnd.createInvalidValueError(
    name,
    value,
    zeroDisables ? `0 (never) or ${expected}` : expected,
  );
}

function checkRelations(
  name: OptionName,
  { conflicts = {}, requires = {} }: OptionSpec,
  values: OptionValues,
  frontEnd: OptionFrontEnd,
): void {
  const { createError, formatOptionName } = frontEnd;
  for (const [other, reason] of Object.entries(requires) as [OptionName, string][]) {
    const isReplaced = optionEntries.some(
      ([each, { replaces }]) => replaces === other && isSet(values[each]),
    );
    if (!isSet(values[other]) && !isReplaced)
      throw createRequirementError(frontEnd, name, other, reason);
  }
  for (const [other, reason] of Object.entries(conflicts) as [OptionName, string][]) {
    if (!isSet(values[other])) continue;
    throw createError(
      'usage',
      `${formatOptionName(name)} cannot be combined with ${formatOptionName(other)}: ${reason}`,
    );
  }
}

export const createRequirementError = (
  { createError, formatOptionName }: OptionFrontEnd,
  name: OptionName,
  required: OptionName,
  reason: string,
): Error =>
  createError(
    'usage',
    `${formatOptionName(name)} requires ${formatOptionName(required)}: ${reason}`,
  );
