// @slow
// A store that is unmounted, emptied, replaced or damaged must never count as having the data.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readSaveManifest } from '../../../../src/agent/supervisor/keep/load.ts';
import { limits } from '../../../../src/base/index.ts';
import { answer, describeTree, expectQuestion, machines, never, sealing } from './machines.ts';

/** A machine that has saved one file. */
async function running(options = {}) {
  const { folder, store } = machines(undefined, options);
  const here = folder('here');
  const write = (name: string, text = name) => writeFileSync(join(here.root, name), text);
  mkdirSync(here.root);
  write('first');
  await here.start();
  const names = (prefix: string) => [...store.objects.keys()].filter((n) => n.startsWith(prefix));
  const remove = (...prefixes: string[]) => {
    for (const name of prefixes.flatMap(names)) store.objects.delete(name);
  };
  /** Empties the store, and returns a function that brings its contents back. */
  const unmount = () => {
    const objects = [...store.objects];
    store.objects.clear();
    return () => {
      store.objects.clear();
      for (const [name, object] of objects) store.objects.set(name, object);
    };
  };
  const expectComplete = async () => {
    const wanted = describeTree(here.root);
    const next = folder('next');
    await next.start();
    expect(describeTree(next.root)).toEqual(wanted);
  };
  return { folder, store, here, write, names, remove, unmount, expectComplete };
}

it('writes nothing into an unmounted mount point, and catches up afterwards', async () => {
  const { expectComplete, folder, here, store, unmount, write } = await running();
  const mount = unmount();
  write('second');
  await expect(here.kept.save(null)).rejects.toThrow('no longer contains the saves');
  await expect(folder('here').start()).rejects.toThrow('if it is a mount point, mount it');
  expect(store.objects.size).toBe(0);
  mount();
  await here.kept.save(null);
  await expectComplete();
});

it.each([
  ['create', 'packs/'],
  ['claim', 'saves/'],
])('fails a save if the store is unmounted at the %s of %s', async (call, prefix) => {
  const { expectComplete, here, store, unmount, write } = await running();
  let mount = () => {};
  store.chooseFault = (what, name) => {
    if (what === call && name.startsWith(prefix)) mount = unmount();
    return null;
  };
  write('second');
  await expect(here.kept.save(null)).rejects.toThrow('unmounted during the save');
  store.chooseFault = () => null;
  mount();
  await here.kept.save(null);
  await expectComplete();
});

it.each([['packs/'], ['saves/'], ['doozer-run', 'holders/', 'started/']])(
  'restores a lost %s although no file has changed',
  async (...prefixes) => {
    const { expectComplete, here, names, remove } = await running();
    remove(...prefixes);
    await here.kept.save(null);
    for (const prefix of prefixes) expect(names(prefix)).toHaveLength(1);
    await expectComplete();
  },
);

it('loads the saves of a store whose oldest objects have expired', async () => {
  const { expectComplete, remove } = await running();
  remove('doozer-run', 'holders/', 'started/');
  await expectComplete();
});

it('does not treat a store that has lost its saves as new', async () => {
  const { folder, remove } = await running();
  remove('saves/');
  await expect(folder('there').start()).rejects.toThrow('all its saves are gone');
});

it('refills an emptied bucket', async () => {
  const { expectComplete, here, remove } = await running({ isBucket: true });
  remove('');
  const log = vi.fn();
  await here.kept.save(null, { log });
  expect(log).toHaveBeenCalledWith(expect.stringContaining('was saved again'));
  await expectComplete();
});

it('does not refill a bucket from a machine that may have outdated data', async () => {
  const { expectComplete, folder, remove } = await running({ isBucket: true });
  await expectComplete();
  remove('');
  const { kept } = folder('here');
  expect(kept.tryResume()).toBe(true);
  await expect(kept.save(null)).rejects.toThrow('no longer contains the saves');
});

it('reinitialises an empty backup store when the operator chooses the local data', async () => {
  const { folder, here, remove } = await running();
  const there = folder('there');
  await there.start();
  writeFileSync(join(there.root, 'second'), '');
  remove('');
  const question = await expectQuestion(there.kept.save(null));
  await there.kept.save(null, { answers: answer(question, 'local') });
  await there.kept.save(null);
  // Other machines that used the lost store start without asking the operator again.
  await folder('here').start();
  expect(describeTree(here.root)).toEqual(describeTree(there.root));
});

it.each(['local', 'store'])(
  'asks the operator before replacing local data with that of a reinitialised backup store (%s)',
  async (choice) => {
    const { expectComplete, folder, here, remove } = await running();
    remove('');
    await folder('there').start();
    await expect(here.kept.save(null)).rejects.toThrow('is not the store that');
    const again = folder('here');
    const question = await expectQuestion(again.start());
    expect(readFileSync(join(here.root, 'first'), 'utf8')).toBe('first');
    await again.start(answer(question, choice));
    const kept = choice === 'local' ? 'first' : '.doozer/replaced/first';
    expect(existsSync(join(here.root, kept))).toBe(true);
    expect(existsSync(join(here.root, 'first'))).toBe(choice === 'local');
    await expectComplete();
  },
);

it('starts without asking the operator when the directory is configured with a new backup store', async () => {
  const { expectComplete, folder, remove, store } = await running();
  remove('');
  Object.assign(store, { name: 'elsewhere' });
  await folder('here').start();
  await expectComplete();
});

it('finds a damaged data object in the daily verification, and uploads its data again', async () => {
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const { expectComplete, here, names, store } = await running();
  expect(await here.kept.verify(never)).toEqual([]);
  const [pack = ''] = names('packs/');
  store.objects.get(pack).bytes[50] ^= 1;
  expect(await here.kept.verify(never)).toEqual([]);
  vi.setSystemTime(Date.now() + limits.keptVerifyMs);
  expect(await here.kept.verify(never)).toEqual([pack]);
  const { name } = await here.kept.save(null);
  const { entries } = await readSaveManifest({ store, sealing }, name);
  expect(JSON.stringify(entries)).not.toContain(pack.slice('packs/'.length));
  await expectComplete();
});
