// @slow
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ImportCommands } from '../../../src/agent/mirror/import/import-commands.ts';
import { limits } from '../../../src/base/index.ts';
import { bytes } from '../../server/api/etcd/support.ts';
import { enableAuth, startNode } from '../../server/api/etcd/users/support.ts';
import { nodeTls, pemFile } from '../../support/certificates.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { startProgram } from '../program.ts';
import {
  acceptsWrites,
  allKeys,
  expectSameKeys,
  needsEtcd,
  startMirror,
  startRealEtcd,
  startSourceNode,
} from './support.ts';

needsEtcd(
  'mirrors etcd at its revisions, resumes, and starts again after a compaction',
  async () => {
    const etcd = await startRealEtcd();
    const source = etcd.client;
    await source.call('leaseGrant', { id: 7n, ttl: 600 });
    await source.put('/before', '1', 7n);
    const { client, follow, node, run } = await startMirror(etcd);
    let follower = await follow();
    const watch = client.stream('watch').send({ createRequest: allKeys });
    await watch.next();

    await source.call('leaseGrant', { id: -8n, ttl: 900 });
    const success = ['/a', '/b', '\xff'].map((key) => ({
      requestPut: { key, value: bytes('2'), lease: -8n },
    }));
    await source.call('txn', { success });
    await Promise.all(Array.from({ length: 50 }, (_, i) => source.put(`/many/${i % 7}`, `${i}`)));
    // One response of the watch is then split into fragments.
    const large = new Uint8Array(1_200_000);
    await Promise.all([1, 2, 3].map(() => source.call('put', { key: '/large', value: large })));
    await source.call('deleteRange', { key: '/large' });
    await source.call('leaseRevoke', { id: 7n });
    await expectSameKeys(source, client);
    expect((await watch.next()).events.slice(0, 3).map(({ kv }) => kv.modRevision)).toEqual([
      3, 3, 3,
    ]);

    await expect(client.put('/x', '')).rejects.toThrow('read-only mirror');
    await expect(client.call('leaseKeepAlive', { id: -8n })).rejects.toThrow('read-only mirror');
    expect((await fetch(`http://${node.address}/health`)).status).toBe(503);
    const status = await run('status --json');
    expect(JSON.parse(status.output)).toMatchObject({
      verdict: 'healthy',
      etcdMirror: { source: `http://${etcd.address}`, lagRevisions: 0, problem: null },
    });

    expect((await follower.stop()).status).toBe(0);
    expect((await run('status')).output.replaceAll(/\s+/g, ' ')).toContain(
      'no command is following etcd',
    );
    await source.put('/missed', '1');
    follower = await follow();
    await expectSameKeys(source, client);
    expect((await run('--compare')).output).toMatch(
      /^the mirror equals etcd at revision 59: 11 keys, 1 lease/,
    );
    expect((await follower.stop()).errors).not.toContain('snapshot');

    await source.call('deleteRange', { key: '/missed' });
    await source.call('compact', { revision: (await source.put('/later', '1')).header.revision });
    await follow();
    await expectSameKeys(source, client);
    expect((await watch.ended)?.message).toContain('all keys were replaced');
  },
);

test('expires no lease until --take-over opens the mirror', async () => {
  await withEnoughTime(2000, async (ms) => {
    const source = await startSourceNode();
    const { client, follow, node, run } = await startMirror(source);
    await (await follow()).stop();
    const commands = new ImportCommands(await node.native());
    const { importId } = (await commands.propose({ kind: 'mirrorClaim' })).outcome;
    await commands.propose({ kind: 'mirrorLease', importId, id: 8n, ttlSeconds: ms / 1000 });
    await source.client.call('leaseGrant', { id: 7n, ttl: ms / 1000 + 1 });
    await until(async () => (await source.client.call('leaseLeases')).leases.length === 0);
    expect((await client.call('leaseTimeToLive', { id: 8n })).ttl).toBeGreaterThanOrEqual(1);

    expect((await run('--take-over --yes')).errors).toMatch(/still accepts connections.*--force/);
    // It lifts that doubt, and does not also answer the question.
    expect((await run('--take-over --force')).errors).toContain('add --yes');
    await source.node.stop();
    expect((await run('--take-over')).errors).toContain('add --yes');
    expect(await acceptsWrites(client)).toBe(false);
    const { output } = await run('--take-over --yes --json');
    expect(JSON.parse(output)).toEqual({ revision: 1 + limits.etcdRevisionJump });
    await client.put('/a', '', 8n);
    await until(async () => (await client.get('/a')) === null);
  });
});

