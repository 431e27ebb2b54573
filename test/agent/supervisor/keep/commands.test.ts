// `doozer run -save -load`: the user's commands move the data.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DataSync } from '../../../../src/agent/supervisor/keep/data-sync.ts';
import { readKeptViews } from '../../../../src/agent/supervisor/keep/views.ts';
import { FakeCluster } from '../../../client/fake-cluster.ts';
import { serve } from '../../../client/fake-server.ts';
import { createTestRun, until } from '../runs.ts';
import { machines, never, sealing } from './machines.ts';

/** Returns commands that copy `data` to and from `store`, and log each call there. */
function copyCommands(data: string, store: string) {
  const line = (what: string, from: string, to: string) =>
    `echo ${what} >>'${store}/log' && cp '${from}' '${to}'`;
  const saved = join(store, 'saved');
  return { save: line('save', data, saved), load: line('load', saved, data) };
}

it('loads the data that another machine saved', async () => {
  const { address } = await serve(new FakeCluster());
  const machine = () => createTestRun('shop', { DOOZER_URI: `doozer:?ca=${address}` });
  const [one, other] = [machine(), machine()];
  const store = join(one.state, 'store');
  mkdirSync(store);
  writeFileSync(join(store, 'saved'), 'first ');
  const begin = (of: typeof one) => {
    const data = join(of.state, 'data');
    const { load, save } = copyCommands(data, store);
    const program = ['sh', '-c', 'printf "more " >>"$0"; exec sleep 1000', data];
    return of.doozer('-one', '-save', save, '-load', load, 'shop', '--', ...program);
  };
  const here = begin(one);
  await until(() => one.pid() > 0, 'the program');
  begin(other);
  here.child.kill('SIGTERM');
  expect((await here.exit).code).toBe(0);
  await until(() => other.pid() > 0, 'the program on the other machine');
  const text = () => readFileSync(join(other.state, 'data'), 'utf8');
  await until(() => text() === 'first more more ', 'the loaded data');
});

it('skips -load on the machine that ran last, and reports why -save fails', async () => {
  const { folder, state } = createTestRun('shop');
  folder.create();
  const data = join(state, 'data');
  let note: string | null = null;
  const lastStart = () => ({ read: async () => note, write: async () => (note = 'this machine') });
  const commands = { ...copyCommands(data, state), save: 'echo no room >&2; exit 3' };
  const plan = {
    directories: [],
    commands,
    beforeSaveCommand: null,
    cwd: state,
    env: {},
    lastStart,
  };
  writeFileSync(join(state, 'saved'), 'saved');
  const lines: string[] = [];
  for (const fencingToken of [1, 2, 3]) {
    const turn = { fencingToken, env: {}, stopSignal: never, killSignal: never };
    if (fencingToken === 3) note = 'another machine';
    const dataSync = new DataSync(folder, plan);
    writeFileSync(join(state, 'data'), String(fencingToken));
    expect(await dataSync.prepare(turn, (line) => lines.push(line), never)).toBe(true);
    await dataSync.saveFinal((line) => lines.push(line), never);
  }
  expect(readFileSync(join(state, 'log'), 'utf8')).toBe('load\nload\n');
  expect(readKeptViews(folder)[0]?.problem).toBe('--save failed: no room (status 3)');
  expect(lines.at(-1)).toContain('NOT SAVED: --save failed: no room');
});

it('counts a load as stuck only between repeated failures', async () => {
  const { folder, state } = createTestRun('shop');
  folder.create();
  const load =
    'for n in 1 2; do mkdir failed$n && exit 1; done; touch loading; until [ -e loaded ]; do sleep 0.05; done';
  const lastStart = () => ({ read: async () => null, write: async () => 'this machine' });
  const commands = { load, save: 'true' };
  const plan = { directories: [], commands, beforeSaveCommand: null, cwd: state, env: {} };
  const dataSync = new DataSync(folder, { ...plan, lastStart });
  const tenure = { fencingToken: 1, env: {}, stopSignal: never, killSignal: never };
  const prepared = dataSync.prepare(tenure, () => {}, never);
  const has = (name: string) => existsSync(join(state, name));

  await until(() => dataSync.isStuck, 'a stuck load');
  expect([has('failed2'), has('loading')]).toEqual([true, false]);
  await until(() => has('loading'), 'the third attempt');
  expect(dataSync.isStuck).toBe(false);
  writeFileSync(join(state, 'loaded'), '');
  expect(await prepared).toBe(true);
  await dataSync.saveFinal(() => {}, never);
});

it('-before-save copies excluded data into the first save, and its failure after a stop is reported', async () => {
  const { folder: run } = createTestRun('shop');
  run.create();
  const { folder, store } = machines();
  const { root } = folder('here');
  mkdirSync(root);
  writeFileSync(join(root, 'live'), 'data');
  const directories = [{ root, excludedPaths: ['live'], store, sealing, isCopy: false }];
  // The command succeeds only once, because it moves its input away.
  const beforeSaveCommand = 'mv live copy';
  const plan = {
    directories,
    commands: null,
    beforeSaveCommand,
    cwd: root,
    env: {},
    lastStart: null,
  };
  const dataSync = new DataSync(run, plan);
  const lines: string[] = [];
  const log = (line: string) => lines.push(line);
  await dataSync.prepare(null, log, never);
  await dataSync.saveFinal(log, never);
  expect(lines.at(-1)).toContain('NOT SAVED: --before-save failed');
  const there = folder('there');
  await there.start();
  expect(readFileSync(join(there.root, 'copy'), 'utf8')).toBe('data');
});

it('reports the data as not saved until the final save has finished', async () => {
  const { folder, state } = createTestRun('shop');
  folder.create();
  const commands = { save: 'true', load: null };
  const plan = {
    directories: [],
    commands,
    beforeSaveCommand: null,
    cwd: state,
    env: {},
    lastStart: null,
  };
  const dataSync = new DataSync(folder, plan);
  await dataSync.prepare(null, () => undefined, never);
  const leaving = dataSync.saveFinal(() => undefined, never);
  expect(readKeptViews(folder)[0]?.problem).toBe('the final save has not finished');
  await leaving;
  expect(readKeptViews(folder)[0]?.problem).toBeNull();
});
