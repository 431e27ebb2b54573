// @slow
import { execFile, execFileSync } from 'node:child_process';
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterEach, expect, test } from 'vitest';
import { Authority, readCredentials } from '../../../firedrills/support/authority.ts';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { ensureSelfSigned } from '../../../src/server/daemon/self-signed.ts';
import { slots } from '../../server/daemon/support/test-nodes.ts';
import { pemFile, pemFiles } from '../../support/certificates.ts';
import { hasPrograms } from '../../support/programs.ts';
import { eventually, until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { grpc, lacks, nodes, start, startPair, statusOf, stopAll } from './support.ts';

afterEach(stopAll);

test('members with self-signed certificates list their names and URLs, and keep their cluster without the token', async () => {
  const [a, b] = await startPair('https', {
    'peer-auto-tls': 'true',
    'initial-cluster-token': 'first',
  });
  const { members } = await grpc(b).call('memberList', { linearizable: true });
  expect(members.find(({ name }) => name === 'b')).toMatchObject({
    peerUrls: [`https://${b.address}`],
    clientUrls: [`http://${b.etcdAddress}`],
    isLearner: false,
  });
  await grpc(a).put('k', 'v');
  await b.stop();
  const again = await start('b', {
    'peer-auto-tls': 'true',
    'listen-peer-urls': `https://${b.address}`,
  });
  expect(await grpc(again).get('k')).toBe('v');
});

test('serves each URL with its own scheme, and no data at a metrics URL', async () => {
  const [plain, secure, metrics] = ['p', 's', 'm'].map((name) => nodes.data(name));
  const node = await start('a', {
    'listen-client-urls': `unix://${plain},unixs://${secure}`,
    'listen-metrics-urls': `unix://${metrics}`,
    'auto-tls': 'true',
    'trusted-ca-file': pemFile('ca'),
    'tls-min-version': 'TLS1.3',
  });
  const ca = readFileSync(nodes.data('a/member/doozer/tls/etcd.pem'));
  const client = { ...readCredentials(pemFiles('client', 'ca')), ca };
  expect([
    await statusOf('http://localhost/v3/kv/range', { socketPath: plain }),
    await statusOf('http://localhost/v3/kv/range', { socketPath: metrics }),
    await statusOf('http://localhost/metrics', { socketPath: metrics }),
    await statusOf('https://localhost/metrics', { socketPath: secure, ca }),
    await statusOf('https://localhost/metrics', { socketPath: secure, ...client }),
    await statusOf('https://localhost/metrics', {
      socketPath: secure,
      ...client,
      maxVersion: 'TLSv1.2',
    }),
    await statusOf(`https://${node.address}/v1/tree/ctl/name`, {
      ...client,
      rejectUnauthorized: false,
    }),
  ]).toEqual([405, 404, 200, 403, 200, 'failed', 403]);
});

test.runIf(hasPrograms('openssl'))(
  'a revoked certificate or intermediate is rejected on both ports once the list is reloaded',
  async () => {
    // The signature of a list is not checked, so a CA with the same name can stand in.
    const openssl = (...words) =>
      execFileSync('openssl', words, { cwd: nodes.folder, stdio: 'pipe' });
    const { file } = new Authority(nodes.folder, 'doozer test ca');
    const sign = [
      'ca',
      '-config',
      'conf',
      '-cert',
      file,
      '-keyfile',
      file.replace('.pem', '-key.pem'),
    ];
    writeFileSync(
      nodes.data('conf'),
      '[ca]\ndefault_ca=d\n[d]\ndatabase=index\ndefault_md=sha256\ndefault_crl_days=1\n',
    );
    writeFileSync(nodes.data('index'), '');
    writeFileSync(
      nodes.data('between'),
      readFileSync(pemFile('chained'), 'utf8').split(/(?=-----BEGIN)/)[1],
    );
    openssl(...sign, '-gencrl', '-out', 'crl');
    const node = await start('a', {
      'listen-client-urls': 'https://127.0.0.1:0',
      'cert-file': pemFile('node'),
      'key-file': pemFile('node-key'),
      'trusted-ca-file': pemFile('ca'),
      'client-crl-file': nodes.data('crl'),
    });
    const tryAll = () =>
      Promise.all(
        ['client', 'chained', 'node-b'].flatMap((name) => [
          grpc(node, pemFiles(name, 'ca'))
            .get('k')
            .catch(({ code }) => code),
          statusOf(
            `https://${node.address}/v1/tree/ctl/name`,
            readCredentials(pemFiles(name, 'ca')),
          ),
        ]),
      );
    expect(await tryAll()).toEqual([null, 200, null, 200, null, 200]);
    for (const revoked of [pemFile('client'), 'between']) openssl(...sign, '-revoke', revoked);
    appendFileSync(nodes.data('crl'), openssl(...sign, '-gencrl'));
    node.reloadCertificates();
    await expect.poll(tryAll).toEqual([-1, 403, -1, 403, null, 200]);
    const der = openssl('crl', '-in', 'crl', '-outform', 'der');
    for (const damaged of [
      '',
      'text',
      der.subarray(0, -1),
      openssl('x509', '-in', file, '-outform', 'der'),
    ]) {
      writeFileSync(nodes.data('crl'), damaged);
      node.reloadCertificates();
    }
    expect(await tryAll()).toEqual([-1, 403, -1, 403, null, 200]);
  },
);

test.each([{ allowedNames: ['doozer test node'] }, { allowedHosts: ['localhost'] }])(
  '%j applies to peers and clients',
  async (rule) => {
    const { address } = await nodes.start('a', {
      tls: { ...pemFiles('node', 'ca'), clientsCertified: true, ...rule },
    });
    const headers = { connection: 'upgrade', upgrade: 'websocket' };
    const tryBoth = (name: string) => {
      const files = readCredentials(pemFiles(name, 'ca'));
      return Promise.all([
        statusOf(`https://${address}/v1/tree/ctl/name`, files),
        statusOf(`https://${address}/peer`, { ...files, headers }),
      ]);
    };
    // An admitted peer gets as far as the check of its WebSocket key.
    expect(await tryBoth('node')).toEqual([200, 400]);
    expect(await tryBoth('elsewhere')).toEqual([403, 403]);
  },
);

test.runIf(hasPrograms('etcdctl'))(
  'starts from restored directories at the same revision, and never joins the cluster that it replaces',
  async () => {
    const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });
    const source = await start('source');
    const value = 'v'.repeat(100_000);
    await grpc(source).put('k', value);
    await run('etcdctl', '--endpoints', source.etcdAddress, 'snapshot', 'save', 'db');
    const restore = (indexes: number[]) => async (cluster, urls) => {
      await run('rm', '-rf', ...indexes.map((i) => 'ab'[i]));
      for (const i of indexes)
        await run(
          lacks('etcdutl') ? 'etcdctl' : 'etcdutl',
          'snapshot',
          'restore',
          'db',
          `--name=${'ab'[i]}`,
          `--data-dir=${'ab'[i]}`,
          `--initial-cluster=${cluster}`,
          `--initial-advertise-peer-urls=${urls[i]}`,
        );
    };
    const pair = await startPair(
      'http',
      { 'initial-cluster-state': 'existing', 'force-new-cluster': 'true' },
      restore([0, 1]),
    );
    expect(await grpc(pair[1]).call('range', { key: 'k' })).toMatchObject({
      header: { revision: 2 },
      count: 1,
    });
    for (const node of pair) expect(await grpc(node).get('k')).toBe(value);
    expect(readdirSync(nodes.data('a/member/doozer/values'))).not.toEqual([]);
    expect(readdirSync(nodes.data('b/member/wal'))).toEqual([]);

    // A third voter keeps the old cluster's quorum.
    await (await nodes.client(...pair)).set('/ctl/cal/2', '', { ifAbsent: true });
    const third = await nodes.start('c', {
      clusterName: 'etcd-cluster',
      attach: [pair[0].address],
    });
    const old = await nodes.client(third);
    await until(async () => !(await slots(old)).includes(''));
    await grpc(pair[0]).put('k', 'later');
    const urls = pair.map(({ address }) => `http://${address}`);
    const rollBack = async (i: number) => {
      await pair[i].stop();
      await restore([i])(`a=${urls[0]},b=${urls[1]}`, urls);
      return start('ab'[i], {
        'listen-peer-urls': urls[i],
        'log-level': 'info',
        'log-outputs': nodes.data('log'),
      });
    };
    const waiting = rollBack(1);
    await eventually(() =>
      expect(readFileSync(nodes.data('log'), 'utf8')).toContain('did not start from this restore'),
    );
    expect((await old.admin.members()).membership.learners).toEqual([]);
    await old.close();
    await third.stop();
    for (const node of await Promise.all([rollBack(0), waiting]))
      expect(await grpc(node).get('k')).toBe(value);
  },
);

