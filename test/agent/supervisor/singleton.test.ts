// `doozer run` with a cluster. Each state directory simulates a machine.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, type FakeServer, serve } from '../../client/fake-server.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { createTestRun, isRunning, kill, until } from './runs.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

const machine = () => createTestRun('shop', { DOOZER_URI: `doozer:?ca=${server.address}` });
const program = ['sh', '-c', 'echo "token $DOOZER_LOCK_TOKEN"; exec sleep 1000'];
/** Options that register the program as a service without a health check. */
const service = ['-port', '8080', '-advertise', '127.0.0.1', '-check', 'none'];

type Machine = ReturnType<typeof machine>;
const start = (of: Machine, words: readonly string[], ...options: readonly string[]) =>
  of.doozer(...options, 'shop', '--', ...words);
const readStoredLock = ({ folder }: Machine) => JSON.parse(folder.readFirstLine('lock') || 'null');
const instance = (id: string) => JSON.parse(cluster.textAt(`/service/shop/${id}`) ?? 'null');

/** Kills all processes of a machine at once, like a power failure. */
function destroy(of: Machine): void {
  const all = [...(of.now()?.keepers ?? []), of.pid()];
  for (const pid of all) kill(pid, 'SIGKILL');
}

describe('a program that one of several machines runs', () => {
  it('keeps the lock when its supervisor dies, and fails over when its machine dies', async () => {
    const one = machine();
    const other = machine();
    start(one, program, '-one', ...service);
    await until(() => instance('one') !== null && one.now()?.keepers.length === 2, 'the program');
    expect(instance('one')).toMatchObject({ address: '127.0.0.1:8080', single: true });
    await until(() => one.now()?.record?.state === 'running', 'its start');
    start(other, program, '-one', ...service);
    await until(() => other.now()?.record?.state === 'standby', 'the standby');
    const pid = one.pid();
    const { token } = readStoredLock(one);
    const [supervisor = 0] = one.now()?.keepers ?? [];
    kill(supervisor, 'SIGKILL');
    const isReplaced = () =>
      one.now()?.keepers.length === 2 && !one.now()?.keepers.includes(supervisor);
    await until(isReplaced, 'a new supervisor');
    expect([one.pid(), readStoredLock(one).token, other.pid()]).toEqual([pid, token, 0]);
    destroy(one);
    const client = await connected({ addresses: [server.address] });
    await client.revoke(readStoredLock(one).lease);
    await until(() => other.pid() > 0 && instance('one') !== null, 'the failover');
    expect(readStoredLock(other).token).toBeGreaterThan(token);
  });

  it('does not count an earlier stop as a crash when a standby supervisor is replaced @slow', async () => {
    const one = machine();
    start(one, program, '-one');
    await until(() => one.pid() > 0, 'the program');
    expect((await one.doozer('-stop', 'shop').exit).code).toBe(0);
    const client = await connected({ addresses: [server.address] });
    await client.lock('/run/shop/lock');
    const { said } = start(one, program, '-one');
    const waits = () => said.output.split('is on standby').length - 1;
    await until(() => waits() === 1 && one.now()?.keepers.length === 2, 'the standby state');
    kill(one.now()?.keepers[0] ?? 0, 'SIGKILL');
    await until(() => waits() === 2, 'a new supervisor');
    expect(one.now()?.record).toMatchObject({ deaths: 0, lastDeath: null });
  });

  it('leaves standby once it has the lock, even if its data is not ready @slow', async () => {
    const one = machine();
    const client = await connected({ addresses: [server.address] });
    const lock = await client.lock('/run/shop/lock');
    start(one, program, '-one', '-save', 'true', '-load', 'false');
    await until(() => one.now()?.record?.state === 'standby', 'the standby state');
    await lock.release();
    await until(() => one.now()?.kept.some(({ problem }) => problem) === true, 'the load to fail');
    const { exit, said } = one.doozer('shop');
    expect((await exit).code).toBe(1);
    expect(said.output).toContain('DOES NOT RUN: waiting for its data');
  });

  it('resumes under its old lock after an outage longer than the lease @slow', async () => {
    await withEnoughTime(1000, async (ms) => {
      cluster = new FakeCluster();
      server = await serve(cluster);
      const one = machine();
      const { said } = start(one, program, '-one', '-length', `${ms}ms`);
      // While it starts the program, the supervisor itself can be reported as the program.
      await until(() => said.output.includes('token') && one.pid() > 0, 'the program');
      const pid = one.pid();
      const { path, token } = readStoredLock(one);
      server.node.die();
      await until(() => !isRunning(pid), 'the program to stop');
      await until(() => one.now()?.record?.state === 'standby', 'the standby state');
      expect((await one.doozer('shop').exit).code).toBe(1);
      server.node.mood = 'up';
      await until(() => one.pid() > 0, 'a restart');
      expect(readStoredLock(one)).toMatchObject({ path, token });
    });
  });

  it('is killed immediately when its lock is lost, and acquires it again', async () => {
    const one = machine();
    const stubborn = 'trap "" TERM; echo here I am; while :; do sleep 0.1; done';
    const { said } = start(one, ['sh', '-c', stubborn], '-one', '-grace', '1m');
    const starts = () => said.output.split('here I am').length - 1;
    await until(() => starts() === 1, 'the program');
    const pid = one.pid();
    const client = await connected({ addresses: [server.address] });
    const { path, token } = readStoredLock(one);
    await client.delete(path);
    await until(() => starts() === 2, 'a restart');
    expect([isRunning(pid), readStoredLock(one).token > token]).toEqual([false, true]);
    destroy(one);
  });
});

