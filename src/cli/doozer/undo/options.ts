import type { CommandContext } from '../subcommand.ts';

type UndoOptions = {
  readonly to?: string;
  readonly change?: string;
  readonly last?: boolean;
  readonly force?: boolean;
  readonly allow?: readonly string[];
  readonly deleted?: boolean;
  readonly etcdPrefix: readonly string[];
  readonly kubernetesNamespace: readonly string[];
  readonly dryRun?: boolean;
  readonly backup?: string;
  readonly backupKey?: string;
};

export type UndoContext = CommandContext<UndoOptions>;

/** Returns the options with which another undo reads the same backup. */
export const listBackupWords = ({ options }: UndoContext): string[] =>
  Object.entries({ '--backup': options.backup, '--backup-key': options.backupKey }).flatMap(
    ([name, value]) => (value === undefined ? [] : [name, value]),
  );
