// @slow
// The locks of this build and of the latest release exclude each other, on the nodes of both.
import { describe, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { connectReleased, patienceMs, Sandbox } from './support.ts';

describe('a lock shared with a client of the latest release', () => {
  it.for(['released', 'current'])(
    'has one holder at a time, in arrival order, on a %s node',
    async (nodeVersion, { expect, onTestFinished }) => {
      const sandbox = new Sandbox();
      onTestFinished(() => sandbox.remove());
      const address = `127.0.0.1:${(await freePorts(1))[0]}`;
      sandbox.start(nodeVersion, `doozerd -l ${address} -w false --data-dir data`);
      const current = await sandbox.client(address);
      const released = await connectReleased(sandbox.install('released'), [address]);
      onTestFinished(() => released.close());

      const tokens = [];
      let holders = 0;
      const contend = async (client, other) => {
        for (let round = 0; round < 5; round++) {
          const lock = await client.lock('/lock', { lengthMs: patienceMs });
          expect(++holders).toBe(1);
          tokens.push(lock.token);
          expect(await other.tryLock('/lock')).toBe(null);
          holders--;
          await lock.release();
        }
      };
      const pairs = [
        [current, released],
        [released, current],
      ];
      await Promise.all([...pairs, ...pairs].map(([client, other]) => contend(client, other)));
      expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
      expect([tokens.length, await current.stat('/lock')]).toEqual([20, null]);

      const permits = [
        await current.semaphore('/s', 2, { lengthMs: patienceMs }),
        await released.semaphore('/s', 2, { lengthMs: patienceMs }),
      ];
      for (const client of [released, current, current, released]) {
        const waiting = client.semaphore('/s', 2, { lengthMs: patienceMs });
        await eventually(async () =>
          expect(await released.walk('/s/**').toArray()).toHaveLength(3),
        );
        expect(await Promise.race([waiting, current.nop().then(() => 'waits')])).toBe('waits');
        await permits.shift().release();
        permits.push(await waiting);
      }
      for (const permit of permits) await permit.release();
      expect(await current.stat('/s')).toBe(null);
    },
  );
});
