// @slow
// The commands that wait, started before the cluster.
import { afterEach, expect, it } from 'vitest';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { nodeTls, pemFile } from '../../support/certificates.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { startProgram } from '../program.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const start = (uri: string, line: string) =>
  startProgram(['doozer', ...line.split(' ')], { env: { DOOZER_URI: uri } });

it('keeps trying until the cluster is up', async () => {
  const listen = await findFreeAddress();
  const commands = [
    'watch /a --initial -- echo ran',
    'wait /ran',
    'elect a -- echo ran',
    'lock a -- echo ran',
    'lock --timeout 10m b -- echo ran',
    'lock --try --timeout 10m c -- echo ran',
  ].map((line) => start(listen, line));
  await until(() => commands.every(({ said }) => said.errors.includes('retrying')), 'the notices');
  const client = await nodes.client(await nodes.start('node', { listen, dataDirectory: null }));
  await until(
    async () => {
      await client.set('/ran', '');
      return commands.every(({ said }) => said.output.includes('ran'));
    },
    'all commands',
    100,
  );
  for (const { exit } of commands.slice(1)) expect((await exit).code).toBe(0);
});

it('gives up after --timeout, and stops at a signal', async () => {
  const address = await findFreeAddress();
  const [limited, stopped] = ['lock --timeout 6s a -- true', 'elect a -- true'].map((line) =>
    start(address, line),
  );
  await until(() => stopped.said.errors.includes('retrying'), 'the notice');
  stopped.child.kill('SIGTERM');
  expect([(await limited.exit).code, (await stopped.exit).code]).toEqual([2, 143]);
  expect(limited.said.errors).toContain('not acquired within 6 s');
});

it('does not retry with a wrong secret or certificate', async () => {
  const secrets = { rw: 'the-right-secret-of-this-cluster', ro: '' };
  const { address } = await nodes.start('node', { dataDirectory: null, secrets, tls: nodeTls() });
  const uris = [
    `doozers:?ca=${address}&tlsca=${pemFile('ca')}&sk=wrong`,
    `doozers:?ca=${address}&sk=${secrets.rw}`,
  ];
  const commands = uris.flatMap((uri) =>
    ['wait /a', 'lock a -- true'].map((line) => start(uri, line)),
  );
  for (const { exit, said } of commands) {
    expect((await exit).code).toBe(2);
    expect(said.errors).toMatch(/^Error: .*(permission denied|certificate).*\n$/i);
  }
});