test.runIf(hasPrograms('etcdctl'))(
  "a cluster that is restored from an account's snapshot needs a secret, and is closed",
  async () => {
    const run = (program, ...words) => promisify(execFile)(program, words, { cwd: nodes.folder });
    const source = await start('source', {}, { DOOZERD_SECRET: 'the-first-secret' });
    const terminal = new FakeTerminal('', {
      DOOZER_URI: `doozer:?ca=${source.address}&sk=the-first-secret`,
    });
    await doozer(['access', 'add', 'job', '--read=/etcd/**', '--json'], terminal);
    const root = await grpc(source).logIn('root', 'the-first-secret');
    await root.put('k', 'v');
    const user = `--user=job:${JSON.parse(terminal.output).secret}`;
    await run('etcdctl', '--endpoints', source.etcdAddress, user, 'snapshot', 'save', 'db');
    const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    const member = [
      '--name=a',
      '--data-dir=a',
      `--initial-cluster=a=${url}`,
      `--initial-advertise-peer-urls=${url}`,
    ];
    await run(lacks('etcdutl') ? 'etcdctl' : 'etcdutl', 'snapshot', 'restore', 'db', ...member);
    const flags = { 'listen-peer-urls': url };
    await expect(start('a', flags)).rejects.toThrow('the same DOOZERD_PEER_SECRET');
    const client = grpc(await start('a', flags, { DOOZERD_PEER_SECRET: 'the-second-secret' }));
    await expect(client.get('k')).rejects.toThrow('user name is empty');
    await expect(client.logIn('root', '')).rejects.toThrow('authentication failed');
    expect(await (await client.logIn('root', 'the-second-secret')).get('k')).toBe('v');
  },
);

