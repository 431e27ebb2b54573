// The entry point of the bundle of `doozer`. launch.ts describes its exports.
import { runDoozer } from '../doozer.ts';
import { createProgram } from '../program/doozer.ts';

export { nameCommand } from '../doozer.ts';

export const run = (argv: readonly string[]): Promise<void> => runDoozer(createProgram, argv);
