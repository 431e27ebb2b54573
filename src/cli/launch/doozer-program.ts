// The entry point of the bundle of `doozer`. launch.ts describes its exports.
import { runDoozer } from '../doozer/main.ts';
import { createProgram } from '../doozer/program.ts';

export { nameCommand } from '../doozer/main.ts';

export const run = (argv: readonly string[]): Promise<void> => runDoozer(createProgram, argv);
