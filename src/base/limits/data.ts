// Limits of files, transactions, leases, history, watches and scans.
import { kib, mib } from './units.ts';

export const dataLimits = {
  /** The size of a file's body. A larger write is rejected before it is proposed. */
  valueBytesMax: mib,
  /** The length of a path or glob. A longer one is rejected. */
  pathBytesMax: 4 * kib,
  /**
   * Pending WAIT requests and watches on one connection. Further ones are rejected as overloaded.
   */
  watchersPerConnectionMax: 10_000,
  /**
   * Pending WAIT requests and watches on all connections of a node. The limit is lower on a node
   * with little memory.
   */
  watchersMax: 1_000_000,
  /** The watches that the library sends before it waits for the node. Further ones are queued. */
  watchStartsMax: 1024,
  /** The library warns once the node has refused its watches for this long. */
  watchRefusalWarningMs: 1000,
  /** The share of the memory quota, or of another limit that can fill up, at which an alarm is raised. */
  capacityAlarmPercent: 80,
  /**
   * At a full quota, accounts can still be added until there are this many, and so can etcd's users and
   * roles. An account's file can be written up to this size.
   */
  quotaExemptAccountsMax: 1000,
  quotaExemptAccountBytesMax: 16 * kib,
  /** The alarm about rejected watches clears after this long without a rejection. It exceeds a client's back-off. */
  watchesRefusedAlarmMs: 60_000,
  /** Clients must have waited for memory for this long before an alarm is raised, because bursts are normal. */
  clientMemoryAlarmMs: 10_000,
  /** An alarm about a directory's quota lasts this long after the usage has fallen, unless the quota changes. */
  directoryQuotaAlarmHoldMs: 30_000,
  /** The search for the largest user of a quota names no path deeper than this many levels. */
  largestUserDepthMax: 8,
  /** The clients that such a search counts separately. Beyond that, it forgets the smaller half. */
  tallyUsersMax: 2000,
  /** The pause between two searches is this many times the duration of the last one. */
  largestUserPauseFactor: 50,
  /** The shortest pause between two searches. */
  largestUserPauseMsMin: 5000,
  /** The detail of an active alarm, such as its largest user, is logged again at most this often, if it has changed. */
  alarmDetailLogMs: 600_000,
  /** The range of `--quota`. */
  quotaBytesMin: mib,
  quotaBytesMax: 1024 * 1024 * mib,
  /**
   * The default disk quota, and the largest share of the disk that it may have. The history adds up
   * to half of the quota, and replaced values can double the sum.
   */
  diskQuotaBytes: 8192 * mib,
  diskQuotaPercent: 25,
  /**
   * An idle watch is checked every `watchProgressCheckMs`. It gets a progress notification once the
   * revision has advanced by `watchProgressRevisions` since its last message. If the revision has
   * advanced by less, it gets one every `watchProgressChecks` checks.
   */
  watchProgressCheckMs: 1000,
  watchProgressRevisions: 500,
  watchProgressChecks: 10,
  /** The revisions examined and the events delivered per slice while a watch catches up. */
  catchUpRevisions: 1024,
  catchUpEvents: 128,
  /**
   * Long reads run in slices. A slice ends after `scanSliceMs`, or after `scanSliceSteps` steps of
   * about one file each. In each iteration of the event loop, new reads share `scanSlices` slices
   * and paused reads share the same number, across all clients.
   */
  scanSliceMs: 1,
  scanSliceSteps: 2048,
  scanSlices: 4,
  /** Concurrent scans on one native connection. Further ones wait. */
  scansPerConnectionMax: 8,
  /**
   * Paths examined to find out whether a client with restricted permissions may see the directory
   * that blocks its write. Past the limit, the client gets ERR_ACCESS_DENIED.
   */
  refusalScanSteps: 256,
  /**
   * The glob matching budget for publishing one change, in the units of `Glob.matchCost`: a base
   * amount plus an amount per event. Remaining watches get their events in later iterations of the
   * event loop.
   */
  watchMatchWork: 30_000,
  watchMatchWorkPerEvent: 3000,
  /**
   * Events delivered to watches for one change or in one later iteration. The rest are delivered
   * later.
   */
  watchDeliveries: 1024,
  /**
   * The glob matching budget for one search of history, and the cost of reading one event. A longer
   * search continues later.
   */
  watchSearchWork: 500_000,
  watchEventReadWork: 50,
  /** The message of a change. Each of its requests stores it. A longer one is rejected. */
  changeMessageBytesMax: 1024,
  /** The name of the command or action that made a change. A longer one is rejected. */
  changeActionLengthMax: 64,
  /** Names or files per page in the native protocol. A full page ends with `more`. */
  pageEntriesMax: 1000,
  /** Time spent on one page. The page then ends early, so that the request does not time out. */
  pageMs: 250,
  /**
   * A paged listing keeps its revision readable (pins it) for this long after each page. After
   * that, the next page fails with ERR_COMPACTED if the revision has been evicted from the history.
   */
  pinIdleSeconds: 60,
  /** How long a listing's revision stays pinned after the last page. */
  pinLingerSeconds: 3,
  /** Revisions that listings can pin at once. At the limit, the least recently used is released. */
  pinnedRevisionsMax: 64,
  /**
   * Writes that all pinned views together copy out of the undo log after one entry. The rest are
   * copied later.
   */
  pinDetachWritesMax: 4096,
  /**
   * Cached positions for listings by offset, across all clients. A small node has less. At the
   * limit, the oldest listing is evicted and must rescan.
   */
  cursorBytesMax: 16 * mib,
  /** The default and maximum number of readable revisions (`--history`). */
  historyRevisions: 2000,
  historyRevisionsMax: 1_000_000,
  /** The range of `--history` when it is a duration. */
  historySecondsMin: 15,
  historySecondsMax: 31_536_000,
  /** A shorter history expires before an operator can undo a mistake. */
  undoSecondsMin: 600,
  /**
   * How long events are retained after their revision becomes unreadable, and their size limit. A
   * watching client abandons a dead node after 3.5 s and must then find another; if its events are
   * gone by then, the watch ends with an error. Unless `--history` overrides it, events are retained
   * for a day, so that an operator can see who changed a file overnight.
   */
  historyEventSeconds: 15,
  historyEventSecondsDefault: 86_400,
  historyEventBytesMax: 64 * mib,
  /**
   * A file is busy once its events of about the last `historyBusySeconds` take this fraction of their
   * size limit. The history drops its versions before those of other files.
   */
  historyBusyDivisor: 128,
  historyBusySeconds: 3600,
  /** While space is short, so is a file with this many versions, each within `historyBusySeconds` of the last. */
  historyBusyVersionsMin: 8,
  /** The history remembers at least this many directories whose files come and go. It forgets the idlest. */
  historyBusyDirectoriesMax: 16_384,
  /** The gaps of busy files take up to this fraction of the size limit. With more, the history starts after the oldest. */
  historyBusyGapsDivisor: 16,
  /** The average rate at which a node saves its events. A save that would exceed it is postponed. */
  historySaveBytesPerSecond: mib,
  /** The scan steps for one page of the history. The page then ends early, and may be empty. */
  historyPageSteps: 32_768,
  /** Stored times may step back by this much before they count as out of order. */
  clockSkewMsMax: 10_000,
  /** The revisions that the refusal of an ambiguous time lists. */
  timeCandidatesMax: 8,
  /**
   * The total size of the bodies in the history. At the limit, the oldest revisions are evicted.
   */
  historyBytesMax: 256 * mib,
  /**
   * The compares and operations of one transaction, and the size of its paths, values and read
   * results. A larger one is rejected. If it writes one value and has no other, only the limit of a file applies.
   */
  transactionOperationsMax: 128,
  transactionBytesMax: mib,
  /**
   * One step of deleting a subtree ends after this many files, or once their paths and values reach
   * this size. These are rules of the state machine, so they must be equal in all releases with the
   * same behaviour version.
   */
  deleteTreeStepFilesMax: 1024,
  deleteTreeStepBytes: 512 * kib,
  /**
   * Steps of one such deletion that find only newer files. Beyond that, writers add files faster
   * than the deletion passes them, and it fails as overloaded.
   */
  deleteTreeIdleStepsMax: 1000,
  /** The permits of a client's semaphore. Each acquisition reads that many entries. */
  semaphorePermitsMax: 1000,
  /** The shards of a shared job. One worker may run all of them. */
  shardsMax: 4096,
  /** The characters of a named shard's name, which is part of the paths of its lock and its checkpoint. */
  shardNameLengthMax: 1024,
  /** How long the checkpoint of a named shard outlives its file. */
  orphanCheckpointMs: 30 * 86_400_000,
  /** The JSON of a queued job's data, and the characters of its encoded group or id. More are rejected. */
  queueJobBytesMax: 512 * kib,
  queueNameLengthMax: 256,
  /** The delay of a queued job or of its retry, which is 366 days. A longer one is rejected. */
  queueDelayMsMax: 366 * 86_400_000,
  /** The jobs of a queue that one worker runs at once. */
  queueConcurrencyMax: 10_000,
  /** The groups with due jobs that take turns. Further ones wait until a group has no more. */
  queueGroupsMax: 50_000,
  /** A queued job fails for good when its worker has been lost this often while it ran alone. */
  queueCrashesMax: 3,
  /** The characters of the error that a job records. */
  jobErrorLengthMax: 500,
  /** How long a schedule may be late, or without a process, before it needs attention. A deployment takes less. */
  jobAbsenceMs: 300_000,
  /** A queue needs attention once a job has been due for this long, although it has workers. */
  queueBehindMs: 900_000,
  /** The search for a queue's oldest job takes up to one listing for each group. It omits the groups beyond these. */
  queueClientListingsMax: 500,
  queueNodeListingsMax: 20_000,
  /** With this many groups that await a retry, the search is skipped. */
  queueHeldGroupsReadMax: 50_000,
  /** The failed jobs of a queue that the web view lists. It can still retry and remove all. */
  queueFailedShownMax: 1000,
  /** The share of the cluster's quota that the jobs of all queues may take. Further ones are refused. */
  queueQuotaPercent: 50,
  /** A queue with less than this share still accepts jobs then, so that one backlog does not stop all queues. */
  queueSmallPercent: 1,
  /** The jobs that have metrics of their own in a scrape. Those that need attention come first, and the totals count all. */
  jobMetricsMax: 1000,
  /** The schedules of a client that watch for manual runs. Further ones check once a minute, which leaves watches for the program. */
  watchedSchedulesMax: 4096,
  /** The workers of a shared job, and the characters of a worker's name. Its plan is one file that lists them. */
  shareWorkersMax: 1000,
  shareNameLengthMax: 128,
  /**
   * Leases per cluster, and separately sessions. At the limit, only locks and clients that hold few
   * get new ones, from a reserve (see `hasLeaseCapacity`).
   */
  leasesMax: 100_000,
  /** Files per lease, which are all deleted by one entry. Further ones are rejected. */
  leaseFilesMax: 1024,
  /** The range of lease durations. */
  leaseLengthMsMin: 1000,
  leaseLengthMsMax: 86_400_000,
  /**
   * A lease of at least this length has a deadline in the log. Each new leader restarts a shorter
   * lease at its full length.
   */
  longLeaseMsMin: 60_000,
  /**
   * The range of a file's time to live, up to 366 days. Others are rejected. The tree checks both, so a
   * change needs a behaviour version.
   */
  ttlMsMin: 1000,
  ttlMsMax: 31_622_400_000,
  /**
   * While a file has a time to live, the leader writes the time to the log at least this often. A downtime
   * that no majority has measured extends the file's life by up to as much more.
   */
  expiryTimeIntervalMs: 60_000,
  /** Leases in one keep-alive request. A request with more is rejected. */
  keepAliveLeasesMax: 1024,
  /**
   * Keys per allocation, and the number of key spaces. Requests beyond either are rejected. These
   * are rules of the state machine, so they must be equal in all releases with the same behaviour
   * version.
   */
  keysPerSetMax: 1_000_000,
  keySpacesMax: 10_000,
  /**
   * Requests in one session whose responses the client has not acknowledged. Further ones are
   * rejected.
   */
  sessionWindowMax: 1024,
  /** The total file data in those responses. Further requests are rejected as overloaded. */
  sessionReplyBytesMax: 8 * mib,
} as const;
