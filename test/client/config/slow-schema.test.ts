// Schemas whose asynchronous steps take long, or never finish.
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { limits, utf8 } from '../../../src/base/index.ts';
import { until } from '../../support/until.ts';
import { createLiveDocuments } from './live-documents.ts';

const toFile = (name, n, revision) => ({
  path: `/${name}.json`,
  body: utf8(`{"n":${n}}`),
  revision,
});

/** The validation of a number of 100 or more waits for its `release`. */
function createSchema() {
  const releaseByNumber = new Map();
  const schema = z
    .object({ n: z.number() })
    .refine(({ n }) => n < 100 || new Promise((resolve) => releaseByNumber.set(n, resolve)));
  const entered = (n) => until(() => releaseByNumber.has(n));
  const release = async (n) => {
    await entered(n);
    releaseByNumber.get(n)(true);
  };
  return { schema, entered, release };
}

/** Lets the program react to each check for progress. */
async function wait(clock, ms) {
  for (let left = ms; left > 0; left -= 500) {
    await new Promise(setImmediate);
    clock.pass(500);
  }
  await new Promise(setImmediate);
}

describe('configs', () => {
  function start(numbers) {
    const { schema, ...steps } = createSchema();
    const { change: apply, clock, errors, live } = createLiveDocuments('/*.json', schema, 10);
    let through = 1;
    const toFiles = (some) => Object.entries(some).map(([name, n]) => toFile(name, n, through));
    live.accept({ files: toFiles(numbers), through, origin: 'cluster' });
    const change = (some) => {
      through++;
      apply(
        toFiles(some).map((file) => ({ path: file.path, file })),
        through,
      );
    };
    const read = () => Object.fromEntries(Array.from(live.values, ([name, { n }]) => [name, n]));
    return { ...steps, change, clock, errors, live, read };
  }

  test('starts without a slow document, lists it as an error, and adds it later', async () => {
    const { clock, entered, errors, live, read, release } = start({ a: 1, b: 100 });
    await entered(100);
    await wait(clock, limits.configStartStallMs + 500);
    expect([live.isStarted, read()]).toEqual([true, { a: 1 }]);
    expect(errors).toEqual([expect.stringMatching(/b\.json.*has not finished after 1 s/s)]);
    await release(100);
    await expect.poll(read).toEqual({ a: 1, b: 100 });
    expect(live.errors.size).toBe(0);
  });

  test('does not start empty if the schema is slow for every document', async () => {
    const { clock, entered, live, read, release } = start({ a: 100 });
    await entered(100);
    await wait(clock, 4000);
    expect(live.isStarted).toBe(false);
    await release(100);
    await expect.poll(read).toEqual({ a: 100 });
  });

  test('a slow document delays only its transaction, and later changes of those documents', async () => {
    const { change, live, read, release } = start({ a: 1, b: 1, c: 1, d: 1 });
    await until(() => live.isStarted);
    change({ a: 100, b: 2 });
    change({ b: 3, c: 3 });
    change({ d: 4 });
    await expect.poll(read).toEqual({ a: 1, b: 1, c: 1, d: 4 });
    expect(live.settled.through).toBe(1);
    await release(100);
    await expect.poll(read).toEqual({ a: 100, b: 3, c: 3, d: 4 });
    expect(live.settled.through).toBe(4);
  });

  test('a document that stalls is invalid, and its late result replaces no newer one', async () => {
    const { change, clock, entered, errors, live, read, release } = start({ a: 1, b: 1 });
    await until(() => live.isStarted);
    change({ a: 100, b: 2 });
    await entered(100);
    await wait(clock, limits.configValidationStallMs + 500);
    expect(read()).toEqual({ a: 1, b: 2 });
    expect(errors).toEqual([expect.stringContaining('has not finished after 10 s')]);
    change({ a: 3 });
    await expect.poll(read).toEqual({ a: 3, b: 2 });
    await release(100);
    await wait(clock, 500);
    expect([read(), live.errors.size]).toEqual([{ a: 3, b: 2 }, 0]);
  });

  test('a listing shows that a document was deleted and created again', async () => {
    const { live, read } = start({ a: 1, b: 1 });
    const files = [
      { ...toFile('a', 'null', 3), created: 3 },
      { ...toFile('b', 'null', 4), created: 1 },
    ];
    live.accept({ files, through: 4, origin: 'cluster' });
    await until(() => live.errors.size === 2);
    expect(read()).toEqual({ b: 1 });
  });
});
