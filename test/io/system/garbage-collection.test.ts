import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { HeapAllowance, knowsFlags } from '../../../src/io/system/garbage-collection.ts';
import { memoryLimits } from '../../../src/io/system/memory.ts';

const mib = 1024 * 1024;
const gib = 1024 * mib;

test('sets no flags on a version of Node that may not know them', () => {
  expect(['20.20.2', '26.10.0', '27.0.0'].map(knowsFlags)).toEqual([true, true, false]);
});

test('raises the allowance only while the heap hardly grows between full collections', () => {
  const percents: number[] = [];
  const allowance = new HeapAllowance(16 * mib, (percent) => percents.push(percent));
  allowance.onGarbageCollected(false, 20 * mib);
  expect(percents).toEqual([]);
  allowance.onGarbageCollected(true, 16 * mib);
  allowance.onGarbageCollected(true, 16 * mib);
  expect(percents).toEqual([600]);
  allowance.onGarbageCollected(false, 80 * mib);
  expect(percents).toEqual([600, 0]);
  allowance.onGarbageCollected(true, 16 * mib);
  allowance.onGarbageCollected(true, 2 * gib);
  allowance.onGarbageCollected(true, 2 * gib);
  expect(percents).toEqual([600, 0, 50]);
});

test('limits the growth of a large heap, however fast it grows', () => {
  const percents = [];
  const allowance = new HeapAllowance(16 * mib, (percent) => percents.push(percent));
  allowance.onGarbageCollected(false, 400 * mib);
  allowance.onGarbageCollected(true, 300 * mib);
  allowance.onGarbageCollected(false, 440 * mib);
  expect(percents).toEqual([50]);
});

test('this version of Node accepts the flags, and the process still exits', () => {
  const module = new URL('../../../src/io/system/garbage-collection.ts', import.meta.url);
  const program = `
    const { tuneGarbageCollection } = await import(${JSON.stringify(module)});
    tuneGarbageCollection();
    gc();
    setTimeout(() => console.log('done'), 20);`;
  const words = ['--expose-gc', '--input-type=module', '-e', program];
  const result = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect(result).toMatchObject({ status: 0, stdout: 'done\n', stderr: '' });
});

const isTuned = knowsFlags() && memoryLimits().processBytes >= gib;

test.runIf(isTuned)('frees buffers although nothing else starts a collection', () => {
  const module = new URL('../../../src/io/system/garbage-collection.ts', import.meta.url);
  const program = `
    import { setTimeout as pause } from 'node:timers/promises';
    const { tuneGarbageCollection } = await import(${JSON.stringify(module)});
    tuneGarbageCollection();
    gc();
    await pause(1);
    gc();
    let mostBytes = 0;
    for (let i = 0; i < 40; i++) {
      await pause(21);
      Buffer.allocUnsafeSlow(${4 * mib});
      mostBytes = Math.max(mostBytes, process.memoryUsage().arrayBuffers);
    }
    console.log(mostBytes);`;
  const words = ['--expose-gc', '--input-type=module', '-e', program];
  const mostBytes = JSON.parse(spawnSync(process.execPath, words, { encoding: 'utf8' }).stdout);
  // V8 itself waits for 64 MiB.
  expect(mostBytes).toBeLessThan(60 * mib);
});

test.runIf(isTuned)('a restore tunes the collector @slow', () => {
  // The tag is derived from V8's flags.
  const probe = `import { cachedDataVersionTag as tag } from 'node:v8';
    const before = tag();
    process.on('exit', () => console.error('tuned:', tag() !== before));`;
  const program = fileURLToPath(new URL('../../../bin/doozerd.js', import.meta.url));
  const words = ['--import', `data:text/javascript,${probe}`, program, 'restore', '--help'];
  expect(spawnSync(process.execPath, words, { encoding: 'utf8' }).stderr).toBe('tuned: true\n');
});