it('registers a program even if the cluster rejects it at first @slow', async () => {
  const one = machine();
  cluster.secret = 'another';
  const { said } = start(one, program, ...service);
  await until(() => said.output.includes('permission denied'), 'the rejection');
  cluster.secret = '';
  await until(() => instance('127-0-0-1-8080') !== null, 'the instance');
});

it('registers a program that runs on every machine, and drains it before stopping @slow', async () => {
  const one = machine();
  const broken = join(one.state, 'broken');
  const version = ['sh', '-c', '[ ! -e "$0" ] && exec sleep 1000', broken];
  start(one, version, ...service, '-port', 'metrics=9090', '-tag', 'blue');
  const id = '127-0-0-1-8080';
  await until(() => instance(id) !== null, 'the instance');
  expect(instance(id)).toMatchObject({ ports: { metrics: 9090 }, tags: ['blue'] });
  const elsewhere = machine();
  const shown = elsewhere.doozer('shop');
  expect((await shown.exit).code).toBe(0);
  expect(shown.said.output).toContain('127.0.0.1:8080 passing');
  const pid = one.pid();
  const client = await connected({ addresses: [server.address] });
  await client.register('shop', { address: '127.0.0.1:1', id: 'stranger' });
  cluster.set('/run/shop/restart/stranger', 'vm 7');
  const second = elsewhere.doozer('-restart', 'shop');
  expect((await second.exit).code).toBe(1);
  expect(second.said.errors).toContain('shop is being restarted by another command');
  cluster.delete('/run/shop/restart/stranger');
  const restart = elsewhere.doozer('-restart', 'shop');
  expect((await restart.exit).code).toBe(0);
  expect(restart.said.errors).toContain('skipping shop stranger');
  expect([isRunning(pid), one.pid() > 0]).toEqual([false, true]);
  writeFileSync(broken, '');
  const failing = elsewhere.doozer('-restart', '-stop-time', '1h', 'shop');
  expect((await failing.exit).code).toBe(2);
  expect(failing.said.errors).toContain(
    `shop ${id} is unhealthy after its restart: it exited with`,
  );
  expect((await one.doozer('-stop', 'shop').exit).code).toBe(0);
  expect(instance(id)).toBe(null);
  const states = cluster.events.map(({ body }) => Buffer.from(body).toString());
  expect(states.some((text) => text.includes('"state":"draining"'))).toBe(true);
});
