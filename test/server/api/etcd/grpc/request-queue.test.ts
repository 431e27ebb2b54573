import { expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { RequestQueue } from '../../../../../src/server/api/etcd/grpc/request-queue.ts';

function requests(capacity: number) {
  const handled: number[] = [];
  const state = { free: capacity, reading: true };
  const intake = new RequestQueue<number>({
    clock: { now: () => 0 },
    handle: (request) => {
      handled.push(request);
      state.free -= 1;
    },
    canHandleRequest: () => state.free > 0,
    pauseReading: () => {
      state.reading = false;
    },
    resumeReading: () => {
      state.reading = true;
    },
  });
  return { way: intake, handled, state };
}

test('handles requests while there is capacity, then queues the rest and pauses reading', async () => {
  const { way: intake, handled, state } = requests(2);
  intake.enqueue([1, 2, 3, 4, 5]);
  expect(handled).toEqual([1, 2]);
  expect(state.reading).toBe(false);
  state.free = 2;
  intake.wake();
  intake.wake();
  // The caller is in the middle of a response, so the queue continues in a microtask.
  expect(handled).toEqual([1, 2]);
  await Promise.resolve();
  expect(handled).toEqual([1, 2, 3, 4]);
  expect(state.reading).toBe(false);
  // A paused WebSocket may still deliver messages that it has already read.
  intake.enqueue([6]);
  state.free = 9;
  intake.wake();
  await Promise.resolve();
  expect(handled).toEqual([1, 2, 3, 4, 5, 6]);
  expect(state.reading).toBe(true);
});

test('handles no more requests after closing, even in the middle of a chunk', () => {
  const { way: intake, handled, state } = requests(9);
  const stopping = new RequestQueue<number>({
    clock: { now: () => 0 },
    handle: (request) => {
      handled.push(request);
      if (request === 2) stopping.close();
    },
    canHandleRequest: () => state.free > 0,
    pauseReading: () => {},
    resumeReading: () => {},
  });
  stopping.enqueue([1, 2, 3]);
  expect(handled).toEqual([1, 2]);
  stopping.enqueue([4]);
  expect(handled).toEqual([1, 2]);
  intake.close();
  intake.enqueue([5]);
  expect(handled).toEqual([1, 2]);
});

test('a batch of slow requests is handled in slices, in order, while the connection is paused', () => {
  const seen = { nowMs: 0, handled: [], isPaused: false };
  const tasks = [];
  const queue = new RequestQueue<number>({
    clock: { now: () => seen.nowMs, soon: (task) => tasks.push(task) },
    handle: (request) => {
      seen.handled.push(request);
      seen.nowMs += limits.requestSliceMs / 2;
    },
    canHandleRequest: () => true,
    pauseReading: () => Object.assign(seen, { isPaused: true }),
    resumeReading: () => Object.assign(seen, { isPaused: false }),
  });
  // Several messages of one read share the slice.
  for (const message of [[1], [2, 3], [4, 5]]) queue.enqueue(message);
  expect(seen).toMatchObject({ handled: [1, 2], isPaused: true });
  tasks.shift()();
  expect(seen).toMatchObject({ handled: [1, 2, 3, 4], isPaused: true });
  tasks.shift()();
  expect(seen).toMatchObject({ handled: [1, 2, 3, 4, 5], isPaused: false });
  expect(tasks).toEqual([]);
});
