// An empty DOOZER_URI, as from a script with an unset variable, selects no cluster.
import { mkdirSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

async function run(line: string) {
  const terminal = new FakeTerminal('', { DOOZER_URI: '' });
  return { status: await doozer(line.split(' '), terminal), errors: terminal.errors };
}

test.each([
  'cat /shop',
  'status',
  'services',
  'lock deploy -- true',
  'watch /shop -- true',
  'register web 8080',
  'gateway --admin 127.0.0.1:0',
  'run --unit --port 8080 web -- true',
])('"doozer %s" fails', async (line) => {
  expect(await run(line)).toEqual({
    status: 2,
    errors: expect.stringContaining('DOOZER_URI is set but empty'),
  });
});

test('a command works if it has an address, or needs none', async () => {
  const { address } = await nodes.start('0');
  mkdirSync(nodes.data('store'));
  for (const line of [`--address ${address} put /a 1`, `backup init ${nodes.data('store')}`])
    expect(await run(line)).toMatchObject({ status: 0 });
});
