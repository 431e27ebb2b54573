// @slow
import { afterAll, beforeAll, expect, it } from 'vitest';
import { doozer } from '../../../../src/cli/doozer/main.ts';
import { del, put } from '../../../../src/client/connect/index.ts';
import { FakeTerminal } from '../../../cli/fake-terminal.ts';
import { read, TestNodes } from '../../daemon/support/test-nodes.ts';

const testNodes = new TestNodes();
const weight = '/service/web/a.weight';
let address;
let operator;
let count = 0;
beforeAll(async () => {
  ({ address } = await testNodes.start('0', { secrets: { rw: 'operator', ro: '' } }));
  operator = await testNodes.clientWith({ addresses: [address], secret: 'operator' });
});
afterAll(() => testNodes.end());

async function clientThatWrites(glob) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=operator` });
  await doozer(['access', 'add', `client-${count++}`, '-write', glob], terminal);
  const secret = terminal.output.trim();
  return { secret, client: await testNodes.clientWith({ addresses: [address], secret }) };
}

it.each(['/service/web', '/service/web/*', '/service/web/a*', '/service/w*/**'])(
  'write permission for %s does not allow changing instance weights',
  async (glob) => {
    await operator.set(weight, '0');
    const { client, secret } = await clientThatWrites(glob);
    await client.set('/service/web/a', '{"address":"10.0.0.1:80","static":true}');
    for (const attempt of [
      () => client.delete(weight),
      () => client.set(weight, '100'),
      () => client.count(weight, 100),
      () => client.transact({ ifTrue: [del(weight)] }),
      () => client.transact({ ifFalse: [put(weight, '100')] }),
      () => client.set('/service/web/ab.weight/blocker', ''),
      () => client.createNumbered('/service/web/ab.weight/', ''),
    ]) {
      await expect(attempt()).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
    }
    const headers = { authorization: `Bearer ${secret}` };
    const response = await fetch(`http://${address}/v1/tree${weight}`, {
      method: 'DELETE',
      headers,
    });
    expect([response.status, await response.text()]).toEqual([
      403,
      expect.stringContaining('all of /service'),
    ]);
    expect(await read(client, weight)).toBe('0');
  },
);

it.each(['/**', '/service', '/service/*/*', '/service/web/*.weight', weight])(
  'write permission for %s allows changing instance weights',
  async (glob) => {
    const { client } = await clientThatWrites(glob);
    await client.set(weight, '10');
    await client.delete(weight);
    expect(await operator.get(weight)).toBeNull();
  },
);
