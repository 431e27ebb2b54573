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
