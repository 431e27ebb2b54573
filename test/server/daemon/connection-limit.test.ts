// @slow
// A client on the nodes' own machine has leaked connections up to the limit.
import { afterEach, describe, expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { nodeTls, pemFile, pemFiles } from '../../support/certificates.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { pickColumns } from '../../support/scale.ts';
import { until } from '../../support/until.ts';
import { slots, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const clientsMax = 2;
const { certFile, keyFile } = pemFiles('node');
const secured = {
  options: { secrets: { rw: 'secret', ro: '' }, tls: nodeTls('node', 'ca', true) },
  uriStart: `doozers:?sk=secret&tlsca=${pemFile('ca')}&tlscert=${certFile}&tlskey=${keyFile}&`,
};

async function startFullNode({ options, uriStart }, limit = 'connectionsMax') {
  const { address } = await nodes.start('full', { ...options, [limit]: clientsMax });
  const uri = `${uriStart}ca=${address}`;
  const client = await nodes.clientWith({ uri, onlyThese: true });
  for (let i = 1; i < clientsMax + limits.localConnectionsReserve; i++)
    await nodes.clientWith({ uri, onlyThese: true });
  await withEnoughTime(500, (openTimeoutMs) =>
    expect(nodes.clientWith({ uri, openTimeoutMs })).rejects.toThrow('takes no more'),
  );
  return { address, uri, client };
}

async function run(uri: string, ...args: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  return { status: await doozer(args, terminal), output: terminal.output, errors: terminal.errors };
}

describe.each(
  pickColumns(
    [
      ['its limit', { options: {}, uriStart: 'doozer:?' }, 'connectionsMax'],
      ['the limit per address, with TLS and a secret', secured, 'clientsPerAddress'],
    ],
    1,
  ),
)('a node at %s', (_, setup, limit) => {
  test('admits new members and replicas', async () => {
    const { address, client } = await startFullNode(setup, limit);
    await nodes.start('replica', { ...setup.options, attach: [address], isReplica: true });
    await nodes.start('joined', { ...setup.options, attach: [address] });
    await nodes.start('seeded', { ...setup.options, seeds: [address] });
    for (const slot of [1, 2]) await client.set(`/ctl/cal/${slot}`, '');
    await until(async () => !(await slots(client)).includes(''), 'all slots are held');
  });

  test("serves the operator's commands", async () => {
    const { address, uri } = await startFullNode(setup, limit);
    expect((await run(uri, 'status')).output).toMatch(/(connections|address)-full/);
    expect(await run(uri, 'clients')).toMatchObject({ status: 0, errors: '' });
    expect((await run(uri, 'members')).output).toContain(address);
  });
});

test('the reserve admits neither other commands nor an operator without credentials', async () => {
  const { uri } = await startFullNode(secured);
  const [other, wrongSecret, noCertificate] = await Promise.all([
    run(uri, 'rev'),
    run(uri.replace('sk=secret', 'sk=wrong'), 'clients'),
    run(uri.replace(/&tls(cert|key)=[^&]*/g, ''), 'clients'),
  ]);
  expect(other.errors).toContain('takes no more');
  expect(wrongSecret.errors).toContain('secret');
  expect(noCertificate.errors).toContain('certificate');
});
