import { afterEach, expect, test } from 'vitest';
import { readCredentials } from '../../../firedrills/support/authority.ts';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { pemFile, pemFiles } from '../../support/certificates.ts';
import { grpc, nodes, start, statusOf, stopAll } from './support.ts';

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
    .then((connected) => connected.set('/a', '', -1))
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
    addresses: [a.address],
    onlyThese: true,
    tls: pemFiles(userCertificate, 'ca'),
  });
  await open.set('/a', '', -1);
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
