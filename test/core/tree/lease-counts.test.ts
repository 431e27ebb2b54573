// @slow
import { describe, expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import { fileLeaseWindow, leaseId, noBytes } from '../../../src/base/index.ts';
import {
  type Command,
  createSnapshotDecoder,
  encodeSnapshot,
  formatStateDigest,
  internAuthor,
  leaseKey,
  withoutSessions,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

const leasesMax = 2000;
const lease: Command = { kind: 'grant', lengthMs: 5000, window: 0 };
const fileLease: Command = { ...lease, window: fileLeaseWindow };
const session: Command = { ...lease, window: 256 };
const lock: Command = { kind: 'enqueue', prefix: '/lock/', body: noBytes, lengthMs: 5000 };
const etcdLease: Command = { kind: 'etcd', action: { kind: 'grant', id: 0n, ttlSeconds: 60 } };

function createTree(behaviourVersion: number): Driver {
  const driver = new Driver(undefined, false);
  driver.found({}, { leasesMax }, behaviourVersion);
  driver.command({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 1 << 20 } });
  return driver;
}

/** Repeats `command` until it is rejected or was applied `max` times, and returns how often it was applied. */
function take(driver: Driver, address: string, command: Command, max = 3 * leasesMax, name = '') {
  driver.authorship = { by: internAuthor(name, address), wallSeconds: 1 };
  const before = driver.state.leases.size;
  for (let n = 0; n < max && driver.state.leases.size === before + n; n++) driver.command(command);
  return driver.state.leases.size - before;
}

describe.each([
  ['the library', lease],
  ['the HTTP API', fileLease],
])('after a client has leaked leases through %s', (_, leak) => {
  test('its machine can still open sessions and take locks', () => {
    const driver = createTree(5);
    expect(take(driver, '10.0.0.1', leak)).toBe(leasesMax);
    expect(take(driver, '10.0.0.1', lease)).toBe(0);
    expect(take(driver, '10.0.0.1', session, 10)).toBe(10);
    expect(take(driver, '10.0.0.1', lock)).toBe(leasesMax / 10);
    checkTree(driver.state);
  });

  test('a client with another address or name gets a few leases', () => {
    const driver = createTree(5);
    take(driver, '10.0.0.1', leak);
    expect(take(driver, '10.0.0.2', lease)).toBe(2);
    expect(take(driver, '10.0.0.1', lease, 10, 'web')).toBe(2);
  });

  test('behaviour version 4 rejects everything, in its own words', () => {
    const driver = createTree(4);
    expect(take(driver, '10.0.0.1', leak)).toBe(leasesMax);
    for (const command of [session, lock, etcdLease]) {
      expect(take(driver, '10.0.0.2', command)).toBe(0);
    }
    expect(driver.command(session).reply).toMatchObject({
      detail: 'The cluster has 2000 leases, the most it keeps',
    });
    driver.command({ kind: 'raiseVersion', behaviourVersion: 5 });
    expect(take(driver, '10.0.0.2', session, 10)).toBe(10);
  });
});

test('etcd leases count towards the limit only before behaviour version 5', () => {
  expect(take(createTree(4), '10.0.0.1', etcdLease)).toBe(leasesMax);
  const driver = createTree(5);
  expect(take(driver, '10.0.0.1', etcdLease)).toBe(3 * leasesMax);
  expect(take(driver, '10.0.0.1', lease)).toBe(leasesMax);
});

test('leaked sessions block neither leases nor the sessions of other clients', () => {
  const driver = createTree(5);
  expect(take(driver, '10.0.0.1', session)).toBe(leasesMax);
  expect(driver.command(session).reply).toMatchObject({
    code: 'ERR_OVERLOADED',
    detail: expect.stringContaining('2000 sessions; `doozer lease list`'),
  });
  expect(take(driver, '10.0.0.2', session)).toBe(2);
  expect(take(driver, '10.0.0.1', lease)).toBe(leasesMax);
});

test('leaked locks leave a reserve for other clients, which is bounded too', () => {
  const driver = createTree(5);
  expect(take(driver, '10.0.0.1', lock)).toBe(2200);
  for (let n = 0; n < 150; n++) take(driver, `10.0.1.${n}`, lock);
  expect(driver.state.leases.size).toBe(2400);
});

test('an ended lease makes room for its holder again', () => {
  const driver = createTree(5);
  take(driver, '10.0.0.1', lease);
  take(driver, '10.0.0.2', lease, 2);
  driver.command({ kind: 'revoke', lease: leaseId(driver.state.appliedIndex) });
  expect(take(driver, '10.0.0.2', lease)).toBe(1);
});

test.each([
  [4, 2, ''],
  [5, 3, '10.0.0.1'],
])(
  'behaviour version %i has snapshot format %i and the address "%s"',
  (version, format, address) => {
    const driver = createTree(version);
    take(driver, '10.0.0.1', session, 3);
    take(driver, '10.0.0.1', lease, 2);
    const chunks = [...encodeSnapshot(driver.state)];
    expect(chunks[0]?.[0]).toBe(format);
    const decoder = createSnapshotDecoder();
    for (const chunk of chunks) decoder.push(chunk);
    const state = decoder.finish();
    checkTree(state);
    expect(formatStateDigest(state)).toBe(formatStateDigest(driver.state));
    expect(state.leases.get(leaseKey(leaseId(state.appliedIndex)))?.address).toBe(address);
    expect(state.leaseCounts).toMatchObject({ leases: 2, sessions: 3 });
    expect(withoutSessions(state).leaseCounts).toMatchObject({ leases: 5, sessions: 0 });
  },
);
