import { type Row, sh, unknownHistory } from '../row.ts';

const old = { '/old/a': '1', '/old/sub/b': '2', '/older': '3' };
const refusedSlash = { '0.4.0': { failed: 'refused a path with a trailing slash' } };

export const fileRows: Row[] = [
  {
    name: 'create a file once, and update it at its revision',
    since: '0.1.0',
    isMain: true,
    sh: sh`
      rev=$(printf one | doozer add /a/b)
      printf two | doozer add /a/b 2>&1 || echo "status $?"
      printf 'three\n' | doozer set /a/b "$rev" >/dev/null
      doozer del /a/b "$rev" 2>&1 || echo "status $?"
      doozer get /a/b`,
  },
  {
    name: 'loop over the files of a directory',
    since: '0.1.0',
    given: { '/a/b': 'one', '/a/c/d': 'two', '/a/gone': '' },
    sh: sh`
      doozer del /a/gone -1
      doozer find /a | while read -r path; do echo "found $path"; done
      doozer stat /a/b | { read -r rev size; echo "$size bytes"; }
      doozer -json get /a/c/d /a/missing`,
  },
  {
    name: 'a transaction in a here-document',
    since: '0.1.0',
    given: { '/a/b': 'one' },
    sh: sh`
      swap() {
        doozer txn <<END
          value /a/b = "one"
          then
          set /a/b "two"
          count /a/n 1
          else
          get /a/b
END
      }
      swap
      swap || echo "status $?"`,
    varies: /(?<=^\w+ \S+ )\d+/g,
  },
  {
    name: 'put and cat values from arguments, files and pipes',
    since: '0.3.0',
    sh: sh`
      printf '\0\377\r\n' >logo.bin
      doozer put /c/logo @logo.bin
      echo piped | doozer put /c/text
      doozer put /c/text other --if-absent || echo "status $?"
      doozer cat /c/logo /c/text /c/missing 2>&1 || echo "status $?"`,
    varies: /^\d+$/g,
  },
  {
    name: 'list directories, with and without a trailing slash',
    since: '0.3.0',
    given: old,
    sh: sh`
      for name in $(doozer ls /old/); do echo "entry $name"; done
      doozer ls /old --json
      doozer tree /old
      doozer get --prefix /old/`,
  },
  {
    name: 'find the largest directories',
    since: '0.4.0',
    given: old,
    sh: sh`doozer du /old/ --json`,
  },
  {
    name: 'edit a file with sed',
    since: '0.3.0',
    given: { '/conf': 'port 80' },
    sh: sh`EDITOR='sed -i.bak s/80/8080/' doozer edit /conf`,
    varies: /^\d+$/g,
  },
  {
    name: 'rename and copy',
    since: '0.3.0',
    given: old,
    sh: sh`
      doozer mv /older /archive/
      doozer cp -r /old/ /copy --json
      doozer rm /copy/a /missing || echo "status $?"`,
  },
  {
    name: 'mv of a directory with a trailing slash',
    since: '0.3.0',
    given: old,
    sh: sh`doozer mv /old/ /new`,
    differs: refusedSlash,
  },
  {
    name: 'rm -r of a directory with a trailing slash',
    since: '0.3.0',
    notes: ['A deletion of a path that ends in a slash'],
    given: old,
    sh: sh`doozer rm -r /old/`,
    warns: /doozer undo/,
    differs: refusedSlash,
    refusesNodes: unknownHistory,
  },
  {
    name: 'rm -rf of a directory with a trailing slash',
    since: '0.3.0',
    isSlow: true,
    given: old,
    sh: sh`doozer rm -rf /old/ /missing/`,
    differs: refusedSlash,
    refusesNodes: unknownHistory,
  },
  {
    name: 'confirm a trailing slash with --yes',
    since: '0.4.0',
    given: old,
    sh: sh`
      doozer mv --yes /old/sub/ /new
      doozer rm -r --yes /old/ --json`,
  },
  {
    name: 'rm -r refuses the root, which an empty variable selects',
    since: '0.3.0',
    given: old,
    sh: sh`doozer rm -r "/$UNSET" || echo refused`,
  },
  {
    name: 'delete a directory with del',
    since: '0.2.0',
    given: old,
    sh: sh`doozer -json del -recursive -yes /old`,
  },
  {
    name: 'cp -r copies a value that has --ttl',
    since: '0.3.0',
    given: old,
    sh: sh`
      doozer put /old/maintenance on --ttl 1h >/dev/null
      doozer cp -r /old /new`,
    differs: { '0.4.0': { in: ['tree'], corrects: 'the value was missing from the copy' } },
  },
  {
    name: 'cp -r omits a lock',
    since: '0.3.0',
    notes: ['`cp -r` omits locks'],
    given: old,
    sh: sh`doozer lock /old/lock -- doozer cp -r /old /new`,
    varies: /(?<=lock\/)\d+ .*/g,
    differs: {
      '0.3.0': { in: ['tree'], corrects: 'the copy of the lock could never be released' },
    },
  },
  {
    name: 'read an earlier value from the history',
    since: '0.2.0',
    given: { '/past/db': 'first' },
    sh: sh`
      rev=$(printf second | doozer set /past/db -1)
      doozer history -at $((rev - 1)) /past/db; echo
      doozer -json history /past`,
  },
  {
    name: 'help, version and shell completion',
    since: '0.1.0',
    sh: sh`
      doozer help get >/dev/null 2>&1
      doozer -v
      source <(doozer completion bash)
      complete -p doozer >/dev/null
      doozer no-such-command 2>/dev/null || echo "status $?"`,
    varies: /\d+\.\d+\.\d+/g,
  },
  {
    name: 'rm -r of a path that ends in two slashes',
    since: '0.3.0',
    isSlow: true,
    given: old,
    sh: sh`doozer rm -r "/old/$UNSET/" || true`,
    differs: {
      '0.3.0': { in: ['tree'], corrects: 'an empty variable deleted the parent directory' },
    },
  },
];
