// The entry point of the small bundle of `doozer`'s frequent commands. launch.ts describes its exports.
import { runDoozer } from '../doozer.ts';
import { createQuickProgram } from '../program/doozer.ts';

export { nameCommand } from '../doozer.ts';

export const run = (argv: readonly string[]): Promise<void> => runDoozer(createQuickProgram, argv);
