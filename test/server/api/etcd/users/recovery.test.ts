// @slow
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isEtcdAuthEnabled } from '../../../../../src/core/tree/index.ts';
import { openStore } from '../../../../../src/io/object-store/index.ts';
import { systemClock } from '../../../../../src/io/system/index.ts';
import { findCluster, initStore, restore } from '../../../../../src/server/backup/index.ts';
import { findFreeAddresses } from '../../../../support/free-addresses.ts';
import { until } from '../../../../support/until.ts';
import { enableAuth, startNode } from './support.ts';

function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-users-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it('stays closed after a restart, and open after auth disable and a restart', async () => {
  const [listen] = await findFreeAddresses(1);
  const data = createDirectory();
  let node = await startNode({ listen, data });
  await node.grpc().put('/app/a', '1');
  const { headers } = await enableAuth(node.grpc());
  await node.stop();
  node = await startNode({ listen, data });
  await expect(node.grpc().get('/app/a')).rejects.toThrow('user name is empty');
  await node.grpc().call('authDisable', {}, headers);
  await node.stop();
  node = await startNode({ listen, data });
  expect(await node.grpc().get('/app/a')).toBe('1');
});

it('admits a late seed without a secret while a slot is empty', async () => {
  const seeds = (await findFreeAddresses(2)).sort();
  const options = { listen: seeds[0], data: createDirectory() };
  const founder = await startNode(options);
  const { headers } = await enableAuth(founder.grpc());
  await founder.stop();
  const first = await startNode(options, { seeds });
  const startSecond = () => startNode({ listen: seeds[1] }, { seeds });
  await expect(startSecond()).rejects.toThrow('etcdctl member add');
  await (await first.native('root:root-pw')).set('/ctl/cal/1', '', { ifAbsent: true });
  const second = await startSecond();
  onTestFinished(async () => void (await Promise.all([first.stop(true), second.stop(true)])));
  expect((await second.grpc().call('userList', {}, headers)).users).toEqual(['alice', 'root']);
});

it('restores users and the enabled state from a backup', async () => {
  const url = createDirectory();
  const store = { store: await openStore(url), key: null, clock: systemClock() };
  await initStore(store, true);
  const program = join(import.meta.dirname, '../../../../../bin/doozerd.js');
  const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
  const backup = { url, keyFile: null, everyMs: 100, keep, program };
  const seeds = await findFreeAddresses(1);
  const startEmpty = () =>
    startNode({ listen: seeds[0], data: createDirectory() }, { seeds, backup, restoreWaitMs: 0 });
  const lost = await startEmpty();
  await lost.grpc().put('/app/a', '1');
  await enableAuth(lost.grpc());
  const operator = await lost.native('root:root-pw');
  const isCopied = async () => {
    if (!(await operator.admin.health()).backup?.newestMs) return false;
    const [{ claim }] = (await findCluster(store, null)).epochs;
    const { state, values } = await restore(store, claim.lineage, { kind: 'newest' });
    await values.close();
    return isEtcdAuthEnabled(state);
  };
  await until(isCopied, 'the backup has the users', 100);
  await lost.stop();

  const restored = await startEmpty();
  await expect(restored.grpc().get('/app/a')).rejects.toThrow('user name is empty');
  const alice = await restored.grpc().logIn('alice', 'alice-pw');
  expect(await alice.get('/app/a')).toBe('1');
  await expect(alice.get('/other')).rejects.toThrow('permission denied');
});
