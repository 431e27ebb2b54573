import { assert } from './assert.ts';

const kib = 1024;
const mib = 1024 * kib;

/**
 * Limits and timeouts. Sizes are in bytes, and durations in the unit that the name gives. Other
 * values are counts. The comments say what happens when a limit is exceeded.
 */
export const limits = {
  /** The size of a file's body. A larger write is rejected before it is proposed. */
  valueBytesMax: mib,
  /** The length of a path or glob. A longer one is rejected. */
  pathBytesMax: 4 * kib,
  /** The size of one message in any protocol. A larger one closes the connection. */
  frameBytesMax: 8 * mib,
  /** Native requests or replies batched into one message. Any excess starts a new message. */
  batchBytesMax: 256 * kib,
  batchRepliesMax: 65_536,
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
  /** The leader's uncommitted entries. At the limit, proposals are rejected as overloaded. */
  uncommittedBytesMax: 64 * mib,
  /** Pending proposals on one node. Further ones are rejected as overloaded. */
  proposalsMax: 65_536,
  /** The total size of pending proposals. Further ones are rejected as overloaded. */
  proposalBytesMax: 256 * mib,
  /**
   * The total size of the writes that peers have forwarded and that wait for the next loop
   * iteration. Further writes are dropped and resent.
   */
  forwardedWriteBytesMax: 64 * mib,
  /** Reads waiting for a read barrier on one node. Further ones are rejected as overloaded. */
  readsMax: 65_536,
  /**
   * Concurrent membership changes and leadership transfers requested from one node. Further ones
   * are rejected.
   */
  changesMax: 64,
  /** Peer messages waiting for the next loop iteration. Further frames are dropped and resent. */
  inboxMessagesMax: 65_536,
  /** Requests in flight on one client connection. At the limit, the node stops reading from it. */
  requestsPerConnectionMax: 4096,
  /**
   * Uninterrupted time spent on one connection's requests. The rest wait for the next iteration of
   * the event loop.
   */
  requestSliceMs: 4,
  /**
   * Items decoded from one list in a request. Further items are only counted, since the request is
   * too large anyway.
   */
  requestItemsMax: 4096,
  /**
   * Unsent response bytes on one client connection. At the limit the node stops reading from it,
   * and at twice the limit closes it.
   */
  unsentBytesMax: 16 * mib,
  /**
   * Unsent response bytes on all connections of a node. At the limit, a client that is not reading
   * gets one response at a time. At twice the limit, such a client is disconnected if more
   * responses are due.
   */
  unsentTotalBytesMax: 256 * mib,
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
  /**
   * The slowest link that timeouts allow for: 128 kbit/s. On a slower one, large messages time out.
   */
  slowLinkBytesPerSecond: 16 * kib,
  /** The longest that slow transfers may extend the timeout of a client's request. */
  transferMsMax: 120_000,
  /** The range of the exponential backoff, with jitter, before redialling a peer. */
  peerRedialMsMin: 50,
  peerRedialMsMax: 2000,
  /**
   * The timeout for receiving one client frame, message or body. It is extended by the time that
   * the transfer would take on the slowest supported link. The second value limits the total size
   * of all incomplete messages. Exceeding either limit closes the connection. Idle time between
   * messages is not limited.
   */
  partialMessageTimeoutMs: 60_000,
  partialMessageBytesMax: 256 * mib,
  /**
   * Streams on one HTTP/2 connection. Further ones are refused, and the client may retry them. A
   * reset stream counts until its work ends, so resetting streams does not evade the limit.
   */
  http2StreamsMax: 10_000,
  /**
   * The headers of one HTTP/2 request. Exceeding it after decompression gives status 431, and
   * before decompression closes the connection.
   */
  http2HeaderBytesMax: 16 * kib,
  /**
   * The flow-control windows for HTTP/2 requests. The first is also the most that a client can send
   * to a paused stream.
   */
  http2StreamWindowBytes: mib,
  http2ConnectionWindowBytes: 16 * mib,
  /** Unsent bytes on one HTTP/2 stream at which its producer is asked to wait. */
  http2StreamUnsentBytes: 256 * kib,
  /**
   * Unsent acknowledgements and resets on one HTTP/2 connection. Exceeding it closes the connection.
   * It is twice what Node reads from a socket in one iteration, so a client that reads can ping at
   * any rate.
   */
  http2ControlBytesMax: 4 * mib,
  /** Consecutive HTTP/2 frames without content or effect. Exceeding it closes the connection. */
  http2EmptyFramesMax: 1000,
  /** One gRPC request message. A larger one fails its call with code 8. */
  grpcMessageBytesMax: 2 * mib,
  /** One request message of the etcd API in JSON, where values take a third more. A larger one is rejected. */
  etcdJsonBytesMax: 4 * mib,
  /** The encoded text of a gRPC status. A longer one is truncated, to stay within clients' limits. */
  grpcStatusBytesMax: 4 * kib,
  /**
   * Pending WAIT requests and watches on one connection. Further ones are rejected as overloaded.
   */
  watchersPerConnectionMax: 10_000,
  /**
   * Pending WAIT requests and watches on all connections of a node. The limit is lower on a node
   * with little memory.
   */
  watchersMax: 1_000_000,
  /** The share of the memory quota at which the alarm `memory-low` is raised, in percent. */
  quotaAlarmPercent: 80,
  /** The range of `--quota`. */
  quotaBytesMin: mib,
  quotaBytesMax: 1024 * 1024 * mib,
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
   * The glob matching budget for publishing one change, in the units of `Glob.cost`: a base amount
   * plus an amount per event. Remaining watches get their events in later iterations of the event
   * loop.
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
  /**
   * Client connections per node, reduced if the open file limit is lower. Further ones are
   * rejected.
   */
  connectionsMax: 10_000,
  /**
   * Extra connections for peers, health checks and connections that have not identified themselves.
   * Further ones are closed immediately.
   */
  connectionsReserve: 256,
  /**
   * The part of `connectionsReserve` for clients on the node's own machine. Further ones are
   * rejected.
   */
  localConnectionsReserve: 16,
  /** The length of a client's program name. A longer one is truncated in connection listings. */
  programNameMax: 64,
  /**
   * The minimum interval between log lines about internal errors from one source. Errors within the
   * interval are only counted.
   */
  internalErrorLogMs: 10_000,
  /** The length of a logged stack trace. A longer one is truncated. */
  stackCharsMax: 4000,
  /**
   * The nesting depth of JSON in a request or a stored file. No format needs more than 3. Deeper
   * JSON is rejected.
   */
  jsonDepthMax: 32,
  /**
   * The fields in one request of the etcd API, or the tokens in its JSON form. A transaction of 128
   * operations in each list has about 3,000. Larger requests are rejected as too large.
   */
  etcdRequestFieldsMax: 100_000,
  /**
   * The nesting depth of such a request. etcd allows 128 levels of transactions, each of which takes
   * three in JSON. Deeper requests are rejected as having too many operations.
   */
  etcdRequestDepthMax: 400,
  /**
   * The `Snapshot` calls of the etcd API that one node serves at a time. Each retains the values of
   * its revision. Further calls fail with `too many requests`.
   */
  etcdSnapshotsMax: 4,
  /** A `Snapshot` call fails if its client reads nothing for this long. */
  etcdSnapshotStallMs: 60_000,
  /**
   * The keys and values in one response of the etcd API, which is held in memory until it is sent.
   * A larger read is rejected, and must use pages.
   */
  etcdResponseBytesMax: 256 * mib,
  /** Reads of many etcd keys that one node computes and encodes at once. Further ones wait. */
  etcdLongReadsMax: 2,
  /**
   * Large etcd responses wait while the node has too many unsent bytes. If these do not decrease for
   * this long, the etcd connection with the most is closed.
   */
  etcdBacklogStallMs: 5000,
  /** etcd streams with the header `hasleader` are closed when the node has no leader for this long. */
  etcdLeaderlessMs: 3000,
  /** The interval of progress notifications for an idle etcd watch that asks for them. */
  etcdWatchProgressMs: 5000,
  /**
   * The events that an etcd watch receives in one response, and the size of their keys and values.
   * A single revision may exceed both, because it is never split.
   */
  etcdWatchBatchEvents: 512,
  etcdWatchBatchBytes: 512 * kib,
  /**
   * The pairs of an event and a watched range that are held for one batch. With more, each watch
   * reads the batch from the history itself.
   */
  etcdWatchMatchesMax: 1_000_000,
  /** The minimum interval between two log lines about the same exceeded limit of the etcd API. */
  etcdLimitLogMs: 10_000,
  /**
   * The alarm about an address at its connection limit clears after this long without a rejection.
   */
  addressFullMs: 60_000,
  /** File descriptors reserved for the log, snapshots and peer links. */
  openFilesReserve: 192,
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
   * Cached positions for listings by offset, across all clients. At the limit, the oldest listing
   * is evicted and must rescan.
   */
  cursorPositionsMax: 262_144,
  /**
   * The response to a wrong secret is delayed with exponential backoff per address, from the
   * minimum to the maximum. The backoff resets after `wrongSecretResetMs` without a failure.
   */
  wrongSecretMsMin: 100,
  wrongSecretMsMax: 2000,
  wrongSecretResetMs: 60_000,
  /**
   * Delayed responses per address. At the limit, connections from it are closed without checking
   * their secrets.
   */
  wrongSecretsPendingMax: 8,
  /**
   * Addresses tracked for wrong secrets. At the limit, the one with the oldest failure is evicted.
   */
  wrongSecretAddressesMax: 4096,
  /** How often the node rechecks connections whose permissions may have been revoked. */
  accessCheckMs: 500,
  /**
   * After this long without a leader, a node cannot know which clients' secrets are still valid,
   * and rejects them.
   */
  accessLeaderlessMs: 10_000,
  /** The minimum interval between updates of a named client's last-seen time. */
  lastSeenUpdateMs: 600_000,
  /**
   * The minimum interval between those updates for a client that still uses its old secret after a
   * rotation.
   */
  oldSecretLastSeenUpdateMs: 60_000,
  /** Globs in `--audit`, each of which is tested on every write. More are rejected. */
  auditGlobsMax: 64,
  /** The configuration file of `doozerd`, or a file with a secret. A larger one is rejected. */
  configFileBytesMax: 64 * kib,
  /**
   * Patterns and secrets per client. An access file with more is treated as corrupt and grants no
   * permissions.
   */
  accessPatternsMax: 64,
  accessSecretsMax: 8,
  /**
   * Programs that a node tracks as users of an old secret. At the limit, a disconnected one is
   * evicted.
   */
  oldSecretUsersMax: 100,
  /** The timeout for a TLS handshake, measured from the connection. */
  tlsHandshakeMs: 5000,
  /** How often certificate files are checked for changes and reloaded. */
  tlsReloadCheckMs: 2000,
  /** The size of a certificate or key file. A larger one is rejected. */
  tlsFileBytesMax: mib,
  /** A certificate that expires within this time raises an alarm. */
  tlsExpiryDays: 30,
  /** Idle time before TCP keepalive probes start, which detect a machine that has vanished. */
  keepAliveMs: 60_000,
  /**
   * The timeout for a plain HTTP connection that sends nothing or does not finish its request
   * headers.
   */
  httpIdleTimeoutMs: 30_000,
  /**
   * The HTTP keep-alive timeout. It must exceed the one minute for which load balancers reuse
   * connections.
   */
  httpKeepAliveMs: 75_000,
  /** Pipelined requests on one HTTP connection. More close the connection. */
  httpPipelinedMax: 64,
  /**
   * The heartbeat interval of an HTTP watch, because proxies drop connections that are idle for a
   * minute.
   */
  httpHeartbeatMs: 10_000,
  /** The largest `wait` parameter. A larger one is rejected. */
  httpWaitMsMax: 300_000,
  /** The size of a transaction in JSON. A larger one is rejected. */
  httpJsonBytesMax: 2 * mib,
  /** The JSON values in a transaction, counted before parsing. More are rejected. */
  httpJsonValuesMax: 16_384,
  /**
   * How long a client has to close its connection after a rejection or a shutdown notice. The node
   * then closes the connection itself.
   */
  closeGraceMs: 1000,
  /** How long a closing listener waits for pending responses before it drops its connections. */
  drainMs: 2000,
  /** Web view streams and legacy dashboard streams, combined. Further ones get 503. */
  webViewsMax: 256,
  /** Legacy dashboard streams, each of which receives everything. Further ones get 503. */
  webLegacyViewsMax: 32,
  /**
   * In the web view: open lists (directories and filters) per page, filters per page, and lists
   * across all pages. Further ones get an error message.
   */
  webListsMax: 64,
  webFiltersMax: 4,
  webListsTotalMax: 1024,
  /** The rows that a list sends per batch, and the number of batches that a page may request. */
  webRows: 200,
  webRowPagesMax: 10,
  /**
   * Changed names in one list, or changed files for filters, since the last update. With more, the
   * lists are reloaded.
   */
  webChangedMax: 4096,
  /** Bytes of a file that the web view shows. It reports the rest as truncated. */
  webBodyBytesMax: 64 * kib,
  /**
   * The minimum interval between updates. Computing them may use at most 1/`webTickShare` of a
   * processor.
   */
  webTickMs: 50,
  webTickShare: 5,
  /** Files that a filter examines before yielding. */
  webScanFiles: 4000,
  /** Service instances that are read before yielding. */
  webScanInstances: 250,
  /**
   * The past changes shown when a file is opened, and how many recent revisions are searched for
   * them.
   */
  webPastEvents: 20,
  webPastRevisions: 2000,
  /**
   * Unsent bytes to one web view page. At the limit, updates pause, and the page gets the current
   * state once it resumes reading. If it does not read for `webUnreadMs`, its stream is closed.
   */
  webUnsentBytesMax: mib,
  webUnreadMs: 30_000,
  /** Files sent to one legacy dashboard before yielding. */
  webLegacyBatchFiles: 256,
  /** Requests per second from one web view page. Exceeding the limit closes the page's stream. */
  webRequestsMax: 200,
  /** The cluster events, and the seconds of chart data, that a node retains. */
  webTimelineMax: 100,
  webSamplesMax: 120,
  /**
   * The lifetime and the number of single-use tickets for opening a page's stream. At the limit,
   * the oldest is revoked.
   */
  webTicketMs: 10_000,
  webTicketsMax: 1024,
  /** Voters and learners combined. At the limit, a joining node is rejected. */
  membersMax: 64,
  /**
   * Characters in a member's address; a host name has at most 253. A longer one gets
   * ERR_BAD_ARGUMENT.
   */
  addressLengthMax: 512,
  votersMax: 15,
  /**
   * Voter slots, which are the files in /ctl/cal. While there are more, changes to the slots do not
   * affect the membership.
   */
  slotsMax: 256,
  /** Snapshots that a leader sends concurrently. Further followers wait. */
  snapshotStreamsMax: 4,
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
  /** The tree digests, each at a different index, that a node reports at once. */
  digestPointsMax: 18,
  /** How often nodes compare tree digests. */
  digestEveryMs: 1000,
  /** Diverged states that a node saves for inspection. Further ones are not saved. */
  divergedStatesMax: 4,
  /** Log bytes retained in memory and on disk before the latest snapshot, for lagging followers. */
  logKeptBytes: 8 * mib,
  /** A node writes a snapshot after this many log bytes. */
  snapshotEveryBytes: 64 * mib,
  /** A member is reported as unresponsive after this long. `--member-timeout` removes it later. */
  memberUnresponsiveMs: 5000,
  /**
   * A member does not count as available after this long without contact, by which time an election
   * would have started.
   */
  memberAvailableMs: 1000,
  /**
   * The cluster counts as unable to write if the leader has had an uncommitted entry for this long.
   */
  uncommittedMs: 2000,
  /**
   * An alarm is raised if syncs of the log repeatedly take this long. A leader sends no heartbeat
   * during a sync, so two such syncs plus the heartbeat interval add up to the shortest election
   * timeout.
   */
  slowSyncMs: 200,
  /**
   * Clock skew between machines above this is reported. Only logs and certificates depend on these
   * clocks.
   */
  clockSkewWarningMs: 2000,
  /**
   * The shutdown deadline, after which the process exits regardless. Containers are killed after
   * ten seconds.
   */
  stopMs: 9000,
  /** Active alarms per node. Further ones are only logged. */
  alarmsMax: 32,
  /** The default timeout for an embedded node to start and join its cluster. */
  nodeStartMs: 300_000,
  /**
   * Log lines of an embedded node that its host program has not consumed. Further ones are dropped,
   * with a notice.
   */
  logLinesWaitingMax: 10_000,
  /** The default and maximum number of readable revisions (`--history`). */
  historyRevisions: 2000,
  historyRevisionsMax: 1_000_000,
  /** The range of `--history` when it is a duration. */
  historySecondsMin: 15,
  historySecondsMax: 31_536_000,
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
   * How far the index and revision jump in a forced recovery, to exceed any value that a client may
   * have seen. This covers 18 hours at 15,000 writes per second.
   */
  epochJump: 1_000_000_000,
  /**
   * The total size of the bodies in the history. At the limit, the oldest revisions are evicted.
   */
  historyBytesMax: 256 * mib,
  /**
   * The compares and operations of one transaction, and the size of its paths, values and read
   * results. A larger one is rejected.
   */
  transactionOperationsMax: 128,
  transactionBytesMax: mib,
  /** The permits of a client's semaphore. Each acquisition reads that many entries. */
  semaphorePermitsMax: 1000,
  /** Leases and sessions per cluster, combined. At the limit, no new one is granted. */
  leasesMax: 100_000,
  /** Files per lease, which are all deleted by one entry. Further ones are rejected. */
  leaseFilesMax: 1024,
  // `apply` enforces the etcd limits from here to `etcdRevisionJump`, so changing one needs a new
  // behaviour version.
  /** The keys and values of one etcd request, and the size of a file under /etcd. A larger one is rejected. */
  etcdRequestBytesMax: 1536 * kib,
  /** The longest list of an etcd transaction. A nested one gets the remainder. A longer one is rejected. */
  etcdTxnOperationsMax: 128,
  /** The compares and operations of an etcd transaction at all levels. With more, it is rejected. */
  etcdTxnItemsMax: 4096,
  /**
   * The keys that the range compares of one transaction examine, plus one per 64 bytes of values
   * that they compare. With more, it is rejected.
   */
  etcdCompareWorkMax: 500_000,
  /** The keys that the ranges of one transaction may return, besides its largest range. At the limit, it is rejected. */
  etcdTxnReadKeysMax: 1_000_000,
  /** The values that one transaction rewrites with `ignore_value`. With more, it is rejected. */
  etcdReusedBytesMax: 16 * mib,
  /**
   * The keys that one etcd request deletes, and the keys of one lease. Deleting many more would
   * take longer than an election timeout, so the request is rejected.
   */
  etcdDeleteKeysMax: 25_000,
  /** The total length of those keys, because long keys take longer to delete. */
  etcdDeleteKeyBytesMax: 8 * mib,
  /** The keys that one entry of an etcd import writes or removes. With more, it is rejected. */
  etcdImportKeysMax: 2000,
  /** The TTL of an etcd lease. A shorter one is raised, and a longer one is rejected. */
  etcdLeaseSecondsMin: 2,
  etcdLeaseSecondsMax: 9_000_000_000,
  /** The increase of the etcd revision at an import, a restore or a new epoch. */
  etcdRevisionJump: 1_000_000_000,
  /**
   * The limit of the etcd history when the API is enabled, and the largest share of the memory quota
   * that it may have. Beyond the limit, the oldest history is compacted.
   */
  etcdHistoryBytes: 256 * mib,
  etcdHistoryQuotaPercent: 25,
  /** The smallest history limit that an operator can set. */
  etcdHistoryBytesMin: mib,
  /** Files in one `doozer rm -r`, `cp` or `mv`. With more, the command fails and changes nothing. */
  recursiveDeleteFilesMax: 2_000_000,
  /**
   * The input of `doozer import`, which is parsed in memory, and the keys in it. The YAML parser
   * needs the most memory per byte. A larger input is rejected before anything is written.
   */
  importBytesMax: 64 * mib,
  importYamlBytesMax: 16 * mib,
  importKeysMax: 1_000_000,
  /** The value that `doozer watch` passes in its command's environment. A larger one is omitted. */
  watchVariableBytesMax: 64 * kib,
  /** The range of lease durations. */
  leaseLengthMsMin: 1000,
  leaseLengthMsMax: 86_400_000,
  /**
   * A lease of at least this length has a deadline in the log. Each new leader restarts a shorter
   * lease at its full length.
   */
  longLeaseMsMin: 60_000,
  /** Leases in one keep-alive request. A request with more is rejected. */
  keepAliveLeasesMax: 1024,
  /**
   * Pending keep-alive requests that one node has forwarded to the leader. Further ones are
   * rejected as overloaded.
   */
  keepAlivesMax: 65_536,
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
  /**
   * The holder of a data directory lock verifies and renews it every `lockRenewMs`, and writes only
   * within `lockValidMs` of verifying it. Another process takes over after `lockStaleMs` without a
   * renewal, then waits `lockSettleMs` for the old holder to stop writing.
   */
  lockRenewMs: 500,
  lockValidMs: 1500,
  lockStaleMs: 4000,
  lockSettleMs: 3000,
  /** The size of a WAL segment. */
  segmentBytes: 64 * mib,
  /** The default and maximum of `--log-kept`: extra log that a node retains for log feed readers. */
  logReadableBytes: 1024 * mib,
  logReadableBytesMax: 1024 * 1024 * mib,
  /**
   * Space reserved in the data directory for the next segment or a snapshot when the disk fills up.
   */
  diskReserveBytes: 8 * mib,
  /**
   * A leader rejects `set` requests when its free disk space falls below `diskLowBytes`, and
   * accepts them again once the space reaches `diskClearBytes`.
   */
  diskLowBytes: 4 * mib,
  diskClearBytes: 12 * mib,
  /** How often free disk space is checked. */
  diskCheckMs: 1000,
  /**
   * How often a leader with a full disk retries transferring leadership to a voter with free space.
   */
  diskTransferMs: 30_000,
  /** The delay before retrying a snapshot that ran out of disk space. */
  diskRetryMs: 5000,
  /** The scrubber reads old segments and snapshots in chunks of this size, pausing after each. */
  scrubSliceBytes: 64 * kib,
  scrubPauseMs: 20,
  /** The delay between scrub passes. */
  scrubPassIntervalMs: 600_000,
  /** How many of its most recent starts a node records in its data directory. */
  startsKept: 32,
  /** How often a running node persists a heartbeat and then announces it to its peers. */
  startHeartbeatMs: 10_000,
  /**
   * Once a majority is reachable, a starting node waits this long for the remaining members to
   * report what they know about its previous starts.
   */
  startConfirmMs: 1000,
  /**
   * Two timeouts for a backup store that makes no progress. After the first, the request is no
   * longer retried and the store counts as unreachable. After the second, a single attempt is
   * aborted.
   */
  storeCallMs: 30_000,
  storeTryMs: 10_000,
  /**
   * Progress cannot be observed for bytes in socket buffers (at most `storeBufferedBytesMax`) or in a file system
   * call. They extend the timeout as if they moved at this rate, 256 kbit/s.
   */
  storeBytesPerMs: 32,
  storeBufferedBytesMax: 8 * mib,
  storeTriesMax: 6,
  /** Redirects followed in one attempt of an S3 request. More cause ERR_STORE_REFUSED. */
  storeRedirectsMax: 5,
  /** The range of the exponential backoff between attempts. */
  storeRetryMsMin: 100,
  storeRetryMsMax: 5000,
  /**
   * The size of a store response other than an object: a listing, an error or credentials. A larger
   * one counts as truncated.
   */
  storeResponseBytesMax: 8 * mib,
  /** Names requested per bucket listing, which is the S3 maximum. */
  storePageNames: 1000,
  /** Concurrent object deletions. */
  storeDeletesMax: 16,
  /** How long before expiry credentials are renewed, and the interval between renewal attempts. */
  storeRenewMs: 300_000,
  storeRenewRetryMs: 30_000,
  /**
   * The timeout for a credentials provider, and the shorter one for the instance metadata service,
   * which may not exist.
   */
  storeCredentialsMs: 10_000,
  storeMetadataMs: 1000,
  /**
   * Concurrent file system calls to a backup directory; further ones wait. A hung call occupies one
   * of the four threads that the WAL also needs.
   */
  storeDirectoryCallsMax: 2,
  /**
   * Partial files that a crashed process left in a backup directory are deleted after this long.
   */
  storePartialFileAgeMs: 86_400_000,
  /** How long a request may wait for its result. */
  requestTimeoutMs: 5000,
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
  /** The default and minimum of `--member-timeout`, after which an unresponsive member is removed. */
  silenceMs: 60_000,
  silenceMinMs: 1000,
  /** The uncompressed size of one backup object. Larger data is split into several objects. */
  backupObjectBytesMax: 64 * mib,
  /**
   * The total size of the entries in one incremental backup. This bounds the memory of the backup
   * copier and how much a restore reads at once.
   */
  backupIncrementBytesMax: 16 * mib,
  /** Pairs of cluster time and wall-clock time that a copier retains. Older ones are dropped. */
  backupClocksMax: 4096,
  /** How often a standby copier polls, and how long without an upload before it takes over. */
  backupStandbyPollMs: 3000,
  backupTakeoverMs: 10_000,
  /** An alarm is raised if the backup is failing and lags behind the commits by this long. */
  backupBehindMs: 60_000,
  /**
   * A backup written within `backupFreshMs` may belong to a running cluster, which must not be
   * replaced. A claim on the next epoch is valid for `backupClaimMs`.
   */
  backupFreshMs: 300_000,
  backupClaimMs: 300_000,
  /**
   * The data that `doozer backup put` reads into memory before writing. More is rejected and must
   * be restored in parts.
   */
  backupPutBytesMax: 256 * mib,
  /**
   * How often backup copiers maintain the store, and the age at which incremental backups are
   * merged. The active copier waits twice as long, so that a standby copier can do the work.
   */
  backupMaintenanceMs: 3_600_000,
  /**
   * The delay before a newly started backup copier first checks whether the store needs
   * maintenance.
   */
  backupFirstCheckMs: 60_000,
  /**
   * A full copy is made when the last one reaches this age, or when the increments after it exceed
   * both this size and the size of that copy.
   */
  backupFullMs: 86_400_000,
  backupFullBytesMin: 64 * mib,
  /**
   * An alarm is raised if the backup has new data and has not been verified by a restore for this
   * long.
   */
  backupUnverifiedMs: 129_600_000,
  /**
   * Obsolete objects are deleted only after this long, because a reader may still be using them.
   */
  backupGraceMs: 86_400_000,
  /**
   * Increments are deleted this long after being merged. A reader that misses them uses the merged
   * object.
   */
  backupMergedGraceMs: 7_200_000,
  /**
   * How often a backup copier checks whether another node has claimed the cluster's next epoch, and
   * how long the claiming node waits for the running cluster to object.
   */
  backupCheckMs: 1000,
  backupObjectionWaitMs: 2500,
  /**
   * How often a backup copier verifies the store's marker object, the epoch and the last uploaded
   * object, as long as no request fails.
   */
  backupStoreCheckMs: 30_000,
  /** How long entries that only record lease deadlines may wait for an upload. */
  backupCheckpointsMs: 60_000,
  /** A copier process that has not reported for this long counts as failing. */
  backupReportTimeoutMs: 5000,
  /**
   * After a report from another member's backup copier, a member without a backup store assumes for
   * this long that the cluster is backed up. During that time, its replies with keys of the form
   * `short` also wait for the backup.
   */
  backupPeerMs: 60_000,
  /**
   * A reply with unique keys of the form `short` is delayed until the allocation is backed up.
   * After `backupKeysWaitMs` the request is rejected, and after `backupKeysAlarmMs` an alarm is
   * raised.
   */
  backupKeysWaitMs: 3000,
  backupKeysAlarmMs: 2000,
  /** How long a stopping node waits for its last writes to be backed up. */
  backupFlushMs: 5000,
  /** The range of the exponential backoff after a store failure. */
  backupRetryMsMin: 500,
  backupRetryMsMax: 30_000,
  /** The size of a service instance's file. A larger one is ignored. */
  serviceFileBytesMax: 16 * kib,
  /** Instance files that a gateway or client tracks. Further ones are ignored. */
  serviceFilesMax: 200_000,
  /**
   * DNS connections over TCP per address, and their idle timeout. At the limit, the longest idle
   * one is closed.
   */
  dnsConnectionsMax: 1000,
  dnsIdleTimeoutMs: 10_000,
  /**
   * Unsent DNS responses per TCP connection or UDP socket. At the limit, TCP stops reading and UDP
   * drops queries.
   */
  dnsUnsentBytesMax: 256 * kib,
  /**
   * The default size of a DNS response over UDP, which avoids fragmentation (RFC 9715), and the most
   * that `--dns-udp-size` allows. A larger response is truncated.
   */
  dnsDatagramBytes: 1232,
  dnsDatagramBytesMax: 65_507,
  /** Names with cached DNS responses. At the limit, the cache is cleared. */
  dnsCachedNamesMax: 50_000,
  /**
   * How long a starting gateway waits for the cluster before it falls back to the service table on
   * disk.
   */
  tableWaitMs: 2000,
  /**
   * The minimum and maximum interval between writes of the service table to disk. The table is
   * rewritten even when unchanged, to record when the cluster last confirmed it.
   */
  tableWriteMs: 1000,
  tableRewriteMs: 60_000,
  /** A service table that the cluster has not confirmed for this long is reported as stale. */
  tableStaleMs: 10_000,
  /**
   * If the cluster has not confirmed the service table for this long, its addresses may have been
   * reassigned, so only those that accept a connection are used.
   */
  tableTrustMs: 86_400_000,
  /**
   * The interval, concurrency and timeout of the probes that test whether those addresses accept a
   * connection.
   */
  tableProbeMs: 30_000,
  tableProbesMax: 200,
  tableProbeTimeoutMs: 1000,
  /** Connections to a gateway's admin port. Further ones are closed. */
  adminConnectionsMax: 5100,
  /**
   * Catalog requests in progress on one node or gateway, including blocking queries. Further ones
   * get status 429. Prometheus holds one for each service.
   */
  catalogRequestsMax: 5000,
  /** The default and the longest wait of a blocking query. They are the same as Consul's. */
  catalogWaitMs: 300_000,
  catalogWaitMsMax: 600_000,
  /** The `tag` parameters of one catalog request. More are rejected. */
  catalogTagsMax: 32,
  /** The size of a catalog response. A request for a larger one is rejected. */
  catalogResponseBytesMax: 64 * mib,
  /** Cached catalog responses. The least recently used ones are evicted. */
  catalogCacheBytesMax: 64 * mib,
  /** The time for a client to read a catalog response. Its connection is then closed. */
  catalogSendTimeoutMs: 60_000,
  /** The time per iteration of the event loop for computing and sending catalog responses. */
  catalogSliceMs: 2,
  /** The catalog reports no known leader if the cluster has not confirmed it for this long. */
  catalogContactMs: 10_000,
  /** A node frees its parsed copy of the services after this long without a catalog request. */
  catalogIdleMs: 600_000,
  /** Hosts with routes. A gateway ignores further ones. */
  routeHostsMax: 10_000,
  /** The size of a host's route file. With a larger one, the host has no routes. */
  routeFileBytesMax: 64 * kib,
  /** The default time for which an instance stays registered after its last heartbeat. */
  serviceLengthMs: 10_000,
  /** Client connections per HTTP listener of a gateway. Further ones are closed immediately. */
  proxyConnectionsMax: 10_000,
  /**
   * The header size of a request or response. A larger request gets 431, and a larger response
   * causes 502.
   */
  proxyHeadBytesMax: 32 * kib,
  /** The timeout for receiving request headers, after which the client gets 408. */
  proxyHeadMs: 30_000,
  /**
   * The keep-alive timeout for client connections. It must exceed that of the load balancers in
   * front.
   */
  proxyKeepAliveMs: 75_000,
  /** The timeout for a client that stops reading its response or sending its request. */
  proxyStalledMs: 300_000,
  /** Pipelined requests on one connection. More close the connection. */
  proxyPipelinedMax: 100,
  /**
   * The request body that is buffered for a retry on another instance. A request with a larger body
   * is not retried.
   */
  proxyRetryBodyBytesMax: 64 * kib,
  /**
   * The timeout for connecting to an instance before trying another. It allows for one lost packet.
   */
  proxyConnectMs: 1500,
  /**
   * The timeout from the end of a request to the start of its response, after which the client gets
   * 504.
   */
  proxyResponseTimeoutMs: 300_000,
  /** How long a request waits for an available instance before it gets 503. */
  proxyWaitMs: 5000,
  /** Waiting requests per service. Further ones get 503 immediately. */
  proxyWaitingMax: 1000,
  /**
   * The number and timeout of idle connections to one instance. The timeout is short, because they
   * use up the instance's connection limit.
   */
  proxyIdleMax: 256,
  proxyIdleMs: 1000,
  /**
   * How long a connection may have been idle for a request that cannot be retried. It is far below
   * the idle timeouts of servers. With an older connection, the request gets a new one.
   */
  proxyRecentMs: 250,
  /** How long such requests get only new connections after an instance has closed a recent one. */
  proxyNoReuseMs: 60_000,
  /**
   * A client that closes its sending side within the first time after its request still gets the
   * response, unless nothing is sent for the second time. A later close cancels the request. The
   * first time is below common client timeouts, so that abandoned requests do not accumulate.
   */
  proxyHalfCloseMs: 250,
  proxyHalfClosedIdleMs: 30_000,
  /** Unwritten lines of a gateway's access log. Further lines are dropped and counted. */
  proxyAccessLogBytesMax: 4 * mib,
  /**
   * Surplus connections to one instance that are closed normally, per minute. Further ones are
   * reset, which frees the local port immediately.
   */
  proxyClosesPerMinuteMax: 5000,
  /**
   * Consecutive bad responses or broken connections after which an instance is temporarily ejected.
   */
  proxyFailuresMax: 5,
  /** The range of the ejection time, which doubles each time. */
  proxyEjectionMsMin: 1000,
  proxyEjectionMsMax: 30_000,
  /**
   * The retry budget per service: one retry per this many requests, with a burst limit. Once it is
   * spent, a failed request gets 502.
   */
  proxyRequestsPerRetry: 5,
  proxyRetryBurstMax: 1000,
  /**
   * How long the rest of a request body is drained after the response, before the connection is
   * closed.
   */
  proxyBodyDrainMs: 10_000,
  /** Gateways that a request may pass through. With more, it is looping and gets 508. */
  proxyHopsMax: 8,
  /** How long a stopping gateway lets requests finish before it closes their connections. */
  proxyStopMs: 10_000,
  /**
   * Services and failed instances that are named in metrics. Further services are aggregated as
   * "-", and further instances are omitted.
   */
  proxyNamesMax: 1000,
  /**
   * The interval between health checks, the shorter interval after a failure, and the timeout of
   * one check.
   */
  checkEveryMs: 2000,
  checkRetryMs: 1000,
  checkTimeoutMs: 2000,
  /**
   * Consecutive failed checks after which an instance is withdrawn, provided that other instances
   * pass.
   */
  checksFailedMax: 3,
  /** Bytes read from a health check response before the connection is closed. */
  checkResponseBytesMax: 16 * kib,
  /** The output of a check command. A command that prints more is killed, and the check fails. */
  checkOutputBytesMax: mib,
  /** The total size of a check's headers, and of a file of them. More is rejected. */
  checkHeadersBytesMax: 32 * kib,
  /** The range of a check's interval and timeout, and its largest threshold. Others are rejected. */
  checkTimeMsMin: 50,
  checkTimeMsMax: 86_400_000,
  checkThresholdMax: 1000,
  /**
   * A program that dies is restarted immediately the first time, and then with exponential backoff.
   * The backoff resets once the program has been healthy for `respawnResetMs`.
   */
  respawnMsMin: 500,
  respawnMsMax: 30_000,
  respawnResetMs: 10_000,
  /**
   * A singleton program that is unhealthy for this long is handed over to the next waiting machine.
   */
  runUnhealthyMs: 60_000,
  /** How long the leftover processes of a dead program have to exit before SIGKILL. */
  runLeftoverGraceMs: 2000,
  /** The size of a program's output file, and how much of its tail is kept when it is truncated. */
  runOutputBytesMax: mib,
  runOutputKeptBytes: 256 * kib,
  /**
   * Output of one stream that is buffered on disk for a slow reader. At the limit, the oldest lines
   * are dropped, with a notice.
   */
  runBacklogBytesMax: 128 * mib,
  /** An incomplete line is buffered up to this length and time, and then printed in parts. */
  runLineBytesMax: mib,
  runLineWaitMs: 1000,
  /**
   * The files of `run --env-from`, the size of one value, and the size of all names and values.
   * Beyond them the program keeps its previous variables. Linux cannot start a program with a
   * variable of 128 KiB, and macOS allows 1 MiB for all variables and arguments.
   */
  runEnvFilesMax: 2000,
  runEnvValueBytesMax: 100 * kib,
  runEnvBytesMax: 512 * kib,
  /** Changes to those files are applied after a pause this long, or at the latest after the maximum. */
  runEnvQuietMs: 1000,
  runEnvDelayMsMax: 30_000,
  /** The output lines recorded when a program dies, and the length at which each is truncated. */
  runLinesKept: 10,
  runLineCharactersMax: 300,
  /**
   * Files in a kept directory (a program's directory that the supervisor backs up). A directory
   * with more files is not backed up.
   */
  keptFilesMax: 200_000,
  /**
   * The uncompressed size of a kept directory's file list, which is held in memory. A directory
   * with a larger list is not backed up.
   */
  keptListBytesMax: 128 * mib,
  /**
   * How many milliseconds of changes the supervisor may discard in order to restore a consistent
   * backup of a kept directory instead of the latest backup. If more would be lost, the operator
   * must choose.
   */
  keptRollbackMsMax: 300_000,
  /** How long the operator's choice of backup stays valid before the supervisor asks again. */
  keptChoiceMs: 600_000,
  /**
   * A kept directory's backup is read back and verified every `keptVerifyMs`. The work is done in
   * steps of `keptVerifyStepMs`, one after each backup.
   */
  keptVerifyMs: 86_400_000,
  keptVerifyStepMs: 5000,
  /**
   * The files of a kept directory are split into chunks of `keptChunkBytes`, which are packed into
   * objects of `keptPackBytes`.
   */
  keptChunkBytes: mib,
  keptPackBytes: 4 * mib,
  /**
   * Existing objects that a new backup of a kept directory may reference. With more, the contents
   * of small objects are uploaded again.
   */
  keptPacksMax: 100,
  /** Concurrent uploads or downloads of objects. */
  keptCallsMax: 4,
  /**
   * The longest that a program is paused while its changes are copied. The rest is copied while it
   * runs.
   */
  runPauseMsMax: 250,
  /**
   * The intervals between backups of a kept directory, and between prunes. An obsolete backup is
   * deleted after one to two prune intervals.
   */
  keptEveryMs: 60_000,
  keptPruneMs: 1_800_000,
  /** The maximum backoff before retrying an unreachable store. */
  keptRetryMsMax: 30_000,
  /**
   * The timeout for the final backup of a kept directory after its program exits. If it expires,
   * the next instance starts from the previous backup.
   */
  keptFinalSaveMs: 60_000,
  /**
   * The timeout for the command that runs before each backup of a kept directory. If it expires,
   * the command is killed and the backup is skipped.
   */
  keptCommandMs: 600_000,
  /**
   * The timeout for a command that saves or loads all data itself. If it expires, the command is
   * killed and retried.
   */
  keptTransferMs: 21_600_000,
  /** Time spent applying entries before yielding to the event loop. */
  applySliceMs: 4,
  /** Time spent encoding a snapshot before yielding to the event loop. */
  snapshotSliceMs: 2,
} as const;

