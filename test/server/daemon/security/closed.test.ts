// @slow
// Starts every listener in each documented set-up, and tries every route without credentials.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import {
  readComposeService,
  readImage,
  readPods,
} from '../../../../firedrills/containers/manifests.ts';
import { formatServerFile, generateSecrets } from '../../../../src/cli/doozer/init/contents.ts';
import { pemFiles } from '../../../support/certificates.ts';
import { findFreeAddresses } from '../../../support/free-addresses.ts';
import { eventually } from '../../../support/until.ts';
import { GrpcClient } from '../../api/etcd/support.ts';
import type { TestNodes } from '../support/test-nodes.ts';
import {
  canary,
  hasCanary,
  listAttempts,
  type Ports,
  sendHttp,
  untriedNativeKinds,
} from './stranger.ts';
import { createNodes, startDoozerd } from './support.ts';

const secret = 'the-secret';
const certificates = pemFiles('node', 'ca');

type SetUp = {
  readonly env: Record<string, string>;
  readonly caFile?: string;
  /** The operator's. */
  readonly tls?: object;
  readonly isEtcd?: boolean;
  readonly isReplica?: boolean;
};

function writeInitFile(nodes: TestNodes): SetUp {
  const secrets = { ...generateSecrets('prod'), readWrite: secret };
  const plan = { name: 'prod', listen: '0.0.0.0:8046', seeds: ['a'], seedCount: null };
  const [file, caFile] = [nodes.data('prod.yaml'), nodes.data('ca.pem')];
  const text = formatServerFile({ ...plan, dataDirectory: null, store: null }, secrets);
  writeFileSync(file, text, { mode: 0o600 });
  writeFileSync(caFile, secrets.authority.cert);
  return { env: { DOOZERD_CONFIG: file }, caFile, tls: { caFile } };
}

function readEnvFile(): Record<string, string> {
  const text = readFileSync('docs/operations/deploy/doozerd.env', 'utf8');
  return Object.fromEntries([...text.matchAll(/^(\w+)=(.*)/gm)].map(([, ...pair]) => pair));
}

const setUps: Record<string, (nodes: TestNodes) => SetUp> = {
  'a secret': () => ({ env: { DOOZERD_SECRET: secret } }),
  "the original doozer's secrets": () => ({
    env: { DOOZER_RWSECRET: secret, DOOZER_ROSECRET: 'reader' },
  }),
  'a replica': () => ({ env: { DOOZERD_SECRET: secret }, isReplica: true }),
  'client certificates': () => ({
    env: {
      DOOZERD_TLS_CERT: certificates.certFile,
      DOOZERD_TLS_KEY: certificates.keyFile,
      DOOZERD_TLS_CA: certificates.caFile,
      DOOZERD_TLS_CLIENT_AUTH: 'true',
    },
    caFile: certificates.caFile,
    tls: certificates,
  }),
  'doozer init, also in the image, compose-secure.yaml and kustomization.yaml': (nodes) => {
    const setUp = writeInitFile(nodes);
    // Compose passes these on as empty strings if the shell lacks them.
    const empty = { DOOZER_URI: '', DOOZER_BACKUP_SECRET: '' };
    return { ...setUp, env: { ...readImage().env, ...empty, ...setUp.env } };
  },
  'compose.yaml': () => readComposeService('doozer-1', { CLUSTER_SECRET: secret }),
  'kubernetes.yaml': () => readPods('default', { doozer: { secret }, 'doozer-backup': {} })[0],
  'doozerd.env': () => ({ env: { ...readEnvFile(), DOOZERD_SECRET: secret } }),
  'doozer-etcd with a secret': () => ({ env: { DOOZERD_SECRET: secret }, isEtcd: true }),
};

