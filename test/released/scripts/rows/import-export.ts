import { fromEach, type Row, sh, unknownHistory } from '../row.ts';

const app = { '/app/db': 'postgres://db/x', '/app/web/PORT': '80', '/app/web/MOTD': 'good day' };
/** About 40 KiB as a .env file. */
const large = Object.fromEntries(
  Array.from({ length: 40 }, (_, i) => [`/large/KEY_${i}`, 'x'.repeat(1000)]),
);

const keptItem = {
  '0.5.0': { in: ['output', 'tree'], corrects: 'the removed item stayed' },
} as const;

export const importRows: Row[] = [
  {
    name: 'export a directory in each format',
    since: '0.3.0',
    given: app,
    sh: sh`
      doozer export /app/ | tee app.json
      doozer import /copy app.json
      doozer export /app --format yaml | grep -v '^#'
      eval "$(doozer export /app/web --format env)"
      echo "$PORT $MOTD"`,
  },
  {
    name: 'import a YAML file and prune the rest',
    since: '0.3.0',
    given: app,
    sh: sh`
      printf 'db: 007\nhosts: [a, b]\nweb:\n  PORT: 80\n' >app.yaml
      doozer import /app app.yaml --prune --dry-run
      doozer import /app app.yaml --prune --json`,
  },
  {
    name: 'import --prune into a path with a trailing slash',
    since: '0.3.0',
    given: app,
    sh: sh`echo '{"db": "new"}' | doozer import /app/ --prune`,
    warns: /doozer undo/,
    differs: { '0.4.0': { failed: 'refused a path with a trailing slash' } },
    refusesNodes: unknownHistory,
  },
  {
    name: 'import an empty list over records with numeric ids',
    since: '0.3.0',
    given: { '/customers/1001/name': 'Ada' },
    sh: sh`printf 'customers: []\nregion: eu\n' | doozer import / --format yaml`,
    warns: /warning.*customers/,
    differs: {
      '0.4.0': { in: ['output', 'tree'], corrects: 'the records were deleted without --prune' },
    },
  },
  {
    name: 'import an empty list over records that were imported beside a list',
    since: '0.3.0',
    notes: ['creates both lists and numbered records'],
    sh: sh`
      echo '{"tags": ["a"], "users": {"1": "ada", "2": "bob", "7": "eve"}}' | doozer import /app
      echo '{"users": []}' | doozer import /app`,
    warns: /warning.*users.*--prune/,
    differs: fromEach(['0.4.0', '0.6.0'], {
      in: ['output', 'tree'],
      corrects: 'the records were deleted without --prune',
    }),
  },
  {
    name: 'import an empty list over a list whose first item is empty',
    since: '0.6.0',
    isSlow: true,
    sh: sh`
      echo '{"servers": [{}, {"host": "a"}], "region": "eu"}' | doozer import /app
      echo '{"servers": []}' | doozer import /app`,
  },
  {
    name: 'import an empty list over records that have overwritten a list',
    since: '0.3.0',
    notes: ['keeps all surplus items'],
    isSlow: true,
    sh: sh`
      echo '{"users": ["x", "y", "z"]}' | doozer import /app
      echo '{"users": {"1": "ada", "2": "bob", "7": "eve"}}' | doozer import /app
      echo '{"users": []}' | doozer import /app`,
    warns: /warning.*users.*--prune/,
    differs: fromEach(['0.4.0', '0.6.0'], {
      in: ['output', 'tree'],
      corrects: 'the records were deleted without --prune',
    }),
  },
  {
    name: 'import a shorter list below a numbered directory',
    since: '0.6.0',
    isSlow: true,
    sh: sh`
      echo '{"s": [{}, {"h": "a"}, {"h": "b"}]}' | doozer import /tenant/42
      echo '{"s": [{}, {"h": "a"}]}' | doozer import /tenant/42`,
  },
  {
    name: 'import a shorter list beside a map of status codes',
    since: '0.6.0',
    isSlow: true,
    sh: sh`
      for items in '{"a": 1}, {"b": 1}' '{"z": 1}, {"b": 1}' '{"z": 1}'; do
        echo '{"err": {"404": "x"}, "s": ['"$items"']}' | doozer import /app
      done`,
  },
  {
    name: 'import a shorter list whose items are maps of ports',
    since: '0.6.0',
    isSlow: true,
    sh: sh`
      echo '{"s": [{"p": {"80": "a"}}, {"p": {"81": "b"}}]}' | doozer import /app
      echo '{"s": [{"p": {"8080": "a"}}, {"p": {"81": "b"}}]}' | doozer import /app
      echo '{"s": [{"p": {"8080": "a"}}]}' | doozer import /app`,
  },
  {
    name: 'import a shorter list',
    since: '0.3.0',
    notes: ['replaces a list whose names are 0 to n'],
    given: { '/app/hosts/0': 'a', '/app/hosts/1': 'b', '/app/hosts/2': 'c' },
    sh: sh`echo '{"hosts": ["x"]}' | doozer import /app`,
    differs: {
      '0.3.0': { in: ['output', 'tree'], corrects: 'the list kept the end of the previous one' },
    },
  },
  {
    name: 'kv export, then import into the same directory',
    since: '0.3.0',
    notes: ['imported into its own directory'],
    given: app,
    sh: sh`
      doozer kv export app >app.json
      doozer kv delete -recurse app/ >/dev/null
      doozer import /app app.json`,
    differs: { '0.4.0': { in: ['output', 'tree'], corrects: 'the files went to /app/app' } },
  },
  {
    name: 'kv export, then kv import',
    since: '0.3.0',
    given: app,
    sh: sh`
      doozer kv export app >app.json
      doozer kv put app/db changed >/dev/null
      doozer kv import @app.json
      doozer kv get app/db`,
    differs: {
      '0.3.0': { in: ['output', 'tree'], corrects: 'the files went to / instead of /app' },
    },
  },
  {
    name: 'a while read loop over a .env export above 32 KiB',
    since: '0.3.0',
    notes: ['`DOOZER_EXPORT_START`'],
    given: large,
    sh: sh`
      doozer export /large --format env >.env
      while IFS='=' read -r name value; do export "$name=$value"; done <.env
      while read -r line; do export "$line"; done <.env
      env | grep -c '^KEY_'`,
    differs: { '0.4.0': { failed: 'wrote marker lines, which are not assignments' } },
  },
  {
    name: 'import a .env export above 32 KiB',
    since: '0.3.0',
    isSlow: true,
    given: large,
    sh: sh`doozer export /large --format env | doozer import /copy --format env`,
  },
  {
    name: 'a failed export does not prune its target',
    since: '0.3.0',
    given: app,
    sh: sh`doozer export /missing --format env | doozer import /app --format env --prune || echo failed`,
  },
  {
    name: 'import a .properties file that is written in .env syntax',
    since: '0.3.0',
    sh: sh`
      printf '%s\n' 'NAME="my shop"' 'DIR=C:\temp' 'PORT=80' >app.properties
      doozer import /app app.properties`,
    warns: /warning.*--format env/,
    differs: {
      '0.3.0': {
        in: ['tree'],
        corrects: 'a .properties file was read as .env, which gives other values than Java reads',
      },
    },
  },
  {
    name: 'import what a directory cannot keep, and export a list',
    since: '0.6.0',
    sh: sh`
      echo '{"allow": ["all"], "allow": [], "a/b": null, "c": {}}' | doozer import /app
      doozer export /app
      doozer export /app --format yaml`,
    warns: /repeats "allow".*\n.*cannot keep.*--lists/s,
  },
  {
    name: 'import .env syntax from a .toml file, and flat TOML from standard input',
    since: '0.3.0',
    sh: sh`
      printf 'NAME=my shop\nDB__PORT=80\n' >app.toml
      doozer import /app app.toml
      echo 'ports = [80, 443]' | doozer import /piped`,
    warns: /read as env.*--format toml/s,
  },
  {
    name: 'import a .toml file that means the same as .env',
    since: '0.3.0',
    isSlow: true,
    sh: sh`
      printf 'name = "shop"\nport = 80 # http\n' >app.toml
      doozer import /app app.toml`,
  },
  {
    name: 'import a shorter list whose first item is empty',
    since: '0.4.0',
    notes: ['`import` shortens a list only', 'recognises more [earlier lists]'],
    sh: sh`
      echo '{"servers": [{}, {"host": "a"}, {"host": "b"}]}' | doozer import /app
      echo '{"servers": [{}, {"host": "a"}]}' | doozer import /app`,
    differs: keptItem,
  },
  {
    name: 'import a shorter list whose first item has got other keys',
    since: '0.4.0',
    isSlow: true,
    sh: sh`
      echo '{"servers": [{"ip": "x"}, {"host": "a"}, {"host": "b"}]}' | doozer import /app
      echo '{"servers": [{"name": "x"}, {"host": "a"}, {"host": "b"}]}' | doozer import /app
      echo '{"servers": [{"name": "x"}, {"host": "a"}]}' | doozer import /app`,
    differs: keptItem,
  },
  {
    name: 'import a list twice over records with the ids 1 and 2',
    since: '0.3.0',
    isSlow: true,
    given: { '/app/users/1/name': 'Ada', '/app/users/2/name': 'Bo' },
    sh: sh`for round in 1 2; do echo '{"users": [{"name": "admin"}]}' | doozer import /app; done`,
    warns: /warning.*users/,
    differs: {
      '0.4.0': { in: ['output', 'tree'], corrects: 'the records were deleted without --prune' },
    },
  },
  {
    name: 'kv export, then import into another directory',
    since: '0.3.0',
    notes: ['`kv export` writes full keys'],
    isSlow: true,
    given: app,
    sh: sh`doozer kv export app | doozer import /copy`,
    warns: /warning.*full keys/,
    differs: {
      '0.3.0': { in: ['output', 'tree'], conflicts: '0.4.0 exports full keys, as Consul does' },
    },
  },
  {
    name: 'kv export, then import --prune over a copy with relative keys',
    since: '0.3.0',
    notes: ['`import --prune` of a Consul export refuses'],
    isSlow: true,
    given: { '/app/db': 'new', '/copy/db': 'old' },
    sh: sh`doozer kv export app | doozer import /copy --prune || echo "status $?"`,
    differs: {
      '0.3.0': { in: ['output', 'tree'], conflicts: '0.4.0 exports full keys, as Consul does' },
      '0.4.0': { in: ['output', 'tree'], corrects: 'the copy was deleted instead of updated' },
    },
  },
  {
    name: 'import --prune of what a failed download or an empty variable gives',
    since: '0.3.0',
    notes: ['refuses the root, `[]` and error responses'],
    isSlow: true,
    given: app,
    sh: sh`
      for input in '[]' '{"message": "Not Found"}'; do echo "$input" | doozer import /app --prune >/dev/null || true; done
      echo '{"db": "x"}' | doozer import "/$UNSET" --prune >/dev/null || true`,
    differs: {
      '0.3.0': { in: ['tree'], corrects: 'the files were replaced with the mistaken input' },
    },
  },
  {
    name: 'copy values that need quotes through a .env export',
    since: '0.3.0',
    notes: ['quotes values for a shell'],
    isSlow: true,
    given: { '/app/TEXT': 'it\'s "$HOME"\nand `more`' },
    sh: sh`doozer export /app --format env | doozer import /copy --format env`,
  },
];
