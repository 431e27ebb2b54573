import { fromEach, type Row, sh } from '../row.ts';

const rows: Row[] = [
  {
    name: 'the status beside an invalid route',
    since: '0.2.0',
    notes: ['`doozer status` reports [invalid files]'],
    given: { '/route/shop.example': '{"/": broken' },
    sh: sh`{ doozer -json status || true; } | grep -c invalid-routes || true`,
    differs: {
      '0.2.0': { in: ['output'], corrects: 'the status hid that the host had no routes' },
    },
  },
  {
    name: 'read the help from both streams',
    since: '0.1.0',
    notes: ['`doozerd -h` print to standard output'],
    sh: sh`for program in doozer doozerd; do $program -h >help 2>&1; test -s help && echo "$program"; done`,
  },
  {
    name: 'backup put with valid and invalid base64',
    since: '0.2.0',
    notes: ['rejects invalid base64'],
    sh: sh`
      echo '{"path":"/good","lease":0,"bodyBase64":"AP8="}' | doozer backup put >/dev/null
      echo '{"path":"/bad","lease":0,"bodyBase64":"A?P8"}' | doozer backup put >/dev/null || true`,
    differs: { '0.2.0': { in: ['tree'], corrects: 'a damaged value was stored' } },
  },
  {
    name: 'find a missing path',
    since: '0.1.0',
    notes: ['`doozer find` exits with 2'],
    sh: sh`doozer find /missing; echo "status $?"`,
  },
  {
    name: 'match an error by its status and the start of its line',
    since: '0.1.0',
    notes: ['are followed by `: ` and a sentence', 'Most error messages'],
    given: { '/dir/a': 'x' },
    sh: sh`
      for path in /dir /dir/a/b /a//b; do
        printf x | doozer add "$path" 2>error || echo "status $?"
        grep -oE '^Error: [A-Z_]+' error
      done`,
  },
  {
    name: 'set with its value in the place of the revision',
    since: '0.1.0',
    notes: ['rejects an empty value with a revision'],
    given: { '/port': '80' },
    sh: sh`doozer set /port 99999999 </dev/null >/dev/null || true`,
    differs: fromEach(['0.1.0', '0.2.0'], { in: ['tree'], corrects: 'the file was emptied' }),
  },
  {
    name: 'pipe a value with control characters',
    since: '0.1.0',
    notes: ['[escapes control characters]'],
    given: { '/colour': '\x1b[31mred\x07\r\n' },
    sh: sh`doozer get /colour | od -An -tx1`,
  },
  {
    name: 'keep own files at paths that are now reserved',
    since: '0.1.0',
    notes: ['`/ctl/etcd-mirror` is reserved', '`/ctl/etcd-auth` is reserved'],
    sh: sh`
      start_node $PORT1 -data none
      export DOOZER_URI="doozer:?ca=127.0.0.1:$PORT1"
      for path in /ctl/etcd-mirror /ctl/etcd-auth/own; do
        printf mine | doozer add "$path" >/dev/null && doozer get "$path" || echo "status $?"
      done`,
    differs: fromEach(['0.1.0', '0.2.0', '0.3.0'], {
      in: ['output'],
      conflicts: "0.4.0 stores etcd's users in /ctl/etcd-auth",
    }),
  },
];

export const outputRows: Row[] = rows.map((row) => ({ ...row, isSlow: true }));
