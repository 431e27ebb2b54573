import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { openStore } from '../../../src/io/object-store/index.ts';
import { encryptObject, parseBackupKey, seal, unseal } from '../../../src/server/backup/index.ts';

const key = parseBackupKey(Buffer.from('k'.repeat(32)), 'key');
const body = Buffer.from('body');

it('rejects an unencrypted object when a key is given', () => {
  expect(() => unseal('a', seal('a', body, null), key)).toThrow(/"a" .* it is not encrypted/);
});

it('decompresses into one buffer, and no more than the limit', () => {
  const sealed = seal('a', new Uint8Array(100_000), null);
  const { buffer, length } = unseal('a', sealed, null);
  // A concatenation of chunks would have no spare byte.
  expect([length, buffer.byteLength]).toEqual([100_000, 100_001]);
  expect(() => unseal('a', sealed, null, 99_999)).toThrow('cannot be decompressed');
});

it('encrypts only intact unencrypted objects', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-encrypt-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const store = await openStore(directory);
  await store.create('plain', seal('plain', body, null));
  await store.create('moved', seal('plain', body, null));
  const outcomes = [];
  for (const name of ['plain', 'plain', 'moved', 'missing']) {
    outcomes.push(await encryptObject(store, name, key));
  }
  expect(outcomes).toEqual(['encrypted', 'skipped', 'damaged', 'skipped']);
  expect(unseal('plain', await store.read('plain'), key)).toEqual(body);
});
