import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  createDiskFullAlarm,
  getDirectoryUsage,
} from '../../../../src/server/api/rpc/common/disk-usage.ts';
import { measureDataDirectory } from '../../../../src/server/daemon/directory-sizes.ts';

const mib = 1024 * 1024;

test('accounts for every file of a data directory, and names the leftovers in the alarm', async () => {
  const root = mkdtempSync(join(tmpdir(), 'doozer-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const directory = join(root, 'member', 'doozer');
  const names = [
    'log/1',
    'snapshots/1',
    'values/1',
    'history',
    'reserve',
    'aside/1/log/1',
    '../imported/db',
  ];
  for (const path of names.map((name) => join(directory, name))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'x'.repeat(8192));
  }
  const size = statSync(join(directory, 'history')).blocks * 512;
  const measured = await measureDataDirectory(directory);
  const host = { diskUsage: () => measured };
  const state = { largeValueBytes: 100, etcd: { history: { largeValueBytes: 20 } } };
  const diskSpace = { heldBytes: 7, freeBytes: 100 * mib, neededBytes: 300 * mib };
  expect(measured.dataBytes).toBe(names.length * size);
  expect(getDirectoryUsage(state, { diskSpace }, host)).toEqual({
    liveBytes: size + 100,
    historyBytes: size + 20,
    logBytes: size,
    deadBytes: size - 120,
    heldBytes: 7,
    leftoverBytes: 2 * size,
    otherBytes: size,
  });
  const { cause, next } = createDiskFullAlarm({ diskSpace, lacksSnapshotSpace: true }, host);
  expect(cause).toMatch(/^100 MiB is free, but 300 MiB is needed for the snapshot.*earlier data/);
  expect(next).toMatch(/rm -r .*aside.*imported/);
});
