// Holds the estimate that limits the history against the memory that it really retains.
import { expect, test } from 'vitest';
import { stateUsage } from '../../../src/core/tree/index.ts';
import { History } from '../../../src/core/watch/index.ts';
import { measureMemory } from '../../support/heap.ts';
import { Tree } from '../tree/shapes.ts';

const set = (path: string) => ({ kind: 'set', path, body: new Uint8Array(10), guard: -1 });
const createAndDelete = (path: string) => [set(path), { kind: 'delete', path, guard: -1 }];
const nested = (n: number, length: number) => `/d/${String(n).padEnd(length, '-')}/a/b/c/d/e/f/g`;

test.for<[string, (n: number) => object[]]>([
  ['overwrites @slow', (n) => [set(`/d/${n % 100}`), set('/e')]],
  ['short-lived files @slow', (n) => createAndDelete(`/d/${n}`)],
  ['short-lived directories', (n) => createAndDelete(nested(n, 100))],
  ['short-lived directories with long names @slow', (n) => createAndDelete(nested(n, 1000))],
])('the estimate covers the revisions of %s', async ([, listCommands]) => {
  const tree = new Tree();
  const bytesMax = 2 ** 30;
  const options = { revisionsMax: 1e6, bytesMax, eventRetentionSweeps: 1, eventBytesMax: bytesMax };
  let history = new History(options);
  history.resetTo(tree.state);
  for (let n = 0; n < 10_000; n++) {
    for (const command of listCommands(n)) {
      tree.run(command);
      history.push(tree.state, [tree.state.lastEvent]);
    }
  }
  const estimated = history.bytes + stateUsage(tree.state);
  const before = await measureMemory();
  history = null;
  const real = before - (await measureMemory());
  expect(real).toBeLessThanOrEqual(estimated);
  expect(real).toBeGreaterThan(estimated / 4);
});
