import { truncateForMessage } from '../../base/index.ts';
import { type Flag, lastGiven, spellFlag } from '../arguments/flags.ts';
import { numberValidator } from '../arguments/numbers.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext, Subcommand } from '../subcommand.ts';

type Action = {
  readonly usage: string;
  readonly argumentCounts: readonly number[];
  readonly flagNames: readonly string[];
  readonly load: () => Promise<(context: CommandContext, args: readonly string[]) => Promise<void>>;
};

const actions: ReadonlyMap<string, Action> = new Map([
  [
    'apply',
    {
      usage: 'apply <path> [file]',
      argumentCounts: [1, 2],
      flagNames: ['dry-run', 'if-revision'],
      load: async () => (await import('../config/apply.ts')).applyDocument,
    },
  ],
  [
    'set',
    {
      usage: 'set <path> <setting> <value>',
      argumentCounts: [2, 3],
      flagNames: ['dry-run', 'if-revision', 'remove', 'type'],
      load: async () => (await import('../config/set.ts')).setSetting,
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
]);

// biome-ignore format: one table row per line.
const flags: readonly Flag[] = [
  { name: 'dry-run', valuePlaceholder: null, description: 'apply, set: print the changed settings, and write nothing' },
  { name: 'if-revision', valuePlaceholder: 'rev', description: 'apply, set: write only if the document was last written at this revision; 0 means that it must not exist', validate: numberValidator('if-revision') },
  { name: 'remove', valuePlaceholder: null, description: 'set: remove the setting or list item, and take no value' },
  { name: 'type', valuePlaceholder: 'type', description: "set: read the value as string or as json, whatever the setting's type" },
];

export const config: Subcommand = {
  name: 'config',
  argumentNames: ['action', 'path', '[word...]'],
  choicesByArgument: { action: [...actions.keys()] },
  usage: 'apply|set|get <path> [arguments]',
  flags,
  summary: 'store a JSON, YAML or TOML document, and change its settings',
  help: `Keeps a configuration as one file, which the library's "config" reads. The ending of <path> gives the format: .json or
.jsonc for JSON with comments, .yaml, .yml or .toml. A document can have up to 1 MiB, and each change is one write.

  apply <path> [file]           parses the local <file>, or standard input, and stores it with its comments
  set <path> <setting> <value>  changes or adds one setting, and leaves all other text as it is
  get <path> [setting]          prints a string as it is, and any other value as JSON

A <setting> is written like db.port or 'hosts[0].name', and 'hosts[]' is a new last item. A key with dots is found if it
exists; to create one, write 'labels["example.com/tier"]'.

A string stays a string, and so does a new item in a list of strings. Any other <value> is read as JSON if it is valid JSON,
and otherwise as a string. "-" reads the value from standard input. Put "--" before a value that starts with "-" and is not a
number.

apply and set print the changed settings with "-" and "+", and hide likely secrets. With --json, they print {"path",
"revision", "written", "changes"}. Each change has "setting" and "change", and "previous" and "value" unless it is "hidden".
get prints {"path", "revision", "value"}. Exit status 1 if the document or the setting does not exist, or --if-revision fails.`,
  examples: [
    'doozer config apply /config/shop.yaml shop.yaml',
    'doozer config set /config/shop.yaml db.port 6432',
    "doozer config set /config/shop.yaml 'origins[]' https://shop.example",
    'doozer config set /config/shop.yaml db.pool --remove',
    'doozer config get /config/shop.yaml db.port',
  ],
  run: async (context, [name = '', ...args]) => {
    const action = actions.get(name);
    if (action === undefined) {
      throw new CliError(
        `doozer: unknown config action "${truncateForMessage(name)}"; use apply, set, set --remove or get`,
        status.usage,
      );
    }
    if (!action.argumentCounts.includes(args.length))
      throw new CliError(
        `doozer: wrong number of arguments; use: doozer config ${action.usage}`,
        status.usage,
      );
    const stray = flags.find(
      (flag) =>
        !action.flagNames.includes(flag.name) && lastGiven(context.flags, flag.name) !== null,
    );
    if (stray !== undefined)
      throw new CliError(
        `doozer: config ${name} does not take ${spellFlag(stray.name)}`,
        status.usage,
      );
    await (await action.load())(context, args);
  },
};
