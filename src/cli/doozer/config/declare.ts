import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addConfigCommand(program: Command, act: Act): void {
  const config = program
    .command('config')
    .helpCommand(false)
    .summary('change a configuration, and check it with the running programs')
    .description(`Keeps a configuration as one file, which the library's "config" reads. The ending of <path> gives the format: .json or
.jsonc for JSON with comments, .yaml, .yml or .toml. A document can have up to 1 MiB, and each change is one write.
<path> can also be a directory with a file for each setting.

apply, set and rollback first offer the change to the programs that follow <path>, which validate it with their own schemas.
If one rejects it or does not respond, nothing is written. After the write, they wait until each program confirms that it
uses it. A setting that no program reads is written, with a warning. A near miss of a setting or of a followed path needs
--new.

Each change prints the changed settings with "-" and "+", and hides likely secrets. With --json, it prints {"path",
"revision", "written", "programs", "unchecked", "changes"}. Each change has "setting" and "change", and "previous" and "value"
unless it is "hidden". Each program is as in "config status".

Exit status 1 if an objection or a near miss stops the change, if the document or the setting does not exist, or if
--if-revision or --min-programs fails. Exit status 3 if the command went ahead, but not every program has confirmed or a
node could not be checked. With --ignore-silent, a program that responds neither before nor after the write does not count.`);
  // The exit status follows the output.
  const traits = { outlivesReader: true };

  changing(config.command('apply <path> [file]'))
    .summary('store a local file')
    .description(`Parses the local <file>, or standard input, and stores it with its comments. If <path> is a directory, writes what
"doozer import" would, in one transaction.

${checksHelp}`)
    .addHelpText('after', formatExamples(['doozer config apply /config/shop.yaml shop.yaml']))
    .action(act(async () => (await import('./apply.ts')).applyFile, traits));

  changing(config.command('set <path> <setting> [value]'))
    .summary('change, add or remove one setting')
    .description(`Changes or adds one setting, and leaves all other text as it is.

${settingHelp} 'hosts[]' is a new last item.
To create a key with dots, write 'labels["example.com/tier"]'.

A string stays a string, and so does a new item in a list of strings, or a new secret. Any other <value> is read as JSON if it
is valid JSON, and otherwise as a string. "-" reads the value from standard input. Put "--" before a value that starts with
"-" and is not a number.

${checksHelp}`)
    .option('--remove', 'remove the setting or list item, and take no value')
    .option('--type <type>', "read the value as string or as json, whatever the setting's type")
    .addHelpText(
      'after',
      formatExamples([
        'doozer config set /config/shop.yaml db.port 6432',
        "doozer config set /config/shop.yaml 'origins[]' https://shop.example",
        'doozer config set /config/shop.yaml db.pool --remove',
      ]),
    )
    .action(act(async () => (await import('./set.ts')).setSetting, traits));

  changing(config.command('rollback <path>'))
    .summary('return to an earlier version')
    .description(`Returns to the previous version or the one of --to, from the history or the backup.

${checksHelp}`)
    .option(
      '--to <when>',
      'the state to return to: a revision, "10 minutes ago" or "2026-12-01 10:00" (default the previous version)',
    )
    .addHelpText(
      'after',
      formatExamples(["doozer config rollback /config/shop.yaml --to '10 minutes ago'"]),
    )
    .action(act(async () => (await import('./rollback.ts')).rollBack, traits));

  config
    .command('get <path> [setting]')
    .summary('print a setting')
    .description(`Prints a string as it is, and any other value as JSON.
${settingHelp}

Exit status 1 if the document or the setting does not exist. With --json: {"path", "revision", "value"}.`)
    .addHelpText('after', formatExamples(['doozer config get /config/shop.yaml db.port']))
    .action(act(async () => (await import('./get.ts')).getSetting));

  surveying(config.command('status [path]'))
    .summary('list the programs that follow a configuration')
    .description(`Lists each program with its revision, or with what it rejects. Exit status 1 if there is a rejection or if --min-programs
fails, and 3 if not every program has confirmed or a node could not be checked. A program that follows a glob with "configs" has
a further line for each document that it rejects.

With --json, each line is {"id", "name", "address", "node", "path", "isDocument", "revision", "verdict", "problem"}, with
"unread" if the program can tell which settings it does not read.`)
    .action(act(async () => (await import('./status.ts')).showStatus, traits));
}

const checksHelp =
  'The running programs check the change first. "doozer config --help" describes that, the output and the exit status.';
const settingHelp =
  "A <setting> is written like db.port or 'hosts[0].name', and a key with dots is found if it exists.";

const surveying = (command: Command): Command =>
  command
    .option(
      '--min-programs <count>',
      'fail, and write nothing, unless at least this many programs follow <path> and respond',
      parseWholeOption,
    )
    .option('--wait <duration>', 'how long programs may take to respond (default 5s)');

const changing = (command: Command): Command =>
  surveying(command)
    .option(
      '--dry-run',
      'print the changed settings and check them with the programs, but write nothing',
    )
    .option(
      '--if-revision <rev>',
      'write only if the document was last written at this revision; 0 means that it must not exist',
      parseWholeOption,
    )
    .addOption(messageOption);
