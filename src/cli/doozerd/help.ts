import { Command } from 'commander';
import { limits } from '../../base/index.ts';
import { type NumberSpec, nodeOptions } from '../../server/daemon/config/index.ts';
import { type Flag, toCommanderOption, toFlagKinds } from '../flag-table.ts';
import type { FlagKinds } from '../go-flags.ts';

/** Units for formatting, largest first. */
const units = {
  count: [],
  bytes: [
    ['T', 1024 ** 4],
    ['G', 1024 ** 3],
    ['M', 1024 ** 2],
  ],
  duration: [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['s', 1000],
    ['ms', 1],
  ],
} as const;

/** Formats a number as it is written in a flag, in the largest unit that divides it. */
export function formatFlagNumber(value: number, type: NumberSpec['type']): string {
  for (const [unit, size] of units[type]) {
    if (value !== 0 && value % size === 0) return `${value / size}${unit}`;
  }
  return String(value);
}

/** The defaults of the flags, as the help shows them. Intervals are in seconds. */
export const doozerdDefaults = {
  l: nodeOptions.listen.flagDefault,
  c: nodeOptions.clusterName.default,
  pulse: String(nodeOptions.pulseMs.default / 1000),
  fill: '0.1',
  timeout: String(nodeOptions.silenceMs.default / 1000),
  'log-kept': formatFlagNumber(nodeOptions.logKeptBytes.default, 'bytes'),
  'backup-every': String(nodeOptions['backup.everyMs'].default / 1000),
  'backup-keep': [nodeOptions['backup.keepMs'], nodeOptions['backup.keepDailyMs']]
    .map((spec) => formatFlagNumber(spec.default, 'duration'))
    .join(),
  'min-voters': String(nodeOptions.minVoters.default),
  'clients-per-ip': String(nodeOptions.clientsPerAddress.default),
  'log-level': nodeOptions.logLevel.default,
} as const;

/** Name, value and text of every flag of `doozerd`. */
const flags: readonly (readonly [name: string, value: string | null, text: string])[] = [
  ['l', 'addr', 'the address to listen on for clients and peers, HOST or HOST:PORT'],
  [
    'a',
    'addr',
    'join the cluster of the node at HOST or HOST:PORT; may be repeated or comma-separated',
  ],
  [
    'b',
    'uri',
    'the boot cluster, in which this cluster is bootstrapped once, announced and looked up (default DOOZER_BOOT_URI)',
  ],
  [
    'seed',
    'addrs',
    'the comma-separated addresses of all initial nodes, identical on each; together they bootstrap one cluster, once',
  ],
  [
    'advertise',
    'addr',
    'the address at which others reach this node, HOST or HOST:PORT (default: the address of -l)',
  ],
  [
    'replica',
    null,
    'run as a replica, which copies the data from the node at -a or another node and serves clients, but is not a member and never counts towards a majority',
  ],
  ['c', 'name', 'the name of the cluster'],
  [
    'w',
    'addr',
    'the address of the web view, HOST or HOST:PORT, or "false" to disable it (default: the host of -l, port 8000 or the next free one)',
  ],
  ['etcd', 'addr', 'serve the etcd v3 API at HOST or HOST:PORT; the default port is 2379'],
  [
    'origin',
    'url',
    'allow HTTP requests from web pages of this origin, such as https://app.example; may be repeated or comma-separated',
  ],
  [
    'host',
    'name',
    'a host name of this node that HTTP requests without a secret may use; may be repeated or comma-separated',
  ],
  [
    'pulse',
    'seconds',
    "the minimum interval between writes of this node's state while other writes occur",
  ],
  ['fill', 'seconds', 'accepted for compatibility; has no effect'],
  [
    'timeout',
    'seconds',
    'remove a member that has been unresponsive for this long; 0 disables removal',
  ],
  [
    'hist',
    'time',
    `how much history to retain: a duration such as 12h or 7d, or a number of revisions (by default ${limits.historyRevisions} revisions stay readable, and change events are kept for a day)`,
  ],
  [
    'data',
    'folder',
    'the data directory, or "none" to keep data in memory (default ./CLUSTER.doozer/HOST-PORT)',
  ],
  [
    'log-kept',
    'size',
    'how much old log to retain for backups and other readers, such as 512M, or 0 for none; limited to a tenth of the free disk space',
  ],
  [
    'quota',
    'size',
    'reject writes that add data once the data uses this much memory, such as 2G (default: derived from the heap limit and the memory of the container or machine)',
  ],
  [
    'backup',
    'store',
    'continuously back up committed data to this directory or s3://BUCKET/PREFIX; initialise it once with "doozer backup init"',
  ],
  [
    'backup-every',
    'seconds',
    'the backup interval, which bounds the data lost if all nodes are destroyed at once',
  ],
  [
    'backup-keep',
    'times',
    'how long any moment stays restorable, and how long one state per day does, such as 12h,2w',
  ],
  ['backup-key', 'file', 'encrypt the backup with the key in this file'],
  ['min-voters', 'count', 'never shrink the cluster below this many voters'],
  [
    'clients-per-ip',
    'count',
    "the maximum number of client connections from one address; the default is the node's total limit",
  ],
  [
    'audit',
    'glob',
    "log the client and revision, but never the contents, of each change to matching files, such as '/config/**'; may be repeated",
  ],
  ['log-level', 'level', 'the log level: error, info or debug'],
  [
    'tlscert',
    'file',
    'accept only TLS connections, with this certificate (PEM, including any intermediates)',
  ],
  ['tlskey', 'file', 'the key of -tlscert'],
  ['tlsca', 'file', 'the CA that must have signed the certificate of every node (mutual TLS)'],
  ['tlsclients', null, 'require clients to present a certificate signed by -tlsca'],
  ['v', null, 'print the version'],
  ['h', null, 'print this help'],
];

