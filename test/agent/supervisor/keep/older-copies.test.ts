// @slow
// A directory, a disk or a store returns to an earlier state. The later data must win.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readMark, writeMark } from '../../../../src/agent/supervisor/keep/metadata.ts';
import { until } from '../../../support/until.ts';
import { Cluster, site, takeImage } from './supervisors.ts';

const remove = (root: string, ...names: string[]) => {
  for (const name of names) rmSync(join(root, name), { recursive: true, force: true });
};

function convertToRelease060(root: string) {
  const { boot: _, ...mark } = readMark(root);
  writeMark(root, mark);
  remove(root, '.doozer/attempts', '.doozer/starts');
}

describe.each([
  ['with', () => new Cluster()],
  ['without', () => null],
])('%s a cluster', (_, createCluster) => {
  it.each(['first', 'second'])(
    'loads the later save into an older copy (%s boot)',
    async (boot) => {
      const { machine, started } = site(createCluster());
      const here = await started('first', 1);
      const restore = takeImage(here.root);
      await here.saveVersion(2);
      restore();
      const back = machine('first', boot);
      expect(await back.start()).toBe(true);
      expect(back.read()).toBe(2);
    },
  );

  it('retains the data of a process that was killed before it recorded its save', async () => {
    const { inject, readStored, started } = site(createCluster());
    const here = await started('here', 1);
    const heal = inject((call) => (call === 'claim' ? 'lost' : null));
    expect(await here.saveVersion(2)).toBe(false);
    heal();
    here.write(3);
    const again = await started('here');
    expect([again.read(), await again.save(), await readStored()]).toEqual([3, true, 3]);
  });

  it('asks before it saves an older copy that was started without the store', async () => {
    const { cluster, inject, machine, readStored, started } = site(createCluster());
    const here = await started('here', 1);
    const restore = takeImage(here.root);
    const last = cluster?.last;
    await here.saveVersion(2);
    // The cluster has not learnt of the save.
    if (cluster !== null) cluster.last = last;
    restore();
    const heal = inject();
    const back = await started('here');
    heal();
    expect([await back.saveVersion(3), await back.saveFinal()]).toEqual([false, false]);
    expect(back.view().problem).toContain('both have changed');
    const again = machine('here');
    expect([await again.start(), await readStored()]).toEqual([false, 2]);
    again.choose('local');
    // A failed attempt must not cancel the choice.
    inject((call, name) => (call === 'claim' && name.startsWith('saves/') ? 'lost' : null));
    await again.start();
    heal();
    expect([await again.start(), await again.save(), await readStored()]).toEqual([true, true, 3]);
  });

  it('says if the loaded save was not final', async () => {
    const { started } = site(createCluster());
    const isWarned = ({ lines }) => lines.some((line) => line.includes('NOT FINAL'));
    await started('a', 1);
    const b = await started('b');
    await b.saveFinal();
    // Neither of the next two changes anything, and only the first makes a final save.
    const c = await started('c');
    await c.saveFinal();
    const later = [await started('d'), await started('e')];
    expect([b, c, ...later].map(isWarned)).toEqual([true, false, false, true]);
  });

  it.each(['replaced', 'rolled back'])(
    'loads the latest save at a restart if the directory was %s',
    async (how) => {
      const { started } = site(createCluster());
      const here = await started('here', 1);
      const restore = takeImage(here.root, (root) => [root]);
      await here.saveVersion(2);
      if (how === 'replaced') remove(here.root, '');
      else restore();
      expect([await here.restart(), here.read(), await here.save()]).toEqual([true, 2, true]);
    },
  );

  it('continues a directory of release 0.6.0, also after that release has used it again', async () => {
    const { readStored, started } = site(createCluster());
    const { root, write } = await started('here', 1);
    const starts = takeImage(join(root, '.doozer/starts'), (path) => [path]);
    convertToRelease060(root);
    starts();
    write(2);
    const upgraded = await started('here');
    expect([upgraded.read(), await upgraded.save()]).toEqual([2, true]);
    const attempts = readFileSync(join(root, '.doozer/attempts'));
    await upgraded.saveVersion(3);
    writeFileSync(join(root, '.doozer/attempts'), attempts);
    write(4);
    const again = await started('here');
    expect([await again.save(), await readStored()]).toEqual([true, 4]);
  });
});