/** Replaces only the addresses and paths of the set-up, and stores the canaries. */
async function start(nodes: TestNodes, setUp: SetUp) {
  const { caFile, env, isEtcd, isReplica, tls } = setUp;
  const [main, web, etcd, metrics, source] = await findFreeAddresses(5);
  const own = { DOOZERD_WEB: web, DOOZERD_WEB_EDIT: 'true', DOOZERD_BACKUP: 'false' };
  const first = isReplica ? ['--replica', '--join', source] : ['--seed', main];
  const line = isEtcd
    ? `as-etcd --listen-peer-urls http://${main} --initial-advertise-peer-urls http://${main} --listen-client-urls http://${etcd} --advertise-client-urls http://${etcd} --listen-metrics-urls http://${metrics}`
    : `--listen ${main} --advertise ${main} --etcd ${etcd} --etcd-metrics http://${metrics} ${first.join(' ')}`;
  if (isReplica) await startDoozerd(['-l', source, '-w', 'false', '--data-dir', 'none'], env);
  const args = [...line.split(' '), '--data-dir', nodes.data('data')];
  await (await startDoozerd(args, { ...env, ...own })).waitForEtcd();

  const hasSecret = Object.keys(env).some((name) => /SECRET|CONFIG/.test(name));
  const credentials = { secret: hasSecret ? secret : '', tls: tls ?? false };
  const operator = await nodes.clientWith({ addresses: [main], onlyThese: true, ...credentials });
  await operator.set('/dir/file', canary);
  await operator.set(`/${canary}/file`, canary, { ttl: '1h' });
  await operator.setJson(`/ctl/quota/${canary}/.quota`, { files: 10 });
  await operator.setJson(
    `/service/web/${canary}`,
    { address: '127.0.0.1:1', tags: [canary] },
    { ttl: '1h' },
  );
  const grpc = new GrpcClient(etcd, tls);
  onTestFinished(() => grpc.close());
  if (hasSecret) await grpc.logIn('root', secret);
  await grpc.put(canary, canary);
  const ports: Ports = { main, web, etcd, metrics, caFile };
  return { ports, operator, grpc };
}

test.each(Object.keys(setUps))('a stranger gets no stored byte with %s', async (name) => {
  const nodes = createNodes();
  const { grpc, operator, ports } = await start(nodes, setUps[name](nodes));
  const leaks: string[] = [];
  let current = '';
  onTestFailed(() => void process.stderr.write(`the last attempt was "${current}"\n`));
  for (const [attempt, run] of listAttempts(ports)) {
    current = attempt;
    if (hasCanary(await run())) leaks.push(attempt);
  }
  expect(leaks).toEqual([]);
  expect(await operator.get('/written')).toBe(null);
  expect([await grpc.get('written'), await grpc.get(canary)]).toEqual([null, canary]);
  for (const probe of ['GET /livez', 'GET /readyz'])
    await eventually(async () =>
      expect(await sendHttp(ports.main, ports.caFile, probe)).toMatch(/^200 /),
    );
});

const dataReads = [
  'main GET /v1/tree/dir/file',
  'main GET /v1/watch?glob=/**&from=1',
  'main GET /v1/health/service/web',
  'metrics GET /metrics',
  ...['GET', 'GETDIR', 'WALK', 'WAIT'].map((verb) => `legacy ${verb}`),
  ...'get list walk history quotas usage wait watch'.split(' ').map((kind) => `native ${kind}`),
  ...['range', 'rangeStream', 'watch'].map((method) => `grpc ${method}`),
  'json kv/range',
];
const otherReads = [
  ...['main', 'web', 'etcd'].map((port) => `${port} GET /metrics`),
  'web GET /?plain',
  'web GET /$file?path=/dir/file&text=nar',
  'stream /$live',
  'native state',
];

test.each([
  ['without a secret', {}, [...dataReads, ...otherReads]],
  ['with --anonymous-read', { DOOZERD_SECRET: secret, DOOZERD_ANONYMOUS_READ: 'true' }, dataReads],
])('the same attempts find the data %s', async (_, env, expected) => {
  const attempts = listAttempts((await start(createNodes(), { env })).ports);
  const found: string[] = [];
  for (const name of [...dataReads, ...otherReads])
    if (hasCanary(await attempts.get(name)())) found.push(name);
  expect(found).toEqual(expected);
});

test('the stranger tries every native request that reads', () => {
  expect(untriedNativeKinds).toEqual([]);
});

test('doozerd.env starts no node until its secret is filled in', async () => {
  await expect(startDoozerd([], readEnvFile())).rejects.toThrow('DOOZERD_SECRET is set but empty');
});
