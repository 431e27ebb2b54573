import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDirectories } from '../../../src/io/directories/index.ts';

function createScratch() {
  const scratch = fs.mkdtempSync(join(tmpdir(), 'directories-'));
  onTestFinished(() => fs.rmSync(scratch, { recursive: true }));
  return scratch;
}

test('creates missing parents with the mode, and leaves existing directories unchanged', () => {
  const scratch = createScratch();
  fs.chmodSync(scratch, 0o750);
  createDirectories(join(scratch, 'a', 'b'), 0o700);
  createDirectories(join(scratch, 'a', 'b'), 0o755);
  const modes = ['', 'a', 'a/b'].map((path) => fs.statSync(join(scratch, path)).mode & 0o777);
  expect(modes).toEqual([0o750, 0o700, 0o700]);
});

test('accepts a link to a directory, and rejects a file or a dangling link', () => {
  const scratch = createScratch();
  fs.writeFileSync(join(scratch, 'file'), '');
  fs.symlinkSync(scratch, join(scratch, 'link'));
  fs.symlinkSync('missing', join(scratch, 'dangling'));
  const create = (path: string) => () => createDirectories(join(scratch, path));
  expect(create('link')).not.toThrow();
  expect(create('file')).toThrow('EEXIST');
  expect(create('file/below')).toThrow('ENOTDIR');
  expect(create('dangling/below')).toThrow('ENOENT');
});

test.runIf(process.platform === 'linux')('fails where no directory can be created', () => {
  expect(() => createDirectories('/proc/doozer/state')).toThrow("mkdir '/proc/doozer'");
});
