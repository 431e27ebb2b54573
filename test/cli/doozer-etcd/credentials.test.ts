// @slow
import { readFileSync, writeFileSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { readCredentials } from '../../../firedrills/support/authority.ts';
import { connectionOptions, explainUnusableCertificate } from '../../../src/io/tls/index.ts';
import { ensureSelfSigned } from '../../../src/server/daemon/self-signed.ts';
import { enableAuth } from '../../server/api/etcd/users/support.ts';
import { pemFile, pemFiles } from '../../support/certificates.ts';
import { grpc, nodes, start, startPair, statusOf, stopAll } from './support.ts';

afterEach(stopAll);

const tlsFlags = (name: string, caFile: string) => ({
  'listen-client-urls': 'https://127.0.0.1:0',
  'cert-file': pemFile(name),
  'key-file': pemFile(`${name}-key`),
  'trusted-ca-file': caFile,
  'log-outputs': nodes.data('log'),
});

const tryCertificate = ({ etcdAddress }, name: string) =>
  statusOf(`https://${etcdAddress}/metrics`, readCredentials(pemFiles(name, 'ca')));

test('closes the connection of a certificate that it cannot verify, and logs why', async () => {
  const node = await start('a', tlsFlags('node', pemFile('ca')));
  for (const name of ['expired', 'client2'])
    expect(await tryCertificate(node, name)).toBe('failed');
  expect(await tryCertificate(node, 'client')).toBe(200);
  expect(readFileSync(nodes.data('log'), 'utf8')).toMatch(
    /CN=doozer test expired.*2021.*has itself expired/,
  );
});

test('an intermediate CA admits its own clients and peers, but not those of its root', async () => {
  writeFileSync(
    nodes.data('between'),
    readFileSync(pemFile('chained'), 'utf8').split(/(?=-----BEGIN)/)[1],
  );
  const [a] = await startPair('http', tlsFlags('chained', nodes.data('between')));
  expect(await tryCertificate(a, 'chained')).toBe(200);
  expect(await tryCertificate(a, 'client')).toBe('failed');
});

test('serves a chain with an expired cross-signed CA', async () => {
  const chain = ['node', 'crossed-ca'].map((name) => readFileSync(pemFile(name), 'utf8'));
  writeFileSync(nodes.data('chain'), chain.join(''));
  const node = await start('a', {
    ...tlsFlags('node', pemFile('ca')),
    'cert-file': nodes.data('chain'),
  });
  expect(await tryCertificate(node, 'client')).toBe(200);
});

test('only a sole member starts with an expired peer certificate', async () => {
  const flags = {
    'peer-cert-file': pemFile('expired'),
    'peer-key-file': pemFile('expired-key'),
    'peer-trusted-ca-file': pemFile('ca'),
    'log-outputs': nodes.data('log'),
  };
  const node = await start('sole', { ...flags, 'listen-peer-urls': 'https://127.0.0.1:0' });
  await expect.poll(() => statusOf(`http://${node.etcdAddress}/readyz`)).toBe(200);
  expect(readFileSync(nodes.data('log'), 'utf8')).toMatch(/certificate-ends.*expired at 2021/);
  for (const error of await startPair('https', flags))
    expect(error.message).toContain('expired at 2021');
});

test('*.etcd matches exactly one label', async () => {
  const files = { certFile: nodes.data('c'), keyFile: nodes.data('k') };
  await ensureSelfSigned(files, ['*.etcd'], 1);
  const hosts = ['etcd-0.etcd', 'A.ETCD', 'etcd', 'a.b.etcd', 'a.etcd.example', 'a.other'];
  const { checkServerIdentity } = connectionOptions({});
  for (const check of [
    (host) => explainUnusableCertificate(files, `${host}:2380`, Date.now()),
    (host) => checkServerIdentity(host, { subject: {}, subjectaltname: 'DNS:*.etcd' }),
  ])
    expect(hosts.filter((host) => !check(host))).toEqual(['etcd-0.etcd', 'A.ETCD']);
});

test('the tokens of etcd are invalid, but do not count as guesses', async () => {
  const node = await start('a', { 'bcrypt-cost': '4' });
  await enableAuth(grpc(node));
  const client = grpc(node);
  const tokens = Array.from({ length: 100 }, (_, i) => [
    `QxkPzWmbTfRaLcYd.${i}`,
    `e30.e30.c2ln${i}`,
  ]).flat();
  const errors = await Promise.all(
    tokens.map((token) =>
      client.call('range', { key: 'k' }, { token }).catch(({ message }) => message),
    ),
  );
  expect([...new Set(errors)]).toEqual(['etcdserver: invalid auth token']);
});
