// @slow
import { expect, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { EtcdNode } from '../../server/api/etcd/support.ts';
import { FakeTerminal } from '../fake-terminal.ts';

test('status warns only while a limit keeps the etcd history short', async ({ onTestFinished }) => {
  const node = await EtcdNode.start();
  onTestFinished(() => node.stop());
  const run = async (line: string) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: node.daemon.address });
    await doozer(line.split(' '), terminal);
    return terminal.output.replace(/\s+/g, ' ');
  };
  const shortMs = async () => JSON.parse(await run('--json status')).shortEtcdHistoryMs;
  const client = node.grpc();
  await run('etcd history-limit 1M');
  expect(await shortMs()).toBeNull();

  for (let i = 0; i < 25; i++) await client.put('key', 'x'.repeat(50_000));
  expect(await run('status')).toContain('the etcd history is at its limit and covers only');
  expect(await shortMs()).toBeTypeOf('number');

  const expected = vi.spyOn(limits, 'etcdHistoryExpectedMs', 'get').mockReturnValue(0);
  expect(await shortMs().finally(() => expected.mockRestore())).toBeNull();

  await client.call('compact', { revision: 25 });
  expect(await shortMs()).toBeNull();
});
