import { expect, test } from 'vitest';
import { Scheduler, type Task } from '../../../src/server/node/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test('a priority lane runs in every iteration, and leaves time for the others', () => {
  const clock = new FakeClock();
  const scheduler = new Scheduler(clock, 100);
  let order = '';
  const createTask = (name: string, sliceCount: number): Task => {
    let left = sliceCount;
    return {
      runSlice: (slice) => {
        order += name;
        slice.spend(100);
        return --left > 0;
      },
    };
  };
  for (let i = 0; i < 12; i++) scheduler.createLane().enqueue(createTask('.', 1));
  scheduler.createPriorityLane().enqueue(createTask('P', 3));
  clock.runAll();
  expect(order).toBe('P...P...P......');
});
