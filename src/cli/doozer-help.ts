import { Command } from 'commander';
import { type Flag, toCommanderOption } from './flag-table.ts';
import { globalFlags } from './shared-flags.ts';
import { formatArgument, formatArguments, type Subcommand } from './subcommand.ts';

/**
 * Every flag of `doozer`, each with the commands that declare it. All of them are accepted before and after any
 * command. If two commands declare the same name, the table holds the first declaration.
 */
export function createFlagTable(verbs: readonly Subcommand[]): readonly Flag[] {
  const table = new Map<string, Flag>();
  for (const verb of verbs) {
    for (const flag of verb.flags ?? []) {
      const known = table.get(flag.name) ?? flag;
      table.set(flag.name, { ...known, verbs: [...(known.verbs ?? []), verb.name] });
    }
  }
  return [...globalFlags, ...table.values()];
}

export const doozerNotes = `
Options may come before or after the command, but not after its first argument, except for access, backup and run.

The exit status is 0 on success, 1 on a revision mismatch, 127 for an invalid command line, and 2 for other errors.
status exits with 1 if the cluster needs attention, and with 2 if it cannot commit writes.
elect and lock exit with the status of their program, or with 123 if they had to terminate it.
run NAME exits with 1 if the run needs attention.

Environment:
  DOOZER_URI       the cluster to use; -a takes precedence
  DOOZER_BOOT_URI  the boot cluster, in which cluster names are looked up; -b takes precedence
  DOOZER_TLSCA     for "doozers:", the CA file that verifies the nodes' certificates; "tlsca=" takes precedence
  DOOZER_TLSCERT   the client certificate file; "tlscert=" takes precedence
  DOOZER_TLSKEY    the key file of the client certificate; "tlskey=" takes precedence
`;

/** The maximum width of a command's arguments in the command list. */
const termMax = 30;

/**
 * Creates the commander program, which only renders the help and counts arguments. Flags are parsed
 * separately.
 */
export function createDoozerProgram(verbs: readonly Subcommand[]): Command {
  const formatTerm = (name: string): string => {
    const verb = verbs.find((known) => known.name === name);
    if (verb === undefined) return name;
    const shown = formatArguments(verb);
    // One long entry would widen the column for all commands.
    const words = shown.length > termMax ? verb.args.map(formatArgument).join(' ') : shown;
    return `${name} ${words}`.trimEnd();
  };
  const program = new Command('doozer')
    .usage('[options] COMMAND [options] [args]')
    .description('Reads and writes a doozer cluster. Run "doozer help COMMAND" for details.')
    .helpOption(false)
    .helpCommand(false)
    .configureHelp({ subcommandTerm: (command) => formatTerm(command.name()) });
  for (const flag of globalFlags) program.addOption(toCommanderOption(flag));
  for (const verb of verbs) {
    const command = program
      .command(verb.name)
      .usage(`[options] ${formatArguments(verb)}`.trimEnd())
      .summary(verb.summary)
      .description(verb.summary)
      .helpOption(false)
      .allowExcessArguments(false);
    for (const name of verb.args) command.argument(formatArgument(name));
  }
  return program;
}

/** Returns the output of `doozer -h`. */
export const usageText = (program: Command): string => program.helpInformation() + doozerNotes;

/** Returns the output of `doozer help NAME`, which for an unknown command is only a usage line. */
export function subcommandHelp(verbs: readonly Subcommand[], name: string): string {
  if (name === '') return usageText(createDoozerProgram(verbs));
  const verb = verbs.find((known) => known.name === name);
  const args = verb === undefined ? '' : formatArguments(verb);
  const usage = `${`Usage: doozer [options] ${name} [options] ${args}`.trimEnd()}\n\n`;
  return verb === undefined ? usage : `${usage}${verb.help}\n${formatOwnOptions(verb)}`;
}

/** The help text for the flags that a command declares. */
function formatOwnOptions({ flags = [] }: Subcommand): string {
  const command = new Command().helpOption(false);
  for (const flag of flags) command.addOption(toCommanderOption(flag));
  const text = command.helpInformation();
  return command.options.length === 0 ? '' : text.slice(text.indexOf('\nOptions:\n'));
}

/**
 * Returns true if `command` accepts this number of arguments. Anything that looks like a flag
 * counts as an argument.
 */
export async function takesArguments(command: Command, words: readonly string[]): Promise<boolean> {
  let taken = false;
  const silent = { writeOut: () => undefined, writeErr: () => undefined };
  command.exitOverride().configureOutput(silent);
  command.action(() => {
    taken = true;
  });
  try {
    await command.parseAsync(['--', ...words], { from: 'user' });
  } catch {
    return false;
  }
  return taken;
}
