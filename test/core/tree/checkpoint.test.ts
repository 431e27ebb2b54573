// The `checkpoint` command, which records deadlines of leases.
import { expect, test } from 'vitest';
import { checkTree } from '../../../sim/checkers/tree/invariants.ts';
import { leaseId, term } from '../../../src/base/index.ts';
import {
  createSnapshotDecoder,
  encodeSnapshot,
  formatStateDigest,
  leaseKey,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

function withLease(behaviourVersion: number) {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  const { lease } = driver.command({ kind: 'grant', lengthMs: 60_000, window: 4 }).reply;
  const checkpoint = (leftMs: number, ofTerm = 1) => {
    const leases = [lease, leaseId(999)].map((id) => ({ lease: id, leftMs }));
    return driver.command({ kind: 'checkpoint', term: term(ofTerm), leases }).reply;
  };
  const deadline = () => driver.state.leases.get(leaseKey(lease))?.deadline;
  return { driver, lease, checkpoint, deadline };
}

test('never lowers a deadline, takes no revision, and has no effect in another term', () => {
  const { driver, checkpoint, deadline } = withLease(4);
  const { revision } = driver.state;
  expect(checkpoint(5000, 2)).toMatchObject({ kind: 'refused', revision });
  expect(deadline()).toBe(null);
  expect(checkpoint(5000)).toEqual({ kind: 'applied', revision });
  const first = driver.state.clusterTime + 5000;
  checkpoint(0);
  expect(deadline()).toBe(first);
  checkTree(driver.state);
});

test('includes deadlines in the digest and in format 2 snapshots', () => {
  const [one, other] = [withLease(4), withLease(4)];
  one.checkpoint(0);
  other.checkpoint(1);
  expect(formatStateDigest(one.driver.state)).not.toBe(formatStateDigest(other.driver.state));
  const chunks = [...encodeSnapshot(one.driver.state)];
  expect(chunks[0]?.[0]).toBe(2);
  const decoder = createSnapshotDecoder();
  for (const chunk of chunks) decoder.push(chunk);
  expect(decoder.finish().leases.get(leaseKey(one.lease))?.deadline).toBe(one.deadline());
});

test('under behaviour version 3, has the same effect as an unreadable command in 0.2.0', () => {
  const [current, released] = [withLease(3), withLease(3)];
  current.checkpoint(5000);
  released.driver.command({ kind: 'unreadable' });
  expect(formatStateDigest(current.driver.state)).toBe(formatStateDigest(released.driver.state));
  expect([...encodeSnapshot(current.driver.state)][0]?.[0]).toBe(1);
});
