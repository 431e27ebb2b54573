// @slow
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { createPair, createSite, dataKinds, dataOptions } from '../agent/supervisor/site.ts';
import { isNightly, pickColumns } from '../support/scale.ts';

describe.runIf(existsSync('/proc/self/stat')).concurrent('a run of the latest release', () => {
  const stopped = { name: 'shop', stopped: true };
  const upgrades = ['its watchdog', 'a new command', 'a stop'].flatMap((way) =>
    dataKinds.map((kind) => ({ way, kind })),
  );
  // Only at night, because an upgrade also ends with a handover to the latest release.
  const pairs = (isNightly ? dataKinds : []).flatMap((kind) => [
    { kind, from: 'released', to: 'current' },
    { kind, from: 'current', to: 'released' },
  ]);

  it.for(isNightly ? upgrades : pickColumns(upgrades, 0))(
    'is upgraded with $kind by $way',
    async ({ kind, way }, context) => {
      const site = await createSite(context, ...dataOptions[kind]);
      const a = await site.machine('a', 'released').start().serving();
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
      a.install('released');
      expect((await a.status()).code).toBe(0);
      expect((await a.stop()).json).toEqual(stopped);
      const b = await site.machine('b', 'released').start().running();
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
