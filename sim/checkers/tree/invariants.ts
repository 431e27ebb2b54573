import { assert, isExpiry, isMember, must, noLease, parseNodeId } from '../../../src/base/index.ts';
import { commonPrefixLength, isBelow, type Path, rootPath } from '../../../src/core/paths/index.ts';
import { createSavedReply, leaseDigest, leaseKey } from '../../../src/core/tree/lease.ts';
import { LeaseCounts, leasePoolFor } from '../../../src/core/tree/lease-counts.ts';
import { countFiles } from '../../../src/core/tree/quotas/apply.ts';
import { parseQuotaLimits, toQuotaFile } from '../../../src/core/tree/quotas/files.ts';
import { countReserved } from '../../../src/core/tree/quotas/reserve.ts';
import { listSlots } from '../../../src/core/tree/slots.ts';
import { DigestSum, sameDigest, zeroDigest } from '../../../src/core/tree/snapshot/digest.ts';
import type { TreeState } from '../../../src/core/tree/state.ts';
import { runAllSteps } from '../../../src/core/tree/steps.ts';
import {
  directoryAt,
  directoryUsage,
  listNewDirectories,
} from '../../../src/core/tree/storage/directories.ts';
import { fileLargePartBytes } from '../../../src/core/tree/storage/large-values.ts';
import { bodyLength } from '../../../src/core/tree/storage/stored.ts';
import { fileUsage, leaseUsage } from '../../../src/core/tree/usage.ts';
import { checkEtcd } from './etcd-invariants.ts';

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
  checkLeaseCounts(state);
  checkQuotaUsage(state);
  if (state.etcd !== null) checkEtcd(state, state.etcd);
  assert(
    (state.lastEvent?.revision ?? 0) === state.revision,
    'T1: the last event must have the current revision',
  );
}

function checkFiles({
  expiringFileCount,
  files,
  filesDigest,
  queues,
  reserved,
  revision,
  leases,
}: TreeState): void {
  let unmatched = reserved;
  let expiringFiles = 0;
  const sum = new DigestSum(zeroDigest);
  let leasedFiles = 0;
  let unmatchedQueues = queues;
  for (const [path, file] of files.entries()) {
    assert(file.created >= 1, 'T1: the created revision of a file must be at least 1');
    assert(file.created <= file.changed, 'T1: a file cannot change before it is created');
    assert(file.changed <= revision, 'T1: a file cannot be newer than the tree');
    if (isExpiry(file.lease)) expiringFiles++;
    else if (file.lease !== noLease) {
      leasedFiles++;
      const lease = must(leases.get(leaseKey(file.lease)), 'T4: the lease of a file must exist');
      assert(lease.files.has(path), 'T4: a lease must list each of its files');
    }
    sum.addFile(path, file);
    unmatchedQueues = unmatchedQueues.withFile(path, bodyLength(file), -1);
    unmatched = countReserved(
      unmatched,
      { path, valueBytes: bodyLength(file), lease: file.lease },
      -1,
    );
  }
  assert(
    sameDigest(sum.sum, filesDigest),
    'T2: the files digest must equal the sum over all files',
  );
  assert(expiringFiles === expiringFileCount, 'expiringFileCount must match the files');
  assert(
    [unmatched, unmatchedQueues.all].flatMap(Object.values).every((total) => total === 0),
    'the reserved totals and those of the queues must match the files',
  );
  let listedFiles = 0;
  for (const [, lease] of leases.entries()) listedFiles += lease.files.size;
  assert(listedFiles === leasedFiles, 'T4: a lease must list only its own files');
}

function checkLeases({ leases, leasesDigest, appliedIndex }: TreeState): void {
  const sum = new DigestSum(zeroDigest);
  for (const [key, lease] of leases.entries()) {
    assert(key === leaseKey(lease.id), 'T4: a lease must be stored under its id');
    assert(lease.id <= appliedIndex, 'T4: a lease id cannot exceed the applied index');
    sum.addDigest(leaseDigest(lease));
    const { session, id } = lease;
    if (session === null) continue;
    let minSeq = session.ackedBelow;
    let bytes = 0;
    for (const saved of session.replies) {
      assert(saved.seq >= minSeq, 'S1: saved replies must be unacknowledged and sorted');
      assert(
        saved.seq < session.ackedBelow + session.window,
        'S1: saved replies must be within the window',
      );
      minSeq = saved.seq + 1;
      const recomputed = createSavedReply(id, saved.seq, saved.reply);
      bytes += recomputed.valueBytes;
      sum.addDigest(recomputed.digest);
    }
    assert(
      bytes === session.replyBytes,
      'S1: replyBytes must equal the sum over all saved replies',
    );
  }
  assert(
    sameDigest(sum.sum, leasesDigest),
    'T2: the leases digest must equal the sum over all leases',
  );
}

