// `doozer run --env-from` with real processes and a real node.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { put } from '../../../src/client/index.ts';
import { createTestRun, until } from '../../agent/supervisor/runs.ts';
import { silentPort } from '../../client/fake-server.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { useRealNode } from '../real-node.ts';

const node = useRealNode();

const script = `trap 'echo stopping; exit' TERM; [ "$A" = wrong ] && exit 78; echo "got $A $db__host"; sleep 1000 & wait`;

function start(directory, address = node.address(), ...options) {
  const run = createTestRun('web', { DOOZER_URI: address, A: 'inherited', SAME: 'same' });
  const again = () => run.start(['sh', '-c', script], '--env-from', directory, ...options);
  const { said } = again();
  const see = (text) => until(() => said.output.includes(text), text);
  return { ...run, again, said, see, events: () => said.output.match(/^(got|stopping).*/gm) };
}

it('restarts once for a burst, and neither for an invalid nor for an ineffective change', async () => {
  await node.fill('/a', { A: '1', 'db/host': 'x', PASSWORD: 'hunter2' });
  const { events, folder, said, see } = start('/a');
  await see('got 1 x');
  await node.client().set('/a/PASSWORD', 'hunter2\0');
  await see('keeping the previous variables: /a/PASSWORD contains a NUL byte');
  await node.fill('/a', { A: '1', SAME: 'same', PASSWORD: 'hunter2', LD_PRELOAD: 'hunter2' });
  await see('the variables are up to date');
  await see('ignoring /a/LD_PRELOAD');
  await node.client().transact({ ifTrue: [put('/a/A', '2'), put('/a/db/host', 'y')] });
  await see('got 2 y');
  expect(events()).toEqual(['got 1 x', 'stopping', 'got 2 y']);
  const stored = readdirSync(folder.path).map((name) => readFileSync(join(folder.path, name)));
  expect([said.output, said.errors, ...stored].join()).not.toContain('hunter2');
});

it('applies a transaction to several directories at once @slow', async () => {
  await node.fill('/two', { 'a/A': '1', 'b/db/host': 'x' });
  const { events, see } = start('/two/a', node.address(), '--env-from', '/two/b');
  await see('got 1 x');
  await node.client().transact({ ifTrue: [put('/two/a/A', '2'), put('/two/b/db/host', 'y')] });
  await see('got 2 y');
  expect(events()).toEqual(['got 1 x', 'stopping', 'got 2 y']);
});

it('waits for an empty directory to be filled, and for a change after exit status 78 @slow', async () => {
  const { events, now, see } = start('/b');
  await see('waiting for the variables: there are no files below /b');
  await node.fill('/b', { A: 'wrong' });
  await see('waiting for the variables to change');
  await node.fill('/b', { A: 'right' });
  await see('got right');
  expect([events(), now().record.envProblem]).toEqual([['got right '], null]);
});

it('does not start the program without the cluster, and can be stopped meanwhile @slow', async () => {
  const { address, close } = await silentPort();
  await close();
  const { doozer, events, now } = start('/c', address);
  await until(() => now()?.record?.state === 'waiting', 'the supervisor');
  expect((await doozer('--stop', 'web').exit).code).toBe(0);
  expect(events()).toBeNull();
});

it('adopts a program without restarting it, and then applies the next change @slow', async () => {
  await node.fill('/d', { A: '1', PATH: '/nowhere' });
  const { again, now, see } = start('/d');
  await see('got 1');
  await until(() => now().keepers.length === 2, 'the watchdog');
  const { keepers } = now();
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of keepers) process.kill(pid, signal);
  await until(() => now().keepers.length === 0, 'their exit');
  const { said } = again();
  await until(() => said.output.includes('ignoring /d/PATH'), 'the variables');
  await node.fill('/d', { A: '2' });
  await until(() => said.output.includes('got 2'), 'the restart');
  expect(said.output.match(/restarting web/g)).toHaveLength(1);
});

