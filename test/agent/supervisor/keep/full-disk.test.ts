// @slow
// The files in `.doozer` cannot be written. A restart and the final save must still work.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Cluster, site } from './supervisors.ts';

/** Fails every attempt to open a file for writing whose name in `.doozer` matches. */
function fillDisk(root: string, names: RegExp) {
  const directory = join(root, '.doozer/');
  const spies = [
    [fs, 'openSync'],
    [fs.promises, 'open'],
    [fs.promises, 'writeFile'],
  ].map(([owner, method]) => {
    const original = owner[method];
    return vi.spyOn(owner, method).mockImplementation((path, flags, ...rest) => {
      const isFull =
        String(path).startsWith(directory) && names.test(String(path).slice(directory.length));
      if (!isFull || flags === 'r') return original(path, flags, ...rest);
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
}

describe.each([
  ['with', () => new Cluster()],
  ['without', () => null],
])('%s a cluster', (_, createCluster) => {
  it.each([
    ['new files', /\.draft$/],
    ['any file', /^(mark|saved|attempts|starts)/],
    ['the attempts', /^attempts/],
    ['the starts', /^starts/],
  ])('restarts, reboots and saves without space for %s', async (_, names) => {
    const { machine, readStored, started } = site(createCluster());
    const { root, write } = await started('here', 1);
    fillDisk(root, names);
    let version = 1;
    for (const boot of ['here', 'here', 'second', 'second', 'third']) {
      write(++version);
      const here = machine('here', boot);
      expect([await here.start(), here.read()], here.lines.join()).toEqual([true, version]);
      write(++version);
      expect([await here.saveFinal(), await readStored()], here.lines.join()).toEqual([
        true,
        version,
      ]);
    }
  });
});
