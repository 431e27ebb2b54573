import type { Flag } from '../arguments/flags.ts';
import { atFlag, backupKeyFlag, messageFlag, yesFlag } from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const backupFlags = [
  atFlag,
  {
    name: 'c',
    aliases: ['cluster'],
    valuePlaceholder: 'name',
    description: 'the name or id of the cluster; required if the store contains several',
  },
  backupKeyFlag,
  { ...yesFlag, description: 'encrypt: encrypt the objects instead of listing them' },
  messageFlag,
] as const satisfies Flag[];

export type BackupContext = CommandContext<typeof backupFlags>;
