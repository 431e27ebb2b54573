// The entry point of the small bundle of `doozer`'s frequent commands. launch.ts describes its exports.
import { runDoozer } from '../doozer/main.ts';
import { createQuickProgram } from '../doozer/program.ts';

export { nameCommand } from '../doozer/main.ts';

export const run = (argv: readonly string[]): Promise<void> => runDoozer(createQuickProgram, argv);
