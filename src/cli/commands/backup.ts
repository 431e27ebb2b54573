import type { BackupAction } from '../backup/action.ts';
import { encrypt } from '../backup/encrypt.ts';
import { get, put } from '../backup/files.ts';
import { backupFlags } from '../backup/flags.ts';
import { confirm, retire } from '../backup/notes.ts';
import { backupStatus } from '../backup/status.ts';
import { init, list } from '../backup/store.ts';
import { CliError, status } from '../output/cli-error.ts';
import { defineCommand } from '../subcommand.ts';

const actions: Readonly<Record<string, BackupAction>> = {
  init,
  status: backupStatus,
  list,
  get,
  put,
  encrypt,
  retire,
  confirm,
};

const names = Object.keys(actions);

export const backup = defineCommand({
  name: 'backup',
  outlivesReader: ([action]) => action !== 'get',
  argumentNames: ['action', '[store]', '[glob]'],
  takesAction: true,
  usage: 'init STORE | status | list STORE | get STORE GLOB | put | encrypt|retire|confirm STORE',
  choicesByArgument: { action: names },
  flags: backupFlags,
  summary: 'check the backup and recover files from it',
  help: `A store is a directory or s3://BUCKET/PREFIX. An encrypted store needs --backup-key FILE or DOOZER_BACKUP_SECRET.

  init STORE      initialises the store for doozerd --backup STORE. Nodes never write to or restore from a store that
                  is not initialised, so an empty mount point is not mistaken for a backup
  status          shows, for the cluster at --address, the age of the backup, which node writes it, any problems, and the
                  last test restore. Exit status 0: healthy. 1: needs attention. 2: no new data is being backed up
  list STORE      lists the clusters and epochs in the store, with the period that can be restored
  get STORE GLOB  prints a file from the backup, or the paths that match a glob, without restoring a cluster. --at WHEN
                  selects a time or revision, and --cluster NAME a cluster. Exit status 1: no file matched
  put             reads the output of "get --json" and writes the missing files to the cluster at --address. It skips files
                  that exist ("kept"), and files in /ctl or with a lease, such as locks ("left")
  encrypt STORE   lists the unencrypted objects in an encrypted store, also one of "doozer run --keep". They are rejected
                  when a key is given. With --yes, encrypts them in place. Exit status 1: some remain
  retire STORE    records that the backup has moved to another store, so that nodes with the old options do not restore
                  an old state from this one. Run it after the nodes have moved
  confirm STORE   records that the store has the real cluster's history. It ends the alarm "backup-conflict" after a
                  copy of the cluster was stopped, and undoes "retire"

  doozer backup get --json --at '2026-12-01 10:00' /mnt/nas/doozer '/config/**' | doozer backup put

To return files of the same cluster to an earlier state, use "doozer undo".

With --json:
  status   {"cluster", "verdict", "store", "newest", "ageMs", "behindMs", "copiedBy", "proved", "restoreMs",
           "keyFingerprint", "problems"}, each problem with "at" and "what"
  list     for each epoch {"cluster", "clusterId", "epoch", "state", "from", "to", "bytes"}, and "note" if it is one
  get      for each file {"path", "revision", "created", "lease", "body"}, with "bodyBase64" if it is not UTF-8
  put      for each file {"path", "outcome", "revision"}
  encrypt  for each object {"name", "outcome"}
  retire and confirm print {"store", "cluster", "clusterId", "note"}`,
  run: async (context, [name = '', ...args]) => {
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) {
      const line = `doozer: unknown action "${name}"; use one of: ${names.join(', ')}`;
      throw new CliError(line, status.usage);
    }
    if (args.length !== action.argumentNames.length) {
      const use = [
        'doozer backup',
        name,
        '[options]',
        ...action.argumentNames.map((arg) => arg.toUpperCase()),
      ];
      throw new CliError(`doozer: wrong number of arguments; use: ${use.join(' ')}`, status.usage);
    }
    return action.run(context, args);
  },
});
