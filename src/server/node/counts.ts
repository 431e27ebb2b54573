import { Histogram, secondsBounds } from '../../base/index.ts';

/** What a node has done since it was started: plain numbers, added to where the thing happens. Nothing is decided by it. */
export class Counters {
  /** Times it stood for election, after a pre-vote. */
  elections = 0;
  /** Times it followed, or became, another leader than before. */
  leaderChanges = 0;
  /** Commands of its own clients, and of those what did not come to an answer of the tree. */
  proposals = 0;
  proposalsFailed = 0;
  /** From a client's command to its being applied here, in seconds. */
  readonly commitSeconds = new Histogram(secondsBounds);
  snapshotsWritten = 0;
  snapshotsInstalled = 0;
  /** Of the newest snapshot that it wrote; 0: none since the start. */
  snapshotBytes = 0;
}

/** The same for meters, with what waits in the node. */
export type NodeCounts = Readonly<Counters> & {
  readonly proposalsWaiting: number;
  readonly readsWaiting: number;
  /** Log bytes after the newest snapshot. */
  readonly logTailBytes: number;
};
