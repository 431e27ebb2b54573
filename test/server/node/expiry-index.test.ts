import { expect, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { ExpiryIndex } from '../../../src/server/node/expiry/expiry-index.ts';

test('holds every file before its horizon, and yields each once it is due', () => {
  const { below } = createPrng(7);
  const [index, deadlines] = [new ExpiryIndex(), new Map<string, number>()];
  let [takenCount, scanCount] = [0, 0];
  for (let nowMs = 0; nowMs < 80_000; nowMs += below(100)) {
    const path = `/${below(400)}`;
    if (deadlines.has(path)) index.delete(path, deadlines.get(path));
    deadlines.set(path, nowMs + below(20_000));
    index.add(path, deadlines.get(path));
    index.limitTo(40);
    if (index.horizonMs <= nowMs) {
      index.horizonMs = Number.POSITIVE_INFINITY;
      for (const entry of deadlines) index.add(...entry);
      scanCount++;
    }
    const due = [...deadlines].filter(([, ms]) => ms <= nowMs).map(([each]) => each);
    const taken = [...index.takeDue(nowMs, 1), ...index.takeDue(nowMs, 1000)];
    expect(taken.toSorted()).toEqual(due.toSorted());
    for (const each of taken) deadlines.delete(each);
    takenCount += taken.length;
  }
  expect([takenCount > 500, scanCount > 10]).toEqual([true, true]);
});

test('stays near its limit, but keeps whole seconds', () => {
  const index = new ExpiryIndex();
  for (let i = 1000; i > 0; i--) {
    index.add(`/${i}`, 100 * i);
    index.limitTo(40);
    expect(index.size).toBeLessThan(60);
  }
  for (let i = 0; i < 500; i++) {
    index.add(`/same/${i}`, 50);
    index.limitTo(40);
  }
  expect([index.size, index.horizonMs]).toEqual([509, 1000]);
});
