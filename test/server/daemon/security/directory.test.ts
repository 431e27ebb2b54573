import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { doozer } from '../../../../src/cli/doozer/main.ts';
import { makeTreePrivate } from '../../../../src/io/directories/index.ts';
import { openStore } from '../../../../src/io/object-store/index.ts';
import { openDisk } from '../../../../src/io/system/index.ts';
import { resolveNodeConfig } from '../../../../src/server/embed/options.ts';
import { moveDataAside } from '../../../../src/server/wal/rejoin.ts';
import { FakeTerminal } from '../../../cli/fake-terminal.ts';
import { nodeTls } from '../../../support/certificates.ts';
import { findFreeAddress } from '../../../support/free-addresses.ts';
import { runOfflineCommand } from '../support/test-nodes.ts';
import { createNodes } from './support.ts';

const secrets = { rw: 'secret', ro: '' };

async function prepare() {
  const nodes = createNodes();
  const listen = await findFreeAddress();
  const run = async (options = {}) => (await nodes.start('a', { listen, ...options })).stop();
  return { nodes, listen, run, directory: nodes.data('a') };
}

test.each([
  ['a secret', { secrets }, {}],
  ['a secret', { secrets }, { secrets: { ...secrets, isPeerOnly: true } }],
  ['TLS', { secrets, tls: nodeTls() }, { secrets }],
  ['a secret and TLS', { secrets, tls: nodeTls() }, {}],
])(
  'a node that had %s starts without only once its record is deleted (%#)',
  async (lost, before, after) => {
    const { run } = await prepare();
    await run(before);
    const { message } = await run(after).catch((error) => error);
    expect(message).toContain(`Cannot start without ${lost}, which`);
    await run({ ...before, isInsecure: true });
    await expect(run({ ...after, isInsecure: true })).rejects.toThrow(message);
    for (const [, path] of message.split('delete ')[1].matchAll(/"(.*?)"/g)) rmSync(path);
    await run(after);
  },
);

/** Starts a node once with a backup. */
async function prepareWithBackup() {
  const prepared = await prepare();
  const url = prepared.nodes.data('store');
  mkdirSync(url);
  expect(await doozer(['backup', 'init', url], new FakeTerminal())).toBe(0);
  const keep = { everyMs: 86_400_000, dailyMs: 86_400_000 };
  const program = join(import.meta.dirname, '../../../../bin/doozerd.js');
  await prepared.run({ backup: { url, keyFile: null, everyMs: 100, keep, program } });
  return prepared;
}

test('a node that had a backup starts without only if that is turned off @slow', async () => {
  const { directory, run } = await prepareWithBackup();
  await expect(run({ isInsecure: true })).rejects.toThrow(/without a backup.*--backup none/);
  await expect(run({ program: 'doozer-etcd' })).rejects.toThrow('DOOZERD_BACKUP=none');
  expect(await runOfflineCommand('new-epoch', '--yes', directory)).toMatchObject({ status: 0 });
  await expect(run()).rejects.toThrow('without a backup');
  const log = [];
  await run({ isBackupOff: true, logLevel: 'error', writeLog: (line) => log.push(line) });
  expect(log.join()).toContain('the backup is turned off');
  await run();
});

test('the record of a backup outlasts data that is set aside, but does not stop a replica @slow', async () => {
  const { directory, nodes, run } = await prepareWithBackup();
  await moveDataAside(await openDisk(directory));
  await expect(run()).rejects.toThrow('without a backup');
  await run({ isReplica: true, attach: [(await nodes.start('m')).address] });
});

test("a copy starts without the original's backup @slow", async () => {
  const { directory, run } = await prepareWithBackup();
  expect(await runOfflineCommand('new-epoch', '--copy', directory)).toMatchObject({ status: 0 });
  await expect(run()).rejects.toThrow('without a backup');
  const copied = await runOfflineCommand('new-epoch', '--yes', '--copy', directory);
  expect(copied).toMatchObject({ status: 0 });
  await run();
});

