import { expect, test } from 'vitest';
import { nodeB } from '../../../protocol/support.ts';
import { settled } from '../../../support/fake-clock.ts';
import { NativeConversation, request } from './support/native.ts';

const requestsWith = (address: string) => [
  request('join', {
    nodeId: nodeB,
    address,
    clusterName: 'test',
    lineage: null,
    membershipIndexSeen: null,
  }),
  request('change', { change: { kind: 'add', id: nodeB, address }, ifMembershipAt: null }),
  request('change', { change: { kind: 'setAddress', id: nodeB, address }, ifMembershipAt: null }),
];

test.each([
  ['is too long for a log entry', 'a'.repeat(70_000)],
  ['followers would decode without its byte order mark', '\ufeffnode:8046'],
  ['has a control character', 'node\u001b:8046'],
])('rejects a member address that %s', async (_, address) => {
  for (const req of requestsWith(address)) {
    const conversation = new NativeConversation();
    conversation.ask(req);
    await settled();
    expect(conversation.answers).toEqual([expect.stringContaining('ERR_BAD_ARGUMENT')]);
    expect(conversation.detail).toContain('Cannot use the address');
  }
});
