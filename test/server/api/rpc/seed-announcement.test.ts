import { expect, test } from 'vitest';
import { handleLocalRequest } from '../../../../src/server/api/rpc/native/local-requests.ts';

test.each([
  ['an operator', {}, ['x:1']],
  ['a node that is only a candidate', null, []],
])('only an operator can announce a seed, when the caller is %s', (_, operatorNode, expected) => {
  const announced: string[] = [];
  const reply = handleLocalRequest(
    { kind: 'home', tag: 1, announce: 'x:1' },
    { node: { id: 'N' }, operatorNode },
    { nodeInfo: { onSeedAnnounced: (address: string) => announced.push(address) } },
  );
  expect(reply.kind).toBe('home');
  expect(announced).toEqual(expected);
});
