import type { Action } from '../backup/action.ts';
import { encrypt } from '../backup/encrypt.ts';
import { get, put } from '../backup/files.ts';
import { backupStatus } from '../backup/status.ts';
import { init, list } from '../backup/store.ts';
import { Complaint, status } from '../complaint.ts';
import { atFlag, backupKeyFlag, yesFlag } from '../shared-flags.ts';
import type { Verb } from '../verb.ts';

const actions: Readonly<Record<string, Action>> = {
  init,
  status: backupStatus,
  list,
  get,
  put,
  encrypt,
};

const names = Object.keys(actions);

export const backup: Verb = {
  name: 'backup',
  args: ['action', '[store]', '[glob]'],
  hasActions: true,
  usage: 'init STORE | status | list STORE | get STORE GLOB | put | encrypt STORE',
  words: { action: names },
  flags: [
    atFlag,
    {
      name: 'c',
      value: 'name',
      text: 'the cluster in the store, by its name or id; needed where there are several',
    },
    backupKeyFlag,
    yesFlag,
  ],
  summary: 'see how the backup is, and bring files back',
  help: `A store is a folder or s3://BUCKET/PREFIX. What was encrypted needs -backup-key FILE.

  init STORE      marks it, once, so that doozerd -backup STORE copies to it. Without the mark nothing is ever copied or
                  restored: an empty mount point is no backup
  status          asks the cluster of -a how old its newest copy is, who copies, what is in the way, and whether a restore
                  was proved. Status 0: all is copied. 1: somebody should look. 2: nothing new gets into the backup
  list STORE      what can be restored: clusters, their epochs, from when to when
  get STORE GLOB  prints the file at a path, or the paths that a glob matches, as they were; nothing is restored. With
                  -at WHEN at that time or revision, with -c NAME of that cluster. Status 1: there was none
  put             reads what "get -json" printed, and writes the files that are missing now into the cluster of -a. Those
                  that are there stay as they are ("kept"), and so do locks and what else went with a lease, and /ctl
                  ("left")
  encrypt STORE   lists the unencrypted objects in an encrypted store, also one of "doozer run -keep". They are rejected
                  when a key is given. With -yes, encrypts them in place. Status 1: some remain

  doozer backup get -json -at '2026-12-01 10:00' /mnt/nas/doozer '/config/**' | doozer backup put

With -json:
  status  {"cluster", "verdict", "store", "newest", "ageMs", "behindMs", "copiedBy", "proved", "restoreMs",
          "keyFingerprint", "problems"}, each problem with "at" and "what"
  list    for each epoch {"cluster", "clusterId", "epoch", "state", "from", "to", "bytes"}
  get     for each file {"path", "revision", "created", "lease", "body" or, where it is no UTF-8, "bodyBase64"}
  put     for each file {"path", "outcome", "revision"}
  encrypt for each object {"name", "outcome"}`,
  run: async (context, [name = '', ...args]) => {
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) {
      const line = `doozer: unknown action "${name}"; use one of: ${names.join(', ')}`;
      throw new Complaint(line, status.usage);
    }
    if (args.length !== action.args.length) {
      const use = [
        'doozer backup',
        name,
        '[options]',
        ...action.args.map((arg) => arg.toUpperCase()),
      ];
      throw new Complaint(`doozer: wrong number of arguments; use: ${use.join(' ')}`, status.usage);
    }
    return action.run(context, args);
  },
};
