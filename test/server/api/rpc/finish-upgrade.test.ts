import { expect, test } from 'vitest';
import { newestVersion, previousReleaseVersion } from '../../../../src/core/tree/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { performClusterChange } from '../../../../src/server/api/rpc/common/cluster-changes.ts';
import { eventually } from '../../../support/until.ts';
import { fakeId, otherId } from './support/fake-node.ts';
import { get, NativeConversation, request, set } from './support/native.ts';

function connectAtVersion(behaviourVersion: number, secrets = {}): NativeConversation {
  const conversation = new NativeConversation({ address: '10.0.0.7', ...secrets });
  conversation.node.found({}, behaviourVersion);
  return conversation;
}

async function finish(conversation: NativeConversation): Promise<string | undefined> {
  conversation.ask(request('finishUpgrade'));
  await eventually(() => expect(conversation.replies).not.toEqual([]));
  const { detail } = conversation;
  const [answer] = conversation.takeReplies();
  return `${answer} ${detail}`.trim();
}

test('raises the behaviour version once all members support it, and then reports authors', async () => {
  const conversation = connectAtVersion(2);
  const { revision } = conversation.node.state;
  expect(conversation.server.health().upgradeWaits).toBe(true);
  conversation.node.behind = [
    { id: fakeId, isConnected: true },
    { id: otherId, isConnected: false },
  ];
  expect(conversation.server.health().upgradeWaits).toBe(false);
  const refusal = await finish(conversation);
  expect(refusal).toContain('ERR_MEMBERSHIP_REFUSED');
  expect(refusal).toContain(`${fakeId} at 127.0.0.1:8046 runs an older release`);
  expect(refusal).toContain(`${otherId} at 127.0.0.1:8047 is not connected to this node`);
  expect(conversation.node.state.behaviourVersion).toBe(2);
  conversation.node.behind = [];
  expect(await finish(conversation)).toMatch(/members/);
  expect(conversation.node.state).toMatchObject({ behaviourVersion: newestVersion, revision });
  expect(conversation.server.health().upgradeWaits).toBe(false);
  // Repeating it is a no-op, even if a member is unreachable.
  conversation.node.behind = [{ id: otherId, isConnected: false }];
  expect(await finish(conversation)).toMatch(/members/);
  conversation.ask(set(1, '/a', 'x'));
  conversation.ask(get('/a'));
  const by = { name: '', address: '10.0.0.7', time: 1_798_034_707_000 };
  expect(conversation.replies.at(-1)).toMatchObject({ kind: 'value', by });
});

test('allows only an operator to finish an upgrade', async () => {
  const reader = connectAtVersion(2, { rw: 'w', ro: 'r', secret: 'r' });
  expect(await finish(reader)).toContain('ERR_ACCESS_DENIED');
  expect(reader.node.state.behaviourVersion).toBe(2);
});

test('rejects a joining node whose protocol predates the behaviour version', async () => {
  const { node } = connectAtVersion(newestVersion);
  node.state = { ...node.state, behaviourVersion: previousReleaseVersion + 1 };
  const joiner = { nodeId: otherId, address: 'n:1', clusterName: 'test', lineage: null };
  const asked = request('join', { ...joiner, membershipIndexSeen: null }) as never;
  await expect(performClusterChange(node, asked, nativeProtocol.newest - 1)).rejects.toMatchObject({
    code: 'ERR_MEMBERSHIP_REFUSED',
    message: expect.stringContaining('install the release that the other nodes run'),
  });
});

test.each([
  [{}, 2],
  [{ rw: 'w', secret: 'w' }, newestVersion],
])('with files in /ctl/access and the secrets %j, ends at version %i', async (secrets, version) => {
  const conversation = connectAtVersion(2, secrets);
  conversation.node.set('/ctl/access/mine', 'x');
  expect(await finish(conversation)).toMatch(version === 2 ? /DENIED.*DOOZERD_SECRET/ : /members/);
  expect(conversation.node.state.behaviourVersion).toBe(version);
});
