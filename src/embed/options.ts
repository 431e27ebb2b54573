// Options as a program gives them, checked before anything is started.
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isAbortSignal, limits, logLevels, optionHint, parseLogLevel } from '../base/index.ts';
import {
  defaultWebPort,
  isClusterName,
  isHostName,
  isOrigin,
  parseAddress,
  parseListenAddress,
  parseSharedAddress,
  parseUri,
} from '../naming/index.ts';
import type { NodeOrders } from './messages.ts';
import type { NodeBackup, NodeTls, StartNodeOptions } from './types.ts';

const copier = new URL('./node-copier.js', import.meta.url);
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** What a timer holds. */
const timerMsMax = 2 ** 31 - 1;

type HistoryKept = Pick<NodeOrders, 'historyRevisions' | 'historySeconds' | 'eventSeconds'>;
type Kind =
  | 'boolean'
  | 'function'
  | 'list'
  | 'object'
  | 'signal'
  | 'text'
  | readonly [min: number, max: number];
type Kinds<T> = Readonly<Record<keyof T, Kind>>;

/** Of a number the least and the most. */
const kinds: Kinds<StartNodeOptions> = {
  listen: 'text',
  advertise: 'text',
  data: 'text',
  seed: 'list',
  attach: 'list',
  bootUri: 'text',
  clusterName: 'text',
  replica: 'boolean',
  secret: 'text',
  readOnlySecret: 'text',
  oldSecret: 'text',
  oldReadOnlySecret: 'text',
  tls: 'object',
  web: 'text',
  origins: 'list',
  hosts: 'list',
  historyMs: [limits.historySecondsMin * 1000, limits.historySecondsMax * 1000],
  historyRevisions: [1, limits.historyRevisionsMax],
  silenceMs: [0, timerMsMax],
  minVoters: [1, limits.votersMax],
  clientsPerAddress: [1, limits.connectionsMax],
  pulseMs: [10, timerMsMax],
  logKeptBytes: [0, limits.logReadableBytesMax],
  quotaBytes: [limits.quotaBytesMin, limits.quotaBytesMax],
  backup: 'object',
  log: 'function',
  logLevel: 'text',
  timeoutMs: [1, timerMsMax],
  signal: 'signal',
};
const tlsKinds: Kinds<NodeTls> = {
  certFile: 'text',
  keyFile: 'text',
  caFile: 'text',
  clientsCertified: 'boolean',
};
const backupKinds: Kinds<NodeBackup> = {
  store: 'text',
  keyFile: 'text',
  everyMs: [100, timerMsMax],
  keepMs: [hourMs, 3650 * dayMs],
  keepDailyMs: [hourMs, 3650 * dayMs],
};

/** @throws TypeError, RangeError naming the option. */
export function ordersOf(options: StartNodeOptions): NodeOrders {
  checkKinds(options, kinds, '');
  checkTogether(options);
  const { advertise, attach = [], backup, bootUri = null, data, seed = [], tls, web } = options;
  const seeds = addressesOf('seed', seed, (text) => parseSharedAddress(text.toLowerCase())).sort();
  if (seeds.length > limits.votersMax) {
    throw new RangeError(
      `The option "seed" has ${seeds.length} addresses; at most ${limits.votersMax}`,
    );
  }
  if (bootUri !== null) checkUri(bootUri);
  const logLevel = parseLogLevel(options.logLevel ?? 'info');
  if (logLevel === null)
    throw wrong('logLevel', options.logLevel, `one of ${logLevels.join(', ')}`);
  return {
    clusterName: clusterNameOf(options.clusterName ?? 'local'),
    listen: addressOf('listen', options.listen ?? '127.0.0.1:0', parseListenAddress),
    ...(advertise !== undefined && {
      advertise: addressOf('advertise', advertise, parseSharedAddress),
    }),
    attach: addressesOf('attach', attach, parseAddress),
    seeds,
    isReplica: options.replica ?? false,
    bootUri,
    web: web === undefined ? null : addressOf('web', web, parseWebAddress),
    webExplicit: true,
    browsers: {
      origins: (options.origins ?? []).map(originOf),
      hosts: (options.hosts ?? []).map(hostOf),
    },
    pulseMs: options.pulseMs ?? 1000,
    silenceMs: options.silenceMs ?? limits.silenceMs,
    ...historyOf(options),
    dataFolder: data === undefined ? null : pathOf('data', data),
    wal: { readableBytes: options.logKeptBytes ?? limits.logReadableBytes },
    ...(options.quotaBytes !== undefined && { quotaBytes: options.quotaBytes }),
    minVoters: options.minVoters ?? 2,
    clientsPerAddress: options.clientsPerAddress ?? limits.connectionsMax,
    secrets: {
      rw: options.secret ?? '',
      ro: options.readOnlySecret ?? '',
      oldRw: options.oldSecret ?? '',
      oldRo: options.oldReadOnlySecret ?? '',
    },
    tls: tls === undefined ? null : tlsOf(tls),
    ...(backup && { backup: backupOf(backup) }),
    logLevel,
  };
}

