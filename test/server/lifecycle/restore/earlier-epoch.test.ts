import { expect, test } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import { clusterId, getLeftMs, soleMembership } from '../../../../src/base/index.ts';
import { fileAt, isFromEarlierEpoch, leaseKey } from '../../../../src/core/tree/index.ts';
import { nextEpoch } from '../../../../src/server/lifecycle/index.ts';
import { Driver } from '../../../core/tree/driver.ts';
import { idOf, pathOf } from '../../../support/cluster.ts';

test('a new epoch keeps files and leases, ends sessions, and does not renew old leases', () => {
  const driver = new Driver();
  driver.found({ '/ctl/ns/local/AAAAAAAAAAAAAAAA': 'a:1' }, {}, 4);
  driver.members({ voters: ['A'] });
  const { lease } = driver.command({ kind: 'grant', lengthMs: 5000, window: 8 }).reply;
  driver.command({ kind: 'set', path: pathOf('/lock'), body: new Uint8Array(1), guard: -1, lease });
  driver.command({ kind: 'checkpoint', term: 1, leases: [{ lease, leftMs: 10 }] });
  expect(driver.state.leases.get(leaseKey(lease))?.deadline).not.toBe(null);
  const before = driver.state;
  const lineage = { clusterId: clusterId(idOf('C')), epoch: 2, epochId: 'X' };
  const after = nextEpoch(before, {
    term: 3,
    membership: soleMembership(idOf('B'), 'b:1'),
    keySpaces: [],
    lineage,
  });
  checkTree(after);
  expect(fileAt(after, pathOf('/lock'))).not.toBe(null);
  // The lease's deadline is reset, because a later keep-alive may have been lost with the old
  // epoch.
  expect(after.leases.get(leaseKey(lease))).toMatchObject({
    deadline: null,
    session: null,
    lengthMs: 5000,
  });
  expect(fileAt(after, pathOf('/ctl/ns/local/AAAAAAAAAAAAAAAA'))).toBe(null);
  expect(isFromEarlierEpoch(before, lease)).toBe(false);
  expect(isFromEarlierEpoch(after, lease)).toBe(true);
  expect(isFromEarlierEpoch(after, after.appliedIndex + 1)).toBe(false);
});

test('a file with a time to live keeps its remaining time in a new epoch', () => {
  const driver = new Driver();
  driver.found();
  driver.members({ voters: ['A'] });
  driver.command(
    { kind: 'set', path: '/seen', body: new Uint8Array(), guard: -1, ttlMs: 90_000 },
    1000,
  );
  driver.command({ kind: 'expireFiles', wallSeconds: 0, paths: [] }, 61_000);
  const after = nextEpoch(driver.state, {
    ...{ term: 3, membership: soleMembership(idOf('B'), 'b:1'), keySpaces: [] },
    lineage: { clusterId: clusterId(idOf('C')), epoch: 2, epochId: 'X' },
  });
  checkTree(after);
  expect(getLeftMs(after.files.get('/seen').lease, after.clusterTime)).toBe(30_000);
});

test('etcd revisions do not repeat after a restore to a state from before the upgrade', () => {
  const driver = new Driver();
  driver.found({}, {}, 3);
  driver.members({ voters: ['A'] });
  const restore = (etcdRevision) =>
    nextEpoch(driver.state, {
      ...{ term: 3, membership: soleMembership(idOf('B'), 'b:1'), keySpaces: [] },
      ...{ etcdRevision, etcdHistoryBytesMax: 2 ** 28 },
      lineage: { clusterId: clusterId(idOf('C')), epoch: 2, epochId: 'X' },
    });
  expect(restore(0)).toMatchObject({ behaviourVersion: 8, etcd: null });
  const after = restore(50);
  checkTree(after);
  expect([after.behaviourVersion, after.etcd?.revision]).toEqual([8, 1_000_000_050]);
});

test('a restore leaves the version of data that has its own files in a reserved directory', () => {
  const driver = new Driver();
  driver.found({ '/ctl/access/mine': 'x' }, {}, 2);
  driver.members({ voters: ['A'] });
  const after = nextEpoch(driver.state, {
    ...{ term: 3, membership: soleMembership(idOf('B'), 'b:1'), keySpaces: [] },
    lineage: { clusterId: clusterId(idOf('C')), epoch: 2, epochId: 'X' },
  });
  expect(after.behaviourVersion).toBe(2);
});
