// @slow
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { knowsFlags } from '../../../src/io/system/garbage-collection.ts';
import { toNodeMemoryLimit } from '../../../tools/bench/kernel.mjs';

const limitMib = 300;
const boundBytes = (limitMib / 32) * 1024 * 1024;
const module = new URL('../../../src/io/system/hidden-limit.ts', import.meta.url);

/**
 * Runs a program whose objects survive long enough to make V8 grow its young generation. Returns the
 * median capacity of its two halves.
 */
function run(via: string[], isFitted: boolean, flags: string[] = []) {
  const program = `
    import { getHeapSpaceStatistics } from 'node:v8';
    import { fitHeapToHiddenLimit } from ${JSON.stringify(module)};
    let isChanged = false;
    if (${isFitted}) fitHeapToHiddenLimit(() => (isChanged = true));
    const kept = [];
    const sizes = [];
    for (let i = 0; i < 1e6; i++) {
      kept[i % 1e5] = { i, list: [i] };
      if (i % 5000 > 0) continue;
      await new Promise(setImmediate);
      const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
      sizes.push(2 * (young.space_used_size + young.space_available_size));
    }
    const youngBytes = sizes.sort((a, b) => a - b)[sizes.length >> 1];
    console.log(JSON.stringify({ isChanged, youngBytes }));`;
  const words = [
    ...via,
    process.execPath,
    ...flags,
    '--min-semi-space-size=1',
    '--input-type=module',
  ];
  const env = { ...process.env, NODE_OPTIONS: '' };
  return JSON.parse(execFileSync('env', [...words, '-e', program], { encoding: 'utf8', env }));
}

const isSupported = process.platform === 'linux' && knowsFlags();

test.runIf(isSupported)('keeps the young generation within a limit that V8 does not see', () => {
  expect(run(toNodeMemoryLimit(limitMib), false).youngBytes).toBeGreaterThan(boundBytes);
  const fitted = run(toNodeMemoryLimit(limitMib), true);
  expect(fitted.isChanged).toBe(true);
  expect(fitted.youngBytes).toBeLessThan(boundBytes);
});

test.runIf(isSupported)('changes nothing under a limit that is large enough', () => {
  expect(run(toNodeMemoryLimit(64 * 1024), true).isChanged).toBe(false);
});

test.runIf(isSupported)('sizes the young generation from a small heap limit', () => {
  const flags = ['--max-old-space-size=48', '--max-semi-space-size=64'];
  const quarterBytes = 12 * 1024 * 1024;
  expect(run([], false, flags).youngBytes).toBeGreaterThan(quarterBytes);
  expect(run([], true, flags).youngBytes).toBeLessThan(quarterBytes);
});
