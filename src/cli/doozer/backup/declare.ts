import { type Command, Option } from 'commander';
import { formatExamples } from '../help-texts.ts';
import { atOption, backupKeyOption, messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

const storeHelp =
  'A store is a directory or s3://BUCKET/PREFIX. An encrypted store needs --backup-key FILE or DOOZER_BACKUP_SECRET.';
const noteJsonHelp = 'With --json: {"store", "cluster", "clusterId", "note"}.';
const clusterOption = new Option(
  '-c, --cluster <name>',
  'the name or id of the cluster; required if the store contains several',
);

export function addBackupCommand(program: Command, act: Act): void {
  const backup = program
    .command('backup')
    .helpCommand(false)
    .summary('check the backup and recover files from it')
    .description(`${storeHelp}

To return files of the same cluster to an earlier state, use "doozer undo".`);
  const traits = { outlivesReader: true };

  backup
    .command('init <store>')
    .summary('initialise a store')
    .description(`Initialises the store for doozerd --backup STORE. Nodes never write to or restore from a store that is not initialised,
so an empty mount point is not mistaken for a backup.

${storeHelp}`)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./store.ts')).init, traits));

  backup
    .command('status')
    .summary('show the age and the problems of the backup')
    .description(`Shows, for the cluster at --address, the age of the backup, which node writes it, any problems, and the last test restore.
Exit status 0: healthy. 1: needs attention. 2: no new data is being backed up.

With --json: {"cluster", "verdict", "store", "newest", "ageMs", "behindMs", "copiedBy", "proved", "restoreMs",
"keyFingerprint", "problems"}, each problem with "at" and "what".`)
    .action(act(async () => (await import('./status.ts')).backupStatus, traits));

  backup
    .command('list <store>')
    .summary('list the clusters and epochs in a store')
    .description(`Lists the clusters and epochs in the store, with the period that can be restored.

With --json, each epoch is {"cluster", "clusterId", "epoch", "state", "from", "to", "bytes"}, and has "note" if it is one.`)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./store.ts')).list, traits));

  backup
    .command('get <store> <glob>')
    .summary('print files from a backup')
    .description(`Prints a file from the backup, or the paths that match a glob, without restoring a cluster. Exit status 1 if no file matched.

With --json, each file is {"path", "revision", "created", "lease", "body"}, with "bodyBase64" if it is not UTF-8.
A file with a TTL also has "expiresAt", "clusterId" and "epoch".`)
    .addOption(atOption)
    .addOption(clusterOption)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./get.ts')).get));

  backup
    .command('put')
    .summary('write missing files back to the cluster')
    .description(`Reads the output of "backup get --json" and writes the missing files to the cluster at --address. It skips files that
exist ("kept"), and files in /ctl or with a lease, such as locks ("left"). A file with a TTL keeps its expiry, and is
skipped if that has passed ("expired").

With --json, each file is {"path", "outcome", "revision"}.`)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        "doozer backup get --json --at '2026-12-01 10:00' /mnt/nas/doozer '/config/**' | doozer backup put",
      ]),
    )
    .action(act(async () => (await import('./put.ts')).put, traits));

  backup
    .command('encrypt <store>')
    .summary('find or encrypt unencrypted objects')
    .description(`Lists the unencrypted objects in an encrypted store, also one of "doozer run --keep". They are rejected when a key is
given. Exit status 1 if some remain. With --json, each object is {"name", "outcome"}.`)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./encrypt.ts')).encrypt, traits));

  backup
    .command('retire <store>')
    .summary('record that the backup has moved')
    .description(`Records that the backup has moved to another store, so that nodes with the old options do not restore an old state from
this one. Run it after the nodes have moved. ${noteJsonHelp}`)
    .addOption(clusterOption)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./notes.ts')).retire, traits));

  backup
    .command('confirm <store>')
    .summary("record that a store has the real cluster's history")
    .description(`Records that the store has the real cluster's history. It ends the alarm "backup-conflict" after a copy of the cluster
was stopped, and undoes "backup retire". ${noteJsonHelp}`)
    .addOption(clusterOption)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('./notes.ts')).confirm, traits));
}
