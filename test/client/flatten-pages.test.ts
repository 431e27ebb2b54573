import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { flattenPages } from '../../src/client/transport/listing.ts';

async function* flattenSimply(pages) {
  for await (const page of pages) for (const item of page) yield item;
}

/** Makes the calls, awaiting only some of them, and returns their outcomes and the pages read. */
async function run(flatten, pages, calls) {
  let pagesRead = 0;
  async function* source() {
    for (const page of pages) {
      pagesRead++;
      if (page === null) throw new Error('compacted');
      yield page;
    }
  }
  const items = flatten(source());
  const outcomes: Promise<unknown>[] = [];
  for (const { method, isAwaited } of calls) {
    outcomes.push(items[method](method === 'throw' ? new Error('stop') : undefined).catch(String));
    if (isAwaited) await outcomes.at(-1);
  }
  return { outcomes: await Promise.all(outcomes), pagesRead };
}

test('behaves like an async generator, also when calls overlap or a page fails', async () => {
  const pages = fc.array(fc.option(fc.array(fc.nat(), { maxLength: 6 }), { freq: 10 }));
  const method = fc.constantFrom(...Array(12).fill('next'), 'return', 'throw');
  const calls = fc.array(fc.record({ method, isAwaited: fc.boolean() }), { size: 'medium' });
  await fc.assert(
    fc.property(pages, calls, async (some, made) => {
      expect(await run(flattenPages, some, made)).toEqual(await run(flattenSimply, some, made));
    }),
    { numRuns: 300 },
  );
});
