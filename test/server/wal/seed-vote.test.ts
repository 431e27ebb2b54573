import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openDisk } from '../../../src/io/system/index.ts';
import { SeedVote } from '../../../src/server/wal/index.ts';

test('a vote outlasts a restart with the same seeds, and damage does not void it', async ({
  onTestFinished,
}) => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-vote-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const open = async (...seeds) => SeedVote.open(await openDisk(directory), seeds);
  await (await open('a:1', 'b:1')).cast('a:1');
  expect((await open('a:1', 'c:1')).candidate).toBe('');
  await (await open('a:1', 'b:1')).recordMember('b:1');
  expect(await open('a:1', 'b:1')).toMatchObject({ candidate: 'a:1', seenMember: 'b:1' });
  truncateSync(join(directory, 'seed-vote'), 30);
  await expect(open('a:1', 'b:1')).rejects.toMatchObject({ code: 'ERR_DISK_CORRUPT' });
});
