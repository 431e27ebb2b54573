// @slow
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { releases } from '../../firedrills/support/released.ts';
import { createPair, createSite, dataKinds, dataOptions } from '../agent/supervisor/site.ts';
import { isNightly, pickColumns } from '../support/scale.ts';
import { eventually } from '../support/until.ts';
import { latest, pickNightly } from './selection.ts';
import { Sandbox } from './support.ts';

it('adopts a program that 0.2.0 started, and prints its output', async () => {
  const sandbox = new Sandbox();
  const doozer = (words) => sandbox.run('current', `doozer ${words} -state state web`);
  const status = async () => JSON.parse((await doozer('-json run')).out);
  onTestFinished(async () => {
    await doozer('run -stop');
    await sandbox.remove();
  });
  const script = 'echo before; until [ -e go ]; do sleep 0.05; done; echo after; exec sleep 1000';
  const line = [...'doozer run -local -state state web -- sh -c'.split(' '), script];
  const old = sandbox.start('0.2.0', line);
  await eventually(() => expect(old.output).toContain('before\n'));
  expect((await sandbox.run('current', line)).err).toContain('web is already running');
  const { keepers, lines, program } = await status();
  expect(lines).toContain('before');
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of keepers) process.kill(pid, signal);
  await old.exited;

  const current = sandbox.start('current', line);
  await eventually(() => expect(current.output).toContain('now supervises web'));
  writeFileSync(sandbox.path('go'), '');
  await eventually(() => expect(current.output).toMatch(/^doozer: .*\nafter\n$/));
  expect((await status()).program.pid).toBe(program.pid);
  process.kill(program.pid, 'SIGKILL');
  await eventually(() => expect(current.output).toContain('is started\nbefore\nafter\n'));
  expect((await status()).record.lastDeath).toMatchObject({
    why: 'exited with status 137, or was killed by SIGKILL',
    lines: ['before', 'after'],
  });
});

describe.runIf(existsSync('/proc/self/stat')).concurrent('a run of an earlier release', () => {
  const stopped = { name: 'shop', stopped: true };
  const since050 = releases.slice(releases.findIndex(({ version }) => version === '0.5.0'));
  const columns = (isNightly ? pickNightly(since050) : [latest]).flatMap(({ version }) =>
    dataKinds.map((kind) => ({ old: version, kind })),
  );
  const upgrades = ['its watchdog', 'a new command', 'a stop'].flatMap((way) =>
    columns.map((column) => ({ way, ...column })),
  );
  // Only at night, because an upgrade also ends with a handover to the earlier release.
  const pairs = (isNightly ? columns : []).flatMap(({ kind, old }) => [
    { kind, from: old, to: 'current' },
    { kind, from: 'current', to: old },
  ]);

  it.for(isNightly ? upgrades : pickColumns(upgrades, 0))(
    'is upgraded from $old with $kind by $way',
    async ({ kind, old, way }, context) => {
      const site = await createSite(context, ...dataOptions[kind]);
      const a = await site.machine('a', old).start().serving();
      await a.order('first');
      const { lock, pid } = a;
      const sinceMs = Date.now();
      a.install('current');
      if (way === 'a stop') {
        expect((await a.status()).code).toBe(0);
        expect((await a.stop()).json).toEqual(stopped);
        await a.start().running();
      } else {
        await a.kill('keeper', ...(way === 'a new command' ? ['second'] : []));
        if (way === 'a new command') a.start();
        await a.logs('now supervises shop');
        await a.saved(sinceMs);
        if (isNightly) await sleep(lock.lengthMs);
        expect([a.pid, a.lock.token, site.startCount]).toEqual([pid, lock.token, 1]);
      }
      await a.order('second');
      a.install(old);
      expect((await a.status()).code).toBe(0);
      expect((await a.stop()).json).toEqual(stopped);
      const b = await site.machine('b', old).start().running();
      expect(b.orders).toEqual(['first', 'second']);
    },
  );

  it.for(pairs)(
    'moves with $kind from $from to $to, and back',
    async ({ from, kind, to }, context) => {
      const { a, b } = await createPair(context, dataOptions[kind], [from, to]);
      expect((await b.status()).code).toBe(0);
      expect((await a.stop()).json).toEqual(stopped);
      await b.running();
      await b.order('second');
      await a.start().standingBy();
      expect((await b.stop()).json).toEqual(stopped);
      await a.logs('is started');
      expect(a.orders).toEqual(['first', 'second']);
      expect(a.log + b.log).not.toContain('NOT FINAL');
    },
  );

  it.for(pairs)(
    'fails over with $kind from $from to $to, and back',
    async ({ from, kind, to }, context) => {
      const site = await createSite(context, ...dataOptions[kind], '--length', '10s');
      const [a, b] = [site.machine('a', from), site.machine('b', to)];
      // A new supervisor saves at once.
      const take = async (machine, order) => {
        await machine.order(order);
        const sinceMs = Date.now();
        await machine.kill('keeper');
        await machine.saved(sinceMs);
      };
      await a.start().serving();
      await take(a, 'first');
      await a.order('lost');
      await b.start().standingBy();
      await a.crash();
      await b.serving();
      await take(b, 'second');
      await a.start().standingBy();
      await b.crash();
      await a.running();
      expect(a.orders).toEqual(['first', 'second']);
    },
  );
});
