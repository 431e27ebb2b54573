import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { memoryKnownToV8Bytes, oldSpaceBytes, ulimitBytes } from '../../../src/io/system/memory.ts';

const mib = 1024 * 1024;
const module = new URL('../../../src/io/system/memory.ts', import.meta.url);
const script = `import('${module}').then((it) => console.log(JSON.stringify(it.memoryLimits())))`;
const limitsOf = (program, args, NODE_OPTIONS?: string) =>
  JSON.parse(execFileSync(program, [...args, '-e', script], { env: { NODE_OPTIONS } }));

test('reads the heap limit from the command line and from NODE_OPTIONS', () => {
  const { execPath } = process;
  expect(limitsOf(execPath, ['--max-old-space-size=64']).heapBytes).toBe(64 * mib);
  expect(limitsOf(execPath, [], '--max_old_space_size=80').heapBytes).toBe(80 * mib);
  const both = limitsOf(execPath, ['--max-old-space-size=96'], '--max-old-space-size=80');
  expect(both.heapBytes).toBe(96 * mib);
});

test('reads a heap limit that is a percentage, wherever it is set', () => {
  const { execPath } = process;
  const percent = (100 * 200.5 * mib) / memoryKnownToV8Bytes();
  const flag = `--max-old-space-size-percentage=${percent}`;
  using directory = mkdtempDisposableSync(join(tmpdir(), 'doozer-heap-'));
  const file = join(directory.path, 'node.config.json');
  const nodeOptions = { 'max-old-space-size-percentage': String(percent) };
  writeFileSync(file, JSON.stringify({ nodeOptions }));
  for (const { heapBytes } of [
    limitsOf(execPath, [flag]),
    limitsOf(execPath, [], flag.replace('=', ' ')),
    limitsOf(execPath, ['--max-old-space-size=64'], flag),
    limitsOf(execPath, ['--max-semi-space-size=3', flag]),
    limitsOf(execPath, [`--config-file=${file}`]),
  ])
    expect(heapBytes).toBe(200 * mib);
});

// The memory of a machine, and the limits that Node 26 chooses on it, in MiB.
test.for([
  { memory: 256, sum: 262, old: 256 },
  { memory: 512, sum: 268, old: 256 },
  { memory: 600, sum: 324, old: 300 },
  { memory: 2048, sum: 1072, old: 1024 },
  { memory: 3000, sum: 1596, old: 1500 },
  { memory: 16_384, sum: 4192, old: 4096 },
])('subtracts the young generation of a machine with $memory MiB', ({ memory, sum, old }) => {
  expect(oldSpaceBytes('', sum * mib, memory * mib)).toBe(old * mib);
});

test('subtracts the young generation that an option implies', () => {
  expect(oldSpaceBytes('--max-semi-space-size=16', 560 * mib, 1024 * mib)).toBe(512 * mib);
  expect(oldSpaceBytes('--max-heap-size=500', 500 * mib, 16_384 * mib)).toBe(400 * mib);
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