/** One that is misspelt would make another node of it: without `seed` it founds a cluster alone. */
function checkKinds(
  options: object,
  expected: Readonly<Record<string, Kind>>,
  within: string,
): void {
  if (typeof options !== 'object' || options === null) {
    throw new TypeError(`Options are an object, not ${String(options)}`);
  }
  for (const [key, value] of Object.entries(options)) {
    const name = within + key;
    const kind = Object.hasOwn(expected, key) ? expected[key] : undefined;
    if (kind === undefined) {
      throw new TypeError(
        `There is no option "${name}"; ${optionHint(key, Object.keys(expected))}`,
      );
    }
    if (value !== undefined) checkKind(name, value, kind);
  }
}

function checkKind(name: string, value: unknown, kind: Kind): void {
  if (typeof kind === 'object') {
    const [min, max] = kind;
    if (typeof value !== 'number') throw wrong(name, value, 'a number');
    if (Number.isSafeInteger(value) && value >= min && value <= max) return;
    throw new RangeError(
      `The option "${name}" must be a whole number from ${min} to ${max}, not ${value}`,
    );
  }
  if (kind === 'signal') {
    if (isAbortSignal(value)) return;
    throw wrong(name, value, 'an AbortSignal');
  }
  if (kind === 'list') {
    if (Array.isArray(value) && value.every((each) => typeof each === 'string')) return;
    throw wrong(name, value, 'a list of texts');
  }
  if (typeof value === (kind === 'text' ? 'string' : kind) && value !== null) return;
  // Not the value: it may be a secret.
  const found = value === null ? 'null' : typeof value;
  throw new TypeError(`The option "${name}" is of type ${kind}, not ${found}`);
}

const wrong = (name: string, value: unknown, wanted: string): TypeError =>
  new TypeError(
    `The option "${name}" must be ${wanted}, not ${JSON.stringify(value) ?? typeof value}`,
  );

/** What does not go together, as for `doozerd`. */
function checkTogether(options: StartNodeOptions): void {
  const { attach = [], readOnlySecret = '', replica, secret = '', seed = [], silenceMs } = options;
  if (seed.length > 0 && attach.length > 0) {
    throw new TypeError('Use "seed" or "attach": a node with "seed" finds its cluster by the list');
  }
  if (silenceMs !== undefined && silenceMs > 0 && silenceMs < limits.silenceMinMs) {
    throw new RangeError(
      `The option "silenceMs" must be 0, never, or at least ${limits.silenceMinMs}`,
    );
  }
  if (readOnlySecret !== '' && secret === '') {
    throw new TypeError('"readOnlySecret" without "secret" would let everyone write: set both');
  }
  for (const [old, name] of [
    ['oldSecret', 'secret'],
    ['oldReadOnlySecret', 'readOnlySecret'],
  ] as const) {
    if (options[old] && !options[name])
      throw new TypeError(`"${old}" needs "${name}", the new one`);
  }
  if (replica !== true) return;
  if (attach.length === 0)
    throw new TypeError('"replica" needs "attach", with a node to read from');
  for (const name of ['seed', 'bootUri', 'backup', 'silenceMs', 'minVoters', 'pulseMs'] as const) {
    if (options[name] === undefined) continue;
    throw new TypeError(`"replica" and "${name}": only members have that; leave one of them out`);
  }
}

