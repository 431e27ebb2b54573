// Objects with a correct checksum and wrong contents.
import { expect, test } from 'vitest';
import { formatWallTime, noBytes } from '../../../src/base/index.ts';
import {
  decodeFullCopy,
  decodeIncrement,
  encodeFullCopy,
  encodeIncrement,
} from '../../../src/protocol/index.ts';
import { listIncrements } from '../../../src/server/backup/catalogue.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { seal, unseal } from '../../../src/server/backup/index.ts';
import { createBackupFixture } from './fixture.ts';

function rewrite(store, name, change) {
  const object = store.objects.get(name);
  object.bytes = seal(name, change(unseal(name, object.bytes, null)), null);
}

test.each([
  [
    'fewer entries than its name says',
    (entries) => entries.slice(0, -1),
    'it does not contain entry',
  ],
  ['a gap', (entries) => entries.slice(1), 'follows entry'],
  [
    'a truncated entry',
    (entries) => entries.map((it) => it.subarray(0, 20)),
    'Cannot read an entry',
  ],
])('an increment with %s is reported as corrupt', async (_, change, reason) => {
  const { copied, fakeCluster, restored, store } = await createBackupFixture();
  await copied(6);
  const logs = await listIncrements(store, fakeCluster.lineage);
  const { name } = logs.findLast(({ firstIndex, lastIndex }) => lastIndex > firstIndex);
  rewrite(store, name, (body) => {
    const increment = decodeIncrement(body);
    return encodeIncrement({ ...increment, entries: change(increment.entries) });
  });
  await expect(restored()).rejects.toMatchObject({
    code: 'ERR_BACKUP_CORRUPT',
    message: expect.stringMatching(new RegExp(`${name}.*${reason}`)),
  });
});

test('skips a full copy whose state does not match its recorded index', async () => {
  const { copied, fakeCluster, restored, store, backupStore } = await createBackupFixture();
  await copied(6);
  const origin = { wallMs: fakeCluster.wallFrom + 9000, entryHash: noBytes, isRestored: false };
  const full = await storeFullCopy(backupStore, fakeCluster.lineage, fakeCluster.state, origin);
  rewrite(store, `${full}/end`, (body) => {
    const copy = decodeFullCopy(body);
    return encodeFullCopy({ ...copy, meta: { ...copy.meta, index: copy.meta.index - 1 } });
  });
  const { damageWarnings, state } = await restored();
  expect(damageWarnings).toEqual([expect.stringContaining('its chunks do not match')]);
  expect(state.revision).toBe(fakeCluster.state.revision);
});

test('a stored time beyond the range of dates can be printed', () => {
  expect(formatWallTime(Number.MAX_SAFE_INTEGER)).toBe('+275760-09-13T00:00:00.000Z');
});
