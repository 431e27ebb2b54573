// @slow
// The `secure-rollout` drill runs the whole procedure.
import { expect, onTestFinished, test, vi } from 'vitest';
import { Server } from '../../../src/server/api/rpc/index.ts';
import { nodeTls } from '../../support/certificates.ts';
import { until } from '../../support/until.ts';
import { GrpcClient } from '../api/etcd/support.ts';
import { enableAuth } from '../api/etcd/users/support.ts';
import { TestNodes } from './support/test-nodes.ts';

const optionalSecret = { rw: 'secret', ro: '', isPeerOnly: true, isOptional: true };

async function startPair(options = {}) {
  const testNodes = new TestNodes();
  onTestFinished(() => testNodes.end());
  const nodes = await testNodes.voters(2, options);
  const restart = async (i: number, more) => {
    let log = '';
    const writeLog = (line: Buffer) => {
      log += line;
      return line.length;
    };
    await nodes[i].stop();
    const own = { listen: nodes[i].address, logLevel: 'info', writeLog };
    nodes[i] = await testNodes.start(String(i), { ...options, ...own, ...more });
    return (text: string) => until(() => log.includes(text), text);
  };
  return { testNodes, nodes, restart };
}

test('links with a peer that has neither TLS nor the secret, only while both are optional', async () => {
  const { nodes, restart, testNodes } = await startPair();
  const tls = nodeTls('node', 'ca');
  await restart(0, { tls: { ...tls, isOptional: true }, secrets: optionalSecret });
  const only = { addresses: [nodes[0].address], onlyThese: true };
  const plain = await testNodes.clientWith(only);
  const secure = await testNodes.clientWith({
    ...{ ...only, secret: 'secret' },
    tls: { caFile: tls.caFile },
  });
  // A write needs both voters.
  await plain.set('/a', 'plain');
  expect((await secure.get('/a')).text()).toBe('plain');
  expect((await secure.admin.health()).optionalSecurity).toEqual({
    acceptsPlaintext: true,
    acceptsAnonymous: true,
    peers: [nodes[1].address],
  });

  const secrets = { rw: 'secret', ro: '' };
  const logs = await restart(0, { tls: { ...tls, isOptional: true }, secrets });
  await logs('secret: peer has none, this node has one');
  await restart(0, { tls, secrets: optionalSecret });
  await (await restart(1, {}))('accepts only TLS');
});

test("accepts no peer without the secret while etcd's authentication is enabled", async () => {
  const { nodes, restart } = await startPair({ etcd: '127.0.0.1:0', etcdBcryptCost: 4 });
  await nodes[0].waitForEtcd();
  const client = new GrpcClient(nodes[0].etcdAddress);
  onTestFinished(() => client.close());
  await enableAuth(client);
  await (await restart(0, { secrets: optionalSecret }))('secret: peer has none, this node has one');
});

test.each([false, true])(
  'a node with an optional secret joins a cluster that has none; TLS: %s',
  async (hasTls) => {
    const testNodes = new TestNodes();
    onTestFinished(() => testNodes.end());
    const [first] = await testNodes.voters(1);
    const authenticate = vi.spyOn(Server.prototype, 'authenticate');
    onTestFinished(() => authenticate.mockRestore());
    const tls = hasTls ? { ...nodeTls('node', 'ca'), isOptional: true } : null;
    const joiner = await testNodes.start('1', {
      attach: [first.address],
      secrets: optionalSecret,
      tls,
    });
    expect(authenticate.mock.calls.some(([secret]) => secret === 'secret')).toBe(!hasTls);
    const only = { addresses: [joiner.address], onlyThese: true, secret: 'secret' };
    await (await testNodes.clientWith(only)).set('/a', 'joined');
    const reader = await testNodes.clientWith({ addresses: [first.address], onlyThese: true });
    expect((await reader.get('/a')).text()).toBe('joined');
  },
);

test('a replica reports that TLS and the secret are optional, although its source requires them', async () => {
  const testNodes = new TestNodes();
  onTestFinished(() => testNodes.end());
  const tls = nodeTls('node', 'ca');
  const member = await testNodes.start('0', { tls, secrets: { rw: 'secret', ro: 'reader' } });
  const replica = await testNodes.start('r', {
    ...{ attach: [member.address], isReplica: true },
    ...{ tls: { ...tls, isOptional: true }, secrets: optionalSecret },
  });
  const plain = await testNodes.clientWith({ addresses: [replica.address], onlyThese: true });
  expect((await plain.admin.health()).optionalSecurity).toEqual({
    acceptsPlaintext: true,
    acceptsAnonymous: true,
    peers: [],
  });
});

test('nodes with different optional secrets link without one, and report that', async () => {
  const { nodes, restart, testNodes } = await startPair();
  await restart(0, { secrets: optionalSecret });
  await restart(1, { secrets: { ...optionalSecret, rw: 'mistyped' } });
  const client = await testNodes.clientWith({ addresses: [nodes[0].address], onlyThese: true });
  await client.set('/a', 'linked');
  expect((await client.admin.health()).optionalSecurity.peers).toEqual([nodes[1].address]);
});
