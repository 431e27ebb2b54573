// Names the change that a command makes, and states its purpose.

import type { Command } from 'commander';
import { type ChangePurpose, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { listCommandPath } from '../kit/arguments/command-line.ts';
import type { CommandPurpose } from './subcommand.ts';

/** These switches say only how a command asks or reports. */
const unrecordedSwitches = ['yes', 'force', 'quiet'];

/** Every word of the action comes from the command's definition, because an argument may be a secret. */
export function describeCommand(command: Command): CommandPurpose {
  const switches = command.options
    .filter((option) => !option.required && !unrecordedSwitches.includes(option.name()))
    .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli');
  const words = [
    ...listCommandPath(command).slice(1),
    ...switches.map(({ short, long }) => short ?? long),
  ];
  return {
    action: words.join(' ').slice(0, limits.changeActionLengthMax),
    message: command.opts<{ message?: string }>().message ?? '',
  };
}

/** Makes the client's later writes one change. */
export function beginChange(
  client: Client,
  purpose: CommandPurpose & Partial<ChangePurpose>,
): void {
  client.admin.beginChange({ purpose: { ...purpose, client: 'command' } });
}
