import { expect, test } from 'vitest';
import { WaitLogger } from '../../../src/server/lifecycle/wait-logger.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('logs the reason for a long wait as an error', () => {
  const [clock, errors] = [new FakeClock(), []];
  const logger = new WaitLogger(clock, { info: () => {}, error: ({ why }) => errors.push(why) });
  for (let second = 0; second < 40; second++) {
    logger.report(`${second} s`, false);
    clock.pass(1000);
  }
  expect(errors).toEqual(['15 s', '31 s']);
});

test('short waits do not add up to a long one', () => {
  const [clock, errors] = [new FakeClock(), []];
  const logger = new WaitLogger(clock, { info: () => {}, error: ({ why }) => errors.push(why) });
  for (let day = 0; day < 10; day++) {
    logger.report('for a source', false);
    logger.reset();
    clock.pass(86_400_000);
  }
  expect(errors).toEqual([]);
});
