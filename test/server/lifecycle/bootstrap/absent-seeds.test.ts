import { expect, test } from 'vitest';
import { ClusterError, utf8 } from '../../../../src/base/index.ts';
import { etcdSeedsFile, etcdSourceFile, rosterFile } from '../../../../src/core/paths/index.ts';
import { createReservation, formatRoster } from '../../../../src/core/roster/index.ts';
import { checkAbsentSeeds } from '../../../../src/server/lifecycle/bootstrap/absent-seeds.ts';

function rosterAwaiting(addressWhenListed) {
  const reservation = createReservation(new Uint8Array(10).fill(1), ['http://x:1'], 'voter');
  const entries = [{ ...reservation, addressWhenListed }];
  return { body: formatRoster({ entries, removedNodeIds: [], removedAddresses: [] }, 1) };
}

/** Runs the check at b:1, in cluster B, until its first pause. The seed a:1 has never joined. */
async function check({
  clusterId = 'A',
  theirSeeds = 'a:1\nb:1\nc:1',
  theirAbsentSeed = 'c:1',
  theirEpoch = 1,
  hasQuorum = true,
  isReachable = true,
  isRestored = false,
  addressWhenListed = 'a:1',
  appliedIndex = 9,
}) {
  const files = new Map([[rosterFile, rosterAwaiting(addressWhenListed)]]);
  if (isRestored) files.set(etcdSourceFile, { body: utf8('snapshot') });
  const membership = { voters: [], learners: [], addresses: new Map() };
  const state = { files, membership, lineage: { clusterId: 'B', epoch: 1 } };
  const client = {
    admin: { members: async () => ({ lineage: clusterId && { clusterId, epoch: theirEpoch } }) },
    get: async (path, { local }) => {
      if (!hasQuorum && !local) throw new ClusterError('ERR_NO_LEADER', 'no leader');
      if (path === rosterFile) return rosterAwaiting(theirAbsentSeed);
      return path === etcdSeedsFile && theirSeeds ? { body: utf8(theirSeeds) } : null;
    },
    close: async () => {},
  };
  const end = new AbortController();
  const env = {
    connect: async () => {
      if (isReachable) return client;
      throw new ClusterError('ERR_UNREACHABLE', 'connection refused');
    },
    clock: {
      after: () => {
        queueMicrotask(() => end.abort());
        return { cancel: () => {} };
      },
    },
  };
  const options = { followsMemberList: true, secrets: { rw: '' } };
  const node = {
    id: 'N',
    view: () => state,
    status: () => ({ appliedIndex, highestKnownCommit: 9 }),
  };
  return checkAbsentSeeds({ env, options, address: 'b:1' }, node, end.signal).then(
    () => (end.signal.aborted ? 'continues' : 'ends'),
    ({ code }) => code,
  );
}

test.each([
  ['serves a cluster that started with this member', {}, 'ERR_WRONG_CLUSTER'],
  ['serves a cluster that started with others', { theirSeeds: 'a:1\nb:10' }, 'continues'],
  ['serves a cluster that still awaits this member', { theirAbsentSeed: 'b:1' }, 'continues'],
  [
    'awaited it until it was forced',
    { theirAbsentSeed: 'b:1', theirEpoch: 2 },
    'ERR_WRONG_CLUSTER',
  ],
  ['has bootstrapped alone', { theirSeeds: null }, 'continues'],
  ['has no quorum', { hasQuorum: false }, 'continues'],
  ['is empty', { clusterId: null }, 'continues'],
  ['is joining this cluster', { clusterId: 'B' }, 'continues'],
  ['may have been removed in a later entry', { appliedIndex: 8 }, 'continues'],
  ['is down', { isReachable: false }, 'continues'],
  ['is being replaced by a restore', { isRestored: true }, 'ends'],
  ['was added later', { addressWhenListed: '' }, 'ends'],
])(
  'only an earlier, serving cluster stops this member: the absent one %s',
  async (_, situation, expected) => {
    expect(await check(situation)).toBe(expected);
  },
);
