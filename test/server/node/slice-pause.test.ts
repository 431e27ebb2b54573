import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import type { Clock } from '../../../src/io/interfaces/index.ts';
import { SlicePause } from '../../../src/server/node/slice-pause.ts';

/** A clock whose rounds of the event loop take as long as the test says. */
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

test('where nobody wants anything the next slice waits for nothing', async () => {
  const { at, pause } = loop();
  for (let i = 0; i < 10; i++) await pause.run(false);
  expect(at).toMatchObject({ ms: 0, waits: [] });
});

test('on a busy node others get fifteen times as long as a slice takes, however short their rounds are', async () => {
  const { at, pause } = loop();
  at.roundMs = 0.5;
  await pause.run(false);
  expect(at.ms).toBe(others);
  at.roundMs = 12;
  await pause.run(false);
  expect(at.ms, 'rounds that took longer are enough').toBe(others + 36);
  at.roundMs = 0.5;
  await pause.run(true);
  expect(at.ms, 'and three times while somebody waits for it').toBe(others + 36 + 6);
});

test('a moment in which a busy node waits for others is no quiet time, and quiet time is noticed', async () => {
  const { at, pause } = loop();
  at.roundMs = 0.5;
  await pause.run(false);
  at.roundMs = 0;
  await pause.run(false);
  expect(at.ms).toBe(2 * others);
  at.ms += 10;
  await pause.run(false);
  expect(at.ms, 'it waits for nothing again').toBe(2 * others + 10);
});
