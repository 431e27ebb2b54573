// @slow
// The previous machine saves again while the next one loads.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { findUnsaved } from '../../../../src/agent/run-state/index.ts';
import { claimHolder } from '../../../../src/agent/supervisor/keep/holders.ts';
import { limits } from '../../../../src/base/index.ts';
import { machines, never } from './machines.ts';
import { Cluster, site, stateOf, supervisor } from './supervisors.ts';

const contents = (root) => readFileSync(join(root, 'db'), 'utf8');

/** Starts a directory on the machine `here`, and saves version 1. */
async function startHere() {
  const { folder, store } = machines();
  const { kept, root, start } = folder('here');
  const lines = [];
  let version = 0;
  const saveAgain = (saver = kept, findProcesses = null) => {
    writeFileSync(join(root, 'db'), `version ${++version}`);
    return saver.save(findProcesses, { log: (line) => lines.push(line) });
  };
  await start();
  await saveAgain();
  return { folder, lines, saveAgain, store, thereRoot: folder('there').root };
}

/** Calls `action` before each of the next `times` downloads of file contents. */
function duringLoad({ store }, action, times = 1) {
  const read = store.read.bind(store);
  let left = times;
  store.read = async (name) => {
    if (name.startsWith('packs/') && left-- > 0) await action();
    return read(name);
  };
}

/** Prepares the directories on the machine `there` as a supervisor does, and returns its log. */
async function startThere(...setups) {
  const directories = setups.map(({ store, thereRoot: root }) => ({ root, store }));
  const { lines, start } = supervisor(stateOf(setups[0].thereRoot), { directories });
  expect(await start()).toBe(true);
  return lines.join('\n');
}

it('loads again if the previous machine saves during the load', async () => {
  const data = await startHere();
  mkdirSync(data.thereRoot);
  writeFileSync(join(data.thereRoot, 'own'), '');
  duringLoad(data, data.saveAgain);
  expect(await startThere(data)).toMatch(
    /previous contents.*\n.*loading again\n.*was loaded.*\n.*NOT FINAL.*$/,
  );
  expect(contents(data.thereRoot)).toBe('version 2');
  expect(readdirSync(join(data.thereRoot, '.doozer/replaced'))).toEqual(['own']);
  expect(data.lines).toEqual([expect.stringContaining('may miss further changes')]);
});

it('also loads the first directory again if both are saved during the load of the second', async () => {
  const both = [await startHere(), await startHere()];
  duringLoad(both[1], () => Promise.all(both.map(({ saveAgain }) => saveAgain())));
  await startThere(...both);
  expect(both.map(({ thereRoot }) => contents(thereRoot))).toEqual(['version 2', 'version 2']);
});

it('reports and retains a save that the next machine has missed', async () => {
  const data = await startHere();
  duringLoad(data, data.saveAgain, 3);
  expect(await startThere(data)).toContain('NOT LOADED');
  expect(contents(data.thereRoot)).toBe('version 3');
  const back = data.folder('here');
  expect(await back.start()).toContain('unsaved changes');
  expect(contents(join(back.root, '.doozer/replaced'))).toBe('version 4');
});

it('keeps the loaded contents if the newer save is inconsistent', async () => {
  const data = await startHere();
  // Every pause takes too long, and every file counts as just changed.
  duringLoad(data, async () => {
    let ms = performance.now();
    const spies = [
      vi.spyOn(performance, 'now').mockImplementation(() => (ms += limits.runPauseMsMax)),
      vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 60_000),
    ];
    await data
      .saveAgain(undefined, () => [])
      .finally(() => {
        for (const spy of spies) spy.mockRestore();
      });
  });
  expect(await startThere(data)).toContain('NOT LOADED');
  expect(contents(data.thereRoot)).toBe('version 1');
});

it('fails a save during which another machine has taken over', async () => {
  const { folder, saveAgain, store } = await startHere();
  const create = store.createIfAbsent.bind(store);
  store.createIfAbsent = async (name, body) => {
    if (name.startsWith('saves/')) await folder('there').start();
    return create(name, body);
  };
  await expect(saveAgain()).rejects.toThrow('another machine has taken over');
});

it('ignores a load that was abandoned before the program restarted', async () => {
  const { folder, lines, saveAgain } = await startHere();
  await folder('there').kept.prepare(never, false);
  const { kept } = folder('here');
  expect(kept.tryResume()).toBe(true);
  await saveAgain(kept);
  await folder('there').start();
  expect(await folder('here').start()).not.toContain('unsaved');
  expect(lines).toEqual([]);
});

/** Stops the program on `a` after `b` has chosen its save, and before `b` has recorded its start. */
async function stopDuringTakeover(cluster, isSuccessor) {
  const { machine, started, store } = site(cluster);
  const first = await started('a', 1);
  const a = isSuccessor ? machine('a') : first;
  a.write(2);
  const create = store.create.bind(store);
  let isSaved = null;
  store.create = async (name, body) => {
    if (name.startsWith('started/')) isSaved ??= await a.saveFinal();
    return create(name, body);
  };
  const b = await started('b');
  return { a, b, isSaved, started };
}

it.each([
  ['has lost the lock', () => new Cluster(), false],
  ['has lost the lock and its supervisor', () => new Cluster(), true],
  ['has no lock', () => null, false],
  ['has no lock, and has lost its supervisor', () => null, true],
])(
  'fails a final save that the next machine misses, if the run %s',
  async (_, cluster, isSuccessor) => {
    const { a, b, isSaved, started } = await stopDuringTakeover(cluster(), isSuccessor);
    expect(b.read()).toBe(1);
    expect(isSaved).toBe(false);
    expect(findUnsaved({ owesSave: true }, [a.view()])).toMatchObject([
      {
        problem: expect.stringMatching(
          /\(".+", at "20.+"\) has started to load .* without the final save/,
        ),
      },
    ]);
    await started('a');
    expect(contents(join(a.root, '.doozer/replaced'))).toBe('2');
    expect(readFileSync(join(a.root, '.doozer/replaced.kind'), 'utf8')).toContain('unsaved');
  },
);

it('makes the final save under the lock although a load was abandoned', async () => {
  const { machine, readStored, started, store } = site();
  await started('a', 1);
  await claimHolder(store, null);
  const successor = machine('a');
  successor.write(2);
  expect(await successor.saveFinal()).toBe(true);
  expect(await readStored()).toBe(2);
});

it('reports an abandoned load at the stop of a run without a lock, until it has started again', async () => {
  const { started, store } = site(null);
  const first = await started('a', 1);
  await claimHolder(store, null);
  expect(await first.saveFinal()).toBe(false);
  const again = await started('a');
  expect(again.read()).toBe(1);
  expect(await again.saveFinal()).toBe(true);
});
