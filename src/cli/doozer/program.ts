// The commander program of `doozer`. Each command has a directory, whose declare.ts has its options
// and help. Every start evaluates those files, so they import a command's body only through `act`.
import { Command, Help, Option } from 'commander';
import { findSubcommand, helpOption } from '../kit/arguments/command-line.ts';
import { formatHelp, helpLayout } from '../kit/arguments/help.ts';
import { unknownCommandError } from '../kit/arguments/unknown-command.ts';
import { addInsistingOptions } from '../kit/insistence.ts';
import {
  addClusterCommands,
  addCoordinationCommands,
  addDataCommands,
  addFileCommands,
  addFrequentCommands,
  addMainCommands,
  addOriginalCommands,
  addServiceCommands,
} from './headings.ts';
import type { Act } from './subcommand.ts';

export const doozerExamples = `  doozer put /config/colour blue
  doozer cat /config/colour
  doozer ls -l /config
  doozer export /config >config.json
  doozer watch '/config/**' -- ./reload.sh
  doozer lock deploy -- ./deploy.sh
  doozer status --address 10.0.0.1:8046`;

export const doozerNotes = `
Options may come before or after the arguments. Everything after "--" is an argument, and so is a negative number.

The exit status is 0 on success, 1 for a missing file or a failed condition, 127 for a wrong command or number of
arguments, and 2 for a bad option or any other error.
status exits with 1 if the cluster needs attention, and with 2 if it cannot commit writes.
elect and lock exit with the status of their program, or with 123 if they had to terminate it.
run NAME exits with 1 if the run needs attention.

Environment:
  DOOZER_URI         the cluster to use; --address takes precedence, but keeps the TLS settings and the
                     secret of a doozers: URI that lists that HOST:PORT; an empty value is an error
  DOOZER_BOOT_URI    the boot cluster, in which cluster names are looked up; --boot takes precedence
  DOOZER_TLSCA       for "doozers:", the CA file that verifies the nodes' certificates; "tlsca=" takes precedence
  DOOZER_TLSCERT     the client certificate file; "tlscert=" takes precedence
  DOOZER_TLSKEY      the key file of the client certificate; "tlskey=" takes precedence
  DOOZER_BACKUP_SECRET
                     the key of the backup, as text, for backup and undo; --backup-key takes precedence
  DOOZER_CODE_CACHE  the absolute path of the directory for compiled code, or "off"; the default is ~/.cache/doozer
  DOOZER_NODE_URI_FILE
                     a file to which doozer-etcd writes its URI; --address and DOOZER_URI take precedence
`;

const originalCommands = 'add del find get help nop rev self set stat touch wait watch'.split(' ');

export const isOriginalCommand = (command: Command): boolean =>
  command.parent?.parent === null && originalCommands.includes(command.name());
/** Every command of the original doozer accepts these, even if it does not use them. */
const originalOptions = ['-r <rev>', '-t <duration>'].map((flags) => new Option(flags).hideHelp());

/** Without `act`, the program parses its arguments and runs nothing. */
export const createProgram = (act: Act = () => async () => {}): Command =>
  assemble(act, [
    addFrequentCommands,
    addMainCommands,
    addFileCommands,
    addCoordinationCommands,
    addServiceCommands,
    addClusterCommands,
    addDataCommands,
    addOriginalCommands,
    addHelpCommands,
  ]);

/** Has only the commands that scripts call most often, so that their bundle is small. */
export const createQuickProgram = (act: Act): Command =>
  assemble(act, [addFrequentCommands, addOriginalCommands]);

function assemble(act: Act, groups: readonly ((program: Command, act: Act) => void)[]): Command {
  const program = new Command('doozer')
    .usage('[options] COMMAND [options] [args]')
    .description('Reads and writes a doozer cluster. Run "doozer COMMAND --help" for details.')
    .option(
      '-a, --address <uri>',
      'the cluster to use: HOST:PORT, http://HOST:PORT or https://HOST:PORT, a comma-separated list of them, or a URI such as "doozer:?ca=HOST:PORT&sk=SECRET" (default 127.0.0.1:8046)',
    )
    .option('-b, --boot <uri>', 'the boot cluster, in which the "cn" of --address is looked up')
    .option('--json', 'print results and errors as JSON, one value per line')
    .option('-v, --version', 'print the version')
    .addHelpOption(helpOption)
    .helpCommand(false)
    .configureHelp({ ...helpLayout, subcommandTerm, formatHelp: formatWithCommandsFirst })
    .addHelpText('after', `\nExamples:\n${doozerExamples}\n${doozerNotes.trimEnd()}`)
    .configureOutput({ writeErr: () => {} })
    .exitOverride();
  for (const addCommands of groups) addCommands(program, act);
  addInsistingOptions(program);
  for (const command of program.commands.filter(isOriginalCommand)) {
    for (const option of originalOptions)
      if (!command.options.some(({ short }) => short === option.short)) command.addOption(option);
  }
  return program;
}

function addHelpCommands(program: Command, act: Act): void {
  program.commandsGroup('Get help:');

  program
    .command('help [command...]')
    .summary('show help for a command')
    .description('Describes <command> and its options. Without an argument, lists all commands.')
    .action(
      act(
        async () =>
          ({ terminal }, names) =>
            terminal.write(describe(program, names)),
      ),
    );

  const completion = program
    .command('completion <shell>')
    .usage('bash | zsh | fish')
    .summary('print a shell completion script for doozer and doozerd')
    .description(`Prints a script that completes options, commands and cluster paths for doozer and doozerd. Paths come from the
cluster given by --address on the command line or by DOOZER_URI, provided that it responds within a second.

  bash  source <(doozer completion bash)
  zsh   source <(doozer completion zsh)
  fish  doozer completion fish | source`)
    .action(act(async () => (await import('./completion/completion.ts')).printScript));
  completion
    .command('candidates <program...>', { hidden: true })
    .action(
      act(
        async () => async (context, words) =>
          (await import('./completion/completion.ts')).printCandidates(context, program, words),
      ),
    );
}

function describe(command: Command, [name, ...rest]: readonly string[]): string {
  if (name === undefined) return formatHelp(command);
  const subcommand = findSubcommand(command, name);
  if (subcommand !== undefined) return describe(subcommand, rest);
  throw unknownCommandError({ args: [name, ...rest], command });
}

/** Omits "[options]" and the aliases, which would widen the list of commands. */
function subcommandTerm(command: Command): string {
  return Help.prototype.subcommandTerm(command).replace(/\|\S+| \[options\]/g, '');
}

/** Commander prints the options first, but a new user needs the commands first. */
function formatWithCommandsFirst(command: Command, help: Help): string {
  const text = Help.prototype.formatHelp.call(help, command, help);
  return text.replace(/(\nOptions:\n(?:.+\n)+)([\s\S]*)/, '$2$1');
}