function checkUsage({ files, leases, fileBytes, largeValueBytes, leaseBytes }: TreeState): void {
  let sum = 0;
  for (const [path, file] of files.entries()) sum += fileUsage(path, file);
  assert(sum === fileBytes, 'fileBytes must equal the sum over all files');
  let largeSum = 0;
  for (const [path, file] of files.entries())
    largeSum += fileLargePartBytes(path, bodyLength(file));
  assert(largeSum === largeValueBytes, 'largeValueBytes must equal the sum over all files');
  sum = 0;
  for (const [, lease] of leases.entries()) sum += leaseUsage(lease);
  assert(sum === leaseBytes, 'leaseBytes must equal the sum over all leases');
}

function checkLeaseCounts({ leases, leaseCounts }: TreeState): void {
  const message = 'leaseCounts must match the leases';
  let counts = new LeaseCounts();
  for (const [, lease] of leases.entries()) counts = counts.with(lease);
  assert(counts.leases === leaseCounts.leases && counts.sessions === leaseCounts.sessions, message);
  for (const [, lease] of leases.entries()) {
    const pool = leasePoolFor(lease.session?.window ?? 0);
    assert(counts.countHeldBy(pool, lease) === leaseCounts.countHeldBy(pool, lease), message);
  }
}

function checkQuotaUsage(state: TreeState): void {
  for (const quota of state.quotas.list()) {
    const file = must(state.files.get(toQuotaFile(quota.path)), 'a quota must have its file');
    const limits = parseQuotaLimits(file.body);
    assert(
      limits?.filesMax === quota.filesMax && limits.bytesMax === quota.bytesMax,
      'a quota must have the limits of its file',
    );
    const { files, bytes } = runAllSteps(countFiles(state, quota.path));
    assert(
      files === quota.files && bytes === quota.bytes,
      "a quota's usage must equal the sum over its directory",
    );
  }
}

function checkDirectories({ files, directories }: TreeState): void {
  const counts = new Map<Path, number>([[rootPath, 0]]);
  let last: Path | null = null;
  for (const [file] of files.entries()) {
    assert(!directories.has(file), 'T3: a path cannot be both a file and a directory');
    assert(last === null || !isBelow(file, last), 'T3: a file cannot be below another file');
    // In walk order, a file adds a name to the lowest directory that it shares with the previous one.
    const sharedEnd = file.lastIndexOf('/', commonPrefixLength(last ?? rootPath, file) - 1);
    const shared = directoryAt(file, sharedEnd);
    counts.set(shared, (counts.get(shared) ?? 1) + 1);
    for (const directory of listNewDirectories(shared, file)) counts.set(directory, 1);
    last = file;
  }
  assert(counts.size === directories.size, 'T3: only the root directory may be empty');
  let usageBytes = 0;
  for (const [at, count] of counts) {
    usageBytes += directoryUsage(at.length);
    assert(directories.get(at) === count, "T3: a directory's count must match its children");
  }
  assert(
    usageBytes === directories.usageBytes,
    'usageBytes must equal the sum over all directories',
  );
}

function checkSlots({ files, membership, membershipInForce }: TreeState): void {
  if (membershipInForce.addresses.size === 0) return;
  const seen = new Set<string>();
  for (const { memberId } of listSlots(files)) {
    if (memberId === '') continue;
    const id = parseNodeId(memberId);
    assert(id !== null, 'T7: a slot must be empty or contain a node id');
    assert(
      isMember(membership, id) || isMember(membershipInForce, id),
      'T7: a slot must contain the id of a member',
    );
    assert(!seen.has(id), 'T7: a member cannot occupy two slots');
    seen.add(id);
  }
}

/**
 * Asserts the invariants between a state and a later one. Cheap enough for every loop iteration.
 */
export function checkTreeStep(before: TreeState, after: TreeState): void {
  assert(before.appliedIndex <= after.appliedIndex, 'R1: the applied index must not decrease');
  assert(before.appliedTerm <= after.appliedTerm, 'R2: terms must not decrease along the log');
  assert(before.revision <= after.revision, 'T1: the revision must not decrease');
  assert(before.clusterTime <= after.clusterTime, 'T5: cluster time must not decrease');
  assert(
    before.lineage === null || after.lineage !== null,
    'a bootstrapped cluster must keep its lineage',
  );
}
