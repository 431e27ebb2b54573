import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { machines, never } from './machines.ts';
import { site } from './supervisors.ts';

function saveLarge(machine, version, bytes = 10_000) {
  writeFileSync(join(machine.root, 'large'), randomBytes(bytes));
  return machine.saveVersion(version);
}

/** Fills the store to its last byte with four saves. */
async function fillStore() {
  const all = site();
  const a = await all.started('a');
  for (const version of [1, 2, 3, 4]) await saveLarge(a, version);
  await a.saveFinal();
  const objects = [...all.store.objects.values()];
  for (const [i, object] of objects.entries()) object.storedMs = i;
  all.store.capacityBytes = objects.reduce((sum, { bytes }) => sum + bytes.length, 0);
  return { ...all, a };
}

it.each([
  ['the same machine', 'a', 'a'],
  ['a rebooted machine', 'a', 'second'],
  ['another machine', 'b', 'b'],
])('%s keeps saving to a store that obsolete saves fill', async (_, name, boot) => {
  const { machine, readStored } = await fillStore();
  const next = machine(name, boot);
  expect([await next.start(), next.read()]).toEqual([true, 4]);
  for (let version = 5; version < 15; version++) expect(await saveLarge(next, version)).toBe(true);
  expect(await readStored()).toBe(14);
});

it('retains the latest save if the next one cannot fit', async () => {
  const { a, readStored } = await fillStore();
  expect([await saveLarge(a, 5, 100_000), await readStored()]).toEqual([false, 4]);
  expect(a.view().problem).toContain('is full');
});

it('retains the save that another machine is loading', async () => {
  const { readStored, started, store } = site();
  const a = await started('a', 1);
  const { kept } = machines(store).folder('b');
  await kept.prepare(never, false);
  store.capacityBytes = 40_000;
  for (let version = 2; version < 10; version++) expect(await saveLarge(a, version)).toBe(true);
  await kept.recordStart();
  expect(await readStored()).toBe(1);
});
