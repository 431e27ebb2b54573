import type { Command } from 'commander';
import { suggestName, truncateForMessage } from '../../../base/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type CommandLine, listCommandPath } from './command-line.ts';
import { adviseOnCommand } from './other-tools.ts';

export const referToHelp = (command: Command): string =>
  `(see "${listCommandPath(command).join(' ')} --help")`;

export function unknownCommandError({
  args,
  command,
}: Pick<CommandLine, 'args' | 'command'>): CliError {
  const [name = ''] = args;
  const names = command.commands.map((one) => one.name());
  const near = suggestName(name, names);
  const advice =
    command.parent === null
      ? (adviseOnCommand(args) ?? (near && `did you mean "${near}"?`))
      : names.length === 0
        ? null
        : `use ${names.join(', ')}`;
  const hint = advice === null ? '' : `; ${advice}`;
  return new CliError(
    `doozer: unknown command "${truncateForMessage(name)}"${hint} ${referToHelp(command)}`,
    status.usage,
  );
}
