import { Histogram, secondsBounds } from '../../base/index.ts';
import type { ValueCounts } from '../values/index.ts';

/**
 * Counters for metrics, reset when the node starts. Components increment them directly, and no
 * logic depends on them.
 */
export class Counters {
  /** How often this node became a candidate after winning a pre-vote. */
  electionCount = 0;
  /** How often this node saw a different leader than before, including itself. */
  leaderChangeCount = 0;
  /**
   * Commands from this node's clients, and how many of them failed without a reply from the tree.
   */
  proposalCount = 0;
  proposalsFailed = 0;
  /** The time from receiving a client's command to applying it on this node, in seconds. */
  readonly commitSeconds = new Histogram(secondsBounds);
  snapshotsWritten = 0;
  snapshotsInstalled = 0;
  entriesSentFromDisk = 0;
  valuesRepaired = 0;
  /** The operations of the etcd transactions that this node applied. */
  etcdPutCount = 0;
  etcdDeleteCount = 0;
  /**
   * The size of the latest snapshot that this node wrote, or 0 if it has written none since it
   * started.
   */
  latestSnapshotBytes = 0;
}

/** The counters plus the current queue lengths, for metrics. */
export type NodeCounts = Readonly<Counters> & {
  readonly proposalsWaiting: number;
  readonly readsWaiting: number;
  /** Log bytes after the latest snapshot. */
  readonly logTailBytes: number;
  readonly values: ValueCounts;
};