const server = `const { A } = process.env;
if (A === 'wrong') process.exit(78);
process.on('SIGTERM', () => process.stdout.write('stopping\\n', () => process.exit()));
require('net').createServer().listen(process.argv[1], () => console.log('got', A, ''));`;

async function startInstance(directory, check) {
  const port = (await findFreeAddress()).split(':')[1];
  const run = createTestRun('web', { DOOZER_URI: node.address() });
  const options = ['--env-from', directory, '--port', port, '--check', check, '--drain', '0'];
  const { said } = run.doozer(...options, 'web', '--', process.execPath, '-e', server, port);
  const see = (text) => until(() => said.output.includes(text), text);
  return { ...run, said, see, events: () => said.output.match(/^(got|stopping).*/gm) };
}

it.each(['tcp', 'none'])(
  'halts a rollout at the first instance that fails, with --check %s @slow',
  async (check) => {
    const countQueue = async () =>
      (await node.client().walk('/run/web/env-restart/*').toArray()).length;
    await node.fill('/roll', { A: '1' });
    const runs = [await startInstance('/roll', check), await startInstance('/roll', check)];
    await Promise.all(runs.map(({ see }) => see('got 1')));
    await until(
      () => runs.every(({ now }) => check === 'none' || now().record.health?.state === 'passing'),
      'their health',
    );
    await node.fill('/roll', { A: 'wrong' });
    const hasHalted = ({ said }) => said.output.includes('the rollout is halted');
    await until(async () => runs.some(hasHalted) && (await countQueue()) === 2, 'the halt');
    const [failed, spared] = hasHalted(runs[0]) ? runs : runs.toReversed();
    await failed.see('waiting for the variables to change');
    await node.fill('/roll', { A: '2' });
    await spared.see('got 2');
    expect(failed.events()).toEqual(['got 1 ', 'stopping', 'got 2 ']);
    expect(spared.events()).toEqual(['got 1 ', 'stopping', 'got 2 ']);

    if (check === 'none') return;

    // A dead instance must not block the next rollout.
    await until(async () => (await countQueue()) === 0, 'the end of the rollout');
    await node.fill('/roll', { A: 'wrong' });
    const isDown = ({ now }) => now().record.envProblem !== null;
    await until(() => runs.some(isDown), 'the second halt');
    const [down, up] = isDown(runs[0]) ? runs : runs.toReversed();
    const { keepers } = down.now();
    for (const pid of keepers) process.kill(pid, 'SIGSTOP');
    await node.fill('/roll', { A: '3' });
    for (const pid of keepers) process.kill(pid, 'SIGKILL');
    await up.see('got 3');
  },
);

it('gives --env precedence over --env-from, and warns about NODE_OPTIONS of the supervisor @slow', async () => {
  await node.fill('/own', { A: 'cluster', 'db/host': 'x' });
  const NODE_OPTIONS = '--no-warnings -r node:os';
  const run = createTestRun('web', { DOOZER_URI: node.address(), NODE_OPTIONS });
  const { said } = run.start(
    ['sh', '-c', 'echo "got $A $db__host $NODE_OPTIONS."; exec sleep 1000'],
    ...['--env', 'A=1', '--env', 'A=a=$b', '--env=NODE_OPTIONS=--inspect', '--env-from', '/own'],
  );
  await until(() => said.output.includes('got a=$b x --inspect.'), 'the program');
  expect(said.errors).toContain('-r in NODE_OPTIONS also applies to the supervisor');
  expect(said.errors).not.toContain('Debugger');
});

it.each([
  ['A', 'expected NAME=VALUE'],
  ['/config/web', 'use --env-from'],
  ['TOKEN:hunter2', '--env "TOKEN:...": expected'],
  ['DOOZER_LOCK_TOKEN=1', 'the supervisor sets this variable'],
])('rejects --env %s', async (value, message) => {
  const { errors } = await node.run(['run', '--local', '--env', value, 'web', '--', 'true']);
  expect(errors).toContain(message);
});
