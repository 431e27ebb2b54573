import { type Command, Help, type HelpConfiguration } from 'commander';

/** The descriptions state their own defaults, and long texts have their own line breaks. */
export const helpLayout: HelpConfiguration = {
  helpWidth: 120,
  optionDescription: ({ description }) => description,
  boxWrap: (text, width) => (text.includes('\n') ? text : Help.prototype.boxWrap(text, width)),
};

/** Returns the output of `--help`, which unlike `helpInformation` includes the examples and notes. */
export function formatHelp(command: Command): string {
  const parts: string[] = [];
  command.configureOutput({ writeOut: (text) => parts.push(text) }).outputHelp();
  return parts.join('');
}
