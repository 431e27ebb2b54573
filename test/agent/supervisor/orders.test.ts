import { expect, it } from 'vitest';
import { sendOrder } from '../../../src/agent/supervisor/index.ts';
import {
  defaultStopOptions,
  readOrder,
  readStopOptions,
  writeOrder,
} from '../../../src/agent/supervisor/orders.ts';
import { createTestRun } from './runs.ts';

it('does not leave the options of a restart to a later signal', () => {
  const { folder } = createTestRun();
  writeOrder(folder, 'restart', { stopMs: 6000, isForced: true });
  expect(readStopOptions(folder)).toEqual(defaultStopOptions);
});

it('does not replace a stop with a restart', async () => {
  const { folder } = createTestRun();
  writeOrder(folder, 'stop');
  expect(await sendOrder(folder, 'restart', { graceMs: 0, stopMs: 1000 })).toBe(
    'it is being stopped',
  );
  expect(readOrder(folder)).toBe('stop');
});