const parseWebAddress = (text: string): string | null => parseListenAddress(text, defaultWebPort);

function addressOf(name: string, text: string, parse: (text: string) => string | null): string {
  const address = parse(text);
  if (address !== null) return address;
  throw wrong(name, text, 'HOST or HOST:PORT');
}

const addressesOf = (
  name: string,
  texts: readonly string[],
  parse: (text: string) => string | null,
): string[] => [...new Set(texts.map((text) => addressOf(name, text, parse)))];

function clusterNameOf(text: string): string {
  if (isClusterName(text)) return text;
  const wanted = '1 to 255 letters, digits and characters of ".-_:@+=~,"';
  throw wrong('clusterName', text, wanted);
}

/** It may hold a secret, and is not repeated. */
function checkUri(text: string): void {
  const uri = parseUri(text);
  if (uri.kind === 'invalid') throw new TypeError(`The option "bootUri" is no URI: ${uri.reason}`);
}

function originOf(text: string): string {
  if (isOrigin(text)) return text;
  throw wrong('origins', text, 'a scheme and a host, such as https://app.example');
}

function hostOf(given: string): string {
  const text = given.toLowerCase();
  if (isHostName(text)) return text;
  throw wrong('hosts', given, 'names without a port, such as config.example');
}

/** As with `-hist`. */
function historyOf({ historyMs, historyRevisions }: StartNodeOptions): HistoryKept {
  if (historyMs === undefined) {
    const eventSeconds = limits.historyEventSecondsUsual;
    return historyRevisions === undefined
      ? { historyRevisions: limits.historyRevisions, eventSeconds }
      : { historyRevisions };
  }
  if (historyRevisions !== undefined) throw new TypeError('Use "historyMs" or "historyRevisions"');
  const seconds = Math.round(historyMs / 1000);
  const most = limits.historyRevisionsMax;
  return { historyRevisions: most, historySeconds: seconds, eventSeconds: seconds };
}

/** The program may change its directory later. */
function pathOf(name: string, text: string): string {
  if (text !== '') return resolve(text);
  throw wrong(name, text, 'the name of a file or folder');
}

function tlsOf(tls: NodeTls): NonNullable<NodeOrders['tls']> {
  checkKinds(tls, tlsKinds, 'tls.');
  const { caFile, clientsCertified = false } = tls;
  if (clientsCertified && caFile === undefined) {
    throw new TypeError(
      '"tls.clientsCertified" needs "tls.caFile", which signs their certificates',
    );
  }
  return {
    certFile: pathOf('tls.certFile', tls.certFile ?? ''),
    keyFile: pathOf('tls.keyFile', tls.keyFile ?? ''),
    ...(caFile !== undefined && { caFile: pathOf('tls.caFile', caFile) }),
    clientsCertified,
  };
}

function backupOf(backup: NodeBackup): NonNullable<NodeOrders['backup']> {
  checkKinds(backup, backupKinds, 'backup.');
  const { everyMs = 1000, keepMs = 7 * dayMs, keyFile, store = '' } = backup;
  const { keepDailyMs = Math.max(keepMs, 30 * dayMs) } = backup;
  if (keepDailyMs < keepMs) {
    throw new RangeError(
      '"backup.keepDailyMs", of one state a day, must not be less than "backup.keepMs"',
    );
  }
  return {
    url: store.includes('://') ? store : pathOf('backup.store', store),
    keyFile: keyFile === undefined ? null : pathOf('backup.keyFile', keyFile),
    everyMs,
    keep: { everyMs: keepMs, dailyMs: keepDailyMs },
    program: fileURLToPath(copier),
  };
}
