// @slow
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { until } from '../../support/until.ts';
import { TestNodes } from './support/test-nodes.ts';

const mib = 1024 * 1024;
const nodes = new TestNodes();
afterEach(() => nodes.end());

test('when small files fill the memory, du and the alarm name their directory, the alarm only to operators', async () => {
  const secrets = { rw: 'operator-secret', ro: 'reader-secret' };
  const { address } = await nodes.start('node', {
    quotaBytes: mib,
    diskQuotaBytes: 64 * mib,
    secrets,
  });
  const connect = (secret) => nodes.clientWith({ addresses: [address], secret });
  const [operator, reader] = [await connect(secrets.rw), await connect(secrets.ro)];
  for (let i = 0; i < 3; i++) await operator.set(`/large/${i}`, new Uint8Array(mib / 2));
  const small = 'x'.repeat(100);
  await Promise.all(Array.from({ length: 1700 }, (_, i) => operator.set(`/small/${i}`, small)));

  const du = async (...args) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=${secrets.rw}` });
    expect(await doozer(['du', ...args], terminal)).toBe(0);
    return terminal.output;
  };
  expect(await du()).toMatch(
    / \/small\/\n.* 1.5 MiB +2.3 % .* \/large\/\n.*the order is by memory/s,
  );
  expect(await du('--memory')).toMatch(/^ +MEMORY .*\n +8\d\d KiB +8\d\.\d % .* \/small\/\n/s);
  const [, first, ...others] = (await du('--json'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(first).toMatchObject({ path: '/small', memoryBytes: first.bytes });
  expect(others.find(({ path }) => path === '/large').bytes).toBeGreaterThan(first.bytes);

  const getCause = async (client) =>
    (await client.admin.health()).alarms.find(({ name }) => name === 'memory-low')?.cause ?? '';
  await until(async () => (await getCause(operator)).includes(': /small, '), 'the largest user');
  expect(await getCause(reader)).toMatch(/^the data uses over 80 % [^/]*$/);
});
