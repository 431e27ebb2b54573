// Limits of Raft, membership, peer links and replicas.
import { kib, mib } from './units.ts';

export const clusterLimits = {
  /**
   * The total size and number of entries in one append request. At least one entry is always sent.
   */
  appendBytesMax: mib,
  appendEntriesMax: 4096,
  /** The number of applied in-memory log entries that share one buffer. */
  packedEntries: 256,
  /** Unacknowledged appends to one follower. At the limit, the leader waits. */
  inFlightBytesMax: 8 * mib,
  inFlightMessagesMax: 256,
  /** The leader's uncommitted entries. At the limit, writes wait. */
  uncommittedBytesMax: 64 * mib,
  /** Pending proposals on one node. Further writes wait. */
  proposalsMax: 65_536,
  /** The total size of pending proposals. Further writes wait. */
  proposalBytesMax: 256 * mib,
  /** Writes that wait for their turn on one node. Further ones are rejected as overloaded. */
  waitingWritesMax: 65_536,
  /** Writes up to this size overtake the delayed writes of other connections. */
  overtakingWriteBytes: 8 * kib,
  /**
   * The total size of the writes that peers have forwarded and that wait for the next loop
   * iteration. Further writes are dropped and resent.
   */
  forwardedWriteBytesMax: 64 * mib,
  /**
   * Concurrent membership changes and leadership transfers requested from one node. Further ones
   * are rejected.
   */
  changesMax: 64,
  /** Peer messages waiting for the next loop iteration. Further frames are dropped and resent. */
  inboxMessagesMax: 65_536,
  /** Unsent bytes to one peer. Further messages are dropped and resent later. */
  unsentPeerBytesMax: 32 * mib,
  /**
   * Inbound peer links to one node, including those awaiting a hello. Further ones are closed
   * immediately.
   */
  peerLinksMax: 256,
  /**
   * Peer addresses that a node dials. At the limit, addresses from outside the membership are
   * skipped.
   */
  peerAddressesMax: 256,
  /** The timeout from dialling, or from a link's first byte, to the peer's hello. */
  peerHelloTimeoutMs: 3000,
  /**
   * An idle link is probed at this interval, and closed after the third interval without a
   * response.
   */
  peerIdleMs: 1000,
  peerIdleIntervalsMax: 3,
  /**
   * A slowly arriving message counts as progress each time `progressBytesMin` more bytes arrive,
   * but at most once per `progressEveryMs`. A link that is slower than this is treated as idle.
   */
  progressBytesMin: 4 * kib,
  progressEveryMs: 25,
  /** The range of the exponential backoff, with jitter, before redialling a peer. */
  peerRedialMsMin: 50,
  peerRedialMsMax: 2000,
  /** Voters and learners combined. At the limit, a joining node is rejected. */
  membersMax: 64,
  /**
   * Characters in a member's address; a host name has at most 253. A longer one gets
   * ERR_BAD_ARGUMENT.
   */
  addressLengthMax: 512,
  votersMax: 15,
  /** The nodes, and the addresses, that stay out after `etcdctl member remove`. Older ones may join again. */
  removedMembersMax: 256,
  /**
   * Voter slots, which are the files in /ctl/cal. While there are more, changes to the slots do not
   * affect the membership.
   */
  slotsMax: 256,
  /** Snapshots that a leader sends concurrently. Further followers wait. */
  snapshotStreamsMax: 4,
  /** How often a node logs its progress while it loads, receives or restores its data. */
  progressLogMs: 5000,
  /**
   * A member that reports that it is loading is not removed until it has been away this long. By
   * then it probably hangs, or crashes during every start.
   */
  memberLoadingMsMax: 1_800_000,
  /**
   * The blocks of a snapshot that is sent in file order, which is enough for 200 GiB. A larger one is
   * sent in key order.
   */
  snapshotBlocksMax: 2 ** 20,
  /** The size of one snapshot chunk on the wire. */
  snapshotChunkBytesMax: 256 * kib,
  /**
   * The size of one log feed response, and the longest that a request may wait for a commit.
   * Remaining entries go in the next response.
   */
  feedBytesMax: mib,
  feedEntriesMax: 1024,
  feedWaitMsMax: 30_000,
  /** Pending log feed requests on one connection. Further ones are rejected as overloaded. */
  feedReadersMax: 16,
  /** Snapshots that are open for log feed readers. Further ones are rejected as overloaded. */
  feedSnapshotsMax: 4,
  /**
   * The timeout for creating a snapshot for a log feed reader, and the timeout for a reader that
   * stops reading the snapshot.
   */
  feedSnapshotTimeoutMs: 60_000,
  feedIdleTimeoutMs: 30_000,
  /**
   * A replica's polling interval when there are no new entries, and its minimum interval under
   * load.
   */
  replicaPollMs: 500,
  replicaPollMsMin: 5,
  /**
   * A replica's maximum backoff before it tries another source node, and how often it checks for a
   * better source.
   */
  replicaRetryMsMax: 5000,
  replicaSourceCheckMs: 60_000,
  /** Replicas that a node lists as its readers. Further ones are omitted. */
  replicasShownMax: 100,
  /**
   * The files in /ctl/replicas that nodes read. `doozer status` queries all of these replicas at
   * once. A further replica works, but logs that it is not recorded.
   */
  replicaRecordsMax: 250,
  /** How long a stopping replica waits for the deletion of its record. The record may then remain. */
  replicaWithdrawMs: 2000,
  /** The tree digests, each at a different index, that a node reports at once. */
  digestPointsMax: 18,
  /** How often nodes compare tree digests. */
  digestEveryMs: 1000,
  /** A member is reported as unresponsive after this long. `--member-timeout` removes it later. */
  memberUnresponsiveMs: 5000,
  /**
   * How long a member may be away after a clean stop, as for a reboot, before the leader logs that as an
   * error. The alarm itself is raised as for any other cause.
   */
  memberRestartMs: 60_000,
  /**
   * A member does not count as available after this long without contact, by which time an election
   * would have started.
   */
  memberAvailableMs: 1000,
  /** How often a member repeats to the leader that it lacks a link, and how long that report counts. */
  linkReportEveryMs: 500,
  linkReportValidMs: 3000,
  /**
   * The cluster counts as unable to write if the leader has had an uncommitted entry for this long.
   */
  uncommittedMs: 2000,
  /**
   * Clock skew between machines above this is reported. Only logs and certificates depend on these
   * clocks.
   */
  clockSkewWarningMs: 2000,
  /**
   * How far the index and revision jump in a forced recovery, to exceed any value that a client may
   * have seen. This covers 18 hours at 15,000 writes per second.
   */
  epochJump: 1_000_000_000,
  /**
   * Pending keep-alive requests that one node has forwarded to the leader. Further ones are
   * rejected as overloaded.
   */
  keepAlivesMax: 65_536,
  /** The tick interval of the Raft core. */
  tickMs: 10,
  heartbeatTicks: 10,
  /** Each election timeout is drawn at random from [this, 2 * this). */
  electionTimeoutTicks: 50,
  /**
   * The delay before an early campaign after the link to the leader closes, drawn from [min, max].
   */
  linkHintTicksMin: 1,
  linkHintTicksMax: 3,
  /** A learner is promoted after staying caught up for this long. */
  promoteAfterMs: 1000,
  /** A new member of `doozer-etcd` waits this long for all initial members, before a majority suffices. */
  seedStartWaitMs: 5000,
  /** How often a member of `doozer-etcd` queries an initial member that has never joined. */
  absentSeedPollMs: 1000,
  /** How long such a member, once it returns, lets the cluster that started without it give way. */
  giveWayMs: 10_000,
  /** The timeouts for finding and joining a cluster double whenever they expire, up to this factor. */
  joinTimeoutFactorMax: 8,
  /** Timeouts that include a DNS lookup grow by twice the duration of recent ones, counted up to this. */
  slowLookupMsMax: 6000,
  /** How often a node that has chosen its own address checks those of its machine. */
  ownAddressCheckMs: 1000,
  /** How long the nodes behind a seed name must stay the same before they bootstrap a cluster. */
  seedSettleMs: 2000,
  /**
   * How long an empty node keeps querying an address that is no longer listed. It also replaces
   * `seedSettleMs` if the answers for a name omit some of its nodes.
   */
  seedMemoryMs: 20_000,
  /** The addresses that an empty node queries. With more, it can join but does not bootstrap. */
  seedAddressesMax: 256,
  /** The seeds of a new or restored cluster become voters together, unless one attaches this much later. */
  seedAttachWaitMs: 10_000,
  /** The same wait for a seed that has attached, but is still catching up. */
  seedCatchUpWaitMs: 60_000,
  /** The default and minimum of `--member-timeout`, after which an unresponsive member is removed. */
  silenceMs: 60_000,
  silenceMinMs: 1000,
  /**
   * The steps of subtree deletions, and etcd writes that compare ranges, that a node has in flight.
   * Further ones wait, because every later entry and keep-alive would wait for all of them.
   */
  slowWritesMax: 32,
  /** Time spent applying entries before yielding to the event loop. */
  applySliceMs: 4,
  /** The keys that a large entry writes or deletes between two opportunities to pause. */
  applySteps: 256,
  /**
   * Once one entry has taken `longEntryMs`, requests do not time out and leases do not expire until
   * `longEntryGraceMs` after it, because they and their keep-alives wait for that entry.
   */
  longEntryMs: 250,
  longEntryGraceMs: 1000,
  /** Long entries that follow each other for longer than this suspend nothing, or no lease would expire. */
  longEntrySeriesMsMax: 60_000,
  /**
   * The events of one entry that the native history records. With more, it restarts after the entry,
   * and the native watches that may be affected end as compacted.
   */
  entryEventsMax: 50_000,
  /**
   * The longer slice for a batch of at most `smallBatchEntriesMax` entries. Each slice ends with one
   * write to every connection that watches, which can cost more than applying the whole batch.
   */
  smallBatchSliceMs: 20,
  smallBatchEntriesMax: 64,
} as const;
