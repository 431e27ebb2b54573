import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { LogWriteTimes } from '../../../src/server/daemon/timed-log.ts';

function disk() {
  const clock = { nowMs: 0, now: () => clock.nowMs };
  const times = new LogWriteTimes(clock);
  const save = async (ms, count = 1) => {
    for (let i = 0; i < count; i++) {
      await times.measure(async () => {
        clock.nowMs += ms;
      });
    }
  };
  return { clock, times, save, isSlow: () => times.sustainedWriteMs() >= limits.slowSyncMs };
}

test('the disk is not reported as slow after a single slow sync on an idle node', async () => {
  const { save, isSlow } = disk();
  await save(3000);
  expect(isSlow()).toBe(false);
});

test('the disk is reported as slow after several syncs of 0.4 s, however many fast syncs came before', async () => {
  const { save, isSlow } = disk();
  await save(0.1, 5000);
  await save(400, 3);
  expect(isSlow()).toBe(true);
  await save(1, 6);
  expect(isSlow()).toBe(false);
});

test("slow syncs no longer count towards the disk's speed after a minute", async () => {
  const { clock, save, isSlow } = disk();
  await save(400, 3);
  clock.nowMs += 60_000;
  expect(isSlow()).toBe(false);
});

test('a hung sync counts as slow before it completes', () => {
  const { clock, times, isSlow } = disk();
  void times.measure(() => new Promise(() => {}));
  clock.nowMs += 1000;
  expect(isSlow()).toBe(true);
});
