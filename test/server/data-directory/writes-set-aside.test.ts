// @slow
// An alarm reports writes that exist only in `aside/` after a revert, and `doozerd read` shows them.
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { until } from '../../support/until.ts';
import { read, runOfflineCommand, TestNodes } from '../daemon/support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const readDirectory = (...args) => runOfflineCommand('read', ...args);

test('an alarm names the commands that read the lost writes and that dismiss it', async () => {
  const first = await nodes.voters(3);
  const addresses = first.map(({ address }) => address);
  const start = (i) => nodes.start(`${i}`, { listen: addresses[i], attach: addresses });
  const put = async (path, ...daemons) => {
    const client = await nodes.client(...daemons);
    await client.set(path, `value of ${path}`);
    await client.close();
  };
  await first[1].stop();
  await first[0].stop();
  cpSync(nodes.data('0'), nodes.data('copy'), { recursive: true });
  const original = await start(0);
  await put('/first', original, first[2]);
  await Promise.all([original.stop(), first[2].stop()]);
  rmSync(nodes.data('0'), { recursive: true });
  cpSync(nodes.data('copy'), nodes.data('0'), { recursive: true });
  const later = await Promise.all([start(0), start(1)]);
  await put('/second', ...later);
  const all = [...later, await start(2)];

  const findAlarm = async (daemon) => {
    const client = await nodes.clientWith({ addresses: [daemon.address], onlyThese: true });
    const { alarms } = await client.admin.health().finally(() => client.close());
    return alarms.find(({ name }) => name === 'writes-set-aside');
  };
  let holder;
  let alarm;
  await until(async () => {
    for (holder of all) {
      alarm = await findAlarm(holder).catch(() => undefined);
      if (alarm !== undefined) return true;
    }
    return false;
  }, 'a node raises the alarm');
  const [[, copy], [, mark]] = [/`doozerd read (\S+)`/, /`rm (\S+)`/].map((it) =>
    it.exec(alarm.next),
  );
  expect(alarm.next).toContain(holder.address);
  const lost = holder === all[2] ? '/first' : '/second';
  expect((await readDirectory(copy)).output).toMatch(new RegExp(`\\tset\\t${lost}\\n$`));
  expect((await readDirectory(copy, lost)).output).toBe(`value of ${lost}`);
  rmSync(mark);
  await until(
    async () => (await findAlarm(holder).catch(() => 1)) === undefined,
    'the alarm clears',
  );
  expect((await readDirectory(copy, lost)).status).toBe(0);
  const client = await nodes.client(...all);
  await until(
    async () => (await read(client, lost).catch(() => '')) === null,
    'the cluster serves',
  );
});

test('the offline commands warn of a sole voter that its spare has contradicted', async () => {
  let voter = await nodes.start('0');
  const options = { listen: voter.address };
  const spare = await nodes.start('1', { attach: [voter.address] });
  await voter.stop();
  cpSync(nodes.data('0'), nodes.data('copy'), { recursive: true });
  voter = await nodes.start('0', options);
  const client = await nodes.clientWith({ addresses: [spare.address], onlyThese: true });
  await client.set('/later', '');
  await voter.stop();
  const outdated = await nodes.start('copy', options);
  const { admin } = await nodes.clientWith({ addresses: [outdated.address], onlyThese: true });
  const isDetected = async () =>
    (await admin.health()).alarms.some(({ name }) => name === 'older-copy');
  await until(isDetected, 'the copy is detected');
  await Promise.all([outdated.stop(), spare.stop()]);
  for (const command of ['check', 'new-epoch']) {
    const run = async (name) => (await runOfflineCommand(command, nodes.data(name))).output;
    expect(await run('copy')).toContain('WARNING: a member has shown');
    expect(await run('copy')).not.toContain('all acknowledged writes');
    expect(await run('1')).not.toContain('WARNING');
  }
});

test('doozerd read lists the last writes of a stopped node, and prints its files', async () => {
  const node = await nodes.start('0');
  const client = await nodes.client(node);
  for (const path of ['/a/1', '/a/2', '/b']) await client.set(path, path);
  await client.set('/a/1', Uint8Array.of(255));
  await client.delete('/b');
  const directory = nodes.data('0');
  expect((await readDirectory(directory)).errors).toContain('a node is running');
  await client.close();
  await node.stop();

  const list = async (...args) =>
    (await readDirectory(directory, ...args)).output.replace(/^\d+\t\S+\t/gm, '');
  expect(await list()).toBe('set\t/a/2\nset\t/a/1\ndelete\t/b\n');
  expect(await list('--limit', '1')).toBe('delete\t/b\n');
  expect(await list('--limit', '0')).toBe(await list());
  expect(await list('/a/*')).toBe('/a/1\n/a/2\n');
  expect(JSON.parse(await list('/a/1', '--json'))).toMatchObject({ bodyBase64: '/w==', lease: 0 });
  expect((await readDirectory(directory, '/b')).status).toBe(1);

  writeFileSync(nodes.data('file'), '');
  for (const [args, reason] of [
    [[], 'a directory is required'],
    [[nodes.data('missing')], 'does not exist'],
    [[nodes.folder], 'neither a data directory'],
    [[nodes.data('file')], nodes.data('file')],
    [[directory, 'a b'], 'invalid path or glob'],
    [[directory, '--limit', 'x'], '--limit needs a number'],
    [[directory, '/a', '/b'], 'unexpected argument'],
  ]) {
    const { status, errors } = await readDirectory(...args);
    expect([status, errors]).toEqual([2, expect.stringContaining(reason)]);
  }
});
