import { expect, test } from 'vitest';
import { nodeId } from '../../../src/base/index.ts';
import { checkSameCluster } from '../../../src/server/lifecycle/cluster-checks.ts';
import { lineLogger } from '../../support/line-logger.ts';

const lineage = (letter) => ({ clusterId: letter.repeat(16), epoch: 0 });

/**
 * Starts a node of cluster A, which has `members` members, with `-a b:1`, an address of cluster B.
 */
function check(members, lines) {
  const client = { members: async () => ({ lineage: lineage('B') }), close: async () => {} };
  const addresses = new Map(Array.from({ length: members }, (_, i) => [i, `a:${i}`]));
  const node = {
    id: nodeId('N'.repeat(16)),
    status: () => ({ raft: { membership: { addresses } } }),
  };
  const options = { attach: ['b:1'], clusterName: 'c', dataDirectory: 'd', secrets: { rw: '' } };
  const parts = {
    env: { connect: async () => client },
    options,
    address: 'a:0',
    logger: lineLogger(lines),
  };
  return checkSameCluster(
    parts as never,
    node as never,
    lineage('A') as never,
    new AbortController().signal,
  );
}

test('if -a names another cluster, a sole member fails but a member with peers continues', async () => {
  const lines = [];
  await expect(check(1, lines)).rejects.toMatchObject({ code: 'ERR_WRONG_CLUSTER' });
  expect(lines).toEqual([]);
  await check(2, lines);
  expect(lines).toEqual([expect.stringContaining('belongs to another cluster')]);
});
