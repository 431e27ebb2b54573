import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect as dial } from 'node:tls';
import { afterEach, expect, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { parseAuthority } from '../../../src/io/tls/index.ts';
import { createAuthority } from '../../../src/io/x509/index.ts';
import { listCertifiedHosts } from '../../../src/server/daemon/certified-hosts.ts';
import { nodeTls, pemFile } from '../../support/certificates.ts';
import { hasPrograms } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { captureLog, runOfflineCommand, slots, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const [old, next] = [createAuthority('old'), createAuthority('next')];
const [oldText, nextText] = [old.cert + old.key, next.cert + next.key];
const issuing = (text, more = {}) => ({
  authority: parseAuthority(text, Date.now()).authority,
  lifetimeMs: 86_400_000,
  clientsCertified: false,
  ...more,
});
const save = (name, text) => {
  writeFileSync(nodes.data(name), text);
  return nodes.data(name);
};
const connectTo = ({ address }, ca) =>
  nodes.clientWith({ addresses: [address], onlyThese: true, tls: () => ({ ca }) });

/** Resolves with the certificate at `address` once it has been verified. */
const fetchCertificate = (address, ca) =>
  new Promise((resolve, reject) => {
    const [host, port] = address.split(':');
    const socket = dial({ host, port, ca }, () => {
      resolve(socket.getPeerX509Certificate());
      socket.destroy();
    }).on('error', reject);
  });

/** Each restart causes an election. */
const timing = { tickMs: limits.tickMs, heartbeatTicks: 4, electionTimeoutTicks: 20 };

async function startPair(tls, ca) {
  const first = await nodes.start('0', { tls, timing });
  const pair = [first, await nodes.start('1', { tls, timing, attach: [first.address] })];
  const client = await connectTo(first, ca);
  await client.set('/ctl/cal/1', '', { ifAbsent: true });
  await until(async () => (await slots(client)).every((id) => id !== ''), 'both nodes vote');
  return pair;
}

/** Restarts the nodes one at a time. A write needs both, so it shows that they accept each other. */
async function roll(pair, tls, ca) {
  for (const [i, node] of pair.entries()) {
    await node.stop();
    pair[i] = await nodes.start(String(i), { tls, timing, listen: node.address });
    const client = await connectTo(pair[i], ca);
    await client.set('/a', String(i));
    expect(await slots(client)).toEqual([expect.stringMatching(/./), expect.stringMatching(/./)]);
    await client.close();
  }
}

test('every port presents the renewed certificate, and open connections continue', async () => {
  const node = await nodes.start('0', {
    tls: issuing(oldText),
    web: '127.0.0.1:0',
    etcd: '127.0.0.1:0',
  });
  const client = await connectTo(node, old.cert);
  const fetchAll = () =>
    Promise.all(
      [node.address, node.webAddress, node.etcdAddress].map((at) => fetchCertificate(at, old.cert)),
    );
  const [before] = await fetchAll();
  const laterMs = Date.now() + 9 * 3_600_000;
  const now = vi.spyOn(Date, 'now').mockReturnValue(laterMs);
  node.reloadCertificates();
  now.mockRestore();
  for (const { serialNumber } of await fetchAll())
    expect(serialNumber).not.toBe(before.serialNumber);
  await client.set('/a', 'after');
});

test.runIf(hasPrograms('openssl')).each([
  ['its own', () => oldText],
  [
    'an RSA',
    () => {
      const file = nodes.data('rsa.pem');
      const request =
        'req -x509 -days 365 -newkey rsa:2048 -nodes -subj /O=Example/CN=CA -keyout -';
      const usage = ['-addext', 'keyUsage=critical,keyCertSign', '-out', file];
      const key = execFileSync('openssl', [...request.split(' '), ...usage], { stdio: 'pipe' });
      return readFileSync(file, 'latin1') + key;
    },
  ],
])('OpenSSL strictly verifies a certificate from %s authority @slow', async (_, getText) => {
  const tls = issuing(getText());
  const ca = String(tls.authority.certificate);
  const node = await nodes.start('0', { tls });
  const leaf = await fetchCertificate(node.address, ca);
  const files = ['-CAfile', save('ca', ca), save('leaf', String(leaf))];
  for (const purpose of ['sslserver', 'sslclient']) {
    const checks = ['-x509_strict', '-purpose', purpose, '-verify_ip', '::1'];
    expect(String(execFileSync('openssl', ['verify', ...checks, ...files]))).toContain('OK');
  }
});

test('a node from another authority is rejected, and logs why @slow', async () => {
  const [, second] = await startPair(issuing(oldText), old.cert);
  await second.stop();
  const log = captureLog();
  await nodes.start('1', { ...log.options, tls: issuing(nextText), listen: second.address });
  await until(() => log.text().includes('same tls-authority'), 'the reason is logged');
  expect(log.text()).toMatch(/not signed by a trusted CA.*the same tls-authority/);
});

test('a running cluster replaces its authority @slow', async () => {
  const pair = await startPair(issuing(oldText), old.cert);
  await roll(pair, issuing(oldText + nextText), old.cert);
  await roll(pair, issuing(nextText + oldText), next.cert);
  await roll(pair, issuing(nextText), next.cert);
  await expect(fetchCertificate(pair[0].address, old.cert)).rejects.toThrow(/self-signed/);
});

test('a running cluster moves from its own certificates to an authority @slow', async () => {
  const ca = readFileSync(pemFile('ca'), 'latin1');
  const caFile = save('ca', ca + next.cert);
  const pair = await startPair({ ...nodeTls('node', 'ca'), caFile }, ca);
  await roll(pair, issuing(nextText, { caFile }), next.cert);
});

test('new-epoch identifies a running member through the authority @slow', async () => {
  const caFile = pemFile('ca');
  const pair = await startPair(issuing(oldText), old.cert);
  await Promise.all(pair.map((node) => node.stop()));
  const tls = issuing(oldText, { caFile, clientsCertified: true });
  await nodes.start('1', { tls, listen: pair[1].address });
  const config = save('config.json', JSON.stringify({ 'tls-authority': oldText }));
  const { output } = await runOfflineCommand('new-epoch', '--config', config, nodes.data('0'));
  expect(output).toMatch(new RegExp(`${pair[1].address}.* of cluster "test"`));
});

test.each([
  [{}, []],
  [{ listen: 'DB1.example.:1', web: '[fd00::9]:2' }, ['db1.example', 'fd00::9']],
  [{ seeds: ['10.0.0.2:1', 'db2:1'] }, ['db2']],
  [{ seeds: ['10.0.0.100:1'], seedCount: 3 }, ['10.0.0.100']],
  [{ browsers: { hosts: ['doozer.svc'] }, etcdHosts: ['*', 'etcd'] }, ['doozer.svc', 'etcd']],
  [{ etcdListenUrls: [{ address: 'e:1' }, { address: '/run/s', isUnix: true }] }, ['e']],
])('with %j, the certificate also covers %j', (given, expected) => {
  const options = { listen: '10.0.0.1:1', web: null, ...given };
  const node = { options, address: '10.0.0.1:1', boundAddresses: [], etcdHosts: [] };
  expect(listCertifiedHosts(node, ['172.17.0.1'])).toEqual([
    ...['10.0.0.1', ...expected],
    ...['localhost', '127.0.0.1', '::1'],
  ]);
});

test("on a wildcard, the certificate covers the machine's addresses", () => {
  const options = { listen: '[::]:1', web: 'default' };
  const node = { options, address: 'public:1', boundAddresses: ['[::]:1'], etcdHosts: [] };
  const hosts = listCertifiedHosts(node, ['10.0.0.1', 'fd00::2']);
  expect(hosts.slice(0, 3)).toEqual(['public', '10.0.0.1', 'fd00::2']);
  expect(hosts).not.toContain('::');
});
