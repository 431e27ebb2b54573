// Validates and copies the options of a call.
// docs/reference/client-behaviour.md, "Arguments and options", states the rule.
import { intendedOption, isAbortSignal, optionHint, truncateForMessage } from '../../base/index.ts';
import { warn } from '../warnings.ts';

/** The options of one kind of method. */
export type OptionRules<Name extends string = string> = {
  readonly names: readonly Name[];
  /** Rejects every unknown property. Set for methods that have done so in every release. */
  readonly isStrict?: true;
  /** The method has no default timeout, so a number in place of the options must not be ignored. */
  readonly waitsForever?: true;
  /** Reports only the properties that resemble an option. */
  readonly mayBeOtherObject?: true;
  /** Common property names that only resemble an option, and so are never rejected. */
  readonly unrelatedNames?: readonly string[];
  /** Returns advice if the property is a condition that the method cannot apply. It is rejected. */
  readonly explainRejected?: (name: string, value: unknown) => string | undefined;
  /** Returns advice if the property asks for anything else that the method cannot do. It causes a warning. */
  readonly explainIgnored?: (name: string, value: unknown) => string | undefined;
};

/** Fails to compile if `Options` gains an option that the rules do not name, which would be dropped. */
type AllOptionsNamed<Options, Name> = [keyof Options] extends [Name] ? unknown : never;

type Properties = Readonly<Record<string, unknown>>;

const flags: ReadonlySet<string> = new Set([
  'background',
  'drain',
  'failFast',
  'ifAbsent',
  'keep',
  'local',
  'onlyThese',
  'previous',
  'skipEqual',
]);

/**
 * The conditions, credentials and TLS settings. A mistake in one of these is rejected. Any other
 * mistake only causes a warning, because programs that contain it have always run.
 */
const protectedOptions: ReadonlySet<string> = new Set([
  ...['ifAbsent', 'ifRevision', 'guard', 'compares', 'clusterName', 'lineage'],
  ...['secret', 'tls', 'caFile', 'certFile', 'keyFile'],
]);

/**
 * Returns a copy of the known options in `given`, so that the caller may change or reuse the object afterwards.
 *
 * @throws TypeError if a condition, a credential or TLS would be dropped.
 */
export function captureOptions<Options extends object, Name extends string>(
  given: Options | undefined,
  rules: OptionRules<Name> & AllOptionsNamed<NoInfer<Options>, NoInfer<Name>>,
): Options {
  const captured: Record<string, unknown> = {};
  if (given === undefined || isStrayArgument(given, rules)) return captured as Options;
  checkIsOptions(given, rules);
  if (typeof given !== 'object') return captured as Options;
  for (const name of rules.names) {
    const value = (given as Properties)[name];
    if (value === undefined) continue;
    if (name === 'signal' && value) checkSignal(value);
    captured[name] = flags.has(name) ? toFlag(name, value) : value;
  }
  checkOptionNames(given, rules);
  return captured as Options;
}

/**
 * Warns about each unknown property of `given`.
 *
 * @throws TypeError if a condition, a credential or TLS would be dropped.
 */
export function checkOptionNames(given: object, rules: OptionRules): void {
  const { names } = rules;
  for (const name of Object.keys(given)) {
    if (names.includes(name)) continue;
    const mistake = rules.isStrict
      ? { advice: optionHint(name, names), isFatal: true }
      : (findMistake(name, given as Properties, rules) ??
        findUnknown(name, given as Properties, rules));
    if (mistake === null) continue;
    const problem = `There is no option "${truncateForMessage(name)}"`;
    if (mistake.isFatal) throw new TypeError(`${problem}; ${mistake.advice}`);
    warn(`${problem}, so it is ignored; ${mistake.advice}`);
  }
}

