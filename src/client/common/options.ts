// Validates and copies the options of a call.
// docs/reference/client-behaviour.md, "Arguments and options", states the rule.
import {
  intendedOption,
  isAbortSignal,
  isRecord,
  optionHint,
  truncateForMessage,
} from '../../base/index.ts';

/** The options of one kind of method. */
export type OptionRules<Name extends string = string> = {
  readonly names: readonly Name[];
  /**
   * The method is often passed as a listener or to `then`, and then receives a signal name, an event or a result. Of
   * those, only a property that resembles an option is rejected.
   */
  readonly mayBeCallback?: true;
  /** Returns advice for an unknown property, if there is any better than the nearest option. */
  readonly explain?: (name: string) => string | undefined;
};

/** Fails to compile if `Options` gains an option that the rules do not name, which would be dropped. */
type AllOptionsNamed<Options, Name> = [keyof Options] extends [Name] ? unknown : never;

type Properties = Readonly<Record<string, unknown>>;

const flags: ReadonlySet<string> = new Set([
  'background',
  'drain',
  'failFast',
  'force',
  'ifAbsent',
  'ignoreSilent',
  'keep',
  'inSequence',
  'local',
  'new',
  'onlyThese',
  'previous',
  'skipEqual',
]);

/**
 * Returns a copy of the options in `given`, so that the caller may change or reuse the object afterwards.
 *
 * @throws TypeError for an unknown option, an invalid flag or signal, or anything else in place of the options.
 */
export function captureOptions<Options extends object, Name extends string>(
  given: Options | undefined,
  rules: OptionRules<Name> & AllOptionsNamed<NoInfer<Options>, NoInfer<Name>>,
): Options {
  const captured: Record<string, unknown> = {};
  // Programs write `isUrgent && { timeoutMs }`.
  if ((given ?? false) === false) return captured as Options;
  if (rules.mayBeCallback && !isRecord(given)) return captured as Options;
  if (!rules.mayBeCallback) checkIsOptions(given, rules);
  checkOptionNames(given as Options, rules);
  for (const name of rules.names) {
    const value = (given as Properties)[name];
    if (value === undefined) continue;
    if (name === 'signal' && value) checkSignal(value);
    if (flags.has(name)) checkFlag(name, value);
    captured[name] = value;
  }
  return captured as Options;
}

/** Rejects an unknown property of `given`. @throws TypeError */
export function checkOptionNames(given: object, rules: OptionRules): void {
  const { names } = rules;
  for (const name of Object.keys(given)) {
    if (names.includes(name)) continue;
    // A condition is undefined if the file was missing. Ignoring it would make the write unconditional.
    if ((given as Properties)[name] === undefined && !isCondition(name)) continue;
    if (rules.mayBeCallback && intendedOption(name, names) === null) continue;
    const advice = rules.explain?.(name) ?? optionHint(name, names);
    throw new TypeError(`There is no option "${truncateForMessage(name)}"; ${advice}`);
  }
}

function checkIsOptions(given: unknown, { names }: OptionRules): void {
  if (typeof given !== 'object' || Array.isArray(given)) {
    const actual = Array.isArray(given) ? 'an array' : `a ${typeof given}`;
    throw new TypeError(`Expected an object such as { ${names.join(', ')} }, not ${actual}`);
  }
  if (isAbortSignal(given))
    throw new TypeError('Expected options, not an AbortSignal; did you mean { signal }?');
  if (typeof (given as Properties)['leftMs'] === 'function' && names.includes('lease'))
    throw new TypeError('Expected options, not a lease; did you mean { lease }?');
}

function checkSignal(value: unknown): void {
  if (isAbortSignal(value)) return;
  const actual = isAbortSignal((value as Properties)['signal'])
    ? 'an AbortController; pass its "signal"'
    : `a value of type ${typeof value}`;
  throw new TypeError(`The signal must be an AbortSignal, not ${actual}`);
}

function checkFlag(name: string, value: unknown): void {
  if (typeof value === 'boolean' || value === null) return;
  const actual = typeof value === 'string' ? `"${truncateForMessage(value)}"` : `a ${typeof value}`;
  throw new TypeError(`The option "${name}" must be true or false, not ${actual}`);
}

// The options that each kind of method accepts.

const callOptionNames = ['signal', 'timeoutMs'] as const;
const freshness = ['revision', 'local', 'atLeast'] as const;

