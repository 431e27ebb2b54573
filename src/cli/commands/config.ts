import { truncateForMessage } from '../../base/index.ts';
import { lastGiven, spellFlag } from '../arguments/flags.ts';
import { type ConfigContext, configFlags } from '../config/flags.ts';
import { CliError, status } from '../output/cli-error.ts';
import { defineCommand } from '../subcommand.ts';

type Action = {
  readonly usage: string;
  readonly argumentCounts: readonly number[];
  readonly flagNames: readonly (typeof configFlags)[number]['name'][];
  readonly load: () => Promise<
    (context: ConfigContext, args: readonly string[]) => Promise<number | undefined>
  >;
};

const actions = new Map<string, Action>([
  [
    'apply',
    {
      usage: 'apply <path> [file]',
      argumentCounts: [1, 2],
      flagNames: [
        'dry-run',
        'force',
        'if-revision',
        'ignore-silent',
        'message',
        'min-programs',
        'wait',
      ],
      load: async () => (await import('../config/apply.ts')).applyFile,
    },
  ],
  [
    'set',
    {
      usage: 'set <path> <setting> <value>',
      argumentCounts: [2, 3],
      flagNames: [
        'dry-run',
        'force',
        'if-revision',
        'ignore-silent',
        'message',
        'min-programs',
        'remove',
        'type',
        'wait',
      ],
      load: async () => (await import('../config/set.ts')).setSetting,
    },
  ],
  [
    'rollback',
    {
      usage: 'rollback <path> [--to <when>]',
      argumentCounts: [1],
      flagNames: [
        'dry-run',
        'force',
        'if-revision',
        'ignore-silent',
        'message',
        'min-programs',
        'to',
        'wait',
      ],
      load: async () => (await import('../config/rollback.ts')).rollBack,
    },
  ],
  [
    'get',
    {
      usage: 'get <path> [setting]',
      argumentCounts: [1, 2],
      flagNames: [],
      load: async () => (await import('../config/get.ts')).getSetting,
    },
  ],
  [
    'status',
    {
      usage: 'status [path]',
      argumentCounts: [0, 1],
      flagNames: ['min-programs', 'wait'],
      load: async () => (await import('../config/status.ts')).showStatus,
    },
  ],
]);

export const config = defineCommand({
  name: 'config',
  // The exit status follows the output.
  outlivesReader: ([action]) => action !== 'get',
  argumentNames: ['action', '[path]', '[word...]'],
  choicesByArgument: { action: [...actions.keys()] },
  usage: 'apply|set|rollback|get|status [path] [arguments]',
  flags: configFlags,
  summary: 'change a configuration, and check it with the running programs',
  help: `Keeps a configuration as one file, which the library's "config" reads. The ending of <path> gives the format: .json or
.jsonc for JSON with comments, .yaml, .yml or .toml. A document can have up to 1 MiB, and each change is one write.

  apply <path> [file]           parses the local <file>, or standard input, and stores it with its comments
  set <path> <setting> <value>  changes or adds one setting, and leaves all other text as it is
  rollback <path>               returns to the previous version or the one of --to, from the history or the backup
  get <path> [setting]          prints a string as it is, and any other value as JSON
  status [path]                 lists each program with its revision, or with what it rejects

apply, set and rollback first offer the change to the programs that follow <path>, which validate it with their own schemas.
If one rejects it or does not respond, nothing is written. After the write, they wait until each program confirms that it
uses it. A setting that no program reads is written, with a warning. A near miss of a setting or of a followed path needs
--force.

<path> can also be a directory with a file for each setting. apply then writes what "doozer import" would, in one transaction.

A <setting> is written like db.port or 'hosts[0].name', and 'hosts[]' is a new last item. A key with dots is found if it
exists; to create one, write 'labels["example.com/tier"]'.

A string stays a string, and so does a new item in a list of strings, or a new secret. Any other <value> is read as JSON if it
is valid JSON, and otherwise as a string. "-" reads the value from standard input. Put "--" before a value that starts with "-" and is not a
number.

Each change prints the changed settings with "-" and "+", and hides likely secrets. With --json, it prints {"path",
"revision", "written", "programs", "unchecked", "changes"}. Each change has "setting" and "change", and "previous" and "value"
unless it is "hidden". Each program, and each line of status, is {"id", "name", "address", "node", "path", "isDocument",
"revision", "verdict", "problem"}, with "unread" if it can tell which settings it does not read. get prints
{"path", "revision", "value"}.

Exit status 1 if an objection or a near miss stops the change, if the document or the setting does not exist, if --if-revision
or --min-programs fails, or if status finds a rejection. Exit status 3 if the command went ahead, but not every program has confirmed or a
node could not be checked.`,
  examples: [
    'doozer config apply /config/shop.yaml shop.yaml',
    'doozer config set /config/shop.yaml db.port 6432',
    "doozer config set /config/shop.yaml 'origins[]' https://shop.example",
    'doozer config set /config/shop.yaml db.pool --remove',
    "doozer config rollback /config/shop.yaml --to '10 minutes ago'",
    'doozer config get /config/shop.yaml db.port',
    'doozer config status',
  ],
  run: async (context, [name = '', ...args]) => {
    const action = actions.get(name);
    if (action === undefined) {
      throw new CliError(
        `doozer: unknown config action "${truncateForMessage(name)}"; use apply, set, set --remove, rollback, get or status`,
        status.usage,
      );
    }
    if (!action.argumentCounts.includes(args.length))
      throw new CliError(
        `doozer: wrong number of arguments; use: doozer config ${action.usage}`,
        status.usage,
      );
    const stray = configFlags.find(
      (flag) =>
        !action.flagNames.includes(flag.name) && lastGiven(context.flags, flag.name) !== null,
    );
    if (stray !== undefined)
      throw new CliError(
        `doozer: config ${name} does not take ${spellFlag(stray.name)}`,
        status.usage,
      );
    return (await action.load())(context, args);
  },
});