/** Returns `null` if there is no specific advice for the property `name`. */
function findMistake(
  name: string,
  given: Properties,
  { explainIgnored, names, explainRejected, unrelatedNames }: OptionRules,
): { readonly advice: string; readonly isFatal: boolean } | null {
  if (unrelatedNames?.includes(name) || isFieldOfResult(name, given)) return null;
  const value = given[name];
  if (value === undefined || value === null) return null;
  const intended = intendedOption(name, names);
  // `false` asks for the default, except where the default is to keep a lease alive or to wait.
  if (value === false && intended !== 'keep' && name !== 'wait') return null;
  if (intended !== null) {
    if (given[intended] !== undefined) return null;
    const isTtl = intended === 'lease' && /^ttl/i.test(name);
    const more = isTtl
      ? ' The file does not expire; only set(path, value, { ttl }) takes a time.'
      : '';
    return {
      advice: `did you mean "${intended}"?${more}`,
      isFatal: protectedOptions.has(intended),
    };
  }
  const rejection = explainRejected?.(name, value);
  const advice = rejection ?? explainIgnored?.(name, value);
  return advice === undefined ? null : { advice, isFatal: rejection !== undefined };
}

/** Returns `null` if the property has no value, or `given` is not meant as options, as when a method is a callback. */
function findUnknown(
  name: string,
  given: Properties,
  { mayBeOtherObject, names }: OptionRules,
): { readonly advice: string; readonly isFatal: false } | null {
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(given) ?? given) === null;
  const isResult =
    'leftMs' in given ||
    ['revision', 'at'].some((key) => key in given && isFieldOfResult(key, given));
  // A transaction's own check explains these.
  if (names.includes('compares') && callOptionNames.some((known) => known === name)) return null;
  if (mayBeOtherObject || !isPlain || isResult || (given[name] ?? null) === null) return null;
  return { advice: `the options are ${names.join(', ')}`, isFatal: false };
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

/** Reports a value that was passed in place of the options. */
function checkIsOptions(given: unknown, { isStrict, names }: OptionRules): void {
  if (typeof given !== 'object' || Array.isArray(given)) {
    const actual = Array.isArray(given) ? 'an array' : `a ${typeof given}`;
    const message = `Expected an object such as { ${names.join(', ')} }, not ${actual}`;
    const mayBeCondition = names.includes(typeof given === 'number' ? 'guard' : 'compares');
    if (isStrict || mayBeCondition) throw new TypeError(message);
    warn(`${message}, which is ignored`);
  } else if (isAbortSignal(given) && !('signal' in (given as object))) {
    warn('Expected options, not an AbortSignal, which is ignored; did you mean { signal }?');
  } else if (typeof (given as Properties)['leftMs'] === 'function' && names.includes('lease')) {
    const message = 'Expected options, not a lease';
    if (isStrict) throw new TypeError(`${message}; did you mean { lease }?`);
    warn(`${message}, which is ignored; did you mean { lease }?`);
  }
}

function checkSignal(value: unknown): void {
  if (isAbortSignal(value)) return;
  const actual = isAbortSignal((value as Properties)['signal'])
    ? 'an AbortController; pass its "signal"'
    : `a value of type ${typeof value}`;
  throw new TypeError(`The signal must be an AbortSignal, not ${actual}`);
}

/** Converts an option to a boolean, and reports an ambiguous value such as the truthy string "false". */
function toFlag(name: string, value: unknown): boolean | null {
  if (value === null) return null;
  if (!value) return false;
  if (value === true || value === 1 || value === 'true' || value === '1') return true;
  const actual = typeof value === 'string' ? `"${truncateForMessage(value)}"` : `a ${typeof value}`;
  const message = `The option "${name}" must be true or false, not ${actual}`;
  if (protectedOptions.has(name)) throw new TypeError(message);
  warn(`${message}; it is taken as true`);
  return true;
}

// The options that each kind of method accepts.

const callOptionNames = ['signal', 'timeoutMs'] as const;
const freshness = ['revision', 'local', 'atLeast'] as const;

/** Whether the property asks for a conditional write. A guard of -1 is no condition. */
export function isCondition(name: string, value: unknown): boolean {
  if (name === 'guard') return value !== -1;
  return (
    /^(if[A-Z_]|compares?$)/.test(name) ||
    intendedOption(name, ['ifAbsent', 'ifRevision', 'guard']) !== null
  );
}

/**
 * Returns true if the option name asks for expiry, such as `ttl`. `lease` is exempt, because
 * programs share one options object with the methods that accept it.
 */
export const asksForExpiry = (name: string): boolean =>
  name !== 'lease' && intendedOption(name, ['lease']) !== null;

const compareAdvice = 'a compare in a transaction, such as when.changed() or when.absent()';
export const useCompareAdvice = `use ${compareAdvice}`;

