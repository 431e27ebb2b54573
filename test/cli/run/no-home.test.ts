import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../fake-terminal.ts';

it('names --state if the user has no home directory', async () => {
  const spy = vi.spyOn(os, 'homedir').mockImplementation(() => {
    throw new Error('uv_os_homedir returned ENOENT');
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['run'], terminal)).toBe(2);
  expect(terminal.errors).toContain('name a directory with --state');
});
