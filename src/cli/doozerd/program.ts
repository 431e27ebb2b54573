// The commander program of `doozerd`. The options of a node come from the table of its settings.
import { Command, Option } from 'commander';
import { type Dialect, helpOption } from '../kit/arguments/command-line.ts';
import { helpLayout } from '../kit/arguments/help.ts';
import { addInsistingOptions } from '../kit/insistence.ts';
import { type SettingSpec, settingSpecs, variableName } from '../node-settings/names.ts';

export const doozerdExamples = `  doozerd
  doozerd --config prod.yaml
  doozerd --cluster prod --data-dir data --listen 10.0.0.1 --secret-file secret --seed 10.0.0.1,10.0.0.2,10.0.0.3
  doozerd --cluster prod --data-dir data --listen 10.0.0.4 --secret-file secret --join 10.0.0.1
  DOOZERD_LOG_LEVEL=debug doozerd --config /etc/doozer/doozerd.yaml --print-config`;

const secretVariables = settingSpecs
  .filter(({ secret }) => secret === 'whole')
  .map(
    ({ name, description, variable }) =>
      `  ${variableName(name).padEnd(30)}${description}${variable ? `; also ${variable}` : ''}`,
  );

const originalNames = settingSpecs.flatMap(({ aliases: [alias = ''] = [], name }) =>
  alias.length > 1 ? [`  ${`--${alias}`.padEnd(14)}--${name}`] : [],
);

export const doozerdNotes = `
Each option can also be set with a variable, such as DOOZERD_DATA_DIR for --data-dir, or with a key in the --config file,
such as "data-dir". A flag takes precedence over a variable, and a variable over the file. A time without a unit is in
seconds. A long option is also accepted with a single dash, and under its name in the original doozer:
${originalNames.join('\n')}

Signals:
  SIGTERM, SIGINT  shut down gracefully; a second signal exits immediately
  SIGHUP           with TLS, reload the certificates; without TLS, shut down if started on a terminal
  SIGUSR1          ignored: it does not open Node's debugger
  SIGUSR2          toggle debug logging

Environment:
  DOOZERD_OPTION                the value of an option, such as DOOZERD_LISTEN or DOOZERD_CONFIG
  DOOZERD_BOOT_URI              the boot cluster; also DOOZER_BOOT_URI
  DOOZER_CODE_CACHE             the absolute path of the directory for compiled code, or "off"; default ~/.cache/doozer
${secretVariables.join('\n')}
`;

export const doozerdDialect: Dialect = {
  globalOptions: [helpOption],
  aliases: new Map(
    settingSpecs.flatMap(({ aliases = [], name }) => aliases.map((alias) => [alias, name])),
  ),
};

/** The headings of the help, in order. An option is under the first whose pattern matches its name. */
const headings = {
  'Options of a first cluster:': /^(?:config|cluster|data-dir|listen|seed|secret-file)$/,
  'Membership:':
    /^(?:advertise|seed-count|join|boot-uri.*|replica|member-timeout|min-voters|hand-over-slot)$/,
  'Access:': /^(?!backup).*secret|^(?:anonymous-read|insecure|audit)$/,
  'TLS:': /^tls-/,
  'Backup:': /^(?:backup|restore-wait)/,
  'Web view and HTTP:': /^(?:web|allow-)/,
  'Limits:': /^(?:history|log-kept|quota|disk-quota|max-connections|clients-per-ip)$/,
  'etcd API:': /^etcd/,
  'Other options:': /./,
};

function toOption({
  aliases = [],
  description,
  name,
  shownDefault,
  valuePlaceholder,
}: SettingSpec): Option {
  const short = aliases.find(({ length }) => length === 1);
  return new Option(
    `${short ? `-${short}, ` : ''}--${name}${valuePlaceholder ? ` <${valuePlaceholder}>` : ''}`,
    shownDefault === undefined ? description : `${description} (default: ${shownDefault})`,
  );
}

