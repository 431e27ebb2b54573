import { clusterTime, type LeaseId, leaseId } from '../../../base/index.ts';
import { comparePaths, type Path } from '../../paths/index.ts';
import {
  createSavedReply,
  estimateLeaseRetainedBytes,
  type Lease,
  leaseDigest,
  leaseKey,
  noLeasedFiles,
  type Session,
  withLeasedFile,
} from '../lease.ts';
import { LeaseCounts } from '../lease-counts.ts';
import { SavedReplies, type SavedReply } from '../saved-replies.ts';
import type { TreeState } from '../state.ts';
import { PathMapBuilder } from '../storage/path-map.ts';
import { authorsVersion, deadlinesVersion, leaseReserveVersion } from '../types.ts';
import { leaseUsage, overheadBytes } from '../usage.ts';
import type { ByteReader } from './bytes.ts';
import { DigestSum, zeroDigest } from './digest.ts';
import { readReply } from './replies.ts';

type DecodedLease = { readonly lease: Lease; files: Lease['files'] };

/** Decodes the leases of a snapshot, then attaches the files that refer to them. */
export class LeasesReader {
  readonly #decoded = new Map<LeaseId, DecodedLease>();
  readonly #digestSum = new DigestSum(zeroDigest);
  #lastLeaseKey: Path | null = null;
  #usageBytes = 0;
  #counts = new LeaseCounts();

  /** The sum of `leaseUsage` so far. */
  get usageBytes(): number {
    return this.#usageBytes;
  }

  get size(): number {
    return this.#decoded.size;
  }

  readLease(reader: ByteReader, behaviourVersion: number): void {
    const id = leaseId(reader.varint());
    const key = leaseKey(id);
    if (this.#lastLeaseKey !== null && comparePaths(this.#lastLeaseKey, key) >= 0) {
      reader.fail('leases out of order');
    }
    this.#lastLeaseKey = key;
    const lengthMs = reader.varint();
    const owner = behaviourVersion >= authorsVersion ? reader.text() : '';
    const stored = behaviourVersion >= deadlinesVersion ? reader.varint() : 0;
    const deadline = stored === 0 ? null : clusterTime(stored - 1);
    const address = behaviourVersion >= leaseReserveVersion ? reader.text() : '';
    const window = reader.varint();
    const session = window === 0 ? null : readSession(reader, id, window);
    const files = noLeasedFiles;
    const lease: Lease = { id, lengthMs, deadline, owner, address, files, session };
    this.#digestSum.addDigest(leaseDigest(lease));
    for (const { digest } of session?.replies ?? []) this.#digestSum.addDigest(digest);
    this.#decoded.set(id, { lease, files });
    this.#usageBytes += leaseUsage(lease);
    this.#counts = this.#counts.with(lease);
  }

  /** Attaches a file to its lease. Returns false if the lease does not exist. */
  attachFile(path: Path, key: string | null, id: LeaseId): boolean {
    const read = this.#decoded.get(id);
    if (read === undefined) return false;
    read.files = withLeasedFile(read.files, path, key);
    this.#usageBytes += overheadBytes.leasedFile;
    return true;
  }

  finish(): Pick<TreeState, 'leases' | 'leasesDigest' | 'leaseBytes' | 'leaseCounts'> {
    const leases = new PathMapBuilder<Lease>();
    for (const { lease, files } of this.#decoded.values()) {
      leases.add(leaseKey(lease.id), { ...lease, files });
    }
    return {
      leases: leases.finish(estimateLeaseRetainedBytes),
      leasesDigest: this.#digestSum.sum,
      leaseBytes: this.#usageBytes,
      leaseCounts: this.#counts,
    };
  }
}

function readSession(reader: ByteReader, id: LeaseId, window: number): Session {
  const ackedBelow = reader.varint();
  const replies: SavedReply[] = [];
  let replyBytes = 0;
  let minSeq = ackedBelow;
  for (let left = reader.varint(); left > 0; left--) {
    const seq = reader.varint();
    if (seq < minSeq || seq >= ackedBelow + window)
      reader.fail('saved reply outside the session window');
    minSeq = seq + 1;
    const saved = createSavedReply(id, seq, readReply(reader));
    replies.push(saved);
    replyBytes += saved.valueBytes;
  }
  return { window, ackedBelow, replies: SavedReplies.of(replies), replyBytes };
}
