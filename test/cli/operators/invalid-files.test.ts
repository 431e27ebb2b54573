// @slow
import { afterEach, beforeEach, expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { connect, put } from '../../../src/client/connect/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

let testNodes;
let uri;
beforeEach(async () => {
  testNodes = new TestNodes();
  const node = await testNodes.start('0', { dataDirectory: null, secrets: { rw: 'w', ro: '' } });
  uri = `doozer:?ca=${node.address}&sk=`;
});
afterEach(() => testNodes.end());

async function run(line, { input = 'x', secret = 'w' } = {}) {
  const terminal = new FakeTerminal(input, { DOOZER_URI: uri + secret });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function invalidFiles() {
  const { output, status } = await run('--json status');
  const { problems, verdict } = JSON.parse(output);
  const invalid = problems.filter(({ name }) => name.startsWith('invalid-'));
  if (invalid.length > 0) expect({ status, verdict }).toEqual({ status: 1, verdict: 'degraded' });
  return invalid.map(({ cause }) => cause.split(' ')[0]);
}

it('replaces all permissions of a client and keeps its secret', async () => {
  const secret = (await run('access add deploy --write /a/**')).output.trim();
  expect(await run('access change deploy --read /a/** --write /b/**')).toMatchObject({
    status: 0,
    output: 'deploy may read and write /b/**, and read /a/**\n',
    errors: expect.stringContaining('previous permissions: may read and write /a/**'),
  });
  expect(await run('set /b/x -1', { secret })).toMatchObject({ status: 0 });
  expect((await run('set /a/x -1', { secret })).errors).toContain('permission denied');
});

it.each([
  ['in a list of patterns', (text) => text.replace('"/a/**"', '"/a/**",')],
  ['in the list of secrets', (text) => text.replace('"}]', '",\r\n},\r\n]')],
  ['at the end', (text) => `\ufeff${text.replace(/}$/, ',}')}`],
])('reports and repairs an access file with a trailing comma %s', async (_, edit) => {
  const secret = (await run('access add deploy --write /a/**')).output.trim();
  const input = edit((await run('get /ctl/access/deploy')).output);
  await run('set /ctl/access/deploy -1', { input });
  expect(await invalidFiles()).toEqual(['/ctl/access/deploy']);
  expect((await run('status')).output).toContain('doozer access change deploy');

  expect(await run('access change deploy --write /a/**')).toMatchObject({ status: 0 });
  expect(await run('set /a/x -1', { secret })).toMatchObject({ status: 0 });
  expect(await invalidFiles()).toEqual([]);
});

it('leaves an access file unchanged if its secrets cannot be read', async () => {
  await run('set /ctl/access/deploy -1', { input: '{"secrets":[7],}' });
  expect(await run('access change deploy --read /a')).toMatchObject({
    status: 2,
    errors: expect.stringContaining('cannot read the secrets'),
  });
  expect((await run('get /ctl/access/deploy')).output).toBe('{"secrets":[7],}');
});

it('reports invalid route files', async () => {
  await run('route shop.example web');
  expect(await invalidFiles()).toEqual([]);
  await run('set /route/shop.example -1', { input: '{"/":"web",}' });
  await run('set /route/Other.example -1', { input: '{"/":"web"}' });
  expect(await invalidFiles()).toEqual(['/route/Other.example', '/route/shop.example']);
});

it('ignores unrelated data under /route until a service is registered', async () => {
  await run('set /route/66 -1', { input: 'Chicago' });
  expect(await invalidFiles()).toEqual([]);
  await run('set /service/web/a -1', { input: '{"address":"127.0.0.1:1","static":true}' });
  expect(await invalidFiles()).toEqual(['/route/66']);
});

it('reports more hosts than a gateway loads, even if every route file is valid', async () => {
  const client = await connect(`${uri}w`);
  try {
    for (let first = 0; first < limits.routeHostsMax; first += 100) {
      const paths = Array.from({ length: 100 }, (_, i) => `/route/h${first + i}.example`);
      await client.transact({ ifTrue: paths.map((path) => put(path, '{"/":"web"}')) });
    }
  } finally {
    await client.close();
  }
  expect(await invalidFiles()).toEqual([]);
  await run('set /route/extra.example -1', { input: '{"/":"web"}' });
  expect(await invalidFiles()).toEqual(['/route']);
});
