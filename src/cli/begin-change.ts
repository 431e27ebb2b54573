// Names the change that a command makes, and states its purpose.

import { type ChangePurpose, limits } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import { isFlagOn, type ParsedFlags, readFlags, shownSpellings } from './arguments/flags.ts';
import { messageFlag } from './arguments/shared-flags.ts';
import type { CommandPurpose, Subcommand } from './subcommand.ts';

/** These switches say only how a command asks or reports. */
const unrecordedSwitches = ['yes', 'force', 'quiet'];

/** Every word of the action comes from the command's definition, because an argument may be a secret. */
export function describeCommand(
  { argumentNames, choicesByArgument, flags: table = [], name }: Subcommand,
  flags: ParsedFlags,
): CommandPurpose {
  const choices = choicesByArgument?.[argumentNames[0]?.replace(/\W/g, '') ?? ''] ?? [];
  const switches = table
    .filter((flag) => flag.valuePlaceholder === null && !unrecordedSwitches.includes(flag.name))
    .filter((flag) => isFlagOn(flags, flag.name));
  const words = [
    name,
    ...choices.filter((choice) => choice === flags.positionals[0]),
    ...switches.map((flag) => shownSpellings(flag)[0]),
  ];
  return {
    action: words.join(' ').slice(0, limits.changeActionLengthMax),
    message: readFlags([messageFlag], flags).message ?? '',
  };
}

/** Makes the client's later writes one change. */
export function beginChange(
  client: Client,
  purpose: CommandPurpose & Partial<ChangePurpose>,
): void {
  client.admin.beginChange({ purpose: { ...purpose, client: 'command' } });
}
