import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCiphers } from 'node:tls';
import { afterAll, expect, test } from 'vitest';
import { translateMembers } from '../../../src/cli/doozer-etcd/translate-members.ts';
import { Translation } from '../../../src/cli/doozer-etcd/translation.ts';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { etcdFlags, findEtcdFlag } from '../../../src/cli/node-settings/etcd-flags.ts';
import { pemFile } from '../../support/certificates.ts';
import { hasPrograms } from '../../support/programs.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-etcd-'));
afterAll(() => rmSync(directory, { recursive: true }));

async function run(line: string, env = {}) {
  const terminal = new FakeTerminal('', env);
  let options = null;
  const status = await doozerd(
    ['as-etcd', ...line.split(' ').filter(Boolean)],
    terminal,
    async (given) => {
      options = given;
    },
  );
  return { status, errors: terminal.errors, output: terminal.output, options };
}

function withFile(text: string | Buffer, line = '') {
  writeFileSync(join(directory, 'etcd.yml'), text);
  return run(`--config-file ${join(directory, 'etcd.yml')} ${line}`);
}

const two = '--name a --initial-cluster a=http://127.0.0.1:2380,b=http://b:2380';
const certified = (name: string) =>
  `--listen-client-urls https://127.0.0.1:2379 --cert-file ${pemFile(name)} --key-file ${pemFile(`${name}-key`)} --trusted-ca-file ${pemFile('ca')}`;
const peerTls =
  '--listen-peer-urls https://127.0.0.1:2380 --peer-cert-file c --peer-key-file k --peer-trusted-ca-file a';

test.each([
  [
    '',
    {
      listen: '127.0.0.1:2380',
      web: null,
      silenceMs: 0,
      etcdName: 'default',
      dataDirectory: 'default.etcd/member/doozer',
      etcdAdvertisedUrls: ['http://localhost:2379'],
    },
  ],
  [two, { seeds: ['127.0.0.1:2380', 'b:2380'], attach: [] }],
  [`${two} --initial-cluster-state existing`, { attach: ['b:2380'] }],
  ['--initial-advertise-peer-urls http://0.0.0.0:2380', { advertise: 'localhost:2380' }],
  [
    '-heartbeat-interval=250 -election-timeout 5000',
    { timing: { heartbeatTicks: 25, electionTimeoutTicks: 500 } },
  ],
  ['--auto-compaction-retention 8', { etcdRetention: { ageMs: 8 * 3_600_000 } }],
  [
    '--auto-compaction-retention 8 --auto-compaction-mode revision',
    { etcdRetention: { revisionCount: 8 } },
  ],
  [
    '--max-request-bytes 10485760 --max-txn-ops 1024',
    { server: { limits: { etcdRequestBytesMax: 10485760, etcdTxnOperationsMax: 1024 } } },
  ],
  ['--experimental-watch-progress-notify-interval 1ms', { server: { etcdProgressMs: 100 } }],
  [
    '--quota-backend-bytes 8589934592 --log-level warn',
    { diskQuotaBytes: 2 ** 33, logLevel: 'error' },
  ],
  ['--proxy off --enable-v2=false --wal-dir= --auto-compaction-retention 0', { tls: null }],
  [
    `${certified('node')} ${peerTls} --client-crl-file r`,
    { tls: { caFile: 'a', clientsCertified: true, crlFiles: ['r'] } },
  ],
])('translates flags (%#)', async (line, options) => {
  expect(await run(line)).toMatchObject({ status: 0, errors: '', options });
});

test.each([
  ['--discovery-srv example.com', 'cannot honour --discovery-srv'],
  ['--initial-cluster-state existing', 'no other member'],
  ['--initial-cluster b=http://b:1', 'an entry for the name "default"'],
  ['--initial-advertise-peer-urls https://c:1', 'the same scheme'],
  [`${peerTls} --peer-client-cert-file c`, 'needs --peer-client-key-file'],
  [`${two},c=http://b:2380`, 'a different URL'],
  ['--listen-client-urls 127.0.0.1:2379', 'expected a URL'],
  ['--listen-client-urls https://127.0.0.1:2379', 'requires --cert-file'],
  [
    '--listen-client-urls https://127.0.0.1:2379 --auto-tls --client-cert-auth',
    'needs --trusted-ca-file',
  ],
  ['--listen-peer-urls https://127.0.0.1:2380', 'needs --peer-cert-file'],
  [
    `${certified('node')} ${peerTls} --client-cert-allowed-hostname h`,
    'requires --peer-cert-allowed-hostname',
  ],
  ['--heartbeat-interval 500', 'at least 5 times'],
  ['--cipher-suites TLS_RSA_WITH_RC4_128_SHA', 'AES or ChaCha20'],
  ['--nmae a', 'did you mean --name? (see "doozer-etcd --help")'],
])('refuses flags (%#)', async (line, reason) => {
  const { errors, options } = await run(line);
  expect(options).toBeNull();
  expect(errors).toContain(reason);
});

