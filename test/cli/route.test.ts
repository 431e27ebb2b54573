import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
  cluster.set('/service/web/a', '{"address":"10.0.0.1:80","static":true,"tags":["blue"]}');
});

async function run(line: string) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(`route ${line}`.trim().split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

it('adds, changes, lists and removes routes', async () => {
  expect((await run('')).errors).toContain('there are no routes');
  expect(await run('Shop.Example web')).toEqual({
    ...{ status: 0, output: 'shop.example/  web\n', errors: '' },
  });
  const { errors, output } = await run('--tag blue shop.example/api/ api');
  expect(output).toBe('shop.example/api/  api (blue)\n');
  expect(errors).toContain('has no usable instance: no instance is registered');
  expect((await run('shop.example web2')).output).toBe('shop.example/  web2, was web\n');
  await run('- web');
  await run('bücher.example/é web');
  expect((await run('')).output).toBe(`HOST                   PATH     SERVICE  TAG
-                      /        web
shop.example           /        web2
shop.example           /api/    api      blue
xn--bcher-kva.example  /%C3%A9  web
`);
  expect((await run('--json --remove shop.example/api/')).output).toBe(
    '{"host":"shop.example","path":"/api/","service":null,"tag":null}\n',
  );
  expect((await run('--remove shop.example')).output).toContain('removed, was web2');
  expect((await run('-json')).output.split('\n')).toHaveLength(3);
  expect(await run('--remove shop.example')).toMatchObject({
    status: 1,
    errors: expect.stringContaining('there is no route shop.example/'),
  });
});

it('loses no route when commands write concurrently', async () => {
  const hosts = Array.from({ length: 6 }, (_, i) => `shop.example/${i}`);
  await Promise.all(hosts.map((host) => run(`${host} web`)));
  expect((await run('')).output.match(/shop.example/g)).toHaveLength(6);
});

it.each([
  ['https://shop.example web', 'omit the scheme'],
  ['shop.example:8080 web', 'a route applies to all ports'],
  ['shop..example web', 'the host name is invalid'],
  ['/api web', 'the host name is invalid'],
  ['shop.example/a/../b web', 'segments'],
  ['shop.example', 'missing service'],
  ['shop.example Web_1', 'invalid service name "Web_1": it may contain only a-z'],
  ['--remove shop.example web', '--remove takes only a host and path'],
])('rejects "%s" and explains why', async (line, reason) => {
  const { errors, status } = await run(line);
  expect(errors).toContain(reason);
  expect(status).toBeGreaterThan(1);
});

it('does not overwrite an invalid route file', async () => {
  cluster.set('/route/shop.example', 'mine');
  const { errors } = await run('shop.example web');
  expect(errors).toContain('/route/shop.example is not a valid route file: it is not valid JSON');
  expect((await run('')).errors).toContain('is not a valid route file');
});

it('sets options and wildcard hosts', async () => {
  expect((await run('--sticky --strip *.Shop.Example/a web')).output).toBe(
    '*.shop.example/a  web --sticky --strip\n',
  );
  await run('--https *.shop.example web');
  expect((await run('')).output).toBe(`HOST            PATH  SERVICE  TAG  OPTIONS
*.shop.example  /     web           https
*.shop.example  /a    web           sticky,strip
`);
  expect((await run('--strip shop.example web')).errors).toContain('needs a path prefix');
  expect((await run('--share shop.example web')).output).toBe('shop.example/  web --share\n');
  expect((await run('--share --close shop.example web')).errors).toContain('cannot be combined');
  expect((await run('a.*.example web')).errors).toContain('must be the first label');
});

it('counts the usable instances, in a column only on a terminal', async () => {
  await run('--tag blue shop.example web');
  expect(JSON.parse((await run('--json')).output).usable).toBe(1);
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  await doozer(['route'], Object.assign(terminal, { isOutputTty: true }));
  expect(terminal.output).toMatch(/TAG +USABLE\n.* blue +1\n$/);
});

it.each([
  ['a.weight', '0', 'a has a weight of 0'],
  ['a', '{"address":"10.0.0.1:80","static":true,"state":"failing"}', 'a is failing'],
  ['a', '{"address":"10.0.0.1:80","static":true,"portTaken":true}', 'has the port of a'],
  ['a', '{', 'a is ignored: it is not valid JSON'],
])('warns if /service/web/%s is %s', async (file, body, reason) => {
  cluster.set(`/service/web/${file}`, body);
  for (const line of ['shop.example web', ''])
    expect(await run(line)).toMatchObject({ status: 0, errors: expect.stringContaining(reason) });
});

it('refuses a new host at the limit, and still changes the others', async () => {
  const spy = vi.spyOn(limits, 'routeHostsMax', 'get').mockReturnValue(2);
  onTestFinished(() => spy.mockRestore());
  for (const host of ['a', 'b']) expect((await run(`${host}.example web`)).status).toBe(0);
  expect(await run('c.example web')).toMatchObject({
    status: 2,
    errors: expect.stringContaining('at most 2 hosts'),
  });
  expect((await run('a.example/api web')).status).toBe(0);
});
