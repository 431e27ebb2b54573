// A node sets its data aside only after its own cluster confirms the removal.
import { expect, test } from 'vitest';
import { nodeId, utf8 } from '../../../../src/base/index.ts';
import {
  confirmRemoved,
  PermanentRemovalError,
} from '../../../../src/server/lifecycle/join/removal.ts';

const lineage = (letter, epoch = 0) => ({ clusterId: letter.repeat(16), epoch, epochId: '' });
const self = nodeId('N'.repeat(16));

/**
 * Asks a node of cluster B, of which this node is not a member, to confirm the removal. `known` is
 * the cluster that this node believes it belongs to.
 */
function ask(known, roster = {}) {
  const client = {
    get: async () => ({ body: utf8(JSON.stringify(roster)) }),
    revision: async () => 1,
    admin: {
      status: async () => ({ leader: 'L' }),
      members: async () => ({
        membership: { voters: ['L'], addresses: new Map([['L', 'b:1']]) },
        lineage: lineage('B'),
      }),
    },
    close: async () => {},
  };
  const deps = {
    env: { connect: async () => client },
    options: { clusterName: 'c', secrets: { rw: '' } },
  };
  return confirmRemoved(deps as never, self, known, ['b:1'], new AbortController().signal);
}

test("confirms a removal by the node's own cluster and rejects a response from another cluster", async () => {
  expect(await ask(lineage('B'))).toEqual(lineage('B'));
  expect(await ask(null)).toEqual(lineage('B'));
  await expect(ask(lineage('A'))).rejects.toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
  await expect(ask(lineage('B', 1))).rejects.toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
});

test('forbids a node that was removed through the etcd API to rejoin', async () => {
  await expect(ask(lineage('B'), { removedNodeIds: [self] })).rejects.toThrow(
    PermanentRemovalError,
  );
});
