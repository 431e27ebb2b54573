import { type Command, CommanderError } from 'commander';
import {
  type CommandLine,
  isSwitchOn,
  listCommandPath,
  type OptionProblem,
  toCommanderWords,
} from '../kit/arguments/command-line.ts';
import { formatHelp } from '../kit/arguments/help.ts';
import { adviseOnOption, toDialect, translateCommandLine } from '../kit/arguments/other-tools.ts';
import { referToHelp, unknownCommandError } from '../kit/arguments/unknown-command.ts';
import { CliError, status } from '../kit/output/cli-error.ts';
import { errorJson, exitStatusFor, formatErrorLine } from '../kit/output/errors.ts';
import { withEscapedOutput } from '../kit/output/escaping.ts';
import { jsonLine } from '../kit/output/output.ts';
import { ignoreDebugSignal } from '../kit/process/debug-signal.ts';
import { recordInherited } from '../kit/process/inherited.ts';
import { hideSecrets, nameProcess } from '../kit/process/process-name.ts';
import { processSignals } from '../kit/process/signals.ts';
import { ClosedOutput, processTerminal, type Terminal } from '../kit/terminal.ts';
import { releaseVersion } from '../kit/version.ts';
import { runAction } from './context.ts';
import { createProgram, isOriginalCommand } from './program.ts';
import type { Act } from './subcommand.ts';

type CreateProgram = (act: Act) => Command;

let commandName = 'help';

/** Returns the name of the command that ran last, for the code cache. */
export const nameCommand = (): string => commandName;

/** Runs `doozer` with the given arguments and sets `process.exitCode`. */
export async function runDoozer(create: CreateProgram, argv: readonly string[]): Promise<void> {
  // Only a command line with `--` starts a program.
  if (argv.includes('--')) recordInherited();
  ignoreDebugSignal();
  // This must precede `nameProcess`, because setting the title also renames the process.
  hideSecrets();
  nameProcess('doozer');
  const signals = processSignals();
  process.exitCode = await runProgram(create, argv, processTerminal(signals));
  // Standard input may still be open, which would keep the process alive.
  if (signals.interrupted.aborted || process.exitCode === status.interrupted) process.exit();
}

/** Runs `doozer` on the given terminal and resolves with the exit status. */
export const doozer = (argv: readonly string[], terminal: Terminal): Promise<number> =>
  runProgram(createProgram, argv, terminal);

async function runProgram(
  create: CreateProgram,
  argv: readonly string[],
  raw: Terminal,
): Promise<number> {
  const terminal = withEscapedOutput(raw);
  let exit: number = status.done;
  const program = create(
    (load, traits = {}) =>
      async function () {
        exit = await runAction(this, await load(), traits, terminal);
      },
  );
  const line = translateCommandLine(program, argv);
  if (!isSwitchOn(line.given, 'help')) commandName = listCommandPath(line.command).join(' ');
  try {
    await dispatch(program, line, terminal);
    return exit;
  } catch (error) {
    if (error instanceof ClosedOutput) return status.done;
    if (terminal.interrupted.aborted) return status.interrupted;
    if (isSwitchOn(line.given, 'json')) terminal.printError(JSON.stringify(errorJson(error)));
    else {
      const explanation = error instanceof CliError ? error.explanation : null;
      const text = formatErrorLine(error, terminal.showProgressLine !== undefined);
      terminal.printError(explanation === null ? text : `${text}\n${explanation}`);
    }
    return exitStatusFor(error);
  }
}

/** Runs the command, or prints the help or the version. @throws CliError for an invalid command line. */
export async function dispatch(
  program: Command,
  line: CommandLine,
  terminal: Terminal,
): Promise<void> {
  const { args, command, given, problem } = line;
  if (command === program && isSwitchOn(given, 'version')) {
    const version = releaseVersion();
    return terminal.write(
      isSwitchOn(given, 'json') ? jsonLine({ program: 'doozer', version }) : `doozer ${version}\n`,
    );
  }
  const isGroup = command.commands.length > 0 && command.registeredArguments.length === 0;
  if (isGroup && args.length > 0) throw unknownCommandError(line);
  if (isSwitchOn(given, 'help')) return terminal.write(formatHelp(command));
  if (problem !== null) throw optionError(command, problem);
  // The original's commands ignore it. Elsewhere, `put /a --version 5` would store "5".
  if (isSwitchOn(given, 'version') && !isOriginalCommand(command))
    throw optionError(command, { reason: '-v and --version work only without a command' });
  try {
    await program.parseAsync(toCommanderWords(line, toDialect(program)), { from: 'user' });
  } catch (error) {
    throw error instanceof CommanderError ? toCliError(command, error) : error;
  }
}

function optionError(command: Command, { reason, unknown }: OptionProblem): CliError {
  const group = command.parent?.parent ? command.parent : command;
  const owners = group.commands
    .filter(({ options }) => group.parent && options.some((one) => one.name() === unknown?.name))
    .map((owner) => `"${group.name()} ${owner.name()}"`);
  const advice =
    owners.length > 0
      ? `it is an option of ${owners.join(', ')}`
      : adviseOnOption(unknown?.name ?? '');
  const text = advice === null ? reason : `unknown option ${unknown?.spelling}; ${advice}`;
  return new CliError(`doozer: ${text} ${referToHelp(command)}`);
}

/** Gives commander's errors the statuses of the original doozer. */
function toCliError(command: Command, { code, message }: CommanderError): CliError {
  switch (code) {
    case 'commander.help': {
      // A user who gives no command probably wants the help.
      const explanation = formatHelp(command).trimEnd();
      return new CliError('doozer: missing command', status.usage, { explanation });
    }
    case 'commander.missingArgument':
    case 'commander.excessArguments': {
      const use = `${listCommandPath(command).join(' ')} ${command.usage()}`;
      return new CliError(`doozer: wrong number of arguments; use: ${use}`, status.usage);
    }
    default: {
      const invalid = /^option '.*?(--[\w-]+) <.*?>' argument '(.*)' is invalid\. /s;
      const text = message.replace(/^error: /, '').replace(invalid, 'invalid value "$2" for $1: ');
      return new CliError(`doozer: ${text}`);
    }
  }
}
