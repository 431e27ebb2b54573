// @slow
import { expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { address, read, run } = useRealNode();

async function output(line: string, input = ''): Promise<string> {
  const result = await run(line, input);
  expect(result, line).toMatchObject({ status: 0 });
  return result.output;
}

it("accepts etcdctl's commands", async () => {
  const revision = Number(await output(`--endpoints=http://${address()} put /e/foo old`));
  await output('put /e/foo bar');
  await output('put /e/foo1 baz');
  await output('put /e/zoo x');
  expect(await output(`get /e/foo --rev=${revision}`)).toBe('old');
  expect(await output('get --prefix /e/foo')).toBe('/e/foo\nbar\n/e/foo1\nbaz\n');
  expect(await output('get /e/foo --prefix --keys-only')).toBe('/e/foo\n/e/foo1\n');
  expect(await output('get /e/foo --prefix --print-value-only')).toBe('bar\nbaz\n');
  await output('del --prefix /e/foo');
  expect(await read('/e')).toEqual({ zoo: 'x' });
  const lease = Number(await output('lease grant 600'));
  await output(`put --lease=${lease} /e/zoo y`);
  expect(await output(`lease timetolive ${lease}`)).toMatch(/^length 600000ms\n.*\n\/e\/zoo\n$/);
  await output(`lease revoke ${lease}`);
  expect(await read('/e')).toEqual({});
  expect(await output('member list')).toContain(address());
  expect((await run('endpoint health')).output).toMatch(/^cluster \S+ is /);
  expect(await output('version')).toMatch(/^doozer \d/);
});

it("accepts Consul's commands, whose keys have no leading slash", async () => {
  await output(`kv put -http-addr=${address()} redis/config/connections 5`);
  expect(await output('kv get redis/config/connections')).toBe('5');
  expect(await run('kv get redis/none')).toMatchObject({ status: 1 });
  await output(
    'kv import -',
    '[{"key": "redis/", "flags": 0, "value": ""}, {"key": "redis/cpu", "flags": 0, "value": "MTI4"}]',
  );
  await output('kv delete redis/config/connections');
  expect(await output('kv get -recurse redis/')).toBe('/redis/cpu\n128\n');
  expect(JSON.parse(await output('kv export redis/ --format json'))).toEqual({ cpu: '128' });
  expect(await run('kv delete -recurse')).toMatchObject({ status: 127 });
  await output('kv delete -recurse --yes redis/');
  expect(await read('/redis')).toEqual({});
});

it('restores a Consul export to the same keys, or below -prefix', async () => {
  await output('kv put app/db/host one');
  await output('kv put apple two');
  const exported = await output('kv export app/');
  expect(JSON.parse(exported)).toEqual([{ key: 'app/db/host', flags: 0, value: 'b25l' }]);
  expect(JSON.parse(await output('kv export app'))).toHaveLength(2);
  await output('kv put app/db/host changed');
  await output('kv import -', exported);
  expect([await read('/app'), await read('/db')]).toEqual([{ 'db/host': 'one' }, {}]);
  await run(['kv', 'import', '-prefix=copy', exported]);
  expect(await read('/copy')).toEqual({ 'app/db/host': 'one' });
  expect(await run('kv export typo/')).toMatchObject({ status: 1, output: '' });
});

it('restores a Consul export that is imported into its own directory', async () => {
  await output('kv put shop/db one');
  await output('kv put shopping/list two');
  const exported = await output('kv export shop');
  await output('rm -r /shop /shopping');
  expect(await run('import /shop', exported)).toEqual({
    status: 0,
    output: 'added /shop/db\n',
    errors: expect.stringContaining('not below /shop/: "shopping/list"'),
  });
  for (const [line, directory] of [
    ['kv import -prefix shop', '/shop'],
    ['import /sho', '/sho'],
  ])
    expect(await output(line, exported)).toBe(
      `added ${directory}/shop/db\nadded ${directory}/shopping/list\n`,
    );
});

it('does not prune a copy with relative keys in favour of the full keys of an export', async () => {
  await output('kv put team/blue/db one');
  await output('put /mirror/db old');
  const exported = await output('kv export team/blue');
  expect(await run('import /mirror --prune', exported)).toMatchObject({
    status: 2,
    errors: expect.stringContaining('replaces /mirror/db with /mirror/team/blue/db'),
  });
  expect(await read('/mirror')).toEqual({ db: 'old' });
  await output('put /mirror/team/blue/db one');
  expect(await run('import /mirror --prune', exported)).toMatchObject({ status: 2 });
  expect((await run('import /mirror --prune --nest', exported)).errors).not.toContain('full keys');
  expect((await run('import /mirror --prune', exported)).status).toBe(0);
  expect(await read('/mirror')).toEqual({ 'team/blue/db': 'one' });
});

it.each([
  ['put foo bar', '"/foo"'],
  ['del /foo', 'doozer rm'],
  ['snapshot save backup.db', 'doozer export / >FILE'],
  ['snapshot restore backup.db', 'doozerd restore'],
  ['user add deploy', 'doozer access add'],
  ['member add node4', 'doozerd'],
  ['get /foo -w json', 'use --json'],
  ['--user root:pw get /foo', 'sk=SECRET'],
  ['kv put -cas -modify-index=4 a b', '--if-revision'],
  ['kv get -keys redis/', 'doozer ls'],
  ['get --prefix ', '"/"'],
  ['get --from-key /a', '--prefix'],
  ['get --prefix /a --limit=2', 'head'],
  ['get --prefix /a --count-only', 'wc -l'],
  ['put /a 1 --prev-kv', 'doozer history'],
  ['endpoint health --cluster', 'whole cluster'],
  ['lock mutex echo hi', 'doozer lock NAME -- PROGRAM'],
])('names the right command for "%s"', async (line, advice) => {
  const { errors, status } = await run(line);
  expect([status > 1, errors]).toEqual([true, expect.stringContaining(advice)]);
});
