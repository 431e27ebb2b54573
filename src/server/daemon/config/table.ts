import { limits, logLevels, parseLogLevel } from '../../../base/index.ts';
import {
  defaultWebPort,
  isClusterName,
  isHostName,
  isOrigin,
  parseAddress,
  parseAdvertisedAddress,
  parseListenAddress,
} from '../../../client/discovery/index.ts';
import { compileGlob } from '../../../core/paths/index.ts';

export type Format = {
  /** Completes the sentence "the value must be ...". */
  readonly expected: string;
  /** Returns the normalised value, or `null` if the text is invalid. */
  readonly parse: (text: string) => string | null;
};

export type NumberSpec = {
  /** Durations are in milliseconds. */
  readonly type: 'count' | 'bytes' | 'duration';
  readonly min: number;
  readonly max: number;
  /** The maximum in `doozerd`, if it differs. */
  readonly flagMax?: number;
  /** If true, 0 is also valid and disables the feature. */
  readonly zeroDisables?: boolean;
  readonly default?: number;
};

type StringSpec = {
  readonly type: 'string';
  readonly format?: Format;
  readonly default?: string;
  /** The default in `doozerd`, if it differs. */
  readonly flagDefault?: string;
};

type ListSpec = { readonly type: 'list'; readonly format: Format; readonly maxItems?: number };

export type OptionSpec = (NumberSpec | StringSpec | ListSpec | { readonly type: 'boolean' }) & {
  /** The flag of `doozerd`, without the dash. */
  readonly flag?: string;
  /** The environment variable that `doozerd` reads if the flag is absent. */
  readonly variable?: string;
  /** Options that must not be set together with this one, each with the reason. */
  readonly conflicts?: Readonly<Record<string, string>>;
  /** Options that must be set if this one is, each with the reason. */
  readonly requires?: Readonly<Record<string, string>>;
};

const defaultEtcdPort = 2379;
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** `startNode` accepts up to the longest delay of a timer, `doozerd` up to a year. */
const interval = { type: 'duration', max: 2 ** 31 - 1, flagMax: 365 * dayMs } as const;
const retention = { type: 'duration', min: hourMs, max: 3650 * dayMs } as const;

const matching = (expected: string, isValid: (text: string) => boolean): Format => ({
  expected,
  parse: (text) => (isValid(text) ? text : null),
});
const lowerCase = ({ expected, parse }: Format): Format => ({
  expected,
  parse: (text) => parse(text.toLowerCase()),
});
const address = (parse: Format['parse']): Format => ({ expected: 'HOST or HOST:PORT', parse });
const reachable = 'HOST or HOST:PORT at which other nodes can reach the node';
const file = matching('the name of a file', (text) => text !== '');

const membersOnly = 'a replica is not a member';
const rotation = 'both secrets are needed during a rotation';
const keyPair = 'TLS needs a certificate and its key';

/**
 * Every option of a node, by its name in `startNode`. An option without a default is either optional or has a
 * default that depends on other options (see `resolveConfig`).
 */
