// @slow
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { removeMetadata } from '../../../../src/agent/supervisor/keep/metadata.ts';
import { machines, never } from './machines.ts';

function twoMachines() {
  const { folder, store } = machines(undefined, { excludedPaths: ['cache'] });
  const { root } = folder('here');
  const run = async (name) => {
    const machine = folder(name);
    const line = await machine.start();
    writeFileSync(join(machine.root, 'db'), 'saved');
    writeFileSync(join(machine.root, 'cache'), '');
    await machine.kept.save(null);
    return line;
  };
  return {
    folder,
    root,
    run,
    store,
    /** Moves the program to the other machine and back, and returns the last line of the log. */
    roundTrip: () => run('there').then(() => run('here')),
    retained: () =>
      readdirSync(join(root, '.doozer'))
        .filter((name) => /^(replaced|unsaved)-/.test(name))
        .sort()
        .map((name) => join(root, '.doozer', name)),
  };
}

it('deletes replaced contents that were saved', async () => {
  const { retained, root, roundTrip } = twoMachines();
  for (let i = 0; i < 4; i++) expect(await roundTrip()).not.toContain('unsaved');
  expect(retained()).toEqual([]);
  expect(readdirSync(join(root, '.doozer/replaced')).sort()).toEqual(['cache', 'db']);
});

it('never deletes contents that did not come from the store', async () => {
  const { retained, root, roundTrip } = twoMachines();
  mkdirSync(root);
  writeFileSync(join(root, 'only-copy'), '');
  await roundTrip();
  expect(await roundTrip()).toContain(retained()[0]);
  for (let i = 0; i < 6; i++) {
    writeFileSync(join(root, 'db'), 'unsaved');
    await roundTrip();
  }
  expect(retained()[0]).toContain('/replaced-');
  expect(readdirSync(retained()[0])).toEqual(['only-copy']);
});

it('retains what an earlier release has replaced', async () => {
  const { retained, root, roundTrip } = twoMachines();
  await roundTrip();
  await roundTrip();
  removeMetadata(root, 'replaced.kind');
  await roundTrip();
  expect(retained()).toEqual([expect.stringContaining('/replaced-')]);
});

it.each([
  ['a change of the same length', (root) => writeFileSync(join(root, 'db'), 'other')],
  ['an appended byte', (root) => writeFileSync(join(root, 'db'), 'saved!')],
  ['a new file', (root) => writeFileSync(join(root, 'new'), '')],
  ['a new link', (root) => symlinkSync('db', join(root, 'link'))],
])('retains contents with %s after the last save', async (_, change) => {
  const { retained, root, roundTrip, run } = twoMachines();
  await run('here');
  change(root);
  expect(await roundTrip()).toContain('unsaved changes');
  for (let i = 0; i < 5; i++) await roundTrip();
  expect(retained()).toEqual([expect.stringContaining('/unsaved-')]);
});

it('retains only the latest states with unsaved changes, and logs a deletion', async () => {
  const { retained, root, roundTrip, run } = twoMachines();
  await run('here');
  let line = '';
  for (let i = 0; i < 5; i++) {
    writeFileSync(join(root, 'db'), String(i));
    line = await roundTrip();
  }
  expect(line).toContain('was deleted');
  const paths = [...retained(), join(root, '.doozer/replaced')];
  expect(paths.map((path) => readFileSync(join(path, 'db'), 'utf8'))).toEqual(['1', '2', '3', '4']);
});

it('retains the latest unsaved state if the clock has gone back', async () => {
  const { retained, root, roundTrip, run } = twoMachines();
  await run('here');
  onTestFinished(() => void vi.useRealTimers());
  for (let i = 0; i < 6; i++) {
    if (i === 4) vi.setSystemTime(Date.now() - 86_400_000);
    writeFileSync(join(root, 'db'), String(i));
    await roundTrip();
  }
  expect(retained().map((path) => readFileSync(join(path, 'db'), 'utf8'))).toEqual(['2', '3', '4']);
});

it('retains a file that was written during the load', async () => {
  const { retained, root, roundTrip, run, store } = twoMachines();
  await run('here');
  await run('there');
  const read = store.read.bind(store);
  const spy = vi.spyOn(store, 'read').mockImplementation((name) => {
    if (name.startsWith('packs/')) writeFileSync(join(root, 'upload'), '');
    return read(name);
  });
  expect(await run('here')).toContain('unsaved changes');
  spy.mockRestore();
  await roundTrip();
  expect(readdirSync(retained()[0])).toContain('upload');
});

it('retains changes to loaded contents with which no program was started', async () => {
  const { folder, root, run } = twoMachines();
  await run('there');
  await folder('here').kept.prepare(never, false);
  writeFileSync(join(root, 'db'), 'by hand');
  expect(await run('here')).toContain('unsaved changes');
  expect(readFileSync(join(root, '.doozer/replaced/db'), 'utf8')).toBe('by hand');
});
