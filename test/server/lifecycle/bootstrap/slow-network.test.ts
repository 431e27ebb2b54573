import { expect, test } from 'vitest';
import { calmSettings } from '../../../../sim/net/network.ts';
import { ClusterError, limits } from '../../../../src/base/index.ts';
import { Patience } from '../../../../src/server/lifecycle/patience.ts';
import { withGrowingTimeout } from '../../../../src/server/lifecycle/query.ts';
import { ScriptedFleet } from '../../../sim/scripted-fleet.ts';

// A simulated connection has no TLS, so it needs a longer round trip to take as long as a real one.
test('seeds form a cluster although a query takes longer than its first timeout @slow', async () => {
  const script = new ScriptedFleet('complete', { seedCount: 3 });
  script.fleet.net.settings = { ...calmSettings, delayMs: 260 };
  script.start(3);
  await script.untilMembers(3);
});

test('timeouts double once for parallel queries, up to a limit, and not after a refusal', async () => {
  const patience = new Patience();
  const fail = (reason: string) =>
    patience
      .observe(() => Promise.reject(new ClusterError('ERR_UNREACHABLE', reason)))
      .catch(() => {});
  await fail('Cannot reach a:1: connection refused');
  expect(patience.factor).toBe(1);
  await Promise.all([fail('Cannot reach a:1: no response'), fail('no connection within 1500 ms')]);
  expect(patience.factor).toBe(2);
  for (let i = 0; i < 5; i++) await fail('Cannot reach a:1: no response');
  expect(patience.factor).toBe(limits.joinTimeoutFactorMax);
});

test('an address that refuses connections does not get the timeout of a slow one', async () => {
  const deps = { options: {}, patience: new Patience() };
  async function query(address: string, reason: string): Promise<number> {
    let timeoutMs = 0;
    const fail = async (ms: number) => {
      timeoutMs = ms;
      throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: ${reason}`);
    };
    await withGrowingTimeout(deps, 100, fail, address).catch(() => {});
    return timeoutMs;
  }
  await query('closed:1', 'connection refused');
  for (let i = 0; i < 3; i++) await query('slow:1', 'no response');
  expect(await query('slow:1', 'no response')).toBe(800);
  expect(await query('closed:1', 'no response')).toBe(100);
  expect(await query('closed:1', 'no response')).toBe(800);
});
