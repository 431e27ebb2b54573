// @slow
// `doozer run -choose` and the exit status, with real processes.
import { existsSync, mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readAnswers, writeAnswer } from '../../../../src/agent/supervisor/keep/choices.ts';
import { readKeptViews, writeKeptViews } from '../../../../src/agent/supervisor/keep/views.ts';
import { limits } from '../../../../src/base/index.ts';
import { createTestRun, until } from '../runs.ts';

it('the status command exits 1 while the backup store is lost or saves are inconsistent, and prints a -choose command that works', async () => {
  const run = createTestRun('shop');
  const [data, store] = [join(run.state, 'data'), join(run.state, 'store')];
  for (const path of [data, store]) mkdirSync(path);
  writeFileSync(join(data, 'file'), 'text');
  const start = () => run.start(['sleep', '1000'], '-keep', `${data}=${store}`);
  const view = () => readKeptViews(run.folder)[0];
  const first = start();
  await until(() => run.pid() > 0 && Boolean(view()?.savedAt), 'the first save');
  first.child.kill('SIGTERM');
  await first.exit;
  for (const name of readdirSync(store)) rmSync(join(store, name), { recursive: true });

  start();
  await until(() => run.pid() > 0 && Boolean(view()?.question), 'the question');
  const [status, wrong] = [run.doozer('shop'), run.doozer('-choose', 'newest', 'shop')];
  expect([(await status.exit).code, (await wrong.exit).code]).toEqual([1, 1]);
  expect(status.said.output).toContain(`doozer run --state ${run.state} --choose local shop`);
  expect(readdirSync(store)).toEqual([]);

  expect((await run.doozer('-choose', 'local', 'shop').exit).code).toBe(0);
  await until(() => view()?.problem === null, 'the save');
  expect(existsSync(join(store, 'packs'))).toBe(true);
  expect((await run.doozer('shop').exit).code).toBe(0);

  writeKeptViews(run.folder, [{ ...view(), isConsistent: false }]);
  expect((await run.doozer('shop').exit).code).toBe(1);
});

it('-stop fails if the final save failed, unless it is forced', async () => {
  const run = createTestRun('shop');
  const [data, store] = [join(run.state, 'data'), join(run.state, 'store')];
  for (const path of [data, store]) mkdirSync(path);
  run.start(['sleep', '1000'], '-keep', `${data}=${store}`);
  await until(() => run.pid() > 0 && Boolean(run.now().kept[0]?.savedAt), 'the first save');
  writeFileSync(join(store, 'started/00000002'), 'another machine');
  const stop = run.doozer('-json', '-stop', 'shop');
  expect((await stop.exit).code).toBe(1);
  expect(JSON.parse(stop.said.output)).toEqual({ name: 'shop', stopped: true, notSaved: [data] });
  expect((await run.doozer('-stop', 'shop').exit).code).toBe(1);
  expect((await run.doozer('-stop', '-force', 'shop').exit).code).toBe(0);
});

it('ignores a -choose answer that has expired', () => {
  const { folder } = createTestRun('shop');
  writeAnswer(folder, { id: 'question', options: [] }, 'local');
  expect(readAnswers(folder)).toEqual({ question: 'local' });
  const past = new Date(Date.now() - limits.keptChoiceMs - 1000);
  utimesSync(join(folder.path, 'choices'), past, past);
  expect(readAnswers(folder)).toEqual({});
});
