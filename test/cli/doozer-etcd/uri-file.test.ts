import { mkdirSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { pemFile } from '../../support/certificates.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { nodes, start, stopAll } from './support.ts';

afterEach(stopAll);

async function put(env: Record<string, string>) {
  const terminal = new FakeTerminal('', env);
  return { status: await doozer(['put', '/a', 'b'], terminal), errors: terminal.errors };
}

test('the doozer command reaches a peer port with mutual TLS through the file that the node writes', async () => {
  const env = { DOOZER_NODE_URI_FILE: nodes.data('uri') };
  const [port] = await freePorts(1);
  const flags = {
    'listen-peer-urls': `https://127.0.0.1:${port}`,
    'peer-cert-file': pemFile('node'),
    'peer-key-file': pemFile('node-key'),
    'peer-trusted-ca-file': pemFile('ca'),
  };
  await start('a', flags, env);
  expect(await put(env)).toMatchObject({ status: 0 });
  expect((await put({ ...env, DOOZER_URI: 'doozer:?' })).errors).toContain('invalid uri');
});

test('a file that cannot be used stops the command, but not the node', async () => {
  const env = { DOOZER_NODE_URI_FILE: nodes.data('uri') };
  mkdirSync(env.DOOZER_NODE_URI_FILE, { recursive: true });
  await start('a', {}, env);
  expect((await put(env)).errors).toContain('cannot read DOOZER_NODE_URI_FILE (EISDIR');
});
