import { Command } from 'commander';
import { limits } from '../../base/index.ts';
import { type NumberSpec, nodeOptions } from '../../server/daemon/config/index.ts';
import { type Flag, kindsOf, optionOf } from '../flag-table.ts';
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
  ['l', 'addr', 'listen here, HOST or HOST:PORT, for clients and peers'],
  [
    'a',
    'addr',
    'attach to the cluster of the node at HOST or HOST:PORT; may be repeated, or a list with commas',
  ],
  [
    'b',
    'uri',
    'the cluster in which this one is announced, found, and founded once (default DOOZER_BOOT_URI)',
  ],
  [
    'seed',
    'addrs',
    'all first nodes of the cluster, with commas, the same list for each: together they form one cluster, once',
  ],
  [
    'advertise',
    'addr',
    'where others reach this node, HOST or HOST:PORT (default: the address of -l)',
  ],
  [
    'replica',
    null,
    'no member: copies what the node of -a has, or any other, answers clients like any node, and counts in no majority',
  ],
  ['c', 'name', 'the name of the cluster'],
  [
    'w',
    'addr',
    'the web view, HOST or HOST:PORT, or "false" for none (default: the host of -l, port 8000 or the next free)',
  ],
  [
    'origin',
    'url',
    'pages from there, such as https://app.example, may use HTTP here; may be repeated, or a list with commas',
  ],
  [
    'host',
    'name',
    'a name of this node that HTTP without a secret may use; may be repeated, or a list with commas',
  ],
  [
    'pulse',
    'seconds',
    "the least pause between two writes of this node's state, when others write",
  ],
  ['fill', 'seconds', 'accepted for the sake of old scripts; has no effect'],
  ['timeout', 'seconds', 'remove a member that was silent this long; 0: never'],
  [
    'hist',
    'time',
    `how far back one can look: a time such as 12h or 7d, or a count of revisions (default ${limits.historyRevisions}, and changes for a day)`,
  ],
  ['data', 'folder', 'where data is kept, or "none" (default ./CLUSTER.doozer/HOST-PORT)'],
  [
    'log-kept',
    'size',
    'how much old log stays for backups and others that read it, such as 512M; 0: none. Never more than a tenth of the free disk',
  ],
  [
    'quota',
    'size',
    'reject writes that add data once the data uses this much memory, such as 2G (default: derived from the heap limit and the memory of the container or machine)',
  ],
  [
    'backup',
    'store',
    'copy what is committed to this folder or s3://BUCKET/PREFIX, all the time; marked once by "doozer backup init"',
  ],
  ['backup-every', 'seconds', 'the most that is lost when everything is lost at once'],
  [
    'backup-keep',
    'times',
    'how far back any moment can be restored, and how far back one state of each day, such as 12h,2w',
  ],
  ['backup-key', 'file', 'encrypt the backup with the key in this file'],
  ['min-voters', 'count', 'never shrink the cluster below this many voters'],
  [
    'clients-per-ip',
    'count',
    'how many connections clients at one address may have: by default all that a node takes',
  ],
  [
    'audit',
    'glob',
    "log who changes files that match, such as '/config/**', and at which revision, never what is in them; as often as wanted",
  ],
  ['log-level', 'level', 'how much is logged: error, info or debug'],
  [
    'tlscert',
    'file',
    "speak TLS only, with this certificate (PEM, with those between it and its CA's)",
  ],
  ['tlskey', 'file', 'the key of -tlscert'],
  ['tlsca', 'file', 'the CA that must have signed the certificate of every node (mutual TLS)'],
  ['tlsclients', null, 'clients too must show a certificate that -tlsca signed'],
  ['v', null, 'print the version'],
  ['h', null, 'print this help'],
];

export const doozerdFlagTable: readonly Flag[] = flags.map(([name, value, text]) => ({
  name,
  value,
  text,
  byDefault: (doozerdDefaults as Readonly<Record<string, string>>)[name],
}));

export const doozerdFlags: FlagKinds = kindsOf(doozerdFlagTable);

export const doozerdNotes = `
One dash or two, "-x v" or "-x=v".

Without a node on the folder:
  doozerd check [--json] DIR  tells what a data folder holds and what is wrong with it, and changes
                              nothing; status 0: sound, 1: damaged but usable, 2: of no use
  doozerd new-epoch [--yes] [-backup STORE [-backup-key FILE]] DIR
                              gives up for good what is lost with a majority of the voters, or what a
                              node that alone votes cannot show any more: this node becomes the sole
                              voter of a new epoch of the cluster. Without "yes" tells what would be.
                              Refused while another member answers
  doozerd restore DIR -from STORE -c NAME [-at WHEN] [-replace]
                              makes a data folder from a backup: a copy, a cluster of its own; or, with
                              "replace", the successor of a cluster that is gone. "doozerd restore -h"

Signals:
  SIGTERM, SIGINT  stop in order; the second one at once
  SIGHUP           with TLS: read the certificates again; without: stop in order if started on a terminal
  SIGUSR1          ignored: it does not open Node's debugger
  SIGUSR2          log level debug, and back

Environment:
  DOOZER_BOOT_URI      see -b, which beats it
  DOOZER_RWSECRET      the secret that lets a client read and write
  DOOZER_ROSECRET      the secret that lets a client read; needs the other one
  DOOZER_RWSECRET_OLD  what DOOZER_RWSECRET replaces: accepted too, while it is changed
  DOOZER_ROSECRET_OLD  what DOOZER_ROSECRET replaces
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
  for (const flag of doozerdFlagTable) program.addOption(optionOf(flag));
  return program.helpInformation() + doozerdNotes;
}
