// @slow
// Rolling a cluster back (docs/operations/recovery.md), and a store whose oldest objects expired.
import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { decodeUtf8 } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { runOfflineCommand, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test("a cluster can be rolled back from its backup, and the rollback can be undone even after the store's marker object and epoch claims have expired", async () => {
  const [url, keyFile] = [nodes.data('store'), nodes.data('backup.key')];
  mkdirSync(url);
  writeFileSync(keyFile, randomBytes(32).toString('base64'));
  const backupCommand = async (action, ...words) => {
    const terminal = new FakeTerminal('', {});
    const status = await doozer(['backup', action, '-backup-key', keyFile, ...words], terminal);
    expect(status, terminal.errors).toBe(0);
    return terminal;
  };
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const backup = { url, keyFile, everyMs: 100, keep: { everyMs: 1e9, dailyMs: 1e9 }, program };
  const withNode = async (name, use) => {
    const node = await nodes.start(name, { backup, minVoters: 1 });
    const client = await nodes.client(node);
    const result = await use(client);
    await expect.poll(async () => (await client.admin.health()).backup.state).toBe('copying');
    await client.close();
    await node.stop();
    return result;
  };
  const restoreAt = async (name, revision) => {
    const from = ['-from', url, '-backup-key', keyFile, '-c', 'test', '-l', '127.0.0.1:1'];
    const how = ['-at', String(revision), '-replace', '-force'];
    const { status, errors } = await runOfflineCommand(
      'restore',
      nodes.data(name),
      ...from,
      ...how,
    );
    expect(status, errors).toBe(0);
  };

  await backupCommand('init', url);
  const { good, bad } = await withNode('first', async (client) => ({
    good: await client.set('/colour', 'good'),
    bad: await client.set('/colour', 'bad'),
  }));

  await restoreAt('rolled-back', good);
  await withNode('rolled-back', async (client) => {
    expect(decodeUtf8((await client.get('/colour')).body)).toBe('good');
    expect(await client.set('/next', '')).toBeGreaterThan(bad);
  });
  expect((await backupCommand('get', '-at', String(bad), url, '/colour')).output).toBe('bad');

  const [line] = (await backupCommand('list', '-json', url)).output.split('\n');
  const { clusterId } = JSON.parse(line);
  rmSync(join(url, 'doozer-backup'));
  rmSync(join(url, clusterId, 'epochs'), { recursive: true });
  const listed = await backupCommand('list', url);
  expect(listed.output.match(/^test .* begun /gm)).toHaveLength(2);
  expect(listed.errors).toContain('expiry rule');

  await restoreAt('undone', bad);
  await withNode('undone', async (client) => {
    expect(decodeUtf8((await client.get('/colour')).body)).toBe('bad');
  });
  expect((await backupCommand('init', url)).output).toContain(`a backup of cluster ${clusterId}`);
});
