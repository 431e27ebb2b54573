// @slow
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { readCredentials } from '../../../firedrills/support/authority.ts';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { longTimeouts } from '../../server/daemon/support/test-nodes.ts';
import { pemFile, pemFiles } from '../../support/certificates.ts';
import { until } from '../../support/until.ts';
import { grpc, nodes, start, startPair, statusOf, stopAll } from './support.ts';

afterEach(stopAll);

const tlsFlags = (name: string, prefix = '') => ({
  [`${prefix}cert-file`]: pemFile(name),
  [`${prefix}key-file`]: pemFile(`${name}-key`),
  [`${prefix}trusted-ca-file`]: pemFile('ca'),
  'bcrypt-cost': '4',
});

/** Like the members' certificates, this one has both usages and the members' address. */
const [userCertificate, user] = ['chained', 'doozer test chained'];

async function tryWrite({ address }, name: string, client = 'test') {
  const options = { addresses: [address], onlyThese: true, sessionLengthMs: null, client };
  return nodes
    .clientWith({ ...options, tls: pemFiles(name, 'ca') })
    .then((connected) => connected.set('/a', ''))
    .then(
      () => 'written',
      ({ code }) => code,
    );
}

async function startWithAuth() {
  const urls = (await freePorts(2)).map((port) => `https://127.0.0.1:${port}`);
  const startMember = (i: number) =>
    start('ab'[i], {
      ...tlsFlags(['node', 'node-b'][i], 'peer-'),
      'listen-peer-urls': urls[i],
      'initial-cluster': `a=${urls[0]},b=${urls[1]}`,
    });
  const [a, b] = await Promise.all([0, 1].map(startMember));
  return { a, b, root: await enableAuth(grpc(a)), startMember };
}

test("only a member's or an operator's certificate has access without a password", async () => {
  const { a, b, root, startMember } = await startWithAuth();
  const tryUser = () =>
    Promise.all(['test', 'doozerd'].map((program) => tryWrite(a, userCertificate, program)));
  const denied = Array(2).fill('ERR_ACCESS_DENIED');
  expect(await tryUser()).toEqual(denied);
  await root.call('userAdd', { name: user, password: 'p' });
  expect(await tryUser()).toEqual(denied);
  await root.call('userGrantRole', { user, role: 'root' });
  const open = await nodes.clientWith({
    ...longTimeouts,
    addresses: [a.address],
    onlyThese: true,
    tls: pemFiles(userCertificate, 'ca'),
  });
  await open.set('/a', '');
  await root.call('userDelete', { name: user });
  await expect(open.get('/a')).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  expect(await tryUser()).toEqual(denied);

  await Promise.all([a.stop(true), b.stop(true)]);
  for (const node of await Promise.all([0, 1].map(startMember)))
    for (const name of ['node', 'node-b'])
      await expect.poll(() => tryWrite(node, name)).toBe('written');
});

test.runIf(process.platform === 'linux')(
  "a peer link needs a member's subject, or a source that its certificate names",
  async () => {
    const { a } = await startWithAuth();
    const headers = { connection: 'upgrade', upgrade: 'websocket' };
    const tryLink = (name: string, localAddress: string) =>
      statusOf(`https://${a.address}/peer`, {
        ...readCredentials(pemFiles(name, 'ca')),
        headers,
        localAddress,
      });
    expect(await tryLink(userCertificate, '127.0.0.9')).toBe(403);
    // An admitted peer gets as far as the check of its WebSocket key.
    expect(await tryLink(userCertificate, '127.0.0.1')).toBe(400);
    await expect.poll(() => tryLink('node-b', '127.0.0.9')).toBe(400);
  },
);

test.each([
  ['true', null, 'written'],
  ['false', 'etcdserver: user name is empty', 'ERR_ACCESS_DENIED'],
  ['', 'etcdserver: user name is empty', 'ERR_ACCESS_DENIED'],
])('a certificate logs in only with --client-cert-auth (%j)', async (flag, read, write) => {
  const node = await start('a', {
    ...tlsFlags('node'),
    'listen-client-urls': 'https://127.0.0.1:0',
    ...(flag && { 'client-cert-auth': flag }),
  });
  const connect = () => grpc(node, pemFiles(userCertificate, 'ca'));
  const root = await enableAuth(connect());
  await root.call('userAdd', { name: user, password: 'p' });
  await root.call('userGrantRole', { user, role: 'root' });
  expect(
    await connect()
      .get('k')
      .catch(({ message }) => message),
  ).toBe(read);
  expect(await tryWrite(node, userCertificate)).toBe(write);
});

