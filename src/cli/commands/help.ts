import type { Verb } from '../verb.ts';

export const help: Verb = {
  name: 'help',
  args: ['[command]'],
  summary: 'show help for a command',
  help: 'Describes <command> and its options. Without an argument, lists all commands.',
  run: async ({ helpOf, terminal }, [name = '']) => {
    await terminal.write(helpOf(name));
  },
};