test('copies users before keys, follows their changes, and needs a secret for that', async () => {
  const source = await startSourceNode({ tls: nodeTls() });
  const root = await enableAuth(source.client);
  await root.put('/app/a', '1');
  const flags = `--etcd-cacert ${pemFile('ca')} --etcd-user root:root-pw`;
  const open = await startMirror(source);
  expect((await open.run('--follow')).errors).toContain('--etcd-cacert');
  expect((await open.run(`--follow ${flags}x`)).errors).toContain('invalid user ID or password');
  expect((await open.run(`--follow ${flags}`)).errors).toContain('give the nodes a secret');
  expect(await acceptsWrites(open.client)).toBe(true);

  const { follow, node, run } = await startMirror(source, { secret: 'for-operators' });
  await (await follow(flags)).stop();
  expect(JSON.parse((await run('status --json')).output).etcdMirror.lagMs).toBeLessThan(3_600_000);
  await expect(node.grpc().get('/app/a')).rejects.toThrow('user name is empty');
  const alice = await node.grpc().logIn('alice', 'alice-pw');
  expect(await alice.get('/app/a')).toBe('1');

  await root.call('userDelete', { name: 'alice' });
  await root.call('userChangePassword', { name: 'root', password: 'root-pw' });
  expect(await run(`--compare ${flags}`)).toMatchObject({
    status: 1,
    output: expect.stringContaining(
      'user "root" is different in the mirror\n  user "alice" is only in the mirror',
    ),
  });
  await follow(flags);
  await until(() =>
    alice.get('/app/a').then(
      () => false,
      () => true,
    ),
  );
  expect((await run(`--compare ${flags}`)).status).toBe(0);
});

test('names the differences, and replaces a mirror only when asked', async () => {
  const [source, other] = await Promise.all([startSourceNode(), startSourceNode()]);
  for (const key of ['/a', '/b']) await source.client.put(key, 'etcd');
  const { client, follow, node, run } = await startMirror(source);
  await (await follow()).stop();
  const commands = new ImportCommands(await node.native());
  const { importId } = (await commands.propose({ kind: 'mirrorClaim' })).outcome;
  const kv = { value: bytes('mirror'), createRevision: 4, modRevision: 4, version: 1, lease: 0n };
  await commands.propose({
    kind: 'mirrorChanges',
    importId,
    keys: ['/c', '/d'].map((key) => ({ ...kv, key })),
  });
  expect((await run('--follow')).errors).toContain('etcd is at revision 3, but the mirror has 4');

  await source.client.call('txn', {
    success: ['/c', '/e'].map((key) => ({ requestPut: { key } })),
  });
  await source.client.call('leaseGrant', { id: 7n, ttl: 600 });
  const { output, status } = await run('--compare --json');
  expect(status).toBe(1);
  expect(JSON.parse(output).differences).toEqual([
    'key "/c" has another value in the mirror',
    'key "/e" is only in etcd',
    'key "/d" is only in the mirror',
    'lease 0000000000000007 is only in etcd',
  ]);
  for (const line of ['--follow', '--cut-over --yes'])
    expect((await run(line)).errors).toContain('the mirror differs from etcd at revision 4');
  expect((await run(`--follow ${other.address}`)).errors).toContain('the endpoints belong to');
  expect((await run(`--follow ${node.address}`)).errors).toContain('leads to this doozer cluster');
  expect((await run(`--compare --mirror-endpoints ${source.address}`)).errors).toContain(
    'belongs to cluster',
  );
  await source.client.call('compact', {
    revision: (await source.client.put('/f', '')).header.revision,
  });
  expect((await run('--follow')).errors).toContain('can no longer be compared');
  expect((await run('status --json')).output).toContain('the command has stopped');
  expect(await client.get('/d')).toBe('mirror');

  // This source has a lower revision, and a watch must still see its next change.
  const earlier = client.stream('watch').send({ createRequest: allKeys });
  await earlier.next();
  await follow(`--reload ${other.address}`);
  const watch = client.stream('watch').send({ createRequest: allKeys });
  await watch.next();
  await other.client.put('/new', '');
  expect((await watch.next()).events[0].kv).toMatchObject({ key: '/new', modRevision: 2 });
});

test('a second command takes the mirror, and the first continues when that ends', async () => {
  const source = await startSourceNode();
  const { client, follow } = await startMirror(source);
  const first = await follow();
  const second = await follow();
  await source.client.put('/a', '');
  await first.says('waiting until no other command follows etcd');
  await second.stop();
  await source.client.put('/b', '');
  await expectSameKeys(source.client, client);
});

