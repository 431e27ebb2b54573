import { type Row, sh } from '../row.ts';

export const configRows: Row[] = [
  {
    name: 'apply a configuration, and change one setting',
    since: '0.7.0',
    sh: sh`
      printf '# The shop\ndb:\n  port: 5432 # pooled\n' >shop.yaml
      doozer config apply /config/shop.yaml shop.yaml --json
      doozer config set /config/shop.yaml db.port 6432 --json
      doozer config get /config/shop.yaml db.port`,
  },
  {
    name: 'YAML keys that are not strings',
    since: '0.7.0',
    given: {
      '/keys.yaml':
        'base: &base {&ok 200: a, true: b, 1.5: c}\nmore: {<<: *base, *ok : d, False: e, 0x1F: f, -1: g}\n',
    },
    sh: 'doozer config get /keys.yaml',
  },
  {
    name: 'YAML keys that have another spelling as numbers',
    since: '0.7.0',
    notes: ['[keeps its spelling as a key]'],
    given: { '/keys.yaml': '1.10: a\n007: b\nnull: c\n' },
    sh: 'doozer config get /keys.yaml --json',
    differs: { '0.7.0': { in: ['output'], conflicts: 'the keys were "1.1", "7" and ""' } },
  },
  {
    name: 'roll a document back to a revision, and demand a program',
    since: '0.8.0',
    sh: sh`
      rev=$(printf 'a: 1\n' | doozer put /back/shop.yaml)
      doozer config set /back/shop.yaml a 2 --min-programs 1 >/dev/null || echo "status $?"
      doozer config set /back/shop.yaml a 3 >/dev/null
      doozer config rollback /back/shop.yaml --to "$rev" --json`,
  },
  {
    name: 'read the history and the undo of a document from a pipe',
    since: '0.7.0',
    sh: sh`
      rev=$(printf 'a: 1\nb: 2\n' | doozer put /piped/shop.yaml)
      doozer config set /piped/shop.yaml b 3 --message raised >/dev/null
      doozer history /piped/shop.yaml | awk '{ print $NF }'
      doozer undo /piped --to "$rev" --yes
      doozer undo /piped | grep -c 'undo of'`,
  },
  {
    name: 'a running program rejects a setting',
    since: '0.7.0',
    isSlow: true,
    given: { '/config/shop.json': '{"port": 80}' },
    sh: sh`
      node --input-type=module -e '
        import { connect } from "doozer";
        const validate = (value) => (value.port > 0 ? { value } : { issues: [{ message: "too low" }] });
        const client = await connect({ uri: process.env.DOOZER_URI, openTimeoutMs: 300000 });
        await client.config("/config/shop.json", { "~standard": { validate } });' &
      is_following() { doozer config status /config/shop.json --json | grep accepts; }
      eventually is_following
      doozer config set /config/shop.json port 0 >/dev/null || echo "status $?"
      doozer config status /config/shop.json --json`,
    comparesOnlyTypes: true,
  },
  {
    name: 'import TOML, and export its list as a list',
    since: '0.7.0',
    isSlow: true,
    sh: sh`
      printf 'hosts = ["a", "b"]\n[db]\nport = 5432\n' >app.toml
      doozer import /app app.toml
      doozer export /app --lists`,
  },
];
