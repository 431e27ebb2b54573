import type { Command } from 'commander';
import { byHelp } from '../help-texts.ts';
import { atOption, backupKeyOption, fallbackBackupOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

export function addHistoryCommand(program: Command, act: Act): void {
  program
    .command('history <path>')
    .summary('show who changed what, and when')
    .description(`Prints every retained change at or below <path>, oldest first, with its time, revision, operation and client. <path> may
also be a glob, as in "doozer history '/config/*'". If it is a configuration document, a terminal also shows the changed
settings, without likely secrets, and the change's message. The end of a file's TTL is listed as "expired", and with
--json as a deletion with "expired": true.

--by selects the changes of one client, by name or address. --since selects those after a time: 1h, 2d, or a timestamp
such as "2026-12-01 10:00".

With --at, prints the file as it was at a revision, a timestamp, or a time ago such as 1h. For a glob, prints the paths
that existed then. It reads the backup if the history is too short. Write an etcd revision as etcd:REVISION. To return files to an earlier state, use "doozer undo".

  doozer history --at 41 /config/db
  doozer history --json --at 1h '/config/**'

The nodes' --history sets how much history is retained, by default a day. Standard error shows the oldest revision and its time.

With --json, prints one line per change, in the format of "doozer watch". For a document, it adds "settings" and "message".
An old version of a busy file may lack "body".
${byHelp}`)
    .addOption(atOption)
    .option(
      '--by <name>',
      'show only changes by the client with this name or address; may be repeated',
      collect,
      [],
    )
    .option(
      '--since <time>',
      'show only changes since this time: 1h, 17:29, yesterday, or "2026-12-01 10:00"',
    )
    .addOption(fallbackBackupOption)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./history.ts')).history));
}
