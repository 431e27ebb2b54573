// @slow
// Pruning of old saves in a kept directory's store.
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { memoryStore } from '../../../io/object-store/support/memory-store.ts';
import { describeTree, machines, never } from './machines.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

/** A machine that runs the program, while others may take over. */
async function running() {
  const { folder, store } = machines();
  const here = folder('here');
  await here.start();
  const save = async () => {
    appendFileSync(join(here.root, 'file'), 'line\n');
    return (await here.kept.save(null)).name;
  };
  /** Keeps saving until everything that can be pruned has been. */
  const saveForLong = async () => {
    for (let i = 0; i < 3; i++) {
      vi.advanceTimersByTime(limits.keptPruneMs + 1);
      await save();
    }
    return save();
  };
  return { here, folder, store, save, saveForLong };
}

it('prunes old saves even after other machines have tried and failed to take over the directory', async () => {
  const { folder, store, save, saveForLong } = await running();
  const old: string[] = [];
  let there = folder('there');
  for (let i = 0; i < 4; i++) {
    old.push(await save());
    store.chooseFault = (_, name) => (name.startsWith('packs/') ? 'unreachable' : null);
    await expect(there.start()).rejects.toThrow('store is unreachable');
    store.chooseFault = () => null;
    // Simulate the same process acquiring the lock again.
    if (i === 1) there = folder('there', 'shop', there.kept);
  }
  const newest = await saveForLong();
  // The other machine may still start from the last save that it claimed.
  const left = [...old, newest].filter((name) => store.objects.has(name));
  expect(left).toEqual([old.at(-1), newest]);
});

it('does not prune the save that another machine is still loading during a slow takeover', async () => {
  const { here, folder, store, save, saveForLong } = await running();
  const there = folder('there');
  await save();
  const wanted = describeTree(here.root);
  await there.kept.prepare(never, false);
  await saveForLong();
  await there.kept.recordStart();
  expect(describeTree(there.root)).toEqual(wanted);
  const next = machines(store).folder('next');
  await next.start();
  expect(describeTree(next.root)).toEqual(wanted);
});

it('prunes the saves of a program that runs briefly once a day', async () => {
  let nowMs = Date.now();
  const { folder, store } = machines(memoryStore(() => nowMs++));
  const saves: string[] = [];
  for (let day = 0; day < 6; day++) {
    nowMs += 86_400_000;
    const { kept, root, start } = folder(day % 3 === 0 ? 'here' : 'there');
    await start();
    appendFileSync(join(root, 'file'), `${day}\n`);
    saves.push((await kept.save(null, { isFinal: true })).name);
  }
  const list = (prefix: string) =>
    [...store.objects.keys()].filter((name) => name.startsWith(prefix));
  expect(list('saves/')).toEqual(saves.slice(-2));
  expect(list('packs/')).toHaveLength(2);
  const next = folder('next');
  await next.start();
  expect(readFileSync(join(next.root, 'file'), 'utf8')).toBe('0\n1\n2\n3\n4\n5\n');
});