const quick = { 'heartbeat-interval': '20', 'election-timeout': '200', 'bcrypt-cost': '4' };

test.runIf(process.platform === 'linux')(
  'plain members with different secrets still link, and reject others',
  async () => {
    // With this spelling of 127.0.0.1, the members count as being on several machines.
    const ports = await freePorts(2);
    const urls = ports.map((port) => `http://0x7f.0.0.1:${port}`);
    const startBoth = () =>
      Promise.all(
        [0, 1].map((i) =>
          start('ab'[i], {
            ...quick,
            'listen-peer-urls': `http://127.0.0.1:${ports[i]}`,
            'initial-cluster': `a=${urls[0]},b=${urls[1]}`,
          }),
        ),
      );
    const before = await startBoth();
    await enableAuth(grpc(before[0]));
    await Promise.all(before.map((node) => node.stop(true)));
    writeFileSync(join(nodes.data('b'), 'member/doozer/peers'), '{"secret":"outdated","urls":[]}');
    const [a] = await startBoth();
    await (await grpc(a).logIn('alice', 'alice-pw')).put('/app/a', '1');
    const headers = { connection: 'upgrade', upgrade: 'websocket' };
    expect(await statusOf(`${urls[0]}/peer`, { headers })).toBe(403);
    const stranger = await nodes.clientWith({
      addresses: [a.address],
      client: 'doozerd',
      sessionLengthMs: null,
    });
    await expect(stranger.get('/etcd/app/a=')).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  },
);

test('members move to https one at a time, and then never dial without TLS', async () => {
  const pair = await startPair('http', quick);
  const addresses = pair.map(({ address }) => address);
  const startSecure = (i: number) =>
    start('ab'[i], {
      ...quick,
      ...tlsFlags('node', 'peer-'),
      'listen-peer-urls': `https://${addresses[i]}`,
      'initial-cluster': `a=http://${addresses[0]},b=http://${addresses[1]}`,
    });
  for (const i of [0, 1]) {
    const { header } = await grpc(pair[i]).call('memberList');
    await grpc(pair[0]).call('memberUpdate', {
      id: header.memberId,
      peerUrls: [`https://${addresses[i]}`],
    });
    await pair[i].stop(true);
    pair[i] = await startSecure(i);
    await grpc(pair[i]).put('k', 'v');
  }
  await Promise.all(pair.map((node) => node.stop(true)));
  const firstBytes = [];
  const impostor = createServer((socket) =>
    socket
      .on('error', () => {})
      .once('data', ([first]) => {
        firstBytes.push(first);
        socket.destroy();
      }),
  ).listen(Number(addresses[1].split(':')[1]), '127.0.0.1');
  const starting = startSecure(0);
  await until(() => firstBytes.length >= 6);
  impostor.close();
  await Promise.all([starting, startSecure(1)]);
  expect(new Set(firstBytes)).toEqual(new Set([0x16]));
});

test("members dial with a separate certificate, and the system's CAs identify no operator", async () => {
  vi.stubEnv('SSL_CERT_FILE', pemFile('ca'));
  vi.stubEnv('SSL_CERT_DIR', nodes.data('none'));
  onTestFinished(() => void vi.unstubAllEnvs());
  const [a] = await startPair('https', {
    ...quick,
    'peer-cert-file': pemFile('node'),
    'peer-key-file': pemFile('node-key'),
    'peer-client-cert-file': pemFile('client'),
    'peer-client-key-file': pemFile('client-key'),
    'peer-client-cert-auth': 'true',
  });
  expect(await tryWrite(a, 'node')).toBe('written');
  expect(
    await statusOf(`https://${a.address}/v1/tree/a`, readCredentials(pemFiles('node2', 'ca'))),
  ).toBe(403);
  await enableAuth(grpc(a));
  expect(await tryWrite(a, 'node', 'doozerd')).toBe('ERR_ACCESS_DENIED');
});
