import { expect, it } from 'vitest';
import { ProxiedService } from '../../../../src/agent/gateway/proxy/services.ts';
import { proxyTimeouts } from '../../../../src/agent/gateway/proxy/times.ts';
import { limits } from '../../../../src/base/index.ts';
import { systemClock } from '../../../../src/io/system/index.ts';
import { silentLogger } from '../../../server/api/rpc/support/silent.ts';
import { FakeServiceDirectory } from './support/directory.ts';

it('limits retries to a fifth of the requests, plus an initial burst', () => {
  const parts = {
    directory: new FakeServiceDirectory(),
    clock: systemClock(),
    random: Math.random,
  };
  const timeouts = proxyTimeouts();
  const service = new ProxiedService(
    { service: 'web', tag: null },
    { ...parts, logger: silentLogger, timeouts },
  );
  let repeats = 0;
  while (service.tryChargeRetry()) repeats++;
  expect(repeats).toBe(limits.proxyRetryBurstMax);
  for (let i = 0; i < 2 * limits.proxyRequestsPerRetry; i++) service.creditRetryBudget();
  expect([1, 2, 3].map(() => service.tryChargeRetry())).toEqual([true, true, false]);
});