test('startNode turns the backup off only with false', () => {
  expect(resolveNodeConfig({ backup: false }).isBackupOff).toBe(true);
  expect(resolveNodeConfig({ backup: undefined }).isBackupOff).toBeUndefined();
  expect(() => resolveNodeConfig({ backup: true })).toThrow(TypeError);
});

test('an open node can get a secret, change it and make it optional, but not lose it', async () => {
  const { run } = await prepare();
  const optional = { secrets: { ...secrets, isPeerOnly: true, isOptional: true } };
  for (const options of [{}, optional, { secrets }, { secrets: { rw: 'new', ro: '' } }, optional])
    await run(options);
  await expect(run()).rejects.toThrow('without a secret');
});

test('the record outlasts a new epoch, and data that is set aside', async () => {
  const { directory, run } = await prepare();
  await run({ secrets });
  expect(await runOfflineCommand('new-epoch', '--yes', directory)).toMatchObject({ status: 0 });
  await expect(run()).rejects.toThrow('without a secret');
  await moveDataAside(await openDisk(directory));
  await expect(run()).rejects.toThrow('without a secret');
});

test('a replica remembers its secret', async () => {
  const { nodes, run } = await prepare();
  const replica = { isReplica: true, attach: [(await nodes.start('m', { secrets })).address] };
  await run({ ...replica, secrets });
  await expect(run(replica)).rejects.toThrow('without a secret');
});

test('a start that does not get the lock leaves the record alone', async () => {
  const { directory, nodes } = await prepare();
  await nodes.start('a');
  writeFileSync(join(directory, 'needs-backup'), '');
  await expect(nodes.start('a', { isBackupOff: true })).rejects.toMatchObject({
    code: 'ERR_LOCKED',
  });
  expect(existsSync(join(directory, 'needs-backup'))).toBe(true);
});

test.each(['secret', 'readOnlySecret', 'oldSecret', 'tlsAuthority'])(
  'startNode rejects an empty %s',
  (name) => {
    expect(() => resolveNodeConfig({ [name]: '' })).toThrow(`"${name}" is set but empty`);
    expect(() => resolveNodeConfig({ [name]: undefined })).not.toThrow();
  },
);

/** Lists the files and directories that the group or other users can access. */
const listShared = (directory: string): string[] =>
  ['', ...readdirSync(directory, { recursive: true })].filter((name) => {
    const stats = lstatSync(join(directory, name), { throwIfNoEntry: false });
    return (stats?.isFile() || stats?.isDirectory()) && (stats.mode & 0o077) !== 0;
  });

test('a new data directory is private, and a start tightens an existing one', async () => {
  const { directory, listen, nodes, run } = await prepare();
  const node = await nodes.start('a', { listen, secrets });
  expect(listShared(directory)).toEqual([]);
  await node.stop();
  execFileSync('chmod', ['-R', 'go+rX', directory]);
  await run({ secrets });
  expect(listShared(directory)).toEqual([]);
});

test('a directory with other files keeps their modes and its own', async () => {
  const { directory, run } = await prepare();
  mkdirSync(directory);
  writeFileSync(join(directory, 'notes'), '');
  execFileSync('chmod', ['-R', 'go+rX', directory]);
  await run();
  await run();
  expect(listShared(directory)).toEqual(['', 'notes']);
});

test('tightening follows no link, and ignores a mode that it cannot change', async () => {
  const nodes = createNodes();
  writeFileSync(nodes.data('other'), '');
  chmodSync(nodes.data('other'), 0o644);
  symlinkSync(nodes.data('other'), nodes.data('link'));
  await makeTreePrivate(nodes.data('link'));
  expect(listShared(nodes.folder)).toEqual(['other']);
  // Not even root may change the modes of this process's files.
  await makeTreePrivate('/proc/self/status');
});

test('the objects of a backup or of saves in a directory are private', async () => {
  const { folder } = createNodes();
  const store = await openStore(folder);
  await store.create('cluster/log/1', Buffer.from('a'));
  await store.createIfAbsent('cluster/claim', Buffer.from('a'));
  expect(listShared(folder)).toEqual([]);
});
