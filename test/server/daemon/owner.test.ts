// @slow
// Commands that an operator runs must leave a service's directories usable by the service's user.
import { chmodSync, chownSync, lstatSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { openStore } from '../../../src/io/object-store/index.ts';
import { findCluster } from '../../../src/server/backup/index.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { until } from '../../support/until.ts';
import { runOfflineCommand, TestNodes } from './support/test-nodes.ts';

const [service, colleague] = [61_001, 61_002];
const nodes = new TestNodes();
afterEach(() => nodes.end());

const listAll = (directory: string): string[] => [
  directory,
  ...readdirSync(directory, { recursive: true }).map((name) => join(directory, name)),
];

function createDirectory(name: string, uid: number, mode: number): string {
  mkdirSync(nodes.data(name));
  chownSync(nodes.data(name), uid, uid);
  chmodSync(nodes.data(name), mode);
  return nodes.data(name);
}

function expectOwnedByService(directory: string): void {
  const isOthers = (path: string) => {
    const { uid, gid } = lstatSync(path);
    return uid !== service || gid !== service;
  };
  expect(listAll(directory).filter(isOthers)).toEqual([]);
}

async function init(store: string): Promise<string> {
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['backup', 'init', store], terminal), terminal.errors).toBe(0);
  return terminal.output;
}

async function runAs(uid: number, ...args: string[]) {
  process.seteuid(uid);
  try {
    return await runOfflineCommand(...args);
  } finally {
    process.seteuid(0);
  }
}

describe.runIf(process.geteuid?.() === 0)('the directories of a service', () => {
  let state: string;
  let data: string;
  let store: string;
  const replace = () => ['--from', store, '--cluster', 'test', '--replace', '--force'];

  beforeEach(async () => {
    chmodSync(nodes.folder, 0o755);
    state = createDirectory('state', service, 0o755);
    data = join(state, 'data');
    store = createDirectory('store', service, 0o755);
    await init(store);
    const program = join(import.meta.dirname, '../../../bin/doozerd.js');
    const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
    const backup = { url: store, keyFile: null, everyMs: 100, keep, program };
    const node = await nodes.start('state/data', { backup });
    const backupStore = { store: await openStore(store), key: null };
    const client = await nodes.client(node);
    await until(async () => (await client.admin.health()).backup.newestMs !== null, 'a first copy');
    await until(async () => (await findCluster(backupStore, null)) !== null, 'the cluster');
    expect(lstatSync(join(data, 'lock')).uid).toBe(service);
    await client.close();
    await node.stop();
  });

  test('keep their owner when root runs init, a node, new-epoch and restore', async () => {
    for (const args of [
      ['new-epoch', '--yes', '--backup', store, data],
      ['restore', join(state, 'new/data'), ...replace()],
    ]) {
      expect(await runOfflineCommand(...args)).toMatchObject({ status: 0 });
      expectOwnedByService(state);
      expectOwnedByService(store);
    }
  });

  test('may be changed by a member of the group that shares the store', async () => {
    const own = createDirectory('own', colleague, 0o755);
    // Also loads the commands, whose files the other user may be unable to read.
    await runOfflineCommand('restore', join(own, 'copy'), '--from', store, '--cluster', 'test');
    for (const path of listAll(store)) {
      chownSync(path, service, process.getegid());
      chmodSync(path, lstatSync(path).isDirectory() ? 0o2770 : 0o660);
    }
    expect(await runAs(colleague, 'restore', join(own, 'data'), ...replace())).toMatchObject({
      status: 0,
    });
    expect(listAll(store).filter((path) => (lstatSync(path).mode & 0o067) !== 0o060)).toEqual([]);
  });

  test('are not changed by another user, even one that may write to them', async () => {
    const empty = createDirectory('empty', service, 0o777);
    const own = createDirectory('own', colleague, 0o755);
    // Also loads the commands, whose files the other user may be unable to read.
    await runOfflineCommand('restore', join(own, 'copy'), '--from', store, '--cluster', 'test');
    for (const path of [...listAll(state), ...listAll(store)]) chmodSync(path, 0o777);
    const before = [listAll(state), listAll(store), listAll(empty)];
    for (const args of [
      ['new-epoch', '--yes', data],
      ['restore', empty, ...replace()],
      ['restore', join(own, 'data'), ...replace()],
    ]) {
      const { status, errors } = await runAs(colleague, ...args);
      expect(errors).toMatch(/belongs to user 61001.*run the command as that user or as root/);
      expect(status).not.toBe(0);
    }
    expect([listAll(state), listAll(store), listAll(empty)]).toEqual(before);

    chmodSync(state, 0o700);
    const { errors } = await runAs(colleague, 'check', data);
    expect(errors).toContain('this user cannot reach it; run the command as root');
  });
});

describe.runIf(process.geteuid?.() === 0)('backup init as root', () => {
  test('says so if only root can write to the store', async () => {
    const store = createDirectory('store', 0, 0o755);
    expect(await init(store)).toContain(`run chown -R USER: ${store}\n`);
  });

  test('writes a marker that the users of a shared store can read', async () => {
    const store = createDirectory('store', 0, 0o1777);
    const umask = process.umask(0o077);
    const output = await init(store).finally(() => process.umask(umask));
    expect(output).not.toContain('chown');
    const modes = listAll(store).map((path) => lstatSync(path).mode & 0o777);
    expect(modes).toEqual([0o777, 0o644]);
  });
});
