import { readEnvVariable } from '../../client/discovery/index.ts';
import type { BackupStore, RestoredState, RestoreTarget } from '../../server/backup/index.ts';
import type { backupKeyFlag } from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';
import type { BackupContext } from './flags.ts';
import { throttleProgress } from './restore-point.ts';

/** A subcommand of `doozer backup`. */
export type BackupAction = {
  /** The names of its arguments, all of which are required. */
  readonly argumentNames: readonly string[];
  /** Resolves with the exit status, or `undefined` for 0. */
  readonly run: (context: BackupContext, args: readonly string[]) => Promise<number | undefined>;
};

/** The context of any command that opens a backup. */
type KeyContext = CommandContext<[typeof backupKeyFlag]>;

const locateBackup = (url: string, { flags, terminal }: KeyContext) => ({
  url,
  keyFile: flags['backup-key'],
  keyText: readEnvVariable(terminal.env, 'DOOZER_BACKUP_SECRET') ?? null,
});

/**
 * Opens a backup store. The server code is imported lazily, so that other commands start faster.
 */
export async function openBackupStoreAt(url: string, context: KeyContext): Promise<BackupStore> {
  const { openBackupStore } = await import('./stored-state.ts');
  return openBackupStore(locateBackup(url, context), context.terminal.env);
}

/** Reads a state from the backup, and prints its progress and warnings. The caller must close the values. */
export async function readBackup(
  context: KeyContext,
  url: string,
  cluster: string | null,
  restoreTarget: RestoreTarget,
): Promise<RestoredState> {
  const { readBackupState } = await import('./stored-state.ts');
  const { printNotice, terminal } = context;
  const onProgress = throttleProgress(printNotice);
  const { restored, warnings } = await readBackupState(
    { ...locateBackup(url, context), cluster, restoreTarget, onProgress },
    terminal.env,
  );
  for (const what of restored.damageWarnings) printNotice(`${what}; restored without it`);
  for (const warning of warnings) printNotice(`warning: ${warning}`);
  return restored;
}
