// The entry point of the bundle of `doozer`. launch.ts describes its exports.

import { isFlagOn } from '../arguments/flags.ts';
import { readCommandLine, runDoozer } from '../doozer.ts';

let commandName = 'help';

export const nameCommand = (): string => commandName;

export async function run(argv: readonly string[]): Promise<void> {
  // This comes first, because it hides the secrets in the arguments.
  const finished = runDoozer(argv);
  const { flags, subcommand } = await readCommandLine(argv);
  if (subcommand !== undefined && !isFlagOn(flags, 'h')) commandName = subcommand.name;
  await finished;
}
