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
import { doozerdOnlyOptions } from './doozerd-table.ts';
import { file, matching, type OptionSpec, type ValueFormat } from './spec.ts';

const defaultEtcdPort = 2379;
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** `startNode` accepts up to the longest delay of a timer, `doozerd` up to a year. */
const interval = { type: 'duration', max: 2 ** 31 - 1, flagMax: 365 * dayMs } as const;
const retention = { type: 'duration', min: hourMs, max: 3650 * dayMs } as const;

const lowerCase = ({ expected, parse }: ValueFormat): ValueFormat => ({
  expected,
  parse: (text) => parse(text.toLowerCase()),
});
const address = (parse: ValueFormat['parse']): ValueFormat => ({
  expected: 'HOST or HOST:PORT',
  parse,
});
const reachable = 'HOST or HOST:PORT at which other nodes can reach the node';

const membersOnly = 'a replica is not a member';
const rotation = 'both secrets are needed during a rotation';
const ownCertificate = 'the node issues its own certificate and key; remove one of the two';
const keyPair = 'TLS needs a certificate and its key';

/**
 * Every option of a node, by its name in `startNode`. An option without a default is either optional or has a
 * default that depends on other options (see `resolveConfig`).
 */
export const nodeOptions = {
  listen: {
    type: 'string',
    flag: 'listen',
    aliases: ['l'],
    placeholder: 'addr',
    help: 'the address to listen on for clients and peers, HOST or HOST:PORT',
    format: address(parseListenAddress),
    default: '127.0.0.1:0',
    flagDefault: '127.0.0.1:8046',
  },
  // Without a port, `doozerd` advertises the port that it listens on, and `startNode` advertises 8046.
  advertise: {
    type: 'string',
    flag: 'advertise',
    placeholder: 'addr',
    help: 'the address at which others reach this node, HOST or HOST:PORT (default: the address of --listen)',
    format: matching(reachable, (text) => parseAdvertisedAddress(text) !== null),
  },
  // By default `doozerd` uses ./CLUSTER.doozer/HOST-PORT, and `startNode` keeps the data in memory.
  data: {
    type: 'string',
    flag: 'data-dir',
    removedNames: ['data'],
    placeholder: 'dir',
    help: 'the data directory, or "none" to keep data in memory; required for a new node with a cluster name, seeds, a secret, a backup or a public address (default ./CLUSTER.doozer/HOST-PORT)',
    format: matching('the name of a directory', (text) => text !== ''),
  },
  seed: {
    type: 'list',
    flag: 'seed',
    placeholder: 'addrs',
    help: 'the comma-separated addresses of all initial nodes, or one name for them (see --seed-count), identical on each; together they bootstrap one cluster, once',
    format: lowerCase({ expected: reachable, parse: parseAdvertisedAddress }),
    maxItems: limits.votersMax,
    conflicts: { attach: 'a node with seeds finds its cluster through them' },
  },
  seedCount: {
    type: 'count',
    flag: 'seed-count',
    placeholder: 'count',
    help: 'the number of initial voters, if one name or load balancer in --seed stands for several nodes',
    min: 1,
    max: limits.votersMax,
    requires: { seed: 'it counts the nodes that the seeds lead to' },
  },
  attach: {
    type: 'list',
    flag: 'join',
    aliases: ['a'],
    placeholder: 'addr',
    help: 'join the cluster of the node at HOST or HOST:PORT; may be repeated or comma-separated',
    format: address(parseAddress),
  },
  // This option has no `format`, because a format error prints the value, and a URI can contain a
  // secret.
  bootUri: {
    type: 'string',
    flag: 'boot-uri',
    aliases: ['b', 'boot'],
    placeholder: 'uri',
    help: 'the boot cluster, in which this cluster is bootstrapped once, announced and looked up',
    variable: 'DOOZER_BOOT_URI',
    secret: 'part',
  },
  clusterName: {
    type: 'string',
    flag: 'cluster',
    aliases: ['c'],
    placeholder: 'name',
    help: 'the name of the cluster',
    format: matching('1 to 255 letters, digits and characters of ".-_:@+=~,"', isClusterName),
    default: 'local',
  },
  replica: {
    type: 'boolean',
    flag: 'replica',
    help: 'run as a replica, which copies the data from the node at --join or another node and serves clients, but is not a member and never counts towards a majority',
    requires: { attach: 'a replica reads from another node' },
    conflicts: {
      seed: membersOnly,
      bootUri: membersOnly,
      'backup.store': membersOnly,
      silenceMs: membersOnly,
      minVoters: membersOnly,
      handOverSlot: membersOnly,
      pulseMs: membersOnly,
    },
  },
  secret: {
    type: 'string',
    flag: 'secret',
    help: 'the secret that lets a client read and write',
    secret: 'whole',
    variable: 'DOOZER_RWSECRET',
  },
  readOnlySecret: {
    type: 'string',
    flag: 'read-only-secret',
    help: 'the secret that lets a client only read',
    secret: 'whole',
    variable: 'DOOZER_ROSECRET',
    requires: { secret: 'a read-only secret alone would let everyone write' },
  },
  oldSecret: {
    type: 'string',
    flag: 'old-secret',
    help: 'the previous secret, during a rotation',
    secret: 'whole',
    removedVariable: 'DOOZER_RWSECRET_OLD',
    requires: { secret: rotation },
  },
  oldReadOnlySecret: {
    type: 'string',
    flag: 'old-read-only-secret',
    help: 'the previous read-only secret, during a rotation',
    secret: 'whole',
    removedVariable: 'DOOZER_ROSECRET_OLD',
    requires: { readOnlySecret: rotation },
  },
  anonymousRead: {
    type: 'boolean',
    flag: 'anonymous-read',
    help: 'let clients without a secret read all data, until the first client secret is created; the web view and the metrics still need a secret',
    requires: { secret: 'without a secret, everyone can read and write' },
  },
  insecure: {
    type: 'boolean',
    flag: 'insecure',
    help: 'start without a secret on an address other than loopback, where anyone who reaches the node can read and change all data',
  },
  tlsAuthority: {
    type: 'string',
    flag: 'tls-authority',
    help: "the certificate and key (PEM) of the cluster's own CA, from which the node issues its certificate; the node then accepts only TLS connections",
    secret: 'whole',
    isMultiline: true,
    replaces: 'tls.certFile',
    conflicts: {
      'tls.certFile': ownCertificate,
      'tls.keyFile': ownCertificate,
      tlsAuto: ownCertificate,
    },
  },
  tlsLifetimeMs: {
    type: 'duration',
    flag: 'tls-lifetime',
    placeholder: 'time',
    help: 'how long the certificates that the node issues are valid; it renews them after a third of this time',
    min: 30_000,
    max: 365 * dayMs,
    default: dayMs,
    requires: { tlsAuthority: 'it applies only to certificates that the node issues' },
  },
  'tls.certFile': {
    type: 'string',
    flag: 'tls-cert',
    aliases: ['tlscert'],
    placeholder: 'file',
    help: 'accept only TLS connections, with this certificate (PEM, including any intermediates)',
    format: file,
    requires: { 'tls.keyFile': keyPair },
  },
  'tls.keyFile': {
    type: 'string',
    flag: 'tls-key',
    aliases: ['tlskey'],
    placeholder: 'file',
    help: 'the key of --tls-cert',
    format: file,
    requires: { 'tls.certFile': keyPair },
  },
  'tls.caFile': {
    type: 'string',
    flag: 'tls-ca',
    removedNames: ['tlsca'],
    placeholder: 'file',
    help: 'the CA that must have signed the certificate of every node (mutual TLS)',
    format: file,
    requires: { 'tls.certFile': keyPair },
  },
  'tls.clientsCertified': {
    type: 'boolean',
    flag: 'tls-client-auth',
    removedNames: ['tlsclients'],
    help: 'require clients to present a certificate signed by --tls-ca',
    requires: { 'tls.caFile': 'client certificates are verified against that CA' },
  },
  // By default `doozerd` serves the web view on the first free port from 8000, and `startNode` serves none.
  web: {
    type: 'string',
    flag: 'web',
    aliases: ['w'],
    placeholder: 'addr',
    help: 'the address of the web view, HOST or HOST:PORT, or "false" to disable it (default: the host of --listen, port 8000 or the next free one)',
    format: address((text) => parseListenAddress(text, defaultWebPort)),
  },
  webEdit: {
    type: 'boolean',
    flag: 'web-edit',
    help: 'let users of the web view change data, with the permissions of their own secret (default: the web view is read-only)',
  },
  etcd: {
    type: 'string',
    flag: 'etcd',
    placeholder: 'addr',
    help: 'serve the etcd v3 API at HOST or HOST:PORT; the default port is 2379',
    format: address((text) => parseListenAddress(text, defaultEtcdPort)),
  },
  origins: {
    type: 'list',
    flag: 'allow-origin',
    removedNames: ['origin'],
    placeholder: 'url',
    help: 'allow HTTP requests from web pages of this origin, such as https://app.example; may be repeated or comma-separated',
    format: lowerCase(matching('a scheme and a host, such as https://app.example', isOrigin)),
  },
  hosts: {
    type: 'list',
    flag: 'allow-host',
    removedNames: ['host'],
    placeholder: 'name',
    help: 'a host name of this node that HTTP requests without a secret may use; may be repeated or comma-separated',
    format: lowerCase(matching('a host name without a port, such as config.example', isHostName)),
  },
  historyMs: {
    type: 'duration',
    flag: 'history',
    aliases: ['hist'],
    placeholder: 'time',
    help: `how much history to retain: a duration such as 12h or 7d, or a number of revisions (by default ${limits.historyRevisions} revisions stay readable, and change events are kept for a day)`,
    min: limits.historySecondsMin * 1000,
    max: limits.historySecondsMax * 1000,
    conflicts: { historyRevisions: 'history is limited either by time or by count' },
  },
  historyRevisions: {
    type: 'count',
    flag: 'history',
    min: 1,
    max: limits.historyRevisionsMax,
    default: limits.historyRevisions,
  },
  silenceMs: {
    ...interval,
    flag: 'member-timeout',
    aliases: ['timeout'],
    placeholder: 'time',
    help: 'remove a member that has been unresponsive for this long; 0 disables removal',
    min: limits.silenceMinMs,
    zeroDisables: true,
    default: limits.silenceMs,
  },
  minVoters: {
    type: 'count',
    flag: 'min-voters',
    placeholder: 'count',
    help: 'never shrink the cluster below this many voters',
    min: 1,
    max: limits.votersMax,
    default: 2,
  },
  handOverSlot: {
    type: 'boolean',
    flag: 'hand-over-slot',
    help: 'when this node is stopped, first give its vote to a ready spare, if there is one',
  },
  connectionsMax: {
    type: 'count',
    flag: 'max-connections',
    placeholder: 'count',
    help: 'the maximum number of client connections, as far as the open file limit allows (default: derived from the memory)',
    min: 1,
    max: limits.connectionsCeiling,
  },
  clientsPerAddress: {
    type: 'count',
    flag: 'clients-per-ip',
    placeholder: 'count',
    help: "the maximum number of client connections from one address; the default is the node's total limit",
    min: 1,
    max: limits.connectionsCeiling,
  },
  pulseMs: {
    ...interval,
    flag: 'status-interval',
    aliases: ['pulse'],
    placeholder: 'time',
    help: "the minimum interval between writes of this node's state while other writes occur",
    min: 10,
    default: 1000,
  },
  logKeptBytes: {
    type: 'bytes',
    flag: 'log-kept',
    placeholder: 'size',
    help: 'how much old log to retain for returning members and backups, such as 512M, or 0 for none; limited to a tenth of the free disk space',
    min: 0,
    max: limits.logReadableBytesMax,
    default: limits.logReadableBytes,
  },
  quotaBytes: {
    type: 'bytes',
    flag: 'quota',
    placeholder: 'size',
    help: 'reject writes that add data once the data uses this much memory, such as 2G; without --disk-quota, values on disk count too (default: derived from the heap limit and the memory of the container or machine)',
    min: limits.quotaBytesMin,
    max: limits.quotaBytesMax,
  },
  diskQuotaBytes: {
    type: 'bytes',
    flag: 'disk-quota',
    placeholder: 'size',
    help: 'reject writes that add data once all data, including the values on disk, has this size (default: 8G, or a quarter of the disk if that is less)',
    min: limits.quotaBytesMin,
    max: limits.quotaBytesMax,
  },
  'backup.store': {
    type: 'string',
    flag: 'backup',
    placeholder: 'store',
    help: 'continuously back up committed data to this directory or s3://BUCKET/PREFIX; initialise it once with "doozer backup init"; a node that had a backup starts without one only with "none"',
    format: matching('a directory or s3://BUCKET/PREFIX', (text) => text !== ''),
  },
  'backup.keyFile': {
    type: 'string',
    flag: 'backup-key',
    placeholder: 'file',
    help: 'encrypt the backup with the key in this file',
    format: file,
    requires: { 'backup.store': 'the key encrypts the backup' },
  },
  'backup.everyMs': {
    ...interval,
    flag: 'backup-every',
    placeholder: 'time',
    help: 'the backup interval, which bounds the data lost if all nodes are destroyed at once',
    min: 100,
    default: 1000,
  },
  'backup.keepMs': {
    ...retention,
    flag: 'backup-keep',
    placeholder: 'times',
    help: 'how long any moment stays restorable, and how long one state per day does, such as 12h,2w',
    default: 7 * dayMs,
  },
  // The default is raised to `keepMs` if that is longer. A single time in `--backup-keep` sets both options, so
  // `--backup-keep 2d` retains daily copies for 2 days, whereas a `keepMs` of 2 days retains them for 30.
  'backup.keepDailyMs': { ...retention, flag: 'backup-keep', default: 30 * dayMs },
  'backup.restoreWaitMs': {
    ...interval,
    flag: 'restore-wait',
    placeholder: 'time',
    help: 'how long empty nodes wait before they restore the cluster, in case it is only restarting',
    min: limits.backupObjectionWaitMs,
    default: limits.backupRestoreWaitMs,
  },
  audit: {
    type: 'list',
    flag: 'audit',
    placeholder: 'glob',
    help: "log the client and revision, but never the contents, of each change to matching files, such as '/config/**'; may be repeated",
    format: matching("a path or glob, such as '/config/**'", (text) => compileGlob(text) !== null),
    maxItems: limits.auditGlobsMax,
  },
  logLevel: {
    type: 'string',
    flag: 'log-level',
    placeholder: 'level',
    help: 'the log level: error, info or debug',
    format: { expected: `one of ${logLevels.join(', ')}`, parse: parseLogLevel },
    default: 'info',
  },
  ...doozerdOnlyOptions,
} as const satisfies Readonly<Record<string, OptionSpec>>;

export type OptionName = keyof typeof nodeOptions;

export const optionEntries = Object.entries(nodeOptions) as readonly [OptionName, OptionSpec][];

/** The options that `startNode` has too. */
export const sharedOptionEntries = optionEntries.filter(([name]) => !(name in doozerdOnlyOptions));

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