test('a self-signed certificate is replaced only before it expires, or for a new host', async () => {
  const files = { certFile: nodes.data('c'), keyFile: nodes.data('k') };
  const ensure = async (host: string, days: number) => {
    await ensureSelfSigned(files, [host], 1, Date.now() + days * 86_400_000);
    return readFileSync(files.certFile, 'utf8');
  };
  const texts = [
    await ensure('::1', 0),
    await ensure('::1', 200),
    await ensure('::1', 320),
    await ensure('b', 320),
  ];
  expect(texts.map((text) => texts.indexOf(text))).toEqual([0, 0, 2, 3]);
});

test('a certificate with any common name can be given permissions, and save a snapshot if it may read all keys', async () => {
  let log = '';
  const writeLog = (bytes: Buffer) => {
    log += bytes;
    return bytes.length;
  };
  const node = await nodes.start('a', {
    etcd: '127.0.0.1:0',
    tls: { ...pemFiles('node', 'ca'), clientsCertified: true },
    secrets: { rw: 'write', ro: 'read' },
    logLevel: 'info',
    writeLog,
  });
  const files = pemFiles('client', 'ca');
  const DOOZER_URI = `doozers:?ca=${node.address}&sk=write&tlsca=${files.caFile}&tlscert=${files.certFile}&tlskey=${files.keyFile}`;
  const access = (...words: string[]) =>
    doozer(['access', ...words], new FakeTerminal('', { DOOZER_URI }));
  const client = grpc(node, files);
  const save = () =>
    client.call('snapshot').then(
      () => 'saved',
      ({ message }) => message,
    );
  const commonName = '--common-name=doozer test client';

  expect([await save(), await save()]).toEqual(Array(2).fill('etcdserver: user name is empty'));
  expect(log.match(/"commonName":"doozer test client"/g)).toHaveLength(1);
  expect(await statusOf(`https://${node.etcdAddress}/metrics`, readCredentials(files))).toBe(200);
  await access('add', 'job', '--read=/etcd/app/**', commonName);
  expect(await save()).toContain('permission denied');
  expect(await access('add', 'other', '--read=/**', commonName)).not.toBe(0);
  await access('change', 'job', '--read=/etcd/**');
  await access('renew', 'job');
  expect(await save()).toBe('saved');
  await access('change', 'job', '--read=/etcd/**', '--common-name=');
  expect(await save()).toContain('user name is empty');
});

test('the status reports the quota that is closest to rejecting writes', async () => {
  const quotaBytes = 2 ** 22;
  const client = grpc(
    await nodes.start('a', { etcd: '127.0.0.1:0', quotaBytes, diskQuotaBytes: 2 ** 33 }),
  );
  await client.put('k', 'v');
  expect(await client.call('status')).toMatchObject({ dbSizeQuota: quotaBytes });
});

test('a sole member starts and restarts with peer port 0', async () => {
  for (const expected of [null, 'v']) {
    const node = await start('a', { 'listen-peer-urls': 'http://127.0.0.1:0' });
    expect(await grpc(node).get('k')).toBe(expected);
    await grpc(node).put('k', 'v');
    await node.stop();
  }
});
