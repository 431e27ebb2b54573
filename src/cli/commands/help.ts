import type { Subcommand } from '../subcommand.ts';

export const help: Subcommand = {
  name: 'help',
  argumentNames: ['[command]'],
  summary: 'show help for a command',
  help: 'Describes <command> and its options. Without an argument, lists all commands.',
  run: async ({ formatHelp, terminal }, [name = '']) => {
    await terminal.write(formatHelp(name));
  },
};
