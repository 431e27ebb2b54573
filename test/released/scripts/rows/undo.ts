import { type Row, sh } from '../row.ts';

const given = { '/dir/a': '1', '/dir/b': '2' };
const failed = (reason: string) => ({ '0.5.0': { failed: reason } });
const falseSuccess = (what: string) =>
  ({ '0.4.0': { in: ['output'], corrects: `the status was 0 although ${what}` } }) as const;
/** Runs the command that the preceding one has printed to the file `hint`. */
const runHint = sh`eval "$(sed -n 's/.*to undo this, run: //p' hint | tail -n 1)"`;

export const undoRows: Row[] = [
  {
    name: 'undo a deletion',
    since: '0.4.0',
    given: { '/undone/a': '1', '/undone/b': '2' },
    sh: sh`
      rev=$(doozer rev)
      doozer rm -r /undone
      doozer undo /undone --to "$rev" --yes --json`,
  },
  {
    name: 'undo a path with a trailing slash on a node with a short history',
    since: '0.4.0',
    notes: ['warns instead of failing for a trailing slash'],
    isSlow: true,
    sh: sh`
      start_node $PORT1 -data none --history 5m
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"
      rev=$(doozer put /dir/a old)
      doozer put /dir/a new >/dev/null
      doozer undo /dir/ --to "$rev" --yes --json
      doozer cat /dir/a`,
    warns: /warning.*empty name/,
    differs: failed('refused an undo that it could not reverse'),
  },
  {
    name: 'undo --deleted when only a temporary file has come and gone',
    since: '0.4.0',
    notes: ['`doozer undo` exits with 1'],
    isSlow: true,
    given,
    sh: sh`
      rev=$(doozer put /dir/temporary x)
      doozer rm /dir/temporary
      doozer undo /dir --to $((rev - 1)) --deleted --yes >/dev/null`,
    differs: failed('took the temporary file for a loss'),
  },
  {
    name: 'undo --deleted when the deleted file was written again',
    since: '0.4.0',
    isSlow: true,
    given,
    sh: sh`
      rev=$(doozer rev)
      doozer rm /dir/a
      doozer put /dir/a again >/dev/null
      doozer undo /dir --to "$rev" --deleted --yes --json || echo "status $?"`,
    differs: falseSuccess('the deleted value did not return'),
  },
  {
    name: 'undo unchanged files while the etcd keys of that name have changed',
    since: '0.4.0',
    isSlow: true,
    sh: sh`
      start_node $PORT1 -data none --etcd "127.0.0.1:$PORT2"
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"
      rev=$(doozer put /dir/a 1)
      eventually doozer put /etcd/dir/key= x
      doozer undo /dir --to "$rev" --yes
      doozer cat /dir/a`,
    warns: /--etcd-prefix \/dir/,
    differs: failed('assumed that the keys were meant'),
  },
  {
    name: 'undo a mistyped path',
    since: '0.4.0',
    isSlow: true,
    given,
    sh: sh`
      rev=$(doozer rev)
      doozer rm -r /dir
      doozer undo /dri --to "$rev" --yes || echo "status $?"
      echo end`,
    differs: falseSuccess('the path selected nothing'),
  },
  {
    name: 'undo a change whose files were all changed again',
    since: '0.4.0',
    isSlow: true,
    given,
    sh: sh`
      rev=$(doozer put /dir/a mistake)
      doozer put /dir/a later >/dev/null
      doozer undo /dir --change "$rev" --yes --json || echo "status $?"`,
    differs: falseSuccess('nothing was undone'),
  },
  {
    name: 'find the deletions of import --prune in the list of changes, and undo them',
    since: '0.4.0',
    notes: ['the printed hints use `--change ID`'],
    given: { '/pruned/a': '1', '/pruned/sub/b': '2', '/pruned/sub/c': '3' },
    // A node of an earlier release does not record the command.
    sh: sh`
      echo '{"a": "new"}' | doozer import /pruned --prune >/dev/null
      doozer undo /pruned --json | grep '"event":"del"' | tail -n 1 | sed 's/"command":[^,]*,//' | tee line
      doozer undo /pruned --change "$(cut -d '"' -f 4 line)" --yes --json`,
    varies: /^\d+(-\d+|:\w+)$/g,
    differs: failed('listed the whole import as a write'),
  },
  {
    name: 'count the lines of a change that both writes and deletes',
    since: '0.5.0',
    notes: ['[another line]'],
    given: { '/counted/a': '1', '/counted/b': '2' },
    sh: sh`
      echo '{"a": "new"}' | doozer import /counted --prune >/dev/null
      doozer undo /counted --json >list
      grep -cF "$(tail -n 1 list | grep -o '"id":"[^"]*"')" list`,
    differs: {
      '0.5.0': {
        in: ['output'],
        conflicts: '0.6.0 adds a line for the deletions, which scripts of 0.4.0 need',
      },
    },
  },
  {
    name: 'undo the last two commands',
    since: '0.6.0',
    sh: sh`
      for value in first second third; do doozer put /last/a $value >/dev/null; done
      for round in 1 2; do doozer undo --last --yes --json; done`,
  },
  {
    name: 'read the command and the message of a change',
    since: '0.7.0',
    isSlow: true,
    sh: sh`
      doozer put /noted/a 1 --message 'the reason' >/dev/null
      doozer undo /noted --json`,
    varies: /^\d+(-\d+|:\w+)?$/g,
  },
  {
    name: 'undo the last command after the undo of an earlier one',
    since: '0.6.0',
    isSlow: true,
    sh: sh`
      rev=$(doozer put /passed/a 1)
      doozer put /passed/b 2 >/dev/null
      doozer undo /passed --change "$rev" --yes --json
      doozer undo --last --yes --json`,
    warns: /passes over your later change/,
  },
  {
    name: 'undo the latest change of the list by its id',
    since: '0.5.0',
    isSlow: true,
    given: { '/latest/a': '1', '/latest/b': '2' },
    sh: sh`
      echo '{"a": "new"}' | doozer import /latest --prune >/dev/null
      id=$(doozer undo /latest --json | tail -n 1 | sed 's/.*"id":"\([^"]*\)".*/\1/')
      doozer undo --change "$id" --yes --json`,
  },
  {
    name: 'undo the latest change of the list by its range',
    since: '0.5.0',
    isSlow: true,
    given: { '/range/a': '1', '/range/b': '2' },
    sh: sh`
      echo '{"a": "new"}' | doozer import /range --prune >/dev/null
      doozer undo /range --change "$(doozer undo /range --json | tail -n 1 | cut -d '"' -f 4)" --yes --json`,
  },
  {
    name: 'run the hint of mv as it is',
    since: '0.4.0',
    given,
    sh: sh`
      doozer mv /dir /moved 2>hint
      ${runHint} >/dev/null`,
    differs: failed('printed a command that asks for confirmation'),
  },
  {
    name: 'run the hint of mv for a value that has --ttl',
    since: '0.4.0',
    isSlow: true,
    given,
    sh: sh`
      doozer put /dir/maintenance on --ttl 1h >/dev/null
      doozer mv /dir /moved 2>hint
      ${runHint}`,
    differs: failed('printed a command that asks for confirmation'),
  },
  {
    name: 'run the hints of mv and rm -r with --yes',
    since: '0.4.0',
    isSlow: true,
    given,
    sh: sh`
      for command in 'mv /dir /moved' 'rm -r /dir'; do
        doozer $command 2>hint
        eval "$(sed -n 's/.*to undo this, run: //p' hint | tail -n 1) --yes" >/dev/null
      done`,
  },
];