assert(
  limits.valueBytesMax + limits.pathBytesMax < limits.frameBytesMax / 2,
  'the largest value must fit in a frame',
);
assert(
  limits.appendBytesMax + limits.valueBytesMax + 64 * kib < limits.frameBytesMax,
  'an append request must fit in a frame',
);
assert(
  limits.lockSettleMs >= 2 * limits.lockValidMs,
  'the last writes of the previous lock holder must finish before the next holder starts',
);
assert(
  (limits.connectionsMax + limits.connectionsReserve) * 600 < limits.frameBytesMax,
  'the list of all connections must fit in a frame, even with the longest names',
);
assert(
  limits.frameBytesMax < limits.partialMessageBytesMax,
  'partialMessageBytesMax must allow one whole frame',
);
assert(
  limits.appendBytesMax <= limits.inFlightBytesMax,
  'inFlightBytesMax must allow one append request',
);
assert(
  limits.heartbeatTicks * 2 < limits.electionTimeoutTicks,
  'the election timeout must exceed two heartbeat intervals',
);
assert(
  limits.silenceMinMs >= 10 * limits.heartbeatTicks * limits.tickMs,
  'the minimum member timeout must cover ten heartbeats',
);
assert(
  limits.diskLowBytes + limits.diskReserveBytes <= limits.diskClearBytes,
  'diskClearBytes must leave space to refill the reserve',
);
assert(
  limits.wrongSecretMsMax < limits.peerHelloTimeoutMs,
  'a peer with a wrong secret must get the response before its hello times out',
);
assert(
  limits.webUnsentBytesMax > 4 * limits.webBodyBytesMax,
  'the send buffer of a web page must fit the file that it shows',
);
assert(
  limits.drainMs + limits.closeGraceMs < limits.stopMs / 2,
  'draining clients must take less than half of the shutdown deadline',
);
assert(limits.logKeptBytes < limits.snapshotEveryBytes, 'a snapshot must shorten the log');
