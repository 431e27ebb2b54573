// @slow
// What the commands say while the servers of a real cluster are replaced.
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const toUri = (...addresses: string[]) => `doozer:?${addresses.map((at) => `ca=${at}`).join('&')}`;

async function run(uri: string, ...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

const listProblems = async (uri: string) =>
  JSON.parse((await run(uri, 'status', '--json')).output).problems;

test('promote, kick and status name the addresses of the URI that are gone', async () => {
  const [a, b, old] = await nodes.voters(3);
  const uri = toUri(a.address, b.address, old.address);
  const next = await nodes.start('next', { attach: [a.address] });
  const promote = (...addresses: string[]) => run(uri, 'promote', '--timeout', '1m', ...addresses);
  expect((await promote(next.address, next.address)).errors).toContain('has no slot');
  expect((await promote(next.address, old.address)).output).toContain('in slot 2 instead of');
  await old.stop();
  const voters = [a, b, next]
    .map(({ address }) => address)
    .sort()
    .join(', ');
  const warning = new RegExp(`the URI has ${old.address}, where .* the voters are ${voters},`);
  expect((await run(uri, 'kick', '--timeout', '1m', old.address)).errors).toMatch(warning);
  await expect
    .poll(() => listProblems(uri))
    .toMatchObject([
      {
        name: 'stale-addresses',
        cause: expect.stringContaining(old.address),
        next: expect.stringContaining(voters),
      },
    ]);
  await expect
    .poll(() => listProblems(toUri(a.address.replace('127.0.0.1', 'localhost'))))
    .toEqual([]);
  const last = await nodes.start('last', { attach: [a.address] });
  expect((await promote(last.address)).errors).toContain(`the URI has ${old.address}`);
});

test('status names the missing voter if another was removed while it was down', async () => {
  const [a, b, c] = await nodes.voters(3);
  const uri = toUri(c.address, b.address, a.address);
  await c.stop();
  const { admin } = await nodes.clientWith({ addresses: [b.address], onlyThese: true });
  // A node that stops in the middle of the change still counts the removed voter.
  await expect
    .poll(async () => {
      await run(uri, 'kick', '--force', c.address);
      const { members, changePending } = await admin.health();
      return [members.length, changePending];
    })
    .toEqual([2, false]);
  await Promise.all([a.stop(), b.stop()]);
  for (const [name, { address }] of [
    ['2', c],
    ['1', b],
  ] as const)
    await nodes.start(name, { listen: address });
  for (const first of [b, c]) {
    await expect
      .poll(async () => (await listProblems(toUri(first.address)))[0].cause)
      .toMatch(
        new RegExp(`1 of 2 voters is up to date, 2 are needed; missing: \\w+ at ${a.address}`),
      );
  }
});

test("access prints an account's URI again, and names the causes around a rotation", async () => {
  const [node] = await nodes.voters(1, { secrets: { rw: 'operator-secret', ro: '' } });
  const operator = `${toUri(node.address)}&sk=operator-secret`;
  const uri = (await run(operator, 'access', 'add', 'shop', '--write', '/shop', '--uri')).output;
  expect((await run(uri.trim(), 'access', 'uri', 'shop')).output).toBe(uri);
  expect((await run(operator, 'access', 'uri', 'shop')).output).toBe(`${toUri(node.address)}\n`);

  await nodes.clientWith({ uri: uri.trim(), client: 'shop.js' });
  await expect.poll(async () => (await run(operator, 'access')).output).toContain('ago');
  await run(operator, 'access', 'renew', 'shop');
  expect((await run(operator, 'access', 'drop-old', 'shop')).errors).toContain(
    'in use by shop.js at 127.0.0.1',
  );
  await run(operator, 'access', 'drop-old', 'shop', '--force');
  expect((await run(uri.trim(), 'ls', '/shop')).errors).toContain(
    'this secret of the account shop was revoked',
  );
});
