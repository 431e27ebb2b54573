import { expect, it } from 'vitest';
import { put } from '../../src/client/index.ts';
import { withEnoughTime } from '../support/enough-time.ts';
import { until } from '../support/until.ts';
import { useRealNode } from './real-node.ts';

const { client, run, terminal } = useRealNode();

/** Starts a watch with --initial. `finishRun` ends the given run and returns its environment. */
function startWatch(line: string) {
  const used = terminal();
  const watching = run(`watch ${line} --initial -- reload`, used);
  const started = async (index: number) => {
    await until(() => used.children.length > index, `run ${index}`);
    return used.children[index];
  };
  const stopDuring = async (index: number) => {
    const child = await started(index);
    used.receive('SIGTERM');
    child.end(0);
    expect((await watching).status).toBe(143);
    return used.children.map(({ env }) => `${env.DOOZER_WATCH_EVENT} ${env.DOOZER_WATCH_PATH}`);
  };
  return { started, stopDuring };
}

it.each([
  ['/new', '/new'],
  ['/slash/', '/slash'],
])('runs at the start, and for the files below the directory %s', async (given, directory) => {
  const { started, stopDuring } = startWatch(given);
  const initial = await started(0);
  await client().set(`${directory}-sibling`, '');
  await client().set(`${directory}/a/b`, '');
  initial.end(0);
  expect(await stopDuring(1)).toEqual(['initial undefined', `set ${directory}/a/b`]);
});

it('runs once for a burst, and again for a change during that run', async () => {
  await withEnoughTime(300, async (ms) => {
    const burst = `/burst-${ms}`;
    const { started, stopDuring } = startWatch(`${burst}/* --debounce ${ms}ms`);
    const initial = await started(0);
    for (let i = 1; i <= 40; i++) await client().set(`${burst}/${i}`, '');
    initial.end(0);
    const second = await started(1);
    await client().delete(`${burst}/1`);
    second.end(0);
    expect(await stopDuring(2)).toEqual(['initial undefined', `set ${burst}/40`, `del ${burst}/1`]);
  });
});

it.each([
  ['/each', '', ['/each/a', '/each/b', '/each/c']],
  ['/once', '--per-transaction', ['/once/b', '/once/c']],
])('runs for a transaction and a write in %s with "%s"', async (directory, flag, paths) => {
  const { started, stopDuring } = startWatch(`${directory} ${flag}`.trim());
  await started(0);
  const ifTrue = ['/a', '/b', '-sibling'].map((name) => put(directory + name, ''));
  await client().transact({ ifTrue });
  await client().set(`${directory}/c`, '');
  for (const i of paths.keys()) (await started(i)).end(0);
  expect((await stopDuring(paths.length)).slice(1)).toEqual(paths.map((path) => `set ${path}`));
});

it.each([
  ['watch /a --per-transaction', '--per-transaction needs a program'],
  ['watch /a --debounce 1s', '--debounce needs a program'],
  ['watch /a --debounce 1d -- reload', '"1d" for --debounce: expected a duration from 1 ms to 1 h'],
])('rejects "%s"', async (line, message) => {
  expect((await run(line)).errors).toContain(message);
});

it.each(['wait', 'watch'])('%s rejects what can never change', async (command) => {
  await client().set('/dir/a', '');
  for (const [glob, advice] of [
    ['/dir', "did you mean '/dir/**'?"],
    ['dir/a', 'did you mean "/dir/a"?'],
  ])
    expect(await run(`${command} ${glob}`)).toMatchObject({
      status: 2,
      errors: expect.stringContaining(advice),
    });
});

it('gives the initial run the value of a file', async () => {
  await client().set('/flags/cart', 'on');
  const { started, stopDuring } = startWatch('/flags/cart');
  expect((await started(0)).env.DOOZER_WATCH_VALUE).toBe('on');
  expect(await stopDuring(0)).toEqual(['initial /flags/cart']);
});

it('prints the existing files once with --initial, and then the changes', async () => {
  const first = await client().set('/listed/a', '1');
  const second = await client().set('/listed/b', '2');
  const used = terminal();
  const watching = run('watch /listed/* --initial', used);
  await until(() => used.output.includes('/listed/b'), 'the existing files');
  const third = await client().delete('/listed/a');
  await until(() => used.output.includes('del'), 'the deletion');
  used.pressCtrlC();
  expect((await watching).output).toBe(
    `/listed/a ${first} set 1\n1\n/listed/b ${second} set 1\n2\n/listed/a ${third} del 0\n\n`,
  );
});