export const doozerdFlagTable: readonly Flag[] = flags.map(([name, value, text]) => ({
  name,
  value,
  text,
  byDefault: (doozerdDefaults as Readonly<Record<string, string>>)[name],
}));

export const doozerdFlags: FlagKinds = toFlagKinds(doozerdFlagTable);

export const doozerdNotes = `
Options take one dash or two, as "-x v" or "-x=v".

Commands for a data directory that no node is running on:
  doozerd check [--json] DIR  reports the contents of a data directory and any damage, without changing
                              it. Exit status 0: intact, 1: damaged but usable, 2: unusable
  doozerd new-epoch [--yes] [-backup STORE [-backup-key FILE]] DIR
                              makes this node the only voter of a new epoch of the cluster. Use it after
                              losing a majority of the voters, or part of a sole voter's log. Writes that
                              this node lacks are lost permanently. Without -yes, only shows the plan.
                              Rejected while another member responds
  doozerd restore DIR -from STORE -c NAME [-at WHEN] [-replace]
                              creates a data directory from a backup, for an independent copy of the
                              cluster or, with -replace, for the successor of a lost cluster.
                              See "doozerd restore -h"

Signals:
  SIGTERM, SIGINT  shut down gracefully; a second signal exits immediately
  SIGHUP           with TLS, reload the certificates; without TLS, shut down if started on a terminal
  SIGUSR1          ignored: it does not open Node's debugger
  SIGUSR2          toggle debug logging

Environment:
  DOOZER_BOOT_URI      the boot cluster; -b takes precedence
  DOOZER_RWSECRET      the secret that lets a client read and write
  DOOZER_ROSECRET      the secret that lets a client read; requires DOOZER_RWSECRET
  DOOZER_RWSECRET_OLD  the previous DOOZER_RWSECRET, which is also accepted during a rotation
  DOOZER_ROSECRET_OLD  the previous DOOZER_ROSECRET, which is also accepted during a rotation
`;

/** Returns the output of `doozerd -h`. */
export function doozerdUsage(): string {
  const program = new Command('doozerd')
    .usage('[options]')
    .description('Runs one node of a doozer cluster.')
    .helpOption(false)
    .configureHelp({
      // Commander prints long names with two dashes, but doozerd has always used one.
      optionTerm: (option) => option.flags.replace(/^--/, '-'),
    });
  for (const flag of doozerdFlagTable) program.addOption(toCommanderOption(flag));
  return program.helpInformation() + doozerdNotes;
}
