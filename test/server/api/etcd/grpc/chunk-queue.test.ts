import { expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { ChunkQueue } from '../../../../../src/server/api/etcd/grpc/chunk-queue.ts';

function receiveSlowChunks() {
  const seen = { nowMs: 0, handled: [], isPaused: false };
  const tasks = [];
  const queue = new ChunkQueue({
    clock: { now: () => seen.nowMs, soon: (task) => tasks.push(task) },
    handle: ([byte]) => {
      seen.handled.push(byte);
      seen.nowMs += limits.requestSliceMs / 2;
    },
    pauseReading: () => Object.assign(seen, { isPaused: true }),
    resumeReading: () => Object.assign(seen, { isPaused: false }),
  });
  for (const byte of [1, 2, 3, 4, 5]) queue.push(Uint8Array.of(byte));
  return { queue, seen, tasks };
}

test('handles slow chunks in slices, in order, while the connection is paused', () => {
  const { seen, tasks } = receiveSlowChunks();
  expect(seen).toMatchObject({ handled: [1, 2], isPaused: true });
  tasks.shift()();
  expect(seen).toMatchObject({ handled: [1, 2, 3, 4], isPaused: true });
  tasks.shift()();
  expect(seen).toMatchObject({ handled: [1, 2, 3, 4, 5], isPaused: false });
  expect(tasks).toEqual([]);
});

test('handles no more chunks after closing', () => {
  const { queue, seen, tasks } = receiveSlowChunks();
  queue.close();
  tasks.shift()();
  queue.push(Uint8Array.of(6));
  expect(seen.handled).toEqual([1, 2]);
});