test('refuses bad arguments and a cluster with keys or users', async () => {
  const source = await startSourceNode();
  const { client, env, run } = await startMirror(source);
  for (const [line, message] of [
    ['--follow --compare', 'exclude each other'],
    ['--compare --reload', '--reload needs --follow'],
    ['etcd import etcd.db --reload', '--reload needs --follow'],
    ['--cut-over --guard', '--guard needs --follow'],
    ['etcd import etcd.db --guard', '--guard needs --follow'],
    ['--follow --skip-users', 'applies only to a file'],
    ['--follow a:1/path', 'invalid endpoint "a:1/path"'],
    ['--follow a:1,', 'invalid endpoint ""'],
    ['--follow http://root:pw@a:1', 'an endpoint contains a user'],
    ['--follow --etcd-user root', 'has no password'],
    [`etcd import http://${source.address}`, 'add --follow'],
    ['--compare', 'the cluster is not a mirror'],
    ['--cut-over --yes', 'the cluster is not a mirror'],
    ['--take-over --yes', 'the cluster is not a mirror'],
    ['--abort', 'doozer accepts writes'],
  ])
    expect((await run(line)).errors, line).toContain(message);
  await client.call('roleAdd', { name: 'own' });
  expect((await run('--follow')).errors).toContain('the cluster has users or roles');
  await client.put('/own', '1');
  expect((await run('--follow')).errors).toContain('the cluster already has etcd keys');
  env.ETCDCTL_ENDPOINTS = '';
  expect((await run('--follow')).errors).toContain('missing ENDPOINTS');
});

test('stops when the mirror is restored, and does not overwrite it', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'doozer-mirror-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true, force: true }));
  const source = await startSourceNode();
  const { follow, node, run } = await startMirror(source, { data: dataDirectory });
  const follower = await follow();
  await node.stop();
  expect((await startProgram(['doozerd', 'new-epoch', '--yes', dataDirectory]).exit).code).toBe(0);
  const restored = await startNode({ data: dataDirectory, listen: node.daemon.address });
  expect((await follower.ended).errors).toContain('was restored or replaced');
  expect((await run('--follow')).errors).toContain('the mirror was restored');
  expect(await acceptsWrites(restored.grpc())).toBe(false);
});

test('does not replace the mirror with a snapshot in which a key has gone back', async () => {
  const source = await startSourceNode();
  await source.client.put('/a', 'old');
  const { client, follow, node, run } = await startMirror(source);
  await (await follow()).stop();
  const commands = new ImportCommands(await node.native());
  const { importId } = (await commands.propose({ kind: 'mirrorClaim' })).outcome;
  const kv = {
    key: '/a',
    value: bytes('new'),
    createRevision: 2,
    modRevision: 3,
    version: 2,
    lease: 0n,
  };
  await commands.propose({ kind: 'mirrorChanges', importId, keys: [kv] });
  for (const key of ['/b', '/c']) await source.client.put(key, '');
  await source.client.call('compact', { revision: 4 });
  expect((await run('--follow')).errors).toContain(
    'the key "/a" in etcd does not follow from the mirror',
  );
  expect(await client.get('/a')).toBe('new');
});

test('copies no key that was written after authentication was enabled, until it has the users', async () => {
  const source = await startSourceNode();
  const { client, follow } = await startMirror(source);
  const follower = await follow('--etcd-user root:root-pw');
  await (await enableAuth(source.client)).put('/secret', '1');
  expect((await follower.ended).errors).toContain('give the nodes a secret');
  expect(await client.get('/secret')).toBe(null);
});

test('refuses a mirror that anyone can read if etcd requires a certificate, and warns of a lockout', async () => {
  const source = await startSourceNode({ tls: nodeTls('node', 'ca', true) });
  const { caFile, certFile, keyFile } = nodeTls();
  const flags = `--etcd-cacert ${caFile} --etcd-cert ${certFile} --etcd-key ${keyFile}`;
  const { follow, run } = await startMirror(source);
  expect((await run(`--follow ${flags}`)).errors).toContain(
    'doozer lets them read on its etcd port',
  );
  await (await follow(`${flags} --force`)).stop();
  expect((await run(`--cut-over --yes ${flags}`)).errors).toContain('doozer lets them read');

  const guarded = await startMirror(await startSourceNode(), { secret: 'for-operators' });
  await (await guarded.follow()).stop();
  expect((await guarded.run('--cut-over')).errors).toMatch(
    /Warning: .*unable to write.*user name is empty/,
  );
});
