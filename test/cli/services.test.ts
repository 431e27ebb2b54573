import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
  cluster.set('/service/api/a', '{"address":"10.0.0.1:80","static":true}');
  cluster.set('/service/db/a', 'postgres');
  cluster.set(
    '/service/web/a',
    '{"address":"10.0.0.2:80","static":true,"tags":["blue","\\u001b[2J"]}',
  );
  const failing = { address: '10.0.0.3:80', static: true, state: 'failing', reason: 'a\nb\u202e' };
  cluster.set('/service/web/b', JSON.stringify(failing));
});

async function run(...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(['services', ...words], terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

describe('doozer services', () => {
  it('lists all services, with the unhealthy ones last', async () => {
    const { output } = await run();
    expect(output).toBe(
      `SERVICE  PASSING  FOR  TROUBLE
api      1 of 1   -
db       0 of 1   -    a ignored: it is not valid JSON, such as {"address":"10.0.0.5:8080"}
web      1 of 2   -    b failing: a b${' '}
`.replace(' \n', '\n'),
    );
  });

  it('lists the instances of a service without their control characters', async () => {
    const { output } = await run('web');
    expect(output).toBe(`INSTANCE  ADDRESS      STATE    FOR  WEIGHT  TAGS       WHY
a         10.0.0.2:80  passing  -    100     blue, [2J
b         10.0.0.3:80  failing  -    100     -          a b
`);
    const [, json = ''] = (await run('-json', 'web')).output.split('\n');
    expect(JSON.parse(json)).toMatchObject({ service: 'web', id: 'b', state: 'failing' });
  });

  it.each([[], ['web'], ['-json'], ['-json', 'web']].map((words) => [words]))(
    'masks a password in a stored reason, with the arguments %j',
    async (words) => {
      const reason = 'password=hunter3';
      const failing = { address: '10.0.0.3:80', static: true, state: 'failing', reason };
      cluster.set('/service/web/b', JSON.stringify(failing));
      const { output } = await run(...words);
      expect(output).toContain('password=(hidden)');
      expect(output).not.toContain('hunter3');
    },
  );

  it('takes an instance out of rotation and puts it back', async () => {
    expect((await run('-weight', '0', 'web', 'a')).output).toContain('is out');
    expect(cluster.textAt('/service/web/a.weight')).toBe('0');
    expect((await run('web', 'a')).output).toMatch(/^a +10.0.0.2:80 +out /m);
    await run('-weight', '100', 'web', 'a');
    expect(cluster.textAt('/service/web/a.weight')).toBe(null);
  });

  it.each([
    [['Web'], 2, 'invalid name "Web": it may contain only a-z, 0-9 and "-", as in "web"'],
    [['wep'], 1, 'there is no service "wep"'],
    [['web', 'c'], 1, '"web" has no instance "c"; available: a, b'],
    [['-weight', '0', 'web', 'c'], 1, 'available: a, b'],
    [['-weight', '0', 'web'], 127, 'doozer services --weight 0 SERVICE INSTANCE'],
    [['-weight', '1001', 'web', 'a'], 2, '--weight must be from 0 to 1000, not "1001"'],
  ])('%j exits with %i and explains why', async (words, status, reason) => {
    const ended = await run(...words);
    expect([ended.status, ended.output]).toEqual([status, '']);
    expect(ended.errors).toContain(reason);
  });

  it('falls back to the gateway if the cluster does not respond, and reports the age of its data', async () => {
    const instance = { address: '10.0.0.1:80' };
    const listed = { id: 'a', instance, weight: 100, sinceMs: null, trouble: null, gone: false };
    const gateway = createServer((_, response) => {
      response.end(JSON.stringify({ ageMs: 723_000, cluster: null, services: { api: [listed] } }));
    }).listen(0, '127.0.0.1');
    await once(gateway, 'listening');
    onTestFinished(() => void gateway.close());
    const admin = `127.0.0.1:${(gateway.address() as AddressInfo).port}`;
    server.node.refuse = () => 'ERR_CONDEMNED';
    server.node.mood = 'down';
    const { errors, output, status } = await run('-admin', admin, 'api');
    expect(status).toBe(0);
    expect(output).toMatch(/^a +10.0.0.1:80 +passing/m);
    expect(errors).toContain(`showing what the gateway at ${admin} cached 12m3s ago`);
  });
});