test('never leaves the peer port open while clients need a certificate', async () => {
  expect((await run(`${certified('node')} ${two}`)).options.tls).toMatchObject({
    caFile: pemFile('ca'),
    clientsCertified: true,
  });
  expect((await run(certified('alone'))).options.tls).toEqual({
    selfSignedYears: 1,
    clientsCertified: true,
  });
  expect((await run(`${certified('alone')} ${two}`)).errors).toContain(
    'cannot honour --trusted-ca-file',
  );
});

test('converts cipher suites to names that OpenSSL knows', async () => {
  const suites = [
    'ECDHE_RSA_WITH_CHACHA20_POLY1305',
    'ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
    'RSA_WITH_AES_128_CBC_SHA',
  ];
  const { options } = await run(`--cipher-suites ${suites.map((name) => `TLS_${name}`)}`);
  expect(getCiphers()).toEqual(
    expect.arrayContaining(options.tlsProtocol.ciphers.toLowerCase().split(':')),
  );
});

test('reads variables, reports what it ignores, and lets DOOZERD_ variables override only defaults', async () => {
  const env = {
    ETCD_NAME: 'v\r',
    ETCD_MAX_WALS: '1',
    ETCD_PORT: 'tcp://a:1',
    ETCD_PASSWORD: 'hidden',
    DOOZERD_MEMBER_TIMEOUT: '60',
  };
  const { errors, options } = await run('', env);
  expect(options).toMatchObject({ etcdName: 'v', silenceMs: 60_000 });
  expect(errors.match(/ETCD_\w+|hidden/g)).toEqual(['ETCD_PASSWORD', 'ETCD_MAX_WALS']);
  expect((await run('--print-config --name f', env)).output).toMatch(/^etcd-name +f +--name$/m);
  expect((await run('--name a', { DOOZERD_ETCD_NAME: 'b' })).errors).toContain(
    'sets the same option',
  );
});

test('accepts DOOZERD_SEED_COUNT only with DOOZERD_SEED, for which a waiting node advises it', async () => {
  const count = { DOOZERD_SEED_COUNT: '1' };
  expect((await run('', count)).errors).toContain('remove DOOZERD_SEED_COUNT');
  const { options } = await run('', { ...count, DOOZERD_SEED: '127.0.0.1:2390' });
  expect(options).toMatchObject({ seeds: ['127.0.0.1:2390'], seedCount: 1 });
});

test('rejects DOOZERD_SEED and its count beside restored members', () => {
  const restoredPeerUrls = [['http://127.0.0.1:2380'], ['http://b:2380']];
  const translate = (...names: string[]) => {
    const warnings = [];
    const own = new Map(names.map((name) => [name, { source: 'env', name, values: ['1'] }]));
    const translation = new Translation(new Map(), own, (text) => warnings.push(text));
    translateMembers(translation, 'a', { restoredPeerUrls }, undefined);
    return warnings;
  };
  expect(translate()).toEqual([]);
  expect(() => translate('seed')).toThrow('would replace the 2 members');
  expect(() => translate('seed', 'seed-count')).toThrow('remove DOOZERD_SEED_COUNT');
});

