import { expect, test } from 'vitest';
import { Scheduler, type Task } from '../../../src/server/node/index.ts';
import { FakeClock } from '../../support/fake-clock.ts';

test.each([
  { otherSteps: 100, expected: 'P...PPP...PPP...PPP...' },
  { otherSteps: 500, expected: 'P.PPPPP.PPPP..........' },
])(
  'a priority lane gets as much time as others that take $otherSteps steps',
  ({ otherSteps, expected }) => {
    const clock = new FakeClock();
    const scheduler = new Scheduler(clock, 100);
    let order = '';
    const createTask = (name: string, sliceCount: number, steps: number): Task => {
      let left = sliceCount;
      return {
        runSlice: (slice) => {
          order += name;
          slice.spend(steps);
          return --left > 0;
        },
      };
    };
    for (let i = 0; i < 12; i++) scheduler.createLane().enqueue(createTask('.', 1, otherSteps));
    scheduler.createPriorityLane().enqueue(createTask('P', 10, 100));
    clock.runAll();
    expect(order).toBe(expected);
  },
);