/** Returns advice for an unsupported condition option on an operation that accepts `guard`. */
export const adviseOnCondition = (name: string, value: unknown): string | undefined =>
  isCondition(name, value) ? `use "guard", or ${compareAdvice}` : undefined;

/**
 * Returns advice for an unsupported option of `createNumbered`. `ifAbsent` is tolerated, because a
 * numbered file is always new.
 */
export const creationAdvice = (name: string, value: unknown): string | undefined =>
  name !== 'ifAbsent' && isCondition(name, value) ? useCompareAdvice : undefined;

export const callRules = { names: callOptionNames } as const satisfies OptionRules;

export const waitRules = {
  names: callOptionNames,
  waitsForever: true,
} as const satisfies OptionRules;

export const loopRules = { names: ['signal'] } as const satisfies OptionRules;

export const readRules = {
  names: [...freshness, ...callOptionNames],
  unrelatedNames: ['locale', 'locals'],
} as const satisfies OptionRules;

export const listRules = {
  ...readRules,
  names: ['after', 'limit', ...readRules.names],
  explainIgnored: (name) =>
    name === 'offset' ? 'use "after" with the last item of the previous page' : undefined,
} as const satisfies OptionRules;

export const watchRules = {
  names: ['from', 'to', 'previous', 'signal'],
} as const satisfies OptionRules;

export const writeRules = {
  names: ['ifAbsent', 'ifRevision', 'guard', 'lease', ...callOptionNames],
  isStrict: true,
} as const satisfies OptionRules;

export const setRules = {
  names: ['ttl', 'ttlMs', ...writeRules.names],
  isStrict: true,
} as const satisfies OptionRules;

export const createRules = {
  names: ['lease', ...callOptionNames],
  explainRejected: creationAdvice,
} as const satisfies OptionRules;

export const countRules = {
  names: ['guard', 'ttl', 'ttlMs', ...callOptionNames],
  explainRejected: adviseOnCondition,
} as const satisfies OptionRules;

export const windowRules = {
  names: ['ttl', 'ttlMs', ...callOptionNames],
  explainRejected: (name, value) =>
    name === 'guard' || isCondition(name, value) ? useCompareAdvice : undefined,
} as const satisfies OptionRules;

export const grantRules = { names: ['keep', ...callOptionNames] } as const satisfies OptionRules;

export const campaignRules = {
  names: ['lengthMs', 'lease', ...callOptionNames],
} as const satisfies OptionRules;

export const lockRules = { names: [...campaignRules.names, 'body'] } as const satisfies OptionRules;

/** `tryLock` never waits, so a `wait` property is ignored. */
export const tryLockRules = {
  ...lockRules,
  unrelatedNames: ['wait'],
} as const satisfies OptionRules;

export const leadRules = {
  names: ['lengthMs', 'onRetry', 'signal'],
  isStrict: true,
} as const satisfies OptionRules;

export const deleteTreeRules = {
  names: ['guard', 'onProgress', ...callOptionNames],
  isStrict: true,
} as const satisfies OptionRules;

export const drainRules = { names: ['timeoutMs'] } as const satisfies OptionRules;

export const closeRules = { names: ['drain', 'timeoutMs'] } as const satisfies OptionRules;

export const keysRules = {
  names: ['form', 'start', 'skip'],
  isStrict: true,
} as const satisfies OptionRules;

export const serviceRules = { names: ['tag', ...callOptionNames] } as const satisfies OptionRules;

export const configRules = {
  names: ['onError', 'local', 'cacheFile', ...callOptionNames],
  waitsForever: true,
} as const satisfies OptionRules;

export const configChangesRules = { names: ['signal', 'skipEqual'] } as const satisfies OptionRules;

export const instanceRules = {
  names: [
    'address',
    'port',
    'family',
    'id',
    'ports',
    'tags',
    'version',
    'meta',
    'state',
    'reason',
    'lengthMs',
    'portTaken',
  ],
  unrelatedNames: ['stage', 'stats'],
} as const satisfies OptionRules;

export const disconnectRules = {
  names: ['port', ...callOptionNames],
} as const satisfies OptionRules;

export const entriesRules = {
  names: ['waitMs', 'bytesMax', 'replica', ...callOptionNames],
} as const satisfies OptionRules;