/** Returns true if the option name asks for a conditional write. */
const isCondition = (name: string): boolean =>
  /^(if[A-Z_]|compares?$)/.test(name) ||
  intendedOption(name, ['ifAbsent', 'ifRevision', 'unchangedSince', 'guard']) !== null;

/** Returns true if the option name asks for a time to live. */
export const asksForTtl = (name: string): boolean =>
  intendedOption(name, ['ttl', 'ttlMs']) !== null;

const compareAdvice = 'a compare in a transaction, such as when.changed() or when.absent()';

/** Returns advice for a condition on a call that accepts none. */
export const adviseCompare = (name: string): string | undefined =>
  isCondition(name) ? `use ${compareAdvice}` : undefined;

/** Returns advice for an unsupported condition on a call that accepts only a lock's `guard`. */
const adviseGuard = (name: string): string | undefined =>
  intendedOption(name, ['guard']) === null ? adviseCompare(name) : undefined;

export const callRules = { names: callOptionNames } as const satisfies OptionRules;

export const releaseRules = { ...callRules, mayBeCallback: true } as const satisfies OptionRules;

export const loopRules = { names: ['signal'] } as const satisfies OptionRules;

export const readRules = {
  names: [...freshness, ...callOptionNames],
} as const satisfies OptionRules;

export const listRules = {
  names: ['after', 'limit', ...readRules.names],
  explain: (name) =>
    name === 'offset' ? 'use "after" with the last item of the previous page' : undefined,
} as const satisfies OptionRules;

export const watchRules = {
  names: ['from', 'to', 'previous', 'signal'],
} as const satisfies OptionRules;

export const deleteRules = {
  names: ['ifRevision', 'guard', ...callOptionNames],
} as const satisfies OptionRules;

export const setRules = {
  names: ['ttl', 'ttlMs', 'ifAbsent', 'lease', ...deleteRules.names],
} as const satisfies OptionRules;

export const createRules = {
  names: ['ttl', 'ttlMs', 'lease', ...callOptionNames],
  explain: adviseCompare,
} as const satisfies OptionRules;

export const countRules = {
  names: ['guard', 'ttl', 'ttlMs', ...callOptionNames],
  explain: adviseGuard,
} as const satisfies OptionRules;

export const windowRules = {
  names: ['ttl', 'ttlMs', ...callOptionNames],
  explain: adviseCompare,
} as const satisfies OptionRules;

export const grantRules = { names: ['keep', ...callOptionNames] } as const satisfies OptionRules;

export const campaignRules = {
  names: ['lengthMs', 'lease', ...callOptionNames],
} as const satisfies OptionRules;

export const lockRules = { names: [...campaignRules.names, 'body'] } as const satisfies OptionRules;

export const leadRules = {
  names: ['lengthMs', 'onRetry', 'signal'],
} as const satisfies OptionRules;

export const shareRules = {
  names: [...leadRules.names, 'name', 'restartMs', 'stopTimeoutMs', 'progressTimeoutMs', 'convert'],
} as const satisfies OptionRules;

export const eachRules = { names: ['each'] } as const satisfies OptionRules;

export const onceRules = {
  names: [...leadRules.names, 'runTimeoutMs'],
} as const satisfies OptionRules;

export const scheduleRules = {
  names: [...onceRules.names, 'timeZone', 'catchUp'],
} as const satisfies OptionRules;

export const deleteTreeRules = {
  names: ['unchangedSince', 'guard', 'onProgress', ...callOptionNames],
} as const satisfies OptionRules;

export const drainRules = {
  names: ['timeoutMs'],
  mayBeCallback: true,
} as const satisfies OptionRules;

export const closeRules = {
  names: ['drain', 'force', 'timeoutMs'],
  mayBeCallback: true,
} as const satisfies OptionRules;

export const keysRules = {
  names: ['form', 'start', 'skip'],
} as const satisfies OptionRules;

export const serviceRules = { names: ['tag', ...callOptionNames] } as const satisfies OptionRules;

export const configRules = {
  names: ['onError', 'local', 'cacheFile', ...callOptionNames],
} as const satisfies OptionRules;

export const applyConfigRules = {
  names: [
    'ifRevision',
    'waitMs',
    'check',
    'ignoreSilent',
    'new',
    'allow',
    'force',
    ...callOptionNames,
  ],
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
} as const satisfies OptionRules;

export const disconnectRules = {
  names: ['port', ...callOptionNames],
} as const satisfies OptionRules;

export const entriesRules = {
  names: ['waitMs', 'bytesMax', 'replica', ...callOptionNames],
} as const satisfies OptionRules;
