// Cluster addresses as users type or paste them.
import { expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { serve } from '../../client/fake-server.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const run = async (words) => {
  const terminal = new FakeTerminal('', {});
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
};

test('accepts a bare address list with optional ports and whitespace', async () => {
  const { address } = await serve(new FakeCluster());
  const list = ` 127.0.99.99, ${address}\r\n`;
  expect(await run(['-a', list, 'rev'])).toEqual({ status: 0, output: '0\n', errors: '' });
});

test('reports quotes around a URI as the cause of the error', async () => {
  const { status, errors } = await run(['-a', '"doozer:?ca=h"', 'rev']);
  expect(status).toBe(2);
  expect(errors).toBe('Error: invalid uri: it includes quotation marks; remove them\n');
});