export const nodeOptions = {
  listen: {
    type: 'string',
    flag: 'l',
    format: address(parseListenAddress),
    default: '127.0.0.1:0',
    flagDefault: '127.0.0.1:8046',
  },
  // Without a port, `doozerd` advertises the port that it listens on, and `startNode` advertises 8046.
  advertise: {
    type: 'string',
    flag: 'advertise',
    format: matching(reachable, (text) => parseAdvertisedAddress(text) !== null),
  },
  // By default `doozerd` uses ./CLUSTER.doozer/HOST-PORT, and `startNode` keeps the data in memory.
  data: {
    type: 'string',
    flag: 'data',
    format: matching('the name of a directory', (text) => text !== ''),
  },
  seed: {
    type: 'list',
    flag: 'seed',
    format: lowerCase({ expected: reachable, parse: parseAdvertisedAddress }),
    maxItems: limits.votersMax,
    conflicts: { attach: 'a node with seeds finds its cluster through them' },
  },
  attach: { type: 'list', flag: 'a', format: address(parseAddress) },
  // This option has no `format`, because a format error prints the value, and a URI can contain a
  // secret.
  bootUri: { type: 'string', flag: 'b', variable: 'DOOZER_BOOT_URI' },
  clusterName: {
    type: 'string',
    flag: 'c',
    format: matching('1 to 255 letters, digits and characters of ".-_:@+=~,"', isClusterName),
    default: 'local',
  },
  replica: {
    type: 'boolean',
    flag: 'replica',
    requires: { attach: 'a replica reads from another node' },
    conflicts: {
      seed: membersOnly,
      bootUri: membersOnly,
      'backup.store': membersOnly,
      silenceMs: membersOnly,
      minVoters: membersOnly,
      pulseMs: membersOnly,
    },
  },
  secret: { type: 'string', variable: 'DOOZER_RWSECRET' },
  readOnlySecret: {
    type: 'string',
    variable: 'DOOZER_ROSECRET',
    requires: { secret: 'a read-only secret alone would let everyone write' },
  },
  oldSecret: { type: 'string', variable: 'DOOZER_RWSECRET_OLD', requires: { secret: rotation } },
  oldReadOnlySecret: {
    type: 'string',
    variable: 'DOOZER_ROSECRET_OLD',
    requires: { readOnlySecret: rotation },
  },
  'tls.certFile': {
    type: 'string',
    flag: 'tlscert',
    format: file,
    requires: { 'tls.keyFile': keyPair },
  },
  'tls.keyFile': {
    type: 'string',
    flag: 'tlskey',
    format: file,
    requires: { 'tls.certFile': keyPair },
  },
  'tls.caFile': {
    type: 'string',
    flag: 'tlsca',
    format: file,
    requires: { 'tls.certFile': keyPair },
  },
  'tls.clientsCertified': {
    type: 'boolean',
    flag: 'tlsclients',
    requires: { 'tls.caFile': 'client certificates are verified against that CA' },
  },
  // By default `doozerd` serves the web view on the first free port from 8000, and `startNode` serves none.
  web: {
    type: 'string',
    flag: 'w',
    format: address((text) => parseListenAddress(text, defaultWebPort)),
  },
  etcd: {
    type: 'string',
    flag: 'etcd',
    format: address((text) => parseListenAddress(text, defaultEtcdPort)),
  },
  origins: {
    type: 'list',
    flag: 'origin',
    format: lowerCase(matching('a scheme and a host, such as https://app.example', isOrigin)),
  },
  hosts: {
    type: 'list',
    flag: 'host',
    format: lowerCase(matching('a host name without a port, such as config.example', isHostName)),
  },
  historyMs: {
    type: 'duration',
    flag: 'hist',
    min: limits.historySecondsMin * 1000,
    max: limits.historySecondsMax * 1000,
    conflicts: { historyRevisions: 'history is limited either by time or by count' },
  },
  historyRevisions: {
    type: 'count',
    flag: 'hist',
    min: 1,
    max: limits.historyRevisionsMax,
    default: limits.historyRevisions,
  },
  silenceMs: {
    ...interval,
    flag: 'timeout',
    min: limits.silenceMinMs,
    zeroDisables: true,
    default: limits.silenceMs,
  },
  minVoters: { type: 'count', flag: 'min-voters', min: 1, max: limits.votersMax, default: 2 },
  clientsPerAddress: {
    type: 'count',
    flag: 'clients-per-ip',
    min: 1,
    max: limits.connectionsMax,
    default: limits.connectionsMax,
  },
  pulseMs: { ...interval, flag: 'pulse', min: 10, default: 1000 },
  logKeptBytes: {
    type: 'bytes',
    flag: 'log-kept',
    min: 0,
    max: limits.logReadableBytesMax,
    default: limits.logReadableBytes,
  },
  quotaBytes: {
    type: 'bytes',
    flag: 'quota',
    min: limits.quotaBytesMin,
    max: limits.quotaBytesMax,
  },
  'backup.store': {
    type: 'string',
    flag: 'backup',
    format: matching('a directory or s3://BUCKET/PREFIX', (text) => text !== ''),
  },
  'backup.keyFile': {
    type: 'string',
    flag: 'backup-key',
    format: file,
    requires: { 'backup.store': 'the key encrypts the backup' },
  },
  'backup.everyMs': { ...interval, flag: 'backup-every', min: 100, default: 1000 },
  'backup.keepMs': { ...retention, flag: 'backup-keep', default: 7 * dayMs },
  // The default is raised to `keepMs` if that is longer. A single time in `-backup-keep` sets both options, so
  // `-backup-keep 2d` retains daily copies for 2 days, whereas a `keepMs` of 2 days retains them for 30.
  'backup.keepDailyMs': { ...retention, flag: 'backup-keep', default: 30 * dayMs },
  audit: {
    type: 'list',
    flag: 'audit',
    format: matching("a path or glob, such as '/config/**'", (text) => compileGlob(text) !== null),
    maxItems: limits.auditGlobsMax,
  },
  logLevel: {
    type: 'string',
    flag: 'log-level',
    format: { expected: `one of ${logLevels.join(', ')}`, parse: parseLogLevel },
    default: 'info',
  },
} as const satisfies Readonly<Record<string, OptionSpec>>;

export type OptionName = keyof typeof nodeOptions;

export const optionEntries = Object.entries(nodeOptions) as readonly [OptionName, OptionSpec][];

type ValueTypes = {
  boolean: boolean;
  string: string;
  list: readonly string[];
  count: number;
  bytes: number;
  duration: number;
};

/** The options that the user gave. Each value has the right type, but may be invalid. */
export type OptionValues = {
  readonly [Name in OptionName]?: ValueTypes[(typeof nodeOptions)[Name]['type']] | undefined;
};
