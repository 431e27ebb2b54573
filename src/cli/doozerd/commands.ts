import type { CommandSpec } from './command.ts';
import { checkCommand, newEpochCommand } from './doozerd-data-directory.ts';
import { restoreCommand } from './restore.ts';

/** The commands of `doozerd`, for the man page and shell completion. */
export const doozerdCommands: readonly CommandSpec[] = [
  checkCommand,
  newEpochCommand,
  restoreCommand,
];