function addNodeOptions(program: Command): void {
  const options = [
    new Option('--config <file>', 'read options from this YAML or JSON file'),
    ...settingSpecs.filter(({ secret }) => secret !== 'whole').map(toOption),
    new Option('--fill <time>', 'an option of the original doozer, which has no effect'),
    new Option(
      '--print-config',
      'validate each option, print its value and source, and exit; only a start checks the addresses and the data directory',
    ),
    new Option('-v, --version', 'print the version'),
  ];
  for (const [heading, pattern] of Object.entries(headings)) {
    for (const option of options) {
      if (option.helpGroupHeading === undefined && pattern.test(option.name()))
        program.addOption(option.helpGroup(heading));
    }
  }
}

/** The caller adds the actions, so that the completion of `doozer` does not include the server. */
export function createDoozerdProgram(): Command {
  const program = new Command('doozerd')
    .usage('[options]')
    .description('Runs one node of a doozer cluster.')
    .enablePositionalOptions()
    .addHelpOption(helpOption)
    .helpCommand(false)
    .configureHelp(helpLayout)
    .addHelpText('after', `\nExamples:\n${doozerdExamples}\n${doozerdNotes.trimEnd()}`)
    .commandsGroup('Commands for a data directory that no node is running on:');
  addNodeOptions(program);

  locating(
    program
      .command('check')
      .usage('[--json] DIR')
      .summary('report the contents of a data directory and any damage')
      .description(`Reports the contents of a data directory and any damage, without changing it.
Exit status 0: intact. 1: damaged but usable. 2: unusable.`)
      .option('--json', 'print JSON'),
  );

  program
    .command('read')
    .usage('[--json] [--limit N] DIR [PATH | GLOB]')
    .summary('list the last writes in a data directory, or print its files')
    .description(`Lists the last write of each path in a data directory, the latest last. DIR may be a copy in "aside", also while its node
runs. With a path, it prints that file, and with a glob, the matching paths. It changes nothing.

With a path or glob and --json, the output suits "doozer backup put", which writes the files that a cluster lacks.
Exit status 0: done. 1: no file matches. 2: the directory or a value cannot be read.`)
    .argument('[dir]')
    .allowExcessArguments()
    .option('--json', 'print one JSON object per line')
    .option('--limit <n>', 'list this many writes, or all with 0 (default: 50)');

  recovering(
    program
      .command('new-epoch')
      .usage(
        '[--yes] [--backup STORE [--backup-key FILE] [--force [--after-epoch N]] | --copy] DIR',
      )
      .summary('make a stopped node the only voter of a new epoch')
      .description(`Makes a stopped node the only voter of a new epoch of its cluster. Use it after losing a majority of the voters, or part
of a sole voter's log. Writes that this node lacks are lost permanently.

It is rejected while another member runs, or if the backup has other writes. After a start from disk images, add --force
for the real cluster, or --copy for a copy.`)
      .option('--backup <store>', 'the backup store of the cluster, if it has one')
      .option(
        '--after-epoch <n>',
        'with --force, fail unless the backup still has this epoch or a later one',
      )
      .option('--copy', 'start an independent cluster with a new id, without using the backup'),
  );

  recovering(
    program
      .command('restore')
      .usage('DIR --from STORE --cluster NAME [--at TIME | --at REVISION] [--replace]')
      .summary('create a data directory from a backup')
      .description(`Creates a data directory from a backup, for an independent copy of the cluster or, with --replace, for the successor of
a lost cluster.`)
      .option(
        '--from <store>',
        'the backup store: a directory or s3://BUCKET/PREFIX (default: the "backup" setting)',
      )
      .option('-c, --cluster <name>', 'the name or id of the cluster in the store')
      .option('--at <when>', 'the time or revision to restore (default: the latest state)')
      .option('--replace', 'replace the original cluster, which is permanently lost')
      .option('-l, --listen <addr>', 'the address that the node will listen on'),
  );
  addInsistingOptions(program);
  return program;
}

/** The action rejects a further argument itself, because --data-dir replaces the first. */
const locating = (command: Command): Command =>
  command
    .argument('[dir]')
    .allowExcessArguments()
    .option('--data-dir <dir>', 'the data directory, instead of the argument DIR')
    .option('--config <file>', 'read options from this YAML or JSON file');

const recovering = (command: Command): Command =>
  locating(
    command
      .option('--backup-key <file>', 'the key that encrypts the backup')
      .option('--secret-file <file>', 'a file that contains the read-write secret'),
  );
