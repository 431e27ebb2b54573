import { statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { limitFreeSpace, limitWrites } from '../../support/short-io.ts';
import { createTestRun } from './runs.ts';

it('reports a disk that has space for only a part of the last state file', () => {
  const { folder } = createTestRun();
  folder.create();
  truncateSync(join(folder.path, 'data'));
  limitFreeSpace(4096);
  expect(() => folder.create()).toThrow('no space');
});

it('completes short writes to a state file', () => {
  const { folder } = createTestRun();
  folder.create();
  limitWrites(() => 3);
  expect(folder.writeFirstLine('order', 'restart')).toBe(true);
  expect(folder.readFirstLine('order')).toBe('restart');
});

it('retains the first line of a state file if the disk has no space for a longer one', () => {
  const { folder } = createTestRun();
  folder.create();
  folder.writeFirstLine('run.json', '{}');
  const line = 'x'.repeat(3 * statSync(join(folder.path, 'run.json')).size);
  const freeSpace = limitFreeSpace(4096);
  expect(folder.writeFirstLine('run.json', line)).toBe(false);
  expect(folder.readFirstLine('run.json')).toBe('{}');
  freeSpace();
  expect(folder.writeFirstLine('run.json', line)).toBe(true);
  expect(folder.readFirstLine('run.json')).toBe(line);
});
