import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { concatBytes } from '../../../src/base/index.ts';
import { openDisk } from '../../../src/io/system/index.ts';
import { wrapInEnvelope } from '../../../src/server/wal/format/envelope.ts';
import { encodeText } from '../../../src/server/wal/format/fields.ts';
import { SeedVote } from '../../../src/server/wal/index.ts';

test('a vote outlasts a restart with the same seeds, and damage does not void it', async ({
  onTestFinished,
}) => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-vote-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const open = async (...seeds) => SeedVote.open(await openDisk(directory), seeds, 'b:1');
  await (await open('a:1', 'b:1')).cast('a:1');
  expect((await open('a:1', 'c:1')).candidate).toBe('');
  await (await open('a:1', 'b:1')).recordMember('b:1');
  expect(await open('a:1', 'b:1')).toMatchObject({ candidate: 'a:1', seenMember: 'b:1' });
  truncateSync(join(directory, 'seed-vote'), 30);
  await expect(open('a:1', 'b:1')).rejects.toMatchObject({ code: 'ERR_DISK_CORRUPT' });
});

test('a directory remembers the seed at which it has run, also with a vote of 0.5.0', async ({
  onTestFinished,
}) => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-vote-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const body = concatBytes(['a:1,b:1', 'a:1', ''].map(encodeText));
  writeFileSync(
    join(directory, 'seed-vote'),
    wrapInEnvelope({ magic: 'dzr-vote', version: 1 }, body),
  );
  const startAt = async (address: string) => {
    const vote = await SeedVote.open(await openDisk(directory), ['a:1', 'b:1'], address);
    return [vote.candidate, vote.getFormerSeed(address)];
  };
  expect(await startAt('x:1')).toEqual(['a:1', null]);
  expect(await startAt('B:1')).toEqual(['a:1', null]);
  expect(await startAt('x:1')).toEqual(['a:1', 'b:1']);
  expect(await startAt('y:1')).toEqual(['a:1', 'b:1']);
});
