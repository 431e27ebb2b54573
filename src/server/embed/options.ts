// Checks the types of the options of `startNode`. The rules that it shares with `doozerd` are in daemon/config.
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isAbortSignal, optionHint, timerMsMax } from '../../base/index.ts';
import { parseAdvertisedAddress } from '../../client/discovery/index.ts';
import { hasPermissionModel } from '../../io/directories/index.ts';
import {
  type OptionFrontEnd,
  type OptionSpec,
  type OptionValues,
  resolveConfig,
  sharedOptionEntries,
} from '../daemon/config/index.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import type { StartNodeOptions } from './types.ts';

const copier = new URL('./node-copier.ts', import.meta.url);

type OptionType = OptionSpec['type'] | 'function' | 'object' | 'signal';

/** The type of every option. Nested options have names such as `tls.keyFile`. */
const types = new Map<string, OptionType>([
  ...sharedOptionEntries.map(([name, { type }]) => [name, type] as const),
  ['tls', 'object'],
  ['backup', 'object'],
  ['log', 'function'],
  ['timeoutMs', 'duration'],
  ['signal', 'signal'],
]);

const mustBe = (name: string, value: unknown, expected: string): string =>
  `The option "${name}" must be ${expected}, not ${typeof value === 'number' ? value : (JSON.stringify(value) ?? typeof value)}`;

const frontEnd: OptionFrontEnd = {
  isCommandLine: false,
  formatOptionName: (name) => `"${name}"`,
  formatNumber: String,
  createInvalidValueError: (name, value, expected) =>
    new (typeof value === 'number' ? RangeError : TypeError)(mustBe(name, value, expected)),
  createError: (kind, message) =>
    new (kind === 'range' ? RangeError : TypeError)(`The option ${message}`),
};

/** @throws TypeError or RangeError, with the name of the invalid option. */
export function resolveNodeConfig(options: StartNodeOptions): EmbeddedNodeConfig {
  checkTypes(options, '');
  const { timeoutMs = 1 } = options;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > timerMsMax) {
    throw new RangeError(mustBe('timeoutMs', timeoutMs, `a whole number from 1 to ${timerMsMax}`));
  }
  const config = resolveConfig(toValues(options), frontEnd, fileURLToPath(copier));
  const hasPeers = (options.seed?.length ?? 0) + config.attach.length > 0;
  if (hasPeers && !config.isReplica && options.data === undefined) {
    throw new TypeError(
      'A node with "seed" or "attach" needs the option "data": a directory, or null to keep the data in memory, where it is lost if all nodes stop',
    );
  }
  checkPermissions(options);
  const advertise =
    config.advertise === undefined ? null : parseAdvertisedAddress(config.advertise);
  return {
    ...config,
    ...(advertise !== null && { advertise }),
    ...(options.backup === false && { isBackupOff: true }),
  };
}

/** @throws Error if Node's permission model would make the node fail. */
function checkPermissions(options: StartNodeOptions): void {
  if (!hasPermissionModel()) return;
  const stored = (['data', 'backup'] as const).find((name) => options[name]);
  if (stored !== undefined) {
    throw new Error(
      `Cannot use the option "${stored}" under Node's --permission, which denies the fsync that makes data durable: start doozerd and use connect()`,
    );
  }
  const missing = ['worker', 'net'].filter((scope) => !process.permission.has(scope));
  if (missing.length > 0) {
    const flags = missing.map((scope) => `--allow-${scope}`).join(' and ');
    throw new Error(`Cannot start a node under Node's --permission: add ${flags}`);
  }
}

/** Also rejects unknown options: with a misspelt `seed`, for example, the node would bootstrap a separate cluster. */
function checkTypes(options: object, prefix: string): void {
  if (typeof options !== 'object' || options === null) {
    throw new TypeError(`The options must be an object, not ${String(options)}`);
  }
  const known = [...types.keys()]
    .filter((name) => name.startsWith(prefix))
    .map((name) => name.slice(prefix.length))
    .filter((key) => !key.includes('.'));
  for (const [key, value] of Object.entries(options)) {
    const name = prefix + key;
    const type = known.includes(key) ? types.get(name) : undefined;
    if (type === undefined) {
      throw new TypeError(`There is no option "${name}"; ${optionHint(key, known)}`);
    }
    if (value === undefined || (name === 'data' && value === null)) continue;
    if (name === 'backup' && value === false) continue;
    checkType(name, value, type);
    if (type === 'object') checkTypes(value, `${name}.`);
  }
}

function checkType(name: string, value: unknown, type: OptionType): void {
  if (type === 'signal') {
    if (isAbortSignal(value)) return;
    throw new TypeError(mustBe(name, value, 'an AbortSignal'));
  }
  if (type === 'list') {
    if (Array.isArray(value) && value.every((each) => typeof each === 'string')) return;
    throw new TypeError(mustBe(name, value, 'an array of strings'));
  }
  const expected = ['count', 'bytes', 'duration'].includes(type) ? 'number' : type;
  const actual = value === null ? 'null' : typeof value;
  if (actual === expected) return;
  // The message omits the value, which may be a secret.
  throw new TypeError(`The option "${name}" must be of type ${expected}, not ${actual}`);
}

/** Resolves a path now, because the program may change its working directory. An empty path stays invalid. */
const absolute = (path: string | undefined): string | undefined => path && resolve(path);

/** Flattens the options. A missing required path becomes empty, so that validation rejects it. */
function toValues(options: StartNodeOptions): OptionValues {
  const { backup, data, tls } = options;
  const given = options as Readonly<Record<string, unknown>>;
  const store = backup ? (backup.store ?? '') : '';
  return {
    ...Object.fromEntries(sharedOptionEntries.map(([name]) => [name, given[name]])),
    data: absolute(data ?? undefined),
    ...(tls && {
      'tls.certFile': absolute(tls.certFile ?? ''),
      'tls.keyFile': absolute(tls.keyFile ?? ''),
      'tls.caFile': absolute(tls.caFile),
      'tls.clientsCertified': tls.clientsCertified,
    }),
    ...(backup && {
      'backup.store': store.includes('://') ? store : absolute(store),
      'backup.keyFile': absolute(backup.keyFile),
      'backup.everyMs': backup.everyMs,
      'backup.keepMs': backup.keepMs,
      'backup.keepDailyMs': backup.keepDailyMs,
      'backup.restoreWaitMs': backup.restoreWaitMs,
    }),
  };
}
