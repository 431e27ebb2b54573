// Machines whose options differ, and stops that have nothing to save, with real directories.
import { chmodSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { machines } from './machines.ts';
import { site, stateOf, supervisor } from './supervisors.ts';

const commands = { save: 'true', load: 'true', cwd: '/' };
const emptyStore = (name: string) => Object.assign(machines().store, { name });

/** Starts the program on `a`. `on` returns a supervisor with other options. */
async function startOnA() {
  const all = site();
  const a = await all.started('a', 1);
  const on = (name: string, stores = [], more = {}) => {
    const { root } = all.machine(name);
    const directories = stores.map((store, i) => ({ root: root + '2'.repeat(i), store }));
    const one = supervisor(stateOf(root), {
      boot: name,
      cluster: all.cluster,
      directories,
      ...more,
    });
    const refusal = () => one.data.isSuperseded().then(() => one.data.findRefusal());
    return { ...one, refusal };
  };
  return { ...all, a, on };
}

describe('a machine with other options', () => {
  it('refuses, and names both sets of options', async () => {
    const { on, store } = await startOnA();
    const others = [
      [on('b'), 'has neither --keep nor --save'],
      [on('c', [], { commands }), 'has --save and --load'],
      [on('d', [emptyStore('typo')]), 'typo, and that store does not have its saves'],
      [on('e', [store, emptyStore('second')]), '--keep DIR=second'],
    ];
    for (const [one, text] of others) {
      expect(await one.refusal()).toContain(`with --keep DIR=${store.name}, but`);
      expect([await one.refusal(), await one.start()]).toEqual([
        expect.stringContaining(text),
        false,
      ]);
    }
  });

  it('accepts the same store at another address, also during a later outage', async () => {
    const { cluster, inject, on, store } = await startOnA();
    cluster.last = { ...cluster.last, stores: ['/another/mount'] };
    const b = on('b', [store]);
    expect(await b.refusal()).toBe(null);
    inject();
    expect(await b.refusal()).toBe(null);
    expect(await on('c', [store]).refusal()).toContain('cannot be read');
  });

  it('follows a move to another store by the machine that has the data', async () => {
    const { on, store } = await startOnA();
    const moved = emptyStore('new');
    const b = on('b', [moved]);
    expect(await b.refusal()).not.toBe(null);
    const a = on('a', [moved]);
    expect([await a.start(), await a.saveFinal()]).toEqual([true, true]);
    expect(await on('c', [store]).refusal()).toContain('with --keep DIR=new,');
    expect(await b.start()).toBe(true);
  });

  it('asks before it returns to a store that lacks the saves under a misspelt address', async () => {
    const { a, on, readStored, store } = await startOnA();
    const typo = on('a', [emptyStore('typo')]);
    expect(await typo.start()).toBe(true);
    a.write(2);
    expect(await typo.saveFinal()).toBe(true);
    const corrected = on('a', [store]);
    expect([await corrected.start(), corrected.view().problem]).toEqual([
      false,
      expect.stringContaining('was last saved to typo'),
    ]);
    corrected.choose('local');
    expect([await corrected.start(), await readStored()]).toEqual([true, 2]);
  });

  it('also asks without a cluster, and again if the same mistake is repeated', async () => {
    const { a, on, store } = await startOnA();
    const typo = emptyStore('typo');
    for (const [i, next] of [typo, store, typo].entries()) {
      const one = on('a', [next], { cluster: null });
      expect(await one.start()).toBe(i === 0);
      if (i > 0) {
        one.choose('local');
        expect(await one.start()).toBe(true);
      }
      expect(a.read()).toBe(i + 1);
      a.write(i + 2);
      expect(await one.saveFinal()).toBe(true);
    }
  });

  it('loads unasked from a store that the directory has never used, without a cluster', async () => {
    const { a, on } = await startOnA();
    const other = await startOnA();
    other.a.write(7);
    expect(await other.a.saveFinal()).toBe(true);
    const store = Object.assign(other.store, { name: 'other' });
    expect([await on('a', [store], { cluster: null }).start(), a.read()]).toEqual([true, 7]);
  });

  it('may drop --keep where the data is, after which the others do not load unasked', async () => {
    const { a, machine, on, readStored, started } = await startOnA();
    expect(await on('a').start()).toBe(true);
    a.write(2);
    const b = machine('b');
    expect([await b.start(), b.view().problem]).toEqual([
      false,
      expect.stringContaining('could not save'),
    ]);
    expect(await on('c').refusal()).toBe(null);
    expect([await (await started('a')).save(), await readStored()]).toEqual([true, 2]);
  });

  it('only warns about a run that 0.7.0 had ended before', async () => {
    const { cluster, on } = await startOnA();
    cluster.last = { ...cluster.last, stores: undefined };
    const early = on('b');
    expect(await early.refusal()).toContain('--keep DIR=STORE');
    cluster.last = { ...cluster.last, version: 99, end: 'final' };
    const late = on('c');
    expect([await early.start(), await late.start()]).toEqual([false, true]);
    expect(late.lines).toEqual([expect.stringContaining('warning: it ran on')]);
  });
});

describe('a stop while the store is away', () => {
  it('lets a standby take over without a loss if nothing has changed', async () => {
    const { a, cluster, inject, started } = await startOnA();
    const repair = inject();
    a.data.markEnd('unsaved');
    expect([await a.saveFinal(), cluster.last.end]).toEqual([true, 'final']);
    repair();
    const b = await started('b');
    expect([b.read(), b.view().loss]).toEqual([1, null]);
  });

  it.each([
    ['contents', (path) => writeFileSync(path, '2')],
    ['mode', (path) => chmodSync(path, 0o400)],
    ['deletion', (path) => rmSync(path)],
    ['addition', (path) => writeFileSync(`${path}2`, '')],
  ])('is not final after a change: %s', async (_, change) => {
    const { a, cluster, inject } = await startOnA();
    inject();
    change(join(a.root, 'db'));
    expect(await a.saveFinal()).toBe(false);
    await a.data.publish(cluster.token, () => true);
    expect(cluster.last.end).toBe('open');
  });

  it('is not final with --before-save, which may fetch changes', async () => {
    const { inject, on, store } = await startOnA();
    const a = on('a', [store], { beforeSaveCommand: 'true' });
    expect([await a.start(), await a.save()]).toEqual([true, true]);
    inject();
    expect(await a.saveFinal()).toBe(false);
  });
});
