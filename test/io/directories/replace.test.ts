import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { replaceFile, replaceFileSync } from '../../../src/io/directories/index.ts';

function createSite() {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-replace-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return { directory, path: join(directory, 'file') };
}

describe.each([
  ['replaceFile', replaceFile],
  ['replaceFileSync', async (path, text, options) => replaceFileSync(path, text, options)],
])('%s', (_, replace) => {
  it('replaces a file with a private one', async () => {
    const { directory, path } = createSite();
    writeFileSync(path, 'old', { mode: 0o644 });
    await replace(path, 'new');
    expect([readFileSync(path, 'utf8'), statSync(path).mode & 0o777]).toEqual(['new', 0o600]);
    expect(readdirSync(directory)).toEqual(['file']);
  });

  it('reuses the temporary file that a crash has left', async () => {
    const { directory, path } = createSite();
    writeFileSync(`${path}.part`, 'a longer leftover');
    await replace(path, 'new', { suffix: '.part' });
    expect([readFileSync(path, 'utf8'), readdirSync(directory)]).toEqual(['new', ['file']]);
  });

  it('leaves no temporary file after a failure', async () => {
    const { directory, path } = createSite();
    mkdirSync(path);
    await expect(replace(path, 'new')).rejects.toMatchObject({ code: 'EISDIR' });
    expect(readdirSync(directory)).toEqual(['file']);
  });
});
