import { subcommandHelp } from '../doozer-help.ts';
import type { Subcommand } from '../subcommand.ts';

export const help: Subcommand = {
  name: 'help',
  argumentNames: ['[command]'],
  summary: 'show help for a command',
  help: 'Describes <command> and its options. Without an argument, lists all commands.',
  run: async ({ loadCommandGroups, terminal }, [name = '']) => {
    await terminal.write(subcommandHelp(await loadCommandGroups(), name));
  },
};
