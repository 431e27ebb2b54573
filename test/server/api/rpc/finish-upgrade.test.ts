import { expect, test, vi } from 'vitest';
import { perform } from '../../../../src/server/api/rpc/common/changes.ts';
import { fakeId, otherId } from './support/fake-node.ts';
import { get, NativeConversation, request, set } from './support/native.ts';

function talkAt(behaviourVersion: number, secrets = {}): NativeConversation {
  const talk = new NativeConversation({ address: '10.0.0.7', ...secrets });
  talk.node.found(behaviourVersion);
  return talk;
}

async function finish(talk: NativeConversation): Promise<string | undefined> {
  talk.ask(request('finishUpgrade'));
  await vi.waitFor(() => expect(talk.replies).not.toEqual([]));
  const { detail } = talk;
  const [answer] = talk.news();
  return `${answer} ${detail}`.trim();
}

test('raises the behaviour version once all members support it, and then reports authors', async () => {
  const talk = talkAt(2);
  const { revision } = talk.node.state;
  expect(talk.server.health().upgradeWaits).toBe(true);
  talk.node.behind = [
    { id: fakeId, isThere: true },
    { id: otherId, isThere: false },
  ];
  expect(talk.server.health().upgradeWaits).toBe(false);
  const refusal = await finish(talk);
  expect(refusal).toContain('ERR_MEMBERSHIP_REFUSED');
  expect(refusal).toContain(`${fakeId} at 127.0.0.1:8046 runs an older release`);
  expect(refusal).toContain(`${otherId} at 127.0.0.1:8047 is not connected to this node`);
  expect(talk.node.state.behaviourVersion).toBe(2);
  talk.node.behind = [];
  expect(await finish(talk)).toMatch(/members/);
  expect(talk.node.state).toMatchObject({ behaviourVersion: 4, revision });
  expect(talk.server.health().upgradeWaits).toBe(false);
  // Repeating it is a no-op, even if a member is unreachable.
  talk.node.behind = [{ id: otherId, isThere: false }];
  expect(await finish(talk)).toMatch(/members/);
  talk.ask(set(1, '/a', 'x'));
  talk.ask(get('/a'));
  const by = { name: '', address: '10.0.0.7', time: 1_798_034_707_000 };
  expect(talk.replies.at(-1)).toMatchObject({ kind: 'value', by });
});

test('allows only an operator to finish an upgrade', async () => {
  const reader = talkAt(2, { rw: 'w', ro: 'r', secret: 'r' });
  expect(await finish(reader)).toContain('ERR_ACCESS_DENIED');
  expect(reader.node.state.behaviourVersion).toBe(2);
});

test.each([
  [3, 6],
  [4, 10],
])('at behaviour version %i, rejects a joining node with protocol %i', async (rules, version) => {
  const { node } = talkAt(rules);
  const joiner = { nodeId: otherId, address: 'n:1', clusterName: 'test', lineage: null };
  const asked = request('join', { ...joiner, membershipIndexSeen: null }) as never;
  await expect(perform(node, asked, version)).rejects.toMatchObject({
    code: 'ERR_MEMBERSHIP_REFUSED',
    message: expect.stringContaining('install the release that the other nodes run'),
  });
});

test('stops sending entries to an outdated replica, but not to a backup', () => {
  const talk = talkAt(4);
  const piece = { outcome: 'entries', entries: [], clock: null } as const;
  Object.assign(talk.node.feed, { after: () => piece });
  const asked = { epochId: '', after: { index: 0, term: 0 }, waitMs: 0, bytesMax: 1000 };
  talk.ask(request('entries', { ...asked, replica: 'r:1' }));
  expect(talk.detail).toContain('install the release that the members run');
  talk.ask(request('entries', { ...asked, replica: null }));
  expect(talk.replies.at(-1)?.kind).toBe('entries');
});
