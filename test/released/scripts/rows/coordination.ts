import { type Row, sh } from '../row.ts';

export const coordinationRows: Row[] = [
  {
    name: 'wait for the changes since a revision',
    since: '0.1.0',
    given: { '/changes/a': 'one' },
    sh: sh`
      doozer nop
      rev=$(doozer rev)
      next=$((rev + 1))
      doozer touch /changes/a
      doozer -r $next wait '/changes/*'
      doozer -json -r $next watch '/changes/**' >events &
      eventually test -s events
      cat events`,
    varies: /(?<=^\S+ )\d+/g,
  },
  {
    name: 'run a program for each change',
    since: '0.3.0',
    sh: sh`
      rev=$(doozer put /reload/conf new)
      doozer watch /reload/conf -r "$rev" -- sh -c 'echo "$DOOZER_WATCH_EVENT $DOOZER_WATCH_PATH $DOOZER_WATCH_VALUE"' >runs &
      eventually test -s runs
      cat runs`,
  },
  {
    name: 'a lock passes on the status of its program, and fences its writes',
    since: '0.1.0',
    isMain: true,
    sh: sh`
      cat >deploy.sh <<'END'
        printf 'created %s = %s\nthen\nset /deployed "v2"\n' "$DOOZER_LOCK_PATH" "$DOOZER_LOCK_TOKEN" | doozer txn >/dev/null
        exit 3
END
      doozer lock /lock/deploy -- sh deploy.sh || echo "status $?"`,
  },
  {
    name: 'skip a job whose lock is taken, and show the holder',
    since: '0.3.0',
    sh: sh`
      doozer lock job -- sh -c '
        doozer lock --try job -- echo twice; echo "status $?"
        doozer locks --json'`,
    varies: /\d{4,}|(?<=pid |^(?!status )\S+ )\d+/g,
  },
  {
    name: 'find the leader of an election',
    since: '0.1.0',
    sh: sh`
      doozer -value 10.0.0.1:80 elect /election/web -- doozer elect /election/web
      doozer elect /election/web || echo "status $?"`,
  },
  {
    name: 'files disappear with their lease',
    since: '0.1.0',
    given: { '/workers/static': 'x' },
    sh: sh`
      id=$(doozer lease grant 1h)
      printf 10.0.0.1 | doozer -lease "$id" add /workers/a >/dev/null
      doozer -json lease show "$id"
      doozer lease revoke "$id"`,
  },
  {
    name: 'revoke leaked leases',
    since: '0.4.0',
    sh: sh`
      doozer --json lease grant 7777
      doozer lease list --length 7777s --summary --json
      doozer lease revoke --length 7777s --empty --yes --json`,
  },
  {
    name: 'take invoice numbers',
    since: '0.2.0',
    sh: sh`
      for n in $(doozer keys -form short -start 1001 -n 2 invoices); do echo "invoice $n"; done
      doozer -json keys invoices`,
  },
  {
    name: 'run a program for the changes of a directory',
    since: '0.3.0',
    notes: ['also runs the program for files below'],
    isSlow: true,
    sh: sh`
      rev=$(doozer put /reload/dir/a below)
      doozer rm /reload/dir/a
      doozer put /reload/dir itself >/dev/null
      doozer watch /reload/dir -r "$rev" -- sh -c 'echo "$DOOZER_WATCH_VALUE"' >runs &
      eventually grep itself runs
      tail -n 1 runs`,
  },
];