test('a configuration file replaces the flags, in any encoding', async () => {
  const text = `name: 007
wal-dir:
discovery: ~
log-outputs: []
watch-progress-notify-interval: 2000000000
listen-peer-urls: https://127.0.0.1:2380
client-transport-security:
peer-transport-security: {cert-file: c, key-file: k, trusted-ca-file: a, auto-tls: no, allowed-cn: [x, y]}
`;
  const { options } = await run(
    `--name 007 --watch-progress-notify-interval 2s ${peerTls} --peer-cert-allowed-cn x,y`,
  );
  for (const file of [text, Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')])
    expect(await withFile(file, '--name other')).toMatchObject({
      status: 0,
      options,
      errors: expect.stringContaining('ignoring --name'),
    });
  for (const bad of ['', 'name: [', 'name: {a: b}', 'client-transport-security: {ca-file: a}'])
    expect((await withFile(bad)).status).toBe(2);
});

test('doozerd warns about the variables of etcd', async () => {
  const terminal = new FakeTerminal('', { ETCD_DATA_DIR: '/d', ETCD_ENDPOINTS: 'a' });
  await doozerd([], terminal, async () => {});
  expect(terminal.errors).toContain('ignoring ETCD_DATA_DIR; only doozer-etcd');
});

test.runIf(hasPrograms('etcd'))('knows every flag of the installed etcd', () => {
  const { stderr, stdout } = spawnSync('etcd', ['--help'], { encoding: 'utf8' });
  const flags = [...(stdout + stderr).matchAll(/^ +--([\w-]+)(?: '(.*)')?/gm)];
  expect(flags.length).toBeGreaterThan(70);
  for (const [, name, byDefault] of flags) {
    expect(findEtcdFlag(name), name).toBeDefined();
    if (byDefault) expect(findEtcdFlag(name).isSwitch, name).toBe(/^(true|false)$/.test(byDefault));
  }
});

test('the help names every flag', async () => {
  const words = (await run('--help')).output.split(/[\s,]+/);
  expect(etcdFlags.filter(({ name }) => !words.includes(`--${name}`))).toEqual([]);
});

test('lowers a request limit that is too high, with a warning', async () => {
  expect(await run('--max-request-bytes 33554432')).toMatchObject({
    errors: expect.stringContaining('lowering --max-request-bytes to 10485760'),
    options: { server: { limits: { etcdRequestBytesMax: 10485760 } } },
  });
});

test('warns about a peer port that other machines can use without a certificate', async () => {
  const warning = 'anyone who can reach the peer port';
  expect((await run('--listen-peer-urls http://0.0.0.0:2380')).errors).toContain(warning);
  expect((await run('--listen-peer-urls http://localhost:2380')).errors).not.toContain(warning);
  const env = { DOOZERD_PEER_SECRET: 'for-peers' };
  expect(await run('--listen-peer-urls http://0.0.0.0:2380', env)).toMatchObject({
    status: 0,
    errors: '',
  });
});

test.each([
  ['', {}, true],
  ['--listen-client-urls unix://a:1,http://[::1]:2379', {}, true],
  ['--listen-client-urls http://127.0.0.1:2379,http://192.0.2.1:2379', {}, false],
  ['--listen-client-http-urls http://0.0.0.0:2378', {}, false],
  ['', { DOOZERD_WEB: '0.0.0.0:8000' }, false],
  [peerTls, {}, false],
  [
    peerTls.replace(
      '--peer-trusted-ca-file a',
      '--peer-client-cert-auth --listen-client-urls http://0.0.0.0:2379',
    ),
    {},
    true,
  ],
])(
  'closes an unverified peer port to remote clients if all client ports are local (%#)',
  async (line, env, isClosed) => {
    expect((await run(line, env)).options.servesOnlyLocalClients).toBe(isClosed);
  },
);

test.each([
  '--wal-dir=wal',
  '--enable-v2=true',
  '--enable-grpc-gateway=false',
  '--feature-gates=SetMemberLocalAddr=true',
])('starts with a warning for %s', async (flag) => {
  expect(await run(flag)).toMatchObject({
    status: 0,
    errors: expect.stringContaining(`ignoring ${flag.split('=')[0]}`),
  });
});

test('requires peer certificates although their switch is misnamed in the file', async () => {
  const file = `listen-peer-urls: https://127.0.0.1:2380
peer-transport-security: {cert-file: c, key-file: k, trusted-ca-file: a, peer-client-cert-auth: true}`;
  expect(await withFile(file)).toMatchObject({
    errors: expect.stringContaining('ignoring'),
    options: { tls: { clientsCertified: true } },
  });
});

test('raises a tiny quota instead of refusing to start', async () => {
  expect(await run('--quota-backend-bytes 53248')).toMatchObject({
    errors: expect.stringContaining('raising --quota-backend-bytes'),
    options: { diskQuotaBytes: 2 ** 20 },
  });
});

test('--version prints the version of etcd that the node would report', async () => {
  const print = (version: string) => run('--version', { DOOZERD_ETCD_VERSION: version });
  expect((await print('')).output).toMatch(/^etcd Version: 3\.6\.0\n/);
  expect((await print('3.7.1')).output).toMatch(/^etcd Version: 3\.7\.1\n/);
  expect(await print('3.7')).toMatchObject({ status: 1, output: '' });
  expect(
    (await run('', { DOOZERD_ETCD_VERSION: '3.7.1' })).options.server?.reportedEtcdVersion,
  ).toBe('3.7.1');
});
