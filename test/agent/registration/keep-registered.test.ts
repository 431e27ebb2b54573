import { expect, test } from 'vitest';
import { keepRegistered } from '../../../src/agent/registration/index.ts';

test('a supervised program is not called failing until it has passed since its start', async () => {
  const lines: string[] = [];
  const stop = new AbortController();
  const address = '127.0.0.1:1';
  const plan = {
    cluster: {},
    service: 'web',
    checkAddress: address,
    advertisedAddress: address,
    check: null,
    log: (line) => lines.push(line),
    watchHealth: (report) => {
      report('failing', 'refused');
      report('failing', 'taken', { portTaken: true });
      report('passing');
      report('failing', 'status 500');
      report('draining');
      report('failing', 'refused');
      stop.abort();
    },
  };
  await keepRegistered(plan, stop.signal);
  expect(lines.filter((line) => line.startsWith('web '))).toEqual([
    'web is not ready yet: refused',
    'web is failing: taken',
    'web is healthy',
    'web is failing: status 500',
    'web is not ready yet: refused',
  ]);
});