it('does not take an older copy of release 0.6.0 for current after an interrupted load', async () => {
  const { machine, started } = site(null);
  const here = await started('here', 1);
  const restore = takeImage(here.root);
  await here.saveVersion(2);
  restore();
  convertToRelease060(here.root);
  const readRecord = () => readFileSync(join(here.root, '.doozer/saved'), 'utf8');
  const before = readRecord();
  const { signal } = new AbortController();
  signal.throwIfAborted = () => {
    if (readRecord() !== before) throw new Error('killed');
  };
  expect(await machine('here').start(signal)).toBe(false);
  expect((await started('here')).read()).toBe(2);
});

it('saves again if the directory returns to its last save after an attempt that seemed to fail', async () => {
  const { inject, started } = site();
  const here = await started('here', 1);
  // A file is unchanged for certain only once the clock has passed its stamp.
  let name = '';
  await until(async () => {
    const before = name;
    await here.save();
    name = readFileSync(join(here.root, '.doozer/saved'), 'utf8');
    return name === before;
  });
  writeFileSync(join(here.root, 'deleted'), '');
  const heal = inject((call) => (call === 'claim' ? 'lost' : null));
  await here.save();
  heal();
  remove(here.root, 'deleted');
  expect(await here.save()).toBe(true);
  const { root } = await started('there');
  expect(() => readFileSync(join(root, 'deleted'))).toThrow('ENOENT');
});

it('does not save from a process that returns from a snapshot of its memory', async () => {
  const { readStored, started } = site(null);
  const here = await started('here', 1);
  const restore = takeImage(here.root);
  await started('here', 2);
  restore();
  for (let i = 0; i < 3; i++) expect(await here.saveFinal()).toBe(false);
  expect(await readStored()).toBe(2);
});

describe('a disk image beside its original', () => {
  async function startCopy() {
    const setup = site();
    const original = await setup.started('original', 1);
    takeImage(original.root)(setup.machine('copy').root);
    return { ...setup, original, copy: await setup.started('copy') };
  }

  it('keeps its changes at a restart if the original saved first', async () => {
    const { copy, original } = await startCopy();
    expect([await original.saveVersion(3), await copy.saveVersion(2)]).toEqual([true, false]);
    expect([await copy.restart(), copy.read()]).toEqual([false, 2]);
    expect(copy.view().problem).toContain('both have changed');
  });

  it('takes a new holder number, so that a late save of the original fails', async () => {
    const { copy, original, readStored } = await startCopy();
    expect([await copy.saveVersion(2), await original.saveVersion(3)]).toEqual([true, false]);
    expect(original.view().problem).toContain('another machine has taken over');
    expect(await readStored()).toBe(2);
  });

  it('claims nothing without the lock', async () => {
    const { cluster, copy, countClaims, readStored } = await startCopy();
    cluster.token++;
    expect([await copy.saveVersion(2), await readStored(), countClaims()]).toEqual([false, 1, 1]);
  });

  it('fails its first save if another machine starts before that is visible', async () => {
    const { copy, inject, started } = await startCopy();
    const heal = inject(async (call, name) => {
      if (call !== 'create' || !name.startsWith('started/')) return null;
      heal();
      await started('third');
      return null;
    });
    expect(await copy.saveVersion(2)).toBe(false);
    expect(copy.view().problem).toContain('another machine has taken over');
  });
});

describe('the first save after a reboot', () => {
  it.each([
    ['unreachable', 'retry'],
    ['lost', 'retry'],
    ['lost', 'successor'],
  ])('recovers from a store that is %s at any call, by a %s', async (fault, how) => {
    const { inject, machine, readStored, started } = site();
    await started('here', 0);
    for (let failing = 1, isReached = true; isReached; failing++) {
      let here = machine('here', `boot ${failing}`);
      expect([await here.start(), here.read()]).toEqual([true, failing - 1]);
      let calls = 0;
      // A listing counts once, and only a write can take effect without a response.
      const isCounted = (call, name) =>
        fault === 'lost'
          ? ['create', 'claim'].includes(call)
          : call !== 'list' || /[/-]$/.test(name);
      const heal = inject((...call) => (isCounted(...call) && ++calls === failing ? fault : null));
      await here.saveVersion(failing);
      isReached = calls >= failing;
      heal();
      if (how === 'successor') here = machine('here', `boot ${failing}`);
      expect([await here.save(), await readStored()], `call ${failing}`).toEqual([true, failing]);
    }
  });

  it('recognises its own number after a lost response and a further failure', async () => {
    const { inject, machine, readStored, started } = site();
    await started('here', 1);
    const here = machine('here', 'second');
    await here.start();
    for (const fault of ['lost', 'unreachable', null]) {
      inject((call, name) => (call === 'create' && name.startsWith('started/') ? fault : null));
      expect(await here.saveVersion(2)).toBe(fault === null);
    }
    expect(await readStored()).toBe(2);
  });
});

