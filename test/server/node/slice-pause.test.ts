import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import type { Clock } from '../../../src/io/interfaces/index.ts';
import { SlicePause } from '../../../src/server/node/snapshots/write-in-slices.ts';

/** Creates a pause with a fake clock whose event loop iterations take a configurable time. */
function loop() {
  const at = { ms: 0, roundMs: 0, waits: [] as number[] };
  const clock: Clock = {
    now: () => at.ms,
    soon: (then) => {
      at.ms += at.roundMs;
      queueMicrotask(then);
    },
    after: (ms, then) => {
      at.waits.push(ms);
      at.ms += ms;
      queueMicrotask(then);
      return { cancel: () => {} };
    },
  };
  return { at, pause: new SlicePause(clock) };
}

const others = 15 * limits.snapshotSliceMs;

test('does not pause on an idle node', async () => {
  const { at, pause } = loop();
  for (let i = 0; i < 10; i++) await pause.waitForNextSlice(false);
  expect(at).toMatchObject({ ms: 0, waits: [] });
});

test('pauses for fifteen time slices on a busy node, however short its event loop iterations are', async () => {
  const { at, pause } = loop();
  at.roundMs = 0.5;
  await pause.waitForNextSlice(false);
  expect(at.ms).toBe(others);
  at.roundMs = 12;
  await pause.waitForNextSlice(false);
  expect(at.ms, 'slow iterations already cover the pause').toBe(others + 36);
  at.roundMs = 0.5;
  await pause.waitForNextSlice(true);
  expect(at.ms, 'three slice lengths if the work is awaited').toBe(others + 36 + 6);
});

test('yields only once if that takes longer than the pause', async () => {
  const { at, pause } = loop();
  at.roundMs = 12;
  await pause.waitForNextSlice(true);
  expect(at.ms).toBe(12);
});

test('a brief lull on a busy node does not count as idle, but a longer one does', async () => {
  const { at, pause } = loop();
  at.roundMs = 0.5;
  await pause.waitForNextSlice(false);
  at.roundMs = 0;
  await pause.waitForNextSlice(false);
  expect(at.ms).toBe(2 * others);
  at.ms += 10;
  await pause.waitForNextSlice(false);
  expect(at.ms, 'no pause once the node is idle again').toBe(2 * others + 10);
});
