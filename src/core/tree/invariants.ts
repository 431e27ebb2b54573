import { assert, isMember, must, noLease, parseNodeId } from '../../base/index.ts';
import { commonPrefixLength, isBelow, type Path, rootPath } from '../paths/index.ts';
import { DigestSum, noDigest, sameDigest } from './digest.ts';
import { directoryAt, newEntries } from './directories.ts';
import { leaseDigest, leaseKey, savedReply } from './lease.ts';
import { slotsOf } from './slots.ts';
import type { TreeState } from './state.ts';
import { fileUsage, leaseUsage } from './usage.ts';

/**
 * Asserts all invariants of a state. It reads the whole tree, so it is meant for tests and the
 * simulator.
 */
export function checkTree(state: TreeState): void {
  checkFiles(state);
  checkDirectories(state);
  checkSlots(state);
  checkLeases(state);
  checkUsage(state);
  assert(
    (state.lastEvent?.revision ?? 0) === state.revision,
    'T1: the last event stands at the revision',
  );
}

function checkFiles({ files, filesDigest, revision, leases }: TreeState): void {
  const sum = new DigestSum(noDigest);
  let tied = 0;
  for (const [path, file] of files.entries()) {
    assert(file.created >= 1, 'T1: a file was created at a revision');
    assert(file.created <= file.changed, 'T1: a file was changed when it was created or later');
    assert(file.changed <= revision, 'T1: no file was changed after the tree');
    if (file.lease !== noLease) {
      tied++;
      const lease = must(leases.get(leaseKey(file.lease)), 'T4: the lease of a file exists');
      assert(lease.files.has(path), 'T4: a lease knows its files');
    }
    sum.add(path, file);
  }
  assert(sameDigest(sum.sum, filesDigest), 'T2: the digest is the sum over all files');
  let known = 0;
  for (const [, lease] of leases.entries()) known += lease.files.size;
  assert(known === tied, 'T4: a lease knows no file that is not its own');
}

function checkLeases({ leases, leasesDigest, appliedIndex }: TreeState): void {
  const sum = new DigestSum(noDigest);
  for (const [key, lease] of leases.entries()) {
    assert(key === leaseKey(lease.id), 'T4: a lease stands under its id');
    assert(lease.id <= appliedIndex, 'T4: the id of a lease is the index that granted it');
    sum.addDigest(leaseDigest(lease));
    const { session, id } = lease;
    if (session === null) continue;
    let least = session.ackedBelow;
    let bytes = 0;
    for (const saved of session.replies) {
      assert(saved.seq >= least, 'S1: answers are above what was acknowledged, by number');
      assert(saved.seq < session.ackedBelow + session.window, 'S1: answers are in the window');
      least = saved.seq + 1;
      const anew = savedReply(id, saved.seq, saved.reply);
      bytes += anew.bytes;
      sum.addDigest(anew.digest);
    }
    assert(bytes === session.replyBytes, 'S1: what answers hold is counted');
  }
  assert(sameDigest(sum.sum, leasesDigest), 'T2: the digest is the sum over all leases');
}

function checkUsage({ files, leases, fileBytes, leaseBytes }: TreeState): void {
  let sum = 0;
  for (const [path, file] of files.entries()) sum += fileUsage(path, file);
  assert(sum === fileBytes, 'fileBytes is the sum over all files');
  sum = 0;
  for (const [, lease] of leases.entries()) sum += leaseUsage(lease);
  assert(sum === leaseBytes, 'leaseBytes is the sum over all leases');
}

function checkDirectories({ files, directories }: TreeState): void {
  const counts = new Map<Path, number>([[rootPath, 0]]);
  let last: Path | null = null;
  for (const [file] of files.entries()) {
    assert(!directories.has(file), 'T3: no path is both a file and a directory');
    assert(last === null || !isBelow(file, last), 'T3: no file stands above another');
    // In walk order, a file adds a name to the lowest directory that it shares with the previous one.
    const sharedEnd = file.lastIndexOf('/', commonPrefixLength(last ?? rootPath, file) - 1);
    const shared = directoryAt(file, sharedEnd);
    counts.set(shared, (counts.get(shared) ?? 1) + 1);
    for (const directory of newEntries(shared, file)) counts.set(directory, 1);
    last = file;
  }
  assert(counts.size === directories.size, 'T3: every directory holds a name, but the root');
  for (const [at, count] of counts) {
    assert(directories.get(at) === count, 'T3: a directory counts the names it holds');
  }
}

function checkSlots({ files, membership, membershipInForce }: TreeState): void {
  if (membershipInForce.addresses.size === 0) return;
  const seen = new Set<string>();
  for (const { holder } of slotsOf(files)) {
    if (holder === '') continue;
    const id = parseNodeId(holder);
    assert(id !== null, 'T7: a slot is empty or holds an id');
    assert(
      isMember(membership, id) || isMember(membershipInForce, id),
      'T7: a slot holds the id of a member',
    );
    assert(!seen.has(id), 'T7: a member stands in one slot only');
    seen.add(id);
  }
}

/**
 * Asserts the invariants between a state and a later one. Cheap enough for every loop iteration.
 */
export function checkTreeStep(before: TreeState, after: TreeState): void {
  assert(before.appliedIndex <= after.appliedIndex, 'R1: the applied index never falls');
  assert(before.appliedTerm <= after.appliedTerm, 'R2: terms along the log never fall');
  assert(before.revision <= after.revision, 'T1: the revision never falls');
  assert(before.clusterTime <= after.clusterTime, 'T5: cluster time never falls');
  assert(
    before.lineage === null || after.lineage !== null,
    'a cluster that was founded stays founded',
  );
}