describe('a directory that changes under its program', () => {
  const damages = {
    emptied: ({ root }) => remove(root, 'db', '.doozer'),
    'emptied and written again': ({ root }) => {
      remove(root, 'db', '.doozer');
      writeFileSync(join(root, 'journal'), '');
    },
    removed: ({ root }) => remove(root, ''),
    'rolled back': (_, restore) => restore(),
  };

  it.each(Object.keys(damages))('is saved only by choice once it was %s', async (how) => {
    const { inject, readStored, started } = site();
    const here = await started('here', 1);
    const restore = takeImage(here.root, (root) => [root]);
    await here.saveVersion(2);
    damages[how](here, restore);
    expect([await here.save(), await here.saveFinal()]).toEqual([false, false]);
    expect(await readStored()).toBe(2);
    here.choose('local');
    expect([await here.save(), await readStored()]).toEqual([true, here.read()]);
    here.write(3);
    inject();
    expect((await started('here')).read()).toBe(3);
  });

  it.each(['emptied', 'rolled back'])(
    'is noticed if it is %s at any call of a save',
    async (how) => {
      const { inject, readStored, started } = site();
      const here = await started('here', 1);
      const restore = takeImage(here.root, (root) => [root]);
      await here.saveVersion(2);
      for (let at = 1, calls = at; calls >= at - 1; at++) {
        calls = 0;
        const heal = inject((call, name) => {
          if ((call !== 'list' || /[/-]$/.test(name)) && ++calls === at)
            damages[how](here, restore);
          return null;
        });
        await here.saveVersion(2);
        heal();
        await here.save();
        expect(await readStored(), `call ${at}`).toBe(2);
        expect([await here.restart(), here.read()], `call ${at}`).toEqual([true, 2]);
      }
    },
  );

  it('is still saved and recognised if it loses only .doozer, also while the store is away', async () => {
    const { inject, readStored, started } = site();
    const here = await started('here', 1);
    remove(here.root, '.doozer');
    expect([await here.saveVersion(2), await readStored()]).toEqual([true, 2]);
    remove(here.root, '.doozer');
    inject();
    await here.saveVersion(3);
    expect((await started('here')).read()).toBe(3);
  });
});

describe('a store that changes', () => {
  function takeSnapshot({ objects }) {
    const before = [...objects];
    return () => {
      objects.clear();
      for (const [name, object] of before) objects.set(name, object);
    };
  }

  it("asks once if it is behind the cluster's record, and repeats no holder number", async () => {
    const { cluster, machine, started, store } = site();
    await started('a', 1);
    const rollBack = takeSnapshot(store);
    await started('b', 2, 3, 4);
    rollBack();
    const c = machine('c');
    expect(await c.start()).toBe(false);
    expect(c.view().problem).toMatch(/has lost the latest saves.*; start shop on \S+, and choose/);
    // This machine's directory is empty.
    expect(c.view().question.options).toEqual([
      { choice: 'store', effect: expect.stringMatching(/data from \d{4}-/) },
    ]);
    c.choose('store');
    expect([await c.start(), c.read()]).toEqual([true, 1]);
    c.write(5);
    await c.saveFinal();
    expect(cluster.last.end).toBe('final');
    expect((await started('b')).read()).toBe(5);
  });

  it('is filled again by the machine that ran last', async () => {
    const { readStored, started, store } = site();
    await started('a', 1);
    const rollBack = takeSnapshot(store);
    await started('b', 2);
    rollBack();
    expect([await (await started('b')).save(), await readStored()]).toEqual([true, 2]);
  });

  it("asks if it is not the one in the cluster's record", async () => {
    const [{ machine, started, store }, other] = [site(), site()];
    await started('a', 1);
    await other.started('a', 2);
    store.objects.clear();
    for (const [name, object] of other.store.objects) store.objects.set(name, object);
    const b = machine('b');
    expect(await b.start()).toBe(false);
    expect(b.view().problem).toContain('but did not save to');
  });

  it.each(['saves/', 'started/'])(
    'needs one choice once emptied, even if the write of %s fails',
    async (prefix) => {
      const { inject, readStored, started, store } = site();
      const here = await started('here', 1);
      store.objects.clear();
      await here.saveVersion(2);
      here.choose('local');
      const isWrite = (call) => call === 'create' || call === 'claim';
      const heal = inject((call, name) =>
        isWrite(call) && name.startsWith(prefix) ? 'lost' : null,
      );
      expect(await here.save()).toBe(false);
      heal();
      expect([await here.save(), await readStored()]).toEqual([true, 2]);
      here.write(3);
      expect((await started('here')).read()).toBe(3);
    },
  );
});
