import { beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { keysInNextEpoch } from '../../src/core/tree/index.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { disableCompletionTimeout } from './completion-timeout.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

async function run(line: string) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}
const output = async (line: string): Promise<string> => (await run(line)).output;

describe('doozer keys', () => {
  it('prints one key per line', async () => {
    expect(await output('keys orders')).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab]/);
    expect(await output('keys --form number tickets')).toBe('1000000000001\n');
    expect(await output('keys -n 2 tickets')).toBe('1000000000002\n1000000000003\n');
    expect(await output('keys --form short --start 10001 invoices')).toBe('10001\n');
    expect(await output('keys --json -n 2 invoices')).toBe('{"keys":[10002,10003]}\n');
    const many = (await output('keys -n 25000 tickets')).split('\n');
    expect([many.length, many.at(-2)]).toEqual([25_001, '1000000025003']);
  });

  it('prints the status of one key space or of all key spaces', async () => {
    expect((await run('keys')).errors).toContain('there are no key spaces');
    await run('keys orders');
    await run('keys --form short -n 5 invoices');
    expect(await output('keys')).toBe(
      `SPACE     FORM   SETS  NEXT  LEFT
invoices  short  1     6     9007199254740985
orders    uuid   1     -     no end
`,
    );
    expect(JSON.parse(await output('keys --json --status orders'))).toEqual({
      ...{ space: 'orders', form: 'uuid', sets: 1, next: null, left: null, held: false },
    });
    const none = await run('keys --status order');
    expect(none).toMatchObject({ status: 1, output: '' });
    expect(none.errors).toContain('there is no key space order; existing spaces: invoices, orders');
  });

  it('shows that a key space is suspended ("held"), and resumes it with --begin', async () => {
    await run('keys --form short -n 5 invoices');
    cluster.state = keysInNextEpoch(cluster.state, 2, null);
    expect(await output('keys')).toMatch(/^invoices +short +1 +held/m);
    const { errors, status } = await run('keys invoices');
    expect(status).toBe(2);
    expect(errors).toContain('doozer keys -form short -begin N invoices');
    expect(await output('keys --form short --begin 500 invoices')).toBe(
      'invoices resumes at 500\n',
    );
    expect(await output('keys invoices')).toBe('500\n');
    expect(await output('keys --begin 600 -n 1 invoices')).toBe('600\n');
  });

  it.each([
    ['-n 0 orders', '--count must be from 1 to 1000000, not 0\n'],
    [
      '-n 1000001 orders',
      '--count must be from 1 to 1000000, not 1000001; for more, run the command several times',
    ],
    ['-n many orders', 'invalid value "many" for --count: expected a whole number, such as 1000'],
    ['--form ulid orders', 'invalid --form "ulid": expected one of uuid, number, short'],
    ['--form number orders', '"orders" has the form uuid for good'],
    ['Orders', 'take "orders"'],
    ['orders/eu', 'take "orders-eu"'],
    ['orders 5', 'use: doozer keys [options] [space]'],
  ])('rejects "%s" and explains the fix', async (words, expected) => {
    await run('keys orders');
    const { errors, output, status } = await run(`keys ${words}`);
    expect(errors).toContain(expected);
    expect(output).toBe('');
    expect(status).toBeGreaterThan(1);
  });

  it('completes space names and formats', async () => {
    disableCompletionTimeout();
    await run('keys orders');
    const words = (line: string) => output(`completion candidates doozer keys ${line}`);
    expect(await words('--form s')).toBe('short\n');
    expect(await words('or')).toBe('orders\n');
  });
});
