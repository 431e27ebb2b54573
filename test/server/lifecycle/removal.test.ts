// Before a node sets its data aside its own cluster must say that it is no member any more.
import { expect, test } from 'vitest';
import { nodeId } from '../../../src/base/index.ts';
import { confirmRemoved } from '../../../src/server/lifecycle/removal.ts';

const lineage = (letter, epoch = 0) => ({ clusterId: letter.repeat(16), epoch, epochId: '' });
const self = nodeId('N'.repeat(16));

/** A node whose folder is of `known` asks at an address where a cluster B is, without it. */
function ask(known) {
  const client = {
    status: async () => ({ leader: 'L' }),
    rev: async () => 1,
    members: async () => ({
      membership: { voters: ['L'], addresses: new Map([['L', 'b:1']]) },
      lineage: lineage('B'),
    }),
    close: async () => {},
  };
  const life = {
    world: { connect: async () => client },
    options: { clusterName: 'c', secrets: { rw: '' } },
  };
  return confirmRemoved(life as never, self, known, ['b:1'], new AbortController().signal);
}

test('is removed when its own cluster has it no more, and not when another one never had it', async () => {
  expect(await ask(lineage('B'))).toEqual(lineage('B'));
  expect(await ask(null)).toEqual(lineage('B'));
  await expect(ask(lineage('A'))).rejects.toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
  await expect(ask(lineage('B', 1))).rejects.toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
});
