// `doozer run -keep` and `-from` with real processes.
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createTestRun, until } from '../runs.ts';
import { machines } from './machines.ts';

it('gives a program on another machine the data written before the stop', async () => {
  const [first, second, other] = [
    createTestRun('shop'),
    createTestRun('shop'),
    createTestRun('other'),
  ];
  const store = join(first.state, 'store');
  mkdirSync(store);
  const begin = (run: typeof first, option: string) => {
    const data = join(run.state, 'data');
    const script = 'cd "$0"; echo line >>file; exec sleep 1000';
    const started = run.start(['sh', '-c', script, data], option, `${data}=${store}`);
    return { ...started, lines: () => readFileSync(join(data, 'file'), 'utf8') };
  };
  const here = begin(first, '-keep');
  await until(() => first.pid() > 0, 'the program');
  here.child.kill('SIGTERM');
  expect(await here.exit).toEqual({ code: 0, signal: null });
  const [there, copy] = [begin(second, '-keep'), begin(other, '-from')];
  await until(
    () => second.pid() > 0 && other.pid() > 0,
    'the program and its copy on the other machines',
  );
  await until(() => there.lines() === 'line\nline\n', 'the second line');
  expect(copy.lines()).toContain('line\n');
});

it('rejects a backup store that belongs to a program with another name', async () => {
  const { folder } = machines();
  await folder('here').start();
  await expect(folder('there', 'other').start()).rejects.toThrow('belongs to the run "shop"');
});
