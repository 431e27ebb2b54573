import type { BackupStore } from '../../server/backup/index.ts';
import { lastGiven } from '../arguments/flags.ts';
import type { CommandContext } from '../subcommand.ts';

/** A subcommand of `doozer backup`. */
export type BackupAction = {
  /** The names of its arguments, all of which are required. */
  readonly argumentNames: readonly string[];
  /** Resolves with the exit status, or `undefined` for 0. */
  readonly run: (context: CommandContext, args: readonly string[]) => Promise<number | undefined>;
};

/**
 * Opens a backup store. The server code is imported lazily, so that other commands start faster.
 */
export async function openBackupStoreAt(
  url: string,
  { flags, terminal }: CommandContext,
): Promise<BackupStore> {
  const { openBackupStore } = await import('./stored-state.ts');
  return openBackupStore(url, lastGiven(flags, 'backup-key'), terminal.env);
}
