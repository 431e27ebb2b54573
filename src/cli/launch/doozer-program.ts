// The entry point of the bundle of `doozer`. launch.ts describes its exports.
import { runDoozer } from '../doozer.ts';

let commandName = 'help';

export const nameCommand = (): string => commandName;

export const run = (argv: readonly string[]): Promise<void> =>
  runDoozer(argv, (name) => {
    commandName = name;
  });
