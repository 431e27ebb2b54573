import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import type { Disk } from '../../../src/io/interfaces/index.ts';
import { openDisk } from '../../../src/io/system/index.ts';
import { captureLog, TestNodes } from '../daemon/support/test-nodes.ts';

const noSpaceError = (path: string) =>
  new ClusterError('ERR_DISK_FAILED', `"${path}" is full`, {
    cause: Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }),
  });

test('a node that exits or cannot start for lack of space names its earlier data', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const directory = nodes.data('0');
  const real = await openDisk(directory);
  let isFull = false;
  const failWhenFull = async () => {
    if (isFull) throw noSpaceError(directory);
    return null;
  };
  const disk: Disk = { ...real, getFreeBytes: failWhenFull };
  const options = { disk, writeLog: () => {} };
  const daemon = await nodes.start('0', options);
  mkdirSync(join(directory, 'aside/1'), { recursive: true });
  writeFileSync(join(directory, 'aside/1/history'), 'x'.repeat(8192));

  isFull = true;
  const advice = /is full\. Copies of earlier data take .*`rm -r .*aside/;
  await expect(daemon.stopped).rejects.toThrow(advice);
  await daemon.stop();
  await expect(nodes.start('0', options)).rejects.toThrow(advice);
});

test('a node that exits for lack of space does not log that the alarm is cleared', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const real = await openDisk(nodes.data('0'));
  const log = captureLog();
  const getFreeBytes = async () => {
    if (log.text().includes('"alarm":"disk-full"')) throw noSpaceError('log');
    return log.text().includes('role changed') ? 0 : null;
  };
  const daemon = await nodes.start('0', { disk: { ...real, getFreeBytes }, ...log.options });
  await expect(daemon.stopped).rejects.toThrow('is full');
  await daemon.stop();
  expect(log.text()).not.toContain('alarm cleared');
});

test('a stop fails if the node had no space to replace a removed file', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const real = await openDisk(nodes.data('0'));
  let isFull = false;
  const open: Disk['open'] = (path, how) =>
    isFull && path.endsWith('starts.part')
      ? Promise.reject(noSpaceError(path))
      : real.open(path, how);
  const daemon = await nodes.start('0', { disk: { ...real, open }, writeLog: () => {} });
  isFull = true;
  rmSync(join(nodes.data('0'), 'starts'));
  await daemon.stop();
  await expect(daemon.stopped).rejects.toThrow('stopped before it had repaired starts');
});
