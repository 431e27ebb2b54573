// @slow
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { Admin } from '../../../src/client/admin.ts';
import { GrpcClient } from '../../server/api/etcd/support.ts';
import {
  blockingReads,
  readMetric,
  sampleValue,
  tinyValueCache,
} from '../../server/daemon/support/disk-values.ts';
import { read, TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

async function run(uri: string, line: string) {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function start(options = {}) {
  const daemon = await nodes.start('a', {
    etcd: '127.0.0.1:0',
    minVoters: 1,
    eventSeconds: 3600,
    snapshotEveryBytes: 20_000,
    catchUpLogBytes: 0,
    ...tinyValueCache,
    ...options,
  });
  const etcd = new GrpcClient(daemon.etcdAddress);
  onTestFinished(() => etcd.close());
  await until(
    () =>
      etcd.get('/').then(
        () => true,
        () => false,
      ),
    'the node serves etcd calls',
  );
  const client = await nodes.client(daemon);
  const countSnapshots = () => readMetric(daemon, 'doozer_snapshots_written_total');
  /** Writes elsewhere until a snapshot covers all earlier writes. One may already be in progress. */
  async function forceSnapshot() {
    const goal = (await countSnapshots()) + 2;
    while ((await countSnapshots()) < goal) await client.set('/filler', sampleValue(0, 10_000));
  }
  async function stop() {
    etcd.close();
    await client.close();
    await daemon.stop();
  }
  return {
    client,
    daemon,
    etcd,
    forceSnapshot,
    stop,
    run: (line: string) => run(daemon.address, line),
  };
}

it('keeps the history across a snapshot and a restart, and starts without a damaged one', async () => {
  let node = await start();
  for (let n = 0; n < 10; n++) await node.client.set(`/config/${n}`, sampleValue(n));
  const undo = `undo /config --to ${await node.client.revision()} --yes`;
  await node.run('rm -r /config --message née');
  await node.forceSnapshot();
  const { output } = await node.run('history --json /config');
  const { output: changes } = await node.run('undo /config --json');
  expect(changes.match(/"guess":\w+/g)).toEqual(['"guess":true', '"guess":false']);
  expect(changes).toMatch(/"command":"rm -r".*"message":"n/);
  expect(await blockingReads(node.daemon)).toBe(0);
  await node.stop();

  node = await start();
  expect((await node.run('history --json /config')).output).toBe(output);
  expect((await node.run('undo /config --json')).output).toBe(changes);
  expect((await node.run(undo)).errors).toContain('from the history: 10 to restore');
  expect((await node.client.get('/config/3')).body).toEqual(sampleValue(3));
  await node.stop();

  const file = join(nodes.data('a'), 'history');
  writeFileSync(file, readFileSync(file).fill(7, 200, 210));
  node = await start();
  expect(await node.run(undo)).toMatchObject({
    status: 2,
    errors: expect.stringMatching(
      /history: it starts later.*\n {2}backup: the node runs without one/,
    ),
  });
});

it('refuses a change whose start is lost, and offers the range that remains', async () => {
  const node = await start({ historyRevisions: 200, eventSeconds: 0 });
  await Promise.all(Array.from({ length: 300 }, (_, n) => node.client.set(`/a/${n}`, '')));
  const id = /--change (\S+)/.exec((await node.run('rm -r /a')).errors)?.[1];
  const undo = `undo /a --change ${id}`;
  await until(async () => (await node.run(`${undo} --dry-run`)).status === 2, 'the history moves');
  const { errors, status } = await node.run(`${undo} --yes --backup ${nodes.data('missing')}`);
  expect(errors).toMatch(/to undo the rest, use --change \d+-\d+\n {2}backup: .*missing/);
  expect([status, await node.client.stat('/a')]).toEqual([2, null]);
});

it("uses another member's history if the connected node has just joined, also to find a move", async () => {
  const node = await start();
  const revision = await node.client.set('/a', 'old');
  await node.client.set('/a', 'new');
  await node.client.set('/source', 'only copy');
  await node.run('mv /source /target');
  const [id] = /\d+:[0-9a-f]{8}/.exec((await node.run('undo /target --json')).output);
  await node.forceSnapshot();
  const joined = await nodes.start('b', { attach: [node.daemon.address] });
  const query = { glob: '/a', unit: 'revision', after: revision, includesBodies: false };
  await expect((await nodes.client(joined)).admin.history(query)).rejects.toThrow(
    'does not reach back',
  );
  expect((await run(joined.address, 'history /a')).output).toMatch(/written.*\n.*written/);
  expect((await run(joined.address, `history --at ${revision} /a`)).output).toBe('old');
  await run(joined.address, `undo /a --to ${revision} --yes`);
  expect(await read(node.client, '/a')).toBe('old');

  const { errors } = await run(joined.address, `undo /target --change ${id} --yes`);
  expect(errors).toContain('could delete the only copy; nothing was changed');
  expect(await read(node.client, '/target')).toBe('only copy');
});

/** Deletes more keys at once than the node keeps events for. Returns the etcd revision before that. */
async function deleteManyKeys({ etcd }) {
  vi.spyOn(limits, 'entryEventsMax', 'get').mockReturnValue(limits.applySteps);
  const values = Array.from({ length: 2 * limits.applySteps }, (_, n) => `${n}`.padEnd(300));
  const puts = values.map((value, n) => ({
    requestPut: { key: `/my app/${n}`, value: Buffer.from(value) },
  }));
  for (let i = 0; i < puts.length; i += 100)
    await etcd.call('txn', { success: puts.slice(i, i + 100) });
  const { header } = await etcd.call('deleteRange', { key: '/my', rangeEnd: '/mz' });
  await etcd.put('/other', 'kept');
  return header.revision - 1;
}

it('undoes a huge etcd deletion from the etcd history, also after a restart', async () => {
  let node = await start();
  const revision = await deleteManyKeys(node);
  await node.forceSnapshot();
  await node.stop();
  node = await start();
  const count = 2 * limits.applySteps;
  const past = await node.run(`history --at etcd:${revision} /etcd/**`);
  expect([past.output.trim().split('\n').length, past.errors]).toEqual([count, '']);
  const { output } = await node.run('undo --etcd-prefix /my');
  const change = new RegExp(`^(\\S+) .* deleted ${count} files`, 'm').exec(output)?.[1];
  for (const target of [`--to etcd:${revision} --dry-run`, `--change ${change} --yes`])
    expect((await node.run(`undo --etcd-prefix /my ${target}`)).errors).toContain(
      `from the history: ${count} to restore`,
    );
  expect([await node.etcd.get('/my app/7'), await node.etcd.get('/other')]).toEqual([
    '7'.padEnd(300),
    'kept',
  ]);
  expect(await blockingReads(node.daemon)).toBe(0);
});

it('knows the leases and the order of keys in the etcd history after a restart', async () => {
  let node = await start();
  for (const key of ['/my/z', '/my/a']) await node.etcd.put(key, '');
  await node.etcd.call('leaseGrant', { id: 7n, ttl: 600 });
  await node.etcd.call('put', { key: '/my/lock', lease: 7n });
  const revision = await deleteManyKeys(node);
  await node.forceSnapshot();
  await node.stop();
  node = await start();
  expect((await node.run(`undo --etcd-prefix /my/ --to etcd:${revision} --yes`)).output).toContain(
    'skip /etcd/my/lock=',
  );
  const files = await node.client.walk('/etcd/my/*').toArray();
  expect(files.sort((a, b) => a.created - b.created).map(({ path }) => path)).toEqual([
    '/etcd/my/z=',
    '/etcd/my/a=',
  ]);
});

it('tells etcd revisions from those of the tree in history and export', async () => {
  const node = await start();
  for (const value of ['old', 'new']) await node.etcd.put('/a', value);
  expect(await node.run('history --at etcd:2 /etcd/a=')).toEqual({
    status: 0,
    output: 'old',
    errors: '',
  });
  for (const line of ['history --at 2 /etcd/a=', 'export --at 2 /etcd'])
    expect((await node.run(line)).errors).toContain('ambiguous for etcd keys; write --at etcd:2');
});

it('falls back to the backup', async () => {
  const url = nodes.data('store');
  mkdirSync(url);
  await run('', `backup init ${url}`);
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const keep = { everyMs: 1e9, dailyMs: 1e9 };
  const node = await start({
    backup: { url, keyFile: null, everyMs: 100, keep, program },
    snapshotEveryBytes: 1e9,
  });
  const { client, etcd } = node;
  for (const name of ['b', 'c/d', 'c-d', 'same']) await client.set(`/config/${name}`, 'old');
  const lock = await client.lock('/config/lock');
  const revision = await client.revision();
  await lock.release();
  await client.delete('/config/c/d');
  for (const name of ['a', 'b', 'c', 'z']) await client.set(`/config/${name}`, 'new');
  const etcdRevision = await deleteManyKeys(node);
  await etcd.call('compact', { revision: etcdRevision + 2 });
  await until(
    async () => (await node.run(`backup get ${url} /etcd/other=`)).status === 0,
    'the backup is current',
  );

  expect((await node.run(`undo /config /config/* --to ${revision} --yes`)).errors).toContain(
    'from the backup: 1 to restore, 1 to revert, 3 to delete, 1 skipped',
  );
  expect(JSON.parse((await node.run('export /config')).output)).toEqual({
    b: 'old',
    c: { d: 'old' },
    'c-d': 'old',
    same: 'old',
  });
  expect(
    (await node.run(`undo --etcd-prefix /my --to etcd:${etcdRevision} --yes`)).errors,
  ).toContain(`from the backup: ${2 * limits.applySteps} to restore`);
  expect(await etcd.get('/my app/7')).toBe('7'.padEnd(300));
  expect((await node.run('undo /config --to 2d')).errors).toContain(
    'the backup starts later; the earliest state is --to 2',
  );

  const { lineage, ...rest } = await client.admin.members();
  const afterRestore = { ...rest, lineage: { ...lineage, epoch: 2 } };
  vi.spyOn(Admin.prototype, 'members').mockResolvedValue(afterRestore);
  expect((await node.run('undo /config --change 5:0000abcd')).errors).toMatch(
    /before the last restore.*try --to doozer:5/,
  );
});

it('shows a restricted client only the changes that it may read', async () => {
  const { address } = await nodes.start('a', {
    dataDirectory: null,
    secrets: { rw: 'hush', ro: '' },
  });
  const operator = `doozer:?ca=${address}&sk=hush`;
  const { secret } = JSON.parse(
    (await run(operator, 'access add web --write /app/web/** --json')).output,
  );
  for (const name of ['web', 'db']) await run(operator, `put /app/${name}/a 1`);
  const { errors } = await run(operator, 'rm -r /app');
  const { output } = await run(
    `doozer:?ca=${address}&sk=${secret}`,
    `${/run: doozer (.*)/.exec(errors)?.[1]} --yes`,
  );
  expect(output).toBe('restore /app/web/a\n  + "1"\n');
});
