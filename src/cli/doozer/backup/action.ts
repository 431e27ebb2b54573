import { readEnvVariable } from '../../../client/discovery/index.ts';
import type { BackupStore, RestoredState, RestoreTarget } from '../../../server/backup/index.ts';
import { throttleProgress } from '../../kit/times/restore-point.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import type { BackupOptions } from './options.ts';

export type BackupAction = Action<BackupOptions>;

/** The context of any command that opens a backup. */
type KeyContext = CommandContext<{ readonly backupKey?: string }>;

const locateBackup = (url: string, { options, terminal }: KeyContext) => ({
  url,
  keyFile: options.backupKey ?? null,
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
