import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { removeMetadata } from '../../../../src/agent/supervisor/keep/metadata.ts';
import { machines } from './machines.ts';

function twoMachines() {
  const { folder } = machines(undefined, { excludedPaths: ['cache'] });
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
    root,
    run,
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
