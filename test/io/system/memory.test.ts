import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { oldSpaceBytes, ulimitBytes } from '../../../src/io/system/memory.ts';

const mib = 1024 * 1024;
const module = new URL('../../../dist/src/io/system/memory.js', import.meta.url);
const script = `import('${module}').then((it) => console.log(JSON.stringify(it.memoryLimits())))`;
const limitsOf = (program, args, NODE_OPTIONS = '') =>
  JSON.parse(execFileSync(program, [...args, '-e', script], { env: { NODE_OPTIONS } }));

test('reads the heap limit from the command line and from NODE_OPTIONS', () => {
  const { execPath } = process;
  expect(limitsOf(execPath, ['--max-old-space-size=64']).heapBytes).toBe(64 * mib);
  expect(limitsOf(execPath, [], '--max_old_space_size=80').heapBytes).toBe(80 * mib);
  const both = limitsOf(execPath, ['--max-old-space-size=96'], '--max-old-space-size=80');
  expect(both.heapBytes).toBe(96 * mib);
});

test('subtracts the young generation if no option limits the old generation', () => {
  expect(oldSpaceBytes('', 4288 * mib)).toBe(4096 * mib);
  // Node's default in a container with 600 MiB.
  expect(oldSpaceBytes('', 320 * mib)).toBe(300 * mib);
  expect(oldSpaceBytes('--max-semi-space-size=16', 560 * mib)).toBe(512 * mib);
});

test.runIf(process.platform === 'linux')('respects ulimit -d', () => {
  const shell = ['-c', 'ulimit -d 2097152; exec "$0" "$@"', process.execPath];
  const { processBytes } = limitsOf('/bin/sh', shell);
  expect(processBytes).toBeGreaterThan(1024 * mib);
  expect(processBytes).toBeLessThan(2048 * mib);
});

test('assumes no ulimit where /proc is missing', () => {
  expect(ulimitBytes('', '')).toBe(Infinity);
});
