import { Command } from 'commander';
import { toCommanderOption } from './arguments/flags.ts';
import { globalFlags } from './arguments/shared-flags.ts';
import {
  type CommandGroup,
  formatArgument,
  formatArguments,
  type Subcommand,
} from './subcommand.ts';

export const doozerExamples = `  doozer put /config/colour blue
  doozer cat /config/colour
  doozer ls -l /config
  doozer export /config >config.json
  doozer watch '/config/**' -- ./reload.sh
  doozer lock deploy -- ./deploy.sh
  doozer status --address 10.0.0.1:8046`;

export const doozerNotes = `
Options may come before or after the arguments. Everything after "--" is an argument, and so is a negative number.

The exit status is 0 on success, 1 for a missing file or a failed condition, 127 for invalid arguments, and 2 for other errors.
status exits with 1 if the cluster needs attention, and with 2 if it cannot commit writes.
elect and lock exit with the status of their program, or with 123 if they had to terminate it.
run NAME exits with 1 if the run needs attention.

Environment:
  DOOZER_URI         the cluster to use; --address takes precedence, but keeps the TLS settings and the
                     secret of a doozers: URI that lists that HOST:PORT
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

/** The maximum width of a command's arguments in the command list. */
const termMax = 30;
/** The width to which the commands' help texts are wrapped. */
const helpWidth = 120;

/** Returns the output of `doozer --help`. Commander only renders it: flags are parsed separately. */
export function usageText(groups: readonly CommandGroup[]): string {
  const terms = new Map<string, string>();
  const program = new Command('doozer')
    .usage('[options] COMMAND [options] [args]')
    .description('Reads and writes a doozer cluster. Run "doozer COMMAND --help" for details.')
    .helpOption(false)
    .helpCommand(false)
    .configureHelp({ helpWidth, subcommandTerm: (command) => terms.get(command.name()) ?? '' });
  for (const flag of globalFlags) program.addOption(toCommanderOption(flag));
  for (const { commands, title } of groups) {
    for (const verb of commands) {
      const shown = formatArguments(verb);
      // One long entry would widen the column for all commands.
      const words =
        shown.length > termMax ? verb.argumentNames.map(formatArgument).join(' ') : shown;
      terms.set(verb.name, `${verb.name} ${words}`.trimEnd());
      program.command(verb.name).summary(verb.summary).helpGroup(`${title}:`);
    }
  }
  // Commander prints the options first, but a new user needs the commands first.
  const [usage, description, options, ...commands] = program
    .helpInformation()
    .trimEnd()
    .split('\n\n');
  return `${[usage, description, ...commands, options].join('\n\n')}\n\nExamples:\n${doozerExamples}\n${doozerNotes}`;
}

/** Returns the output of `doozer help NAME`, which for an unknown command is only a usage line. */
export function subcommandHelp(groups: readonly CommandGroup[], name: string): string {
  if (name === '') return usageText(groups);
  const verb = groups.flatMap(({ commands }) => commands).find((known) => known.name === name);
  const args = verb === undefined ? '' : formatArguments(verb);
  const usage = `${`Usage: doozer [options] ${name} [options] ${args}`.trimEnd()}\n\n`;
  if (verb === undefined) return usage;
  const examples = (verb.examples ?? []).map((line) => `  ${line}\n`).join('');
  return `${usage}${verb.help}\n${formatOwnOptions(verb)}${examples && `\nExamples:\n${examples}`}`;
}

/** The help text for the flags that a command declares. */
function formatOwnOptions({ flags = [] }: Subcommand): string {
  const command = new Command().helpOption(false).configureHelp({ helpWidth });
  for (const flag of flags) command.addOption(toCommanderOption(flag));
  const text = command.helpInformation();
  return command.options.length === 0 ? '' : text.slice(text.indexOf('\nOptions:\n'));
}
