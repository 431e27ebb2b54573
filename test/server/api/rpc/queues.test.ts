import { Writable } from 'node:stream';
import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { RequestQueue, ResponseQueue, UnsentBudget } from '../../../../src/server/api/rpc/index.ts';

const frameBytes = 10;

/** Creates a response queue whose socket completes a write only when the test calls `take`. */
function slowQueue(unsentBytesMax: number, sharedBudget = new UnsentBudget()) {
  const takes: (() => void)[] = [];
  const writes: string[] = [];
  const seen = { most: 0, drained: 0, overrun: 0, encoded: 0 };
  const socket = new Writable({
    highWaterMark: 1,
    decodeStrings: false,
    write: (chunk: string, _encoding, done) => {
      writes.push(chunk);
      takes.push(done);
    },
  });
  const queue = new ResponseQueue<string>({
    wire: {
      get unsentBytes() {
        return socket.writableLength;
      },
      get isSendBufferFull() {
        return socket.writableNeedDrain;
      },
      isClosed: false,
    },
    unsentBytesMax,
    sharedBudget,
    write: (answers, first, room) => {
      const count = Math.min(answers.length - first, Math.ceil(room / frameBytes));
      seen.encoded += count;
      socket.write(
        answers
          .slice(first, first + count)
          .join('')
          .padEnd(count * frameBytes, '.'),
      );
      seen.most = Math.max(seen.most, socket.writableLength);
      return count;
    },
    onDrained: () => {
      seen.drained += 1;
    },
    onOverrun: () => {
      seen.overrun += 1;
    },
  });
  socket.on('drain', () => queue.onDrained());
  const nextIteration = () => new Promise((resolve) => setImmediate(resolve));
  const take = async () => {
    takes.shift()?.();
    await nextIteration();
  };
  return { queue, socket, writes, seen, turn: nextIteration, take };
}

test('sends the responses of each event loop iteration in one write', async () => {
  const { queue, writes, turn: nextIteration, take } = slowQueue(1000);
  queue.enqueue('a', 0);
  queue.enqueue('b', 0);
  expect(writes).toEqual([]);
  await nextIteration();
  expect(writes).toEqual(['ab'.padEnd(20, '.')]);
  queue.enqueue('c', 0);
  await nextIteration();
  await take();
  expect(writes.at(-1)).toBe('c'.padEnd(10, '.'));
});

test('encodes responses only as buffer space allows, and sends all of them in order', async () => {
  const { queue, writes, seen, turn: nextIteration, take } = slowQueue(40);
  for (const letter of 'abcdefghijkl') queue.enqueue(letter, 0);
  // The client cannot have read anything before the iteration ends, so it is not behind yet.
  expect(queue.hasCapacity).toBe(true);
  await nextIteration();
  expect(seen.encoded).toBe(4);
  expect(queue.hasCapacity).toBe(false);
  expect(queue.isEmpty).toBe(false);
  while (!queue.isEmpty) await take();
  expect(writes.join('').replaceAll('.', '')).toBe('abcdefghijkl');
  expect(seen.most).toBeLessThanOrEqual(40);
  expect(seen.drained).toBe(1);
  expect(seen.overrun).toBe(0);
});

test("reports an overrun when queued events retain too much memory, but never for responses that share the tree's data", async () => {
  const reads = slowQueue(40);
  for (let i = 0; i < 10_000; i++) reads.queue.enqueue('r', 0);
  await reads.turn();
  expect(reads.seen.overrun).toBe(0);

  const events = slowQueue(40);
  for (let i = 0; i < 7; i++) events.queue.enqueue('e', 10);
  await events.turn();
  // 40 bytes are encoded and 30 pinned, which is within twice the limit.
  expect(events.seen.overrun).toBe(0);
  events.queue.enqueue('e', 10);
  expect(events.seen.overrun).toBe(0);
  events.queue.enqueue('e', 10);
  expect(events.seen.overrun).toBe(1);
  events.queue.enqueue('e', 10);
  expect(events.seen.overrun).toBe(1);
});

test('writes as many events of one event loop iteration as fit, before it checks the backlog against the limit', async () => {
  const { queue, seen, turn: nextIteration } = slowQueue(40);
  for (let i = 0; i < 9; i++) queue.enqueue('e', 10);
  await nextIteration();
  expect(seen.encoded).toBe(4);
  expect(seen.overrun).toBe(1);
});

test('respects the shared budget while each connection progresses by at least one response', async () => {
  const all = new UnsentBudget(60);
  const [greedy, modest] = [slowQueue(1000, all), slowQueue(1000, all)];
  for (let i = 0; i < 20; i++) greedy.queue.enqueue('g', 0);
  await greedy.turn();
  expect(all.usedBytes).toBe(60);
  for (const letter of 'abc') modest.queue.enqueue(letter, 0);
  await modest.turn();
  expect([modest.seen.encoded, all.usedBytes]).toEqual([1, 70]);
  while (!modest.queue.isEmpty) await modest.take();
  expect(modest.writes.join('').replaceAll('.', '')).toBe('abc');
  while (!greedy.queue.isEmpty) await greedy.take();
  expect([greedy.seen.encoded, greedy.seen.overrun, all.usedBytes]).toEqual([20, 0, 0]);
});

test('closes clients that are not reading once unsent bytes exceed twice the shared budget', async () => {
  const all = new UnsentBudget(50);
  const crowd = Array.from({ length: 9 }, () => slowQueue(1000, all));
  for (const { queue } of crowd) for (let i = 0; i < 3; i++) queue.enqueue('x', 10);
  await crowd[0]?.turn();
  const over = crowd.filter(({ seen }) => seen.overrun === 1);
  expect(over.length).toBeGreaterThan(0);
  expect(over.length).toBeLessThan(9);
  expect(all.usedBytes).toBeLessThanOrEqual(100);
  for (const { queue } of crowd) queue.close();
  expect(all.usedBytes).toBe(0);
});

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

test("reports that it is full before the events of one event loop iteration can exceed the client's backlog limit", async () => {
  const { queue, seen } = slowQueue(100);
  let count = 0;
  for (; queue.hasCapacity && count < 100; count++) queue.enqueue('e', 50);
  expect(count).toBe(2);
  await Promise.resolve();
  expect(seen).toMatchObject({ overrun: 0, drained: 1 });
  expect(queue.hasCapacity).toBe(true);
});
