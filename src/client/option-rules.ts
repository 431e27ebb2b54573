// The options that each kind of method accepts.
import { intendedOption } from '../base/index.ts';
import type { OptionRules } from './options.ts';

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
export const useCompare = `use ${compareAdvice}`;

/** Returns advice for an unsupported condition option on an operation that accepts `guard`. */
export const otherConditions = (name: string, value: unknown): string | undefined =>
  isCondition(name, value) ? `use "guard", or ${compareAdvice}` : undefined;

export const counterAdvice = (name: string): string | undefined =>
  asksForExpiry(name) ? 'a counter cannot be given a lease' : undefined;

/**
 * Returns advice for an unsupported option of `createNumbered`. `ifAbsent` is tolerated, because a
 * numbered file is always new.
 */
export const creationAdvice = (name: string, value: unknown): string | undefined =>
  name !== 'ifAbsent' && isCondition(name, value) ? useCompare : undefined;

export const callRules = { names: callOptionNames } as const satisfies OptionRules;

export const waitRules = {
  names: callOptionNames,
  waitsForever: true,
} as const satisfies OptionRules;

export const loopRules = { names: ['signal'] } as const satisfies OptionRules;

export const readRules = {
  names: [...freshness, ...callOptionNames],
  unrelated: ['locale', 'locals'],
} as const satisfies OptionRules;

export const listRules = {
  ...readRules,
  names: ['after', 'limit', ...readRules.names],
  ignored: (name) =>
    name === 'offset' ? 'use "after" with the last item of the previous page' : undefined,
} as const satisfies OptionRules;

export const watchRules = {
  names: ['from', 'to', 'previous', 'signal'],
} as const satisfies OptionRules;

export const writeRules = {
  names: ['ifAbsent', 'ifRevision', 'guard', 'lease', ...callOptionNames],
  isStrict: true,
} as const satisfies OptionRules;

export const createRules = {
  names: ['lease', ...callOptionNames],
  rejected: creationAdvice,
} as const satisfies OptionRules;

export const countRules = {
  names: ['guard', ...callOptionNames],
  rejected: otherConditions,
  ignored: counterAdvice,
} as const satisfies OptionRules;

export const grantRules = { names: ['keep', ...callOptionNames] } as const satisfies OptionRules;

export const campaignRules = {
  names: ['lengthMs', 'lease', ...callOptionNames],
} as const satisfies OptionRules;

export const lockRules = { names: [...campaignRules.names, 'body'] } as const satisfies OptionRules;

/** `tryLock` never waits, so a `wait` property is ignored. */
export const tryLockRules = { ...lockRules, unrelated: ['wait'] } as const satisfies OptionRules;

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

export const instanceRules = {
  names: ['address', 'id', 'ports', 'tags', 'version', 'meta', 'state', 'reason', 'lengthMs'],
  unrelated: ['port', 'stage', 'stats'],
} as const satisfies OptionRules;

export const disconnectRules = {
  names: ['port', ...callOptionNames],
} as const satisfies OptionRules;

export const entriesRules = {
  names: ['waitMs', 'bytesMax', 'replica', ...callOptionNames],
} as const satisfies OptionRules;
