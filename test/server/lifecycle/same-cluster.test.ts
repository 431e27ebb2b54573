import { expect, test } from 'vitest';
import { ClusterError, nodeId, utf8 } from '../../../src/base/index.ts';
import { etcdSeedsFile, rosterFile } from '../../../src/core/paths/index.ts';
import { createReservation, formatRoster } from '../../../src/core/roster/index.ts';
import { checkSameCluster } from '../../../src/server/lifecycle/cluster-checks.ts';
import { lineLogger } from '../../support/line-logger.ts';

const lineage = (letter) => ({ clusterId: letter.repeat(16), epoch: 0 });

/**
 * Starts a node of cluster A, which has `members` members, with `-a b:1`, an address of cluster B.
 */
function check(members, lines) {
  const client = {
    admin: { members: async () => ({ lineage: lineage('B') }) },
    close: async () => {},
  };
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

/** Starts the forced member a:1 of `doozer-etcd`, beside a cluster that b:1 has started without it. */
async function checkForced({ stops = true, addressWhenListed = 'a:1', seeds = 'a:1\nb:1' }) {
  const reservation = createReservation(new Uint8Array(10).fill(1), ['http://a:1'], 'voter');
  const entries = [{ ...reservation, addressWhenListed }];
  const body = formatRoster({ entries, removedNodeIds: [], removedAddresses: [] }, 1);
  const files = new Map([
    [rosterFile, { body }],
    [etcdSeedsFile, { body: utf8('a:1\nb:1') }],
  ]);
  const client = {
    admin: { members: async () => ({ lineage: { ...lineage('B'), epoch: 1 } }) },
    get: async (path) => files.get(path) ?? null,
    close: async () => {},
  };
  let hasWaited = false;
  const env = {
    connect: async () => {
      if (hasWaited && stops) throw new ClusterError('ERR_UNREACHABLE', 'connection refused');
      return client;
    },
    clock: {
      after: (_, callback) => {
        hasWaited = true;
        queueMicrotask(callback);
        return { cancel: () => {} };
      },
    },
  };
  const membership = { voters: [], learners: [], addresses: new Map([['N', 'a:1']]) };
  const node = {
    status: () => ({ raft: { membership } }),
    view: () => ({ files: new Map([[etcdSeedsFile, { body: utf8(seeds) }]]), membership }),
  };
  const options = { attach: ['b:1'], followsMemberList: true, secrets: { rw: '' } };
  const deps = { env, options, address: 'a:1', logger: lineLogger([]) };
  const { signal } = new AbortController();
  const outcome = await checkSameCluster(deps, node, lineage('A'), signal).then(
    () => 'continues',
    ({ code }) => code,
  );
  return [outcome, hasWaited];
}

test('a forced member continues only if the cluster that started without it stops', async () => {
  expect(await checkForced({})).toEqual(['continues', true]);
  expect(await checkForced({ stops: false })).toEqual(['ERR_WRONG_CLUSTER', true]);
  expect(await checkForced({ addressWhenListed: '' })).toEqual(['ERR_WRONG_CLUSTER', false]);
  expect(await checkForced({ seeds: 'a:1\nc:1' })).toEqual(['ERR_WRONG_CLUSTER', false]);
});
