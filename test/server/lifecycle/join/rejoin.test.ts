// What a running node does when a peer tells it that it was removed.
import { expect, onTestFinished, test, vi } from 'vitest';
import { logIndex } from '../../../../src/base/index.ts';
import { Raft } from '../../../../src/core/raft/index.ts';
import { ScriptedCluster } from '../../../sim/by-hand.ts';

test('a removed node rejoins its cluster under a new id', async () => {
  const script = await ScriptedCluster.of(3);
  const id = script.id('C');
  script.stop('C');
  await script.remove('C');
  script.start('C', []);
  const members = () => script.cluster.findLeader()?.node?.status().raft.membership.addresses;
  await script.until(() => members()?.has(script.id('C')) === true);
  expect(script.id('C')).not.toBe(id);
});

test('a member keeps its data and id after a removal notice that the cluster does not confirm', async () => {
  const script = await ScriptedCluster.of(2);
  const id = script.id('B');
  const { step } = Raft.prototype;
  let isNoticeSent = false;
  const spy = vi.spyOn(Raft.prototype, 'step').mockImplementation(function (input) {
    if (isNoticeSent || input.kind !== 'message' || input.message.kind !== 'heartbeat')
      return step.call(this, input);
    isNoticeSent = true;
    const { term } = input.message;
    const membershipAt = { index: logIndex(1000), term };
    step.call(this, { ...input, message: { kind: 'removed', term, membershipAt } });
  });
  onTestFinished(() => spy.mockRestore());
  await script.until(() => isNoticeSent);
  await script.pass(1000);
  expect(script.id('B')).toBe(id);
  expect(script.votes('B')).toBe(true);
});
