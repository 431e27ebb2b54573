// @slow
// The doubts of the commands that change the members, which need several nodes.
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { isUnresponsive } from '../../../src/core/health/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { findAdvisedOption } from './harness.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

async function run(address: string, ...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: address });
  return { status: await doozer(words, terminal), errors: terminal.errors };
}

/** Only the leader hears from all members. */
const untilUnresponsive = (lost, ...running) =>
  until(async () => {
    for (const { address } of running) {
      const client = await nodes.clientWith({ addresses: [address], onlyThese: true });
      const health = await client.admin.health().finally(() => client.close());
      const member = health.members.find((one) => one.address === lost.address);
      if (health.role === 'leader' && isUnresponsive(member, health)) return true;
    }
    return false;
  }, 'the leader finds the node unresponsive');

test('each option of promote lifts one doubt', async () => {
  const voter = await nodes.start('0', { minVoters: 1 });
  const spare = await nodes.start('1', { attach: [voter.address] });
  const { admin } = await nodes.client(voter);
  await spare.stop();
  await untilUnresponsive(spare, voter);
  const promote = (...options) =>
    run(voter.address, 'promote', spare.address, '-t', '1s', ...options);
  const first = findAdvisedOption((await promote()).errors, 'promote');
  const second = findAdvisedOption((await promote(...first)).errors, 'promote');
  expect([...first, ...second].join(' ')).toBe('--allow unresponsive --allow no-majority');
  expect((await admin.health()).emptySlots).toEqual([]);
  await promote(...first, ...second);
  const { members } = await admin.health();
  expect(members.find(({ address }) => address === spare.address).slot).toBe('1');
  expect((await promote('--allow', 'all')).errors).toContain(
    'expected no-majority or unresponsive',
  );
});

test('kick refuses to leave no majority, but removes the unresponsive voter without an option', async () => {
  const [a, b, c] = await nodes.voters(3);
  await c.stop();
  const { admin } = await nodes.client(a, b);
  await untilUnresponsive(c, a, b);
  const { errors } = await run(a.address, 'kick', b.address);
  expect(findAdvisedOption(errors, 'kick')).toEqual(['--force']);
  expect((await run(a.address, 'kick', c.address)).status).toBe(0);
  const { members } = await admin.health();
  expect(members.map(({ address }) => address).sort()).toEqual([a.address, b.address].sort());
});
