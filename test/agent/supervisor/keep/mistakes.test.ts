// Ordinary changes and mistakes of an operator, with real directories.
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { machines, never } from './machines.ts';
import { Cluster, site, stateOf, supervisor } from './supervisors.ts';

it('saves a directory that the program has replaced by a rename', async () => {
  const { readStored, started } = site();
  const a = await started('a', 1);
  mkdirSync(`${a.root}.new`);
  writeFileSync(join(`${a.root}.new`, 'db'), '2');
  renameSync(a.root, `${a.root}.old`);
  renameSync(`${a.root}.new`, a.root);
  expect([await a.save(), await readStored()]).toEqual([true, 2]);
});

it('does not start with a directory that is emptied just after its load', async () => {
  const { folder } = machines();
  await folder('here').start();
  const { kept, root } = folder('there');
  await kept.prepare(never, false);
  rmSync(root, { recursive: true });
  await expect(kept.recordStart()).rejects.toThrow('just before the start');
});

it('records unsaved changes although the directory has gone', async () => {
  const { cluster, started } = site();
  const a = await started('a', 1);
  rmSync(a.root, { recursive: true });
  a.data.markEnd('unsaved');
  await a.data.publish(cluster.token, () => true);
  expect(cluster.last.end).toBe('unsaved');
});

it('reports a directory that cannot be read instead of throwing', async () => {
  const { cluster, started } = site();
  const a = await started('a', 1);
  rmSync(a.root, { recursive: true });
  writeFileSync(a.root, 'a file instead of the directory');
  expect(await a.save()).toBe(false);
  a.data.markEnd('unsaved');
  await a.data.publish(cluster.token, () => true);
  expect(cluster.last.end).toBe('unsaved');
});

it('keeps the question of a standby until another machine starts', async () => {
  const { cluster, machine, started } = site();
  const a = await started('a', 1);
  a.data.markEnd('unsaved');
  await a.data.publish(cluster.token, () => true);
  const b = machine('b');
  const isAsking = async () => {
    await b.data.isSuperseded();
    b.data.clearOutdatedProblems();
    return b.view().question !== null;
  };
  expect([await b.start(), await isAsking()]).toEqual([false, true]);
  await started('a');
  expect(await isAsking()).toBe(false);
});

it('moves to a new store if its address is changed on the machine that has the data', async () => {
  const { cluster, started } = site();
  const { root } = await started('a', 1);
  const store = Object.assign(machines().store, { name: 'elsewhere' });
  const moved = supervisor(stateOf(root), { boot: 'a', cluster, directories: [{ root, store }] });
  expect([await moved.start(), await moved.save()]).toEqual([true, true]);
});

it('asks before it loads a kept directory after a run of 0.7.0 with --save', async () => {
  const { cluster, machine, started } = site();
  await started('a', 1);
  cluster.last = {
    ...cluster.last,
    id: 'other',
    number: 9,
    saves: { command: '1' },
    stores: undefined,
    end: 'final',
  };
  const b = machine('b');
  expect([await b.start(), b.view().problem]).toEqual([
    false,
    expect.stringContaining('did not save to'),
  ]);
});

it('starts over with a new cluster, store and directory, but the old state directory', async () => {
  const { root } = await site().started('a', 1);
  rmSync(root, { recursive: true });
  const cluster = new Cluster();
  const directories = [{ root, store: machines().store }];
  expect(await supervisor(stateOf(root), { boot: 'a', cluster, directories }).start()).toBe(true);
});

it('loads a directory only once while another one cannot be loaded', async () => {
  const [first, second] = [site(null), site(null)];
  for (const one of [first, second]) await one.started('a', 1);
  const directories = [first, second].map(({ machine, store }) => ({
    root: machine('b').root,
    store,
  }));
  const b = supervisor(stateOf(directories[0].root), { directories });
  const repair = second.inject();
  expect([await b.start(), await b.start()]).toEqual([false, false]);
  repair();
  expect(await b.start()).toBe(true);
  expect(b.lines.filter((line) => line.includes('was loaded'))).toHaveLength(2);
});
