import { once } from 'node:events';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { doozer } from '../../../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../../../cli/fake-terminal.ts';
import { eventually } from '../../../../support/until.ts';
import { EtcdNode } from '../../etcd/support.ts';

let node: EtcdNode;
beforeAll(async () => {
  node = await EtcdNode.start({ secret: 'operator-secret' }, { web: '127.0.0.1:0' });
});
afterAll(() => node.stop());

const access = (line: string) => run(`access ${line}`);

async function run(line: string) {
  const DOOZER_URI = `doozer:?ca=${node.daemon.address}&sk=operator-secret`;
  const terminal = new FakeTerminal('', { DOOZER_URI });
  const status = await doozer(line.split(' ').filter(Boolean), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function add(name: string, limits = '') {
  const secret = (await access(`add ${name} --write /**`)).output.trim();
  if (limits !== '') expect(await access(`limit ${name} ${limits}`)).toMatchObject({ status: 0 });
  return secret;
}

const openPage = (secret: string) =>
  new WebSocket(`ws://x:${secret}@${node.daemon.webAddress}/$live`);

it('keeps limits through other changes, and lists them outside the table', async () => {
  await add('kept', '--leases 5 --watches 7');
  for (const line of [
    'renew kept',
    'drop-old kept',
    'change kept --read /a',
    'limit kept --watches none',
  ])
    expect(await access(line), line).toMatchObject({ status: 0 });
  const operator = await node.native();
  const { body } = await operator.get('/ctl/access/kept');
  await operator.set('/ctl/access/kept', `${Buffer.from(body)},`);
  await access('change kept --read /a');
  expect((await access('limit kept')).output).toBe('kept has the limits --leases 5\n');
  const { output, errors } = await access('');
  expect(output).not.toContain('leases');
  expect(errors).toContain('kept has the limits --leases 5');
  for (const line of ['limit kept --leases 0', 'limit kept --leases 1.5'])
    expect(await access(line), line).toMatchObject({ status: 127, output: '' });
  expect(await access('renew kept --leases 1')).toMatchObject({ status: 2, output: '' });
});

it('counts the connections of all protocols together, and evicts them all', async () => {
  const secret = await add('many', '--connections 3');
  const client = await node.native(secret);
  const lease = await client.grant(60_000);
  const grpc = await node.grpc().logIn('many', secret);
  const page = openPage(secret);
  await once(page, 'open');

  const refusal = /account many has reached its limit of 3 connections/;
  const extra = node.grpc();
  await expect(extra.logIn('many', secret)).rejects.toThrow(refusal);
  const json = await node.post(
    '/v3/kv/range',
    { key: 'YQ==' },
    { authorization: grpc.headers.token },
  );
  expect(await json.text()).toMatch(refusal);
  for (const url of [`${node.daemon.address}/v1/tree/a`, `${node.daemon.webAddress}/$ticket`]) {
    const response = await fetch(`http://${url}`, {
      headers: { authorization: `Bearer ${secret}` },
    });
    expect([response.status, response.headers.get('connection')]).toEqual([429, 'close']);
    expect(await response.text()).toMatch(refusal);
  }
  expect(`${await once(openPage(secret), 'error')}`).toContain('429');
  await eventually(() => expect(extra.session.destroyed).toBe(true));

  const closed = Promise.all([once(page, 'close'), once(grpc.session, 'close')]);
  expect(await access('evict many')).toMatchObject({
    status: 0,
    output: 'closed 3 connections of many, and ended 1 lease and 1 session\n',
  });
  await closed;
  expect((await (await node.native()).admin.leases()).map(({ id }) => id)).not.toContain(lease.id);
});

it('names the limit to etcd clients', async () => {
  const secret = await add('etcd', '--leases 1 --watches 1');
  const grpc = await node.grpc().logIn('etcd', secret);
  await grpc.call('leaseGrant', { ttl: 60 });
  const exhausted = (text: string) => ({ code: 8, message: expect.stringContaining(text) });
  await expect(grpc.call('leaseGrant', { ttl: 60 })).rejects.toMatchObject(exhausted('--leases N'));
  const stream = grpc.stream('watch');
  const create = () => stream.send({ createRequest: { key: '/a' } }).next();
  expect((await create()).canceled).toBe(false);
  expect((await create()).cancelReason).toContain('--watches N');
});

it('closes the connections of a removed account, and keeps its leases until it is evicted', async () => {
  const grpc = await node.grpc().logIn('gone', await add('gone'));
  await grpc.call('leaseGrant', { ttl: 60 });
  const closed = once(grpc.session, 'close');
  expect((await access('remove gone')).errors).toMatch(/1 lease and 0 sessions.*access evict gone/);
  await closed;
  expect((await access('evict gone')).output).toContain('ended 1 lease');
  const errors = expect.stringContaining('there is no client gon');
  expect(await access('evict gone')).toMatchObject({ status: 0, errors });
  expect(await access('evict gonne')).toMatchObject({ status: 1, errors });
});

it("tells an account a quota's usage only if it may read the whole directory", async () => {
  await run('put /tenants/a/x 1');
  await run('quota /tenants --files 1');
  const write = async (name, glob) => {
    const client = await node.native((await access(`add ${name} --write ${glob}`)).output.trim());
    return client.set('/tenants/b/x', '1').catch((error) => error);
  };
  expect((await write('all', '/tenants')).message).toContain('would hold 2 files');
  expect(await write('tenant', '/tenants/b')).toMatchObject({
    code: 'ERR_QUOTA_EXCEEDED',
    message: expect.stringMatching(/quota exceeded: a directory above this path is full\D*$/),
  });
});

it('closes the connections of a removed account although its name is taken again at once', async () => {
  const old = await node.grpc().logIn('again', await add('again'));
  const closed = once(old.session, 'close');
  await access('remove again');
  const current = await node.grpc().logIn('again', await add('again'));
  await closed;
  expect(await current.get('/none')).toBeNull();
});
