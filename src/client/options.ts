// Validates and copies the options of a call. docs/guides/client.md, "Arguments and options", states the rule.
import { intendedOption, isAbortSignal, optionHint, truncateForMessage } from '../base/index.ts';

/** The options of one kind of method. */
export type OptionRules<Name extends string = string> = {
  readonly names: readonly Name[];
  /** Rejects every unknown property. Set for methods that have done so in every release. */
  readonly isStrict?: true;
  /** The method has no default timeout, so a number in place of the options must not be ignored. */
  readonly waitsForever?: true;
  /** Common property names that only resemble an option. */
  readonly unrelated?: readonly string[];
  /** Returns advice if the method cannot do what the property `name` asks for. */
  readonly unsupported?: (name: string, value: unknown) => string | undefined;
};

/** Fails to compile if `Options` gains an option that the rules do not name, which would be dropped. */
type Naming<Options, Name> = [keyof Options] extends [Name] ? unknown : never;

type Properties = Readonly<Record<string, unknown>>;

const flags: ReadonlySet<string> = new Set([
  'drain',
  'ifAbsent',
  'keep',
  'local',
  'onlyThese',
  'previous',
]);

/**
 * Returns a copy of the known options in `given`, so that the caller may change or reuse the object afterwards.
 *
 * @throws TypeError if `given` is not an options object, or has a property that must not be ignored.
 */
export function captureOptions<Options extends object, Name extends string>(
  given: Options | undefined,
  rules: OptionRules<Name> & Naming<NoInfer<Options>, NoInfer<Name>>,
): Options {
  const captured: Record<string, unknown> = {};
  if (given === undefined || isStrayArgument(given, rules)) return captured as Options;
  checkIsOptions(given, rules.names);
  for (const name of rules.names) {
    const value = (given as Properties)[name];
    if (value === undefined) continue;
    if (name === 'signal' && value) checkSignal(value);
    captured[name] = flags.has(name) ? toFlag(name, value) : value;
  }
  checkOptionNames(given, rules);
  return captured as Options;
}

/** Throws a `TypeError` for an unknown property of `given` that could change the outcome if it were ignored. */
export function checkOptionNames(given: object, rules: OptionRules): void {
  const { names } = rules;
  for (const name of Object.keys(given)) {
    if (names.includes(name)) continue;
    const advice = rules.isStrict
      ? optionHint(name, names)
      : adviceFor(name, given as Properties, rules);
    if (advice !== undefined)
      throw new TypeError(`There is no option "${truncateForMessage(name)}"; ${advice}`);
  }
}

/** Returns `undefined` if the property `name` is harmless. */
function adviceFor(
  name: string,
  given: Properties,
  { names, unrelated, unsupported }: OptionRules,
): string | undefined {
  if (unrelated?.includes(name) || isFieldOfResult(name, given)) return undefined;
  const value = given[name];
  if (value === undefined || value === null) return undefined;
  const intended = intendedOption(name, names);
  // `false` asks for the default, except where the default is to keep a lease alive or to wait.
  if (value === false && intended !== 'keep' && name !== 'wait') return undefined;
  if (intended === null) return unsupported?.(name, value);
  return given[intended] === undefined ? `did you mean "${intended}"?` : undefined;
}

/** The `revision` of a file, an event or another result describes it, and is not a request for that revision. */
const isFieldOfResult = (name: string, given: Properties): boolean =>
  (name === 'revision' || name === 'at') &&
  ['path', 'body', 'value', 'file', 'kind', 'succeeded'].some((field) => field in given);

/** The options that a bare number or string in place of the options object could be meant as. */
const bareOptions: Readonly<Record<string, readonly string[]>> = {
  number: ['revision', 'from', 'lease', 'guard', 'lengthMs', 'port', 'waitMs'],
  string: ['tag', 'body', 'after', 'uri', 'address'],
};

/**
 * Returns true if `given` is neither an options object nor a plausible option value, and can be
 * ignored. Programs write `isUrgent && { timeoutMs }`, and pass methods as callbacks, as in
 * `process.on('SIGTERM', lease.revoke)`.
 */
function isStrayArgument(given: unknown, rules: OptionRules): boolean {
  if (!given) return true;
  if (typeof given === 'object' || rules.isStrict) return false;
  if (typeof given === 'number' && rules.waitsForever) return false;
  return !bareOptions[typeof given]?.some((name) => rules.names.includes(name));
}

function checkIsOptions(given: unknown, names: readonly string[]): void {
  if (typeof given !== 'object' || Array.isArray(given)) {
    const actual = Array.isArray(given) ? 'an array' : `a ${typeof given}`;
    throw new TypeError(`Expected an object such as { ${names.join(', ')} }, not ${actual}`);
  }
  const { leftMs } = given as Properties;
  if (isAbortSignal(given) && !('signal' in (given as object))) {
    throw new TypeError('Expected options, not an AbortSignal; did you mean { signal }?');
  }
  if (typeof leftMs === 'function' && names.includes('lease')) {
    throw new TypeError('Expected options, not a lease; did you mean { lease }?');
  }
}

function checkSignal(value: unknown): void {
  if (isAbortSignal(value)) return;
  const actual = isAbortSignal((value as Properties)['signal'])
    ? 'an AbortController; pass its "signal"'
    : `a value of type ${typeof value}`;
  throw new TypeError(`The signal must be an AbortSignal, not ${actual}`);
}

/**
 * Converts an option to a boolean, accepting only unambiguous values. A string such as "false" is
 * rejected, because it is truthy.
 */
function toFlag(name: string, value: unknown): boolean | null {
  if (value === null) return null;
  if (!value) return false;
  if (value === true || value === 1 || value === 'true' || value === '1') return true;
  const actual = typeof value === 'string' ? `"${truncateForMessage(value)}"` : `a ${typeof value}`;
  throw new TypeError(`The option "${name}" must be true or false, not ${actual}`);
}
