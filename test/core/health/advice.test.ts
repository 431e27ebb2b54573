import { expect, test } from 'vitest';
import { getAdvice } from '../../../src/base/index.ts';
import { findEtcdFlag } from '../../../src/cli/node-settings/etcd-flags.ts';
import { evaluateCluster, evaluateNode } from '../../../src/core/health/index.ts';
import { checkQuotas } from '../../../src/server/api/rpc/common/quota-alarms.ts';

const program = 'doozer-etcd';
const up = { id: 'A', address: 'a:2380', part: 'voter', silentMs: 0, behindMs: 0, flow: null };
const down = { ...up, silentMs: 60_000 };

/** Returns the words with which the operator of etcd could do nothing. */
function listForeignWords(advice: string): string[] {
  const flags = advice.replaceAll(/`etcdctl[^`]*`/g, '').match(/(?<=--)[a-z-]+/g) ?? [];
  return [...flags.filter((flag) => !findEtcdFlag(flag)), ...(advice.match(/doozerd|8046/g) ?? [])];
}

test.each([
  ['etcdctl member remove', { members: [up, up, down] }],
  ['systemctl restart etcd', { members: [up, up, { ...up, behindMs: 60_000 }] }],
  ['etcdctl member add', { members: [up, up] }],
  ['etcdctl member promote', { members: [up, up, { ...up, part: 'parked' }] }],
  ['start the missing member', { members: [up, up], emptySlots: ['2'] }],
  ['--force-new-cluster', { members: [down, { ...up, part: 'spare' }], leaderAddress: null }],
  ['journalctl -u etcd', { members: [], leaderAddress: null }],
])('a cluster of doozer-etcd advises "%s"', (expected, view) => {
  const healthy = { program, leaderAddress: up.address, emptySlots: [], alarms: [] };
  const [{ next }] = evaluateCluster({ ...healthy, ...view }).alarms;
  expect(next).toContain(expected);
  expect(listForeignWords(next)).toEqual([]);
});

test("the obstacles and quota alarms of doozer-etcd name etcd's flags", () => {
  const full = { usedBytes: 1, quotaBytes: 1, limitedBy: 'A' };
  const status = { memory: full, disk: full, replica: null, membership: { addresses: new Map() } };
  const advice = [
    ...evaluateNode({ program, life: 'joining', isAwaitingSeeds: true, isDiverged: true }),
    ...checkQuotas(status, getAdvice(program)),
  ]
    .map(({ next }) => next)
    .join();
  expect(advice).toMatch(/-u etcd.*DOOZERD_QUOTA.*--quota-backend-bytes/);
  expect(listForeignWords(advice)).toEqual([]);
});
