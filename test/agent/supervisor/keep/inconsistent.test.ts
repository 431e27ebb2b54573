// @slow
// Saves that were taken while the program kept writing.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CopiedDirectory } from '../../../../src/agent/supervisor/keep/copied-directory.ts';
import { readSaveManifest } from '../../../../src/agent/supervisor/keep/load.ts';
import { encodeManifest } from '../../../../src/agent/supervisor/keep/save-list.ts';
import { limits } from '../../../../src/base/index.ts';
import { answer, expectQuestion, machines, never, sealing } from './machines.ts';

/** Saves while the program runs, on a machine where every pause takes too long. */
function saveSlowly(kept) {
  let ms = performance.now();
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => (ms += limits.runPauseMsMax));
  return kept.save(() => []).finally(() => spy.mockRestore());
}

// The clock stays behind the file system's, so every file counts as just changed.
beforeEach(
  () => void vi.useFakeTimers({ toFake: ['Date', 'performance'], now: new Date('2020-01-01') }),
);
afterEach(() => void vi.useRealTimers());

const contents = (root: string) => readFileSync(join(root, 'db'), 'utf8');

/** A machine with one consistent save, followed by an inconsistent one after each delay. */
async function withInconsistentSaves(...delaysMs: number[]) {
  const { folder, store } = machines();
  const here = folder('here');
  await here.start();
  writeFileSync(join(here.root, 'db'), 'consistent');
  let saved = await here.kept.save(null);
  const good = saved;
  for (const [i, ms] of delaysMs.entries()) {
    vi.advanceTimersByTime(ms);
    writeFileSync(join(here.root, 'db'), `torn ${i}`);
    saved = await saveSlowly(here.kept);
    expect(saved.isConsistent).toBe(false);
  }
  return { folder, good, here, saved, store };
}

it('loads a recent consistent save if the newest save is inconsistent, and logs how much time was lost', async () => {
  const { folder } = await withInconsistentSaves(60_000, 60_000);
  const there = folder('there');
  expect(await there.start()).toContain('2m0s of changes are LOST');
  expect(contents(there.root)).toBe('consistent');
});

it('a -from copy also loads the last consistent save if the newest save is inconsistent', async () => {
  const { folder, store } = await withInconsistentSaves(60_000);
  const { root } = folder('copy');
  const copy = new CopiedDirectory({ root, store, sealing });
  expect((await copy.load({ signal: never, answers: {} })).line).toContain('LOST');
  expect(contents(root)).toBe('consistent');
});

it.each([
  ['consistent', 'consistent'],
  ['newest', 'torn 2'],
])(
  'keeps the last consistent save even if it is old, and waits for the operator to choose which save to load (%s)',
  async (choice, wanted) => {
    const ms = limits.keptPruneMs + 60_000;
    const { folder } = await withInconsistentSaves(ms, ms, ms);
    const there = folder('there');
    const question = await expectQuestion(there.start());
    expect(question.options[0].effect).toContain('lose at least 1h33m of changes');
    await there.start(answer(question, choice));
    expect(contents(there.root)).toBe(wanted);
  },
);

it('offers the operator only the newest save if the last consistent save has missing objects', async () => {
  const { folder, good, store } = await withInconsistentSaves(60_000);
  store.objects.delete(`packs/${good.known[0].parts[0][0]}`);
  const { options } = await expectQuestion(folder('there').start());
  expect(options.map(({ choice }) => choice)).toEqual(['newest']);
});

it('finds the last consistent save in a store written by release 0.2.0', async () => {
  const { folder, saved, store } = await withInconsistentSaves(60_000, 60_000);
  const {
    lastConsistent: _,
    root: __,
    ...list
  } = await readSaveManifest({ store, sealing }, saved.name);
  await store.create(saved.name, sealing.seal(saved.name, await encodeManifest(list)));
  const there = folder('there');
  await there.start();
  expect(contents(there.root)).toBe('consistent');
});

it('makes a consistent save once the program is idle, and does not count idle time as lost changes', async () => {
  const { folder, here, store } = await withInconsistentSaves(60_000);
  vi.setSystemTime(vi.getRealSystemTime() + 60_000);
  expect((await saveSlowly(here.kept)).isConsistent).toBe(true);
  vi.advanceTimersByTime(86_400_000);
  await saveSlowly(here.kept);
  vi.advanceTimersByTime(60_000);
  let writes = 0;
  const write = () => writeFileSync(join(here.root, 'db'), `busy ${++writes}`);
  write();
  store.chooseFault = (call) => {
    if (call === 'create') write();
    return null;
  };
  expect((await saveSlowly(here.kept)).isConsistent).toBe(false);
  store.chooseFault = () => null;
  expect(await folder('there').start()).toContain(' 1m0s of changes are LOST');
});

it('does not retain an inconsistent save that was only loaded', async () => {
  const { folder } = await withInconsistentSaves(limits.keptRollbackMsMax + 1000);
  const answers = answer(await expectQuestion(folder('there').start()), 'newest');
  for (let i = 0; i < 2; i++)
    expect(await folder('there').kept.prepare(never, false, answers)).not.toContain(
      'previous contents',
    );
});
