// The entry point of the bundle of `doozer`. launch.ts describes its exports.

import { isFlagOn } from '../arguments/flags.ts';
import { readCommandLine } from '../doozer.ts';

export { runDoozer as run } from '../doozer.ts';

export function nameCommand(argv: readonly string[]): string {
  const { flags, subcommand } = readCommandLine(argv);
  return subcommand === undefined || isFlagOn(flags, 'h') ? 'help' : subcommand.name;
}
