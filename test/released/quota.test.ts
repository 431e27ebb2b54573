// @slow
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { connectReleased, Sandbox } from './support.ts';

test('a 0.2.0 client treats the quota as a full disk, and registers once space is freed', async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  sandbox.start('current', `doozerd -l ${address} -w false -data none -quota 1M`);
  const client = await sandbox.client(address);
  await client.set('/large', new Uint8Array(1024 * 1024));
  const old = await connectReleased(sandbox.install('0.2.0'), [address]);
  onTestFinished(() => old.close());

  const registering = old.register('web', { address: '127.0.0.1:80', id: 'a' });
  registering.catch(() => {});
  await expect(old.set('/new', 'x', -1)).rejects.toMatchObject({
    code: 'ERR_DISK_FULL',
    effect: 'none',
    message: expect.stringContaining('memory quota exceeded'),
  });
  await client.delete('/large', -1);
  expect((await registering).lost.aborted).toBe(false);
});
