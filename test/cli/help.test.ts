import { expect, test } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeTerminal } from './fake-terminal.ts';

async function help(...words: string[]) {
  const terminal = new FakeTerminal('', {});
  expect(await doozer(['help', ...words], terminal)).toBe(0);
  return terminal.output;
}

test("lists a command's options in its own help, and global options in the general help", async () => {
  expect(await help('set')).toContain('\nOptions:\n  --lease <id> ');
  expect(await help('stat')).not.toContain('--lease');
  expect(await help()).toContain('-a, --address <uri>');
  expect(await help()).not.toContain('--lease');
});

test('gives each action its own help', async () => {
  expect(await help('config', 'set')).toContain('--remove');
  expect(await help('config', 'get')).toMatch(/^Usage: doozer config get /);
  expect(await help('config', 'get')).not.toContain('--remove');
});
