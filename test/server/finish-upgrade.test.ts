import { expect, test, vi } from 'vitest';
import { perform } from '../../src/server/changes.ts';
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

test('the version is raised once all members know it, and from then on authors are told', async () => {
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
  expect(refusal).toContain(`${otherId} at 127.0.0.1:8047 is not linked with this node`);
  expect(talk.node.state.behaviourVersion).toBe(2);
  talk.node.behind = [];
  expect(await finish(talk)).toMatch(/members/);
  expect(talk.node.state).toMatchObject({ behaviourVersion: 4, revision });
  expect(talk.server.health().upgradeWaits).toBe(false);
  // Again it does nothing, whoever is there.
  talk.node.behind = [{ id: otherId, isThere: false }];
  expect(await finish(talk)).toMatch(/members/);
  talk.ask(set(1, '/a', 'x'));
  talk.ask(get('/a'));
  const by = { name: '', address: '10.0.0.7', time: 1_798_034_707_000 };
  expect(talk.replies.at(-1)).toMatchObject({ kind: 'value', by });
});

test('only an operator finishes an upgrade', async () => {
  const reader = talkAt(2, { rw: 'w', ro: 'r', secret: 'r' });
  expect(await finish(reader)).toContain('ERR_ACCESS_DENIED');
  expect(reader.node.state.behaviourVersion).toBe(2);
});

test('a node whose release does not know the rules is not taken in', async () => {
  const { node } = talkAt(3);
  const joiner = { nodeId: otherId, address: 'n:1', clusterName: 'test', lineage: null };
  const asked = request('join', { ...joiner, membershipIndexSeen: null }) as never;
  await expect(perform(node, asked, 6)).rejects.toMatchObject({
    code: 'ERR_MEMBERSHIP_REFUSED',
    message: expect.stringContaining('install the release of the other nodes'),
  });
});
