import { expect, test } from 'vitest';
import { leaseKey } from '../../../../../src/core/tree/index.ts';
import { describeHolders, toHolderQuery } from '../../../../../src/protocol/native/index.ts';
import { LeaseHolders } from '../../../../../src/server/api/rpc/config/lease-holders.ts';
import { ConfigSurveyor } from '../../../../../src/server/api/rpc/config/surveyor.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const shop = { name: 'shop', process: 'web-1 41', address: '10.0.0.1', isConnected: true };

/** The file `/N` has the lease N. The budget suffices for 100 records. */
function createHolders() {
  const leases = new Map();
  const files = { get: (path) => ({ lease: Number(path.slice(1)) }) };
  const holders = new LeaseHolders({ view: () => ({ files, leases }) }, 64_000);
  const grant = (lease, holder = shop) => {
    leases.set(leaseKey(lease), {});
    holders.record(lease, holder);
  };
  const query = toHolderQuery(Array.from({ length: 1000 }, (_, i) => `/${i}`));
  return { grant, holders, leases, list: () => describeHolders(holders.survey(query, '')) };
}

test('stays within its budget, and has capacity again as soon as the leases have ended', () => {
  const { grant, leases, list } = createHolders();
  for (let lease = 1; lease <= 330; lease++) grant(lease);
  expect(list().size).toBe(100);
  leases.clear();
  for (const lease of [400, 401]) grant(lease);
  expect([...list().keys()]).toEqual(['/400', '/401']);
  for (let lease = 500; lease < 1000; lease++) {
    grant(lease);
    leases.delete(leaseKey(lease));
  }
  expect(list().size).toBeLessThanOrEqual(4);
  expect(list().has('/400')).toBe(true);
});

test('does not present a process that may have passed its lease on as the holder', () => {
  const { grant, list } = createHolders();
  grant(1, { ...shop, isConnected: false });
  expect(list().get('/1')).toBe('shop on web-1, pid 41 (last known)');
  grant(1, null);
  expect(list().size).toBe(0);
});

test('returns the known holders within a second although a node is unresponsive', async () => {
  const { grant, holders } = createHolders();
  grant(1);
  const clock = new FakeClock();
  const surveyor = new ConfigSurveyor({
    clock,
    node: { timeoutScale: 1 },
    nodeInfo: { address: () => 'own', surveyNode: () => new Promise(() => {}) },
    replicas: new Map([[{}, { address: 'paused' }]]),
    leaseHolders: holders,
  });
  const survey = surveyor.survey({ getRefusal: () => null }, toHolderQuery(['/1']), 4);
  clock.pass(1000);
  expect(await survey).toMatchObject({
    programs: [{ name: 'shop' }],
    unchecked: [{ node: 'paused' }],
  });
});
