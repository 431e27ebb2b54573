// Every sequence of data options on the machine that runs the program.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { pickShare } from '../../../support/scale.ts';
import { machines } from './machines.ts';
import { Cluster, stateOf, supervisor } from './supervisors.ts';

const kinds = ['nothing', 'keep', 'other-store', 'commands'];
const sequences = kinds
  .flatMap((a) => kinds.flatMap((b) => kinds.slice(1).map((c) => [a, b, c])))
  .filter(([a, b, c]) => a !== b && b !== c);

/** The stores of `keep` and `commands` start with an earlier save. */
async function createStores() {
  const { folder, store } = machines();
  const other = Object.assign(machines().store, { name: 'other' });
  const cluster = new Cluster();
  const db = (name) => join(folder(name).root, 'db');
  for (const name of ['a', 'b', 'earlier', 'manual']) mkdirSync(folder(name).root);
  for (const name of ['earlier', 'manual']) writeFileSync(db(name), 'earlier');
  await folder('earlier').start();
  const on = (name, kind) => {
    const { root } = folder(name);
    const options = {
      keep: { directories: [{ root, store }] },
      'other-store': { directories: [{ root, store: other }] },
      commands: { commands: { save: 'cp db ../manual', load: 'cp ../manual/db .', cwd: root } },
    };
    return supervisor(stateOf(root), { cluster, ...options[kind] });
  };
  return {
    on,
    write: (text) => writeFileSync(db('a'), text),
    read: (name) => readFileSync(db(name), 'utf8'),
  };
}

it.each(pickShare(sequences, 4))(
  'keeps the data, or asks, from %s to %s to %s @slow',
  async (...sequence) => {
    const { on, read, write } = await createStores();
    for (const [i, kind] of sequence.entries()) {
      let a = on('a', kind);
      if (!(await a.start())) {
        // The question outlasts its supervisor.
        a = on('a', kind);
        expect(await a.start()).toBe(false);
        a.choose('local');
        expect(await a.start(), a.lines.join()).toBe(true);
      }
      if (i > 0) expect(read('a')).toBe(`${i - 1}`);
      write(`${i}`);
      if (kind !== 'nothing') expect(await a.saveFinal()).toBe(true);
    }
    expect([await on('b', sequence[2]).start(), read('b')]).toEqual([true, '2']);
  },
);

it('lets no standby load before the first save with the new options', async () => {
  const { on } = await createStores();
  const before = on('a', 'keep');
  expect([await before.start(), await before.saveFinal()]).toEqual([true, true]);
  const b = on('b', 'commands');
  expect([await on('a', 'commands').start(), await b.start()]).toEqual([true, false]);
  expect(b.view().problem).toContain('could not save');
});

it.each([
  [['nothing'], 'other-store'],
  [['keep', 'nothing'], 'keep'],
  [['commands', 'nothing'], 'commands'],
])('after %j on another machine, the last one decides on %s', async (earlier, kind) => {
  const { on, read, write } = await createStores();
  for (const one of earlier) {
    const b = on('b', one);
    expect((await b.start()) && (one === 'nothing' || (await b.saveFinal()))).toBe(true);
  }
  expect(await on('a', 'nothing').start()).toBe(true);
  write('latest');
  const [a, b] = [on('a', kind), on('b', kind)];
  expect([await b.start(), b.view().problem]).toEqual([false, expect.stringContaining('ran last')]);
  if (!(await a.start())) {
    a.choose('local');
    expect(await a.start(), a.lines.join()).toBe(true);
  }
  expect([await a.saveFinal(), await b.start(), read('b')]).toEqual([true, true, 'latest']);
});

it('lets the operator give up a machine that ran without options', async () => {
  const { on, read } = await createStores();
  const b = on('b', 'commands');
  expect([await on('a', 'nothing').start(), await b.start()]).toEqual([true, false]);
  b.choose('newest');
  expect([await b.start(), read('b')]).toEqual([true, 'earlier']);
});
