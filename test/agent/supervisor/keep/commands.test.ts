// `doozer run -save -load`: the user's commands move the data.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { FakeCluster } from '../../../client/fake-cluster.ts';
import { serve } from '../../../client/fake-server.ts';
import { createTestRun, until } from '../runs.ts';
import { machines } from './machines.ts';
import { Cluster, stateOf, supervisor } from './supervisors.ts';

/** Returns commands that copy `data` to and from `store`, and log each call there. */
function copyCommands(data: string, store: string) {
  const line = (what: string, from: string, to: string) =>
    `echo ${what} >>'${store}/log' && cp '${from}' '${to}'`;
  const saved = join(store, 'saved');
  return { save: line('save', data, saved), load: line('load', saved, data) };
}

it('loads the data that another machine saved @slow', async () => {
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
  const { state } = createTestRun('shop');
  const cluster = new Cluster();
  const { load } = copyCommands(join(state, 'data'), state);
  const commands = {
    load,
    save: 'echo no room in ftp://app:hunter2@store >&2; exit 3',
    cwd: state,
  };
  writeFileSync(join(state, 'saved'), 'saved');
  for (const [machine, log] of [
    ['here', 'load\n'],
    ['here', 'load\n'],
    ['there', 'load\nload\n'],
    ['here', 'load\nload\nload\n'],
  ]) {
    const one = supervisor(join(state, machine), { cluster, commands });
    expect(await one.start()).toBe(true);
    expect(readFileSync(join(state, 'log'), 'utf8')).toBe(log);
    expect(await one.saveFinal()).toBe(false);
    expect(one.view().problem).toBe(
      '--save failed: no room in ftp://app:(hidden)@store (status 3)',
    );
    one.data.reportUnsaved('');
    expect(one.lines.at(-1)).toContain('NOT SAVED: --save failed: no room');
  }
});

it('-before-save copies excluded data into the first save, and its failure after a stop is reported', async () => {
  const { folder, store } = machines();
  const { root } = folder('here');
  mkdirSync(root);
  writeFileSync(join(root, 'live'), 'data');
  const directories = [{ root, excludedPaths: ['live'], store }];
  // The command succeeds only once, because it moves its input away.
  const here = supervisor(stateOf(root), { directories, beforeSaveCommand: 'mv live copy' });
  await here.start();
  await here.saveFinal();
  expect(here.lines.at(-1)).toContain('NOT SAVED: --before-save failed');
  const there = folder('there');
  await there.start();
  expect(readFileSync(join(there.root, 'copy'), 'utf8')).toBe('data');
});
