import { assert } from './assert.ts';

const kib = 1024;
const mib = 1024 * kib;

/**
 * Everything that can grow, with its bound. Sizes are bytes, lengths of time milliseconds or ticks,
 * the rest counts. What is beyond a bound is refused whole, dropped, or ended, as each line says.
 */
export const limits = {
  /** A file's body. Beyond: refused before anything is proposed. A flag may lower it. */
  valueBytesMax: mib,
  /** A path or glob. Beyond: refused. */
  pathBytesMax: 4 * kib,
  /** One message on any wire. Beyond: the connection is closed. */
  frameBytesMax: 8 * mib,
  /** Native requests or replies written as one message. Beyond: the next message begins. */
  batchBytesMax: 256 * kib,
  batchRepliesMax: 65_536,
  /** Entries of one append request, together. At least one entry is always sent. */
  appendBytesMax: mib,
  appendEntriesMax: 4096,
  /** Applied entries of the log in memory that share one buffer. */
  packedEntries: 256,
  /** Sent to one follower and not acknowledged yet. Beyond: the leader waits. */
  inFlightBytesMax: 8 * mib,
  inFlightMessagesMax: 256,
  /** Appended by a leader and not committed yet. Beyond: proposals are refused as overloaded. */
  uncommittedBytesMax: 64 * mib,
  /** Proposals a node holds unanswered. Beyond: refused as overloaded. */
  proposalsMax: 65_536,
  /** Their bytes, together. Beyond: refused as overloaded. */
  proposalBytesMax: 256 * mib,
  /** Bytes of writes that peers handed over and no turn has taken. Beyond: dropped, and sent again. */
  arrivedBytesMax: 64 * mib,
  /** Reads a node holds behind barriers. Beyond: refused as overloaded. */
  readsMax: 65_536,
  /** Changes of members and transfers that one node is asked for at once. Beyond: refused. */
  changesMax: 64,
  /** Peers' messages that wait for the next turn. Beyond: frames are dropped, and asked for again. */
  inboxMessagesMax: 65_536,
  /** Requests in flight on one client connection. Beyond: the connection is not read. */
  requestsPerConnectionMax: 4096,
  /** Time spent on the requests of one connection in a row. Beyond: the rest waits for the next iteration of the event loop. */
  requestSliceMs: 4,
  /** Items of one list in a request that are decoded. Beyond: only counted, since the request is too large anyway. */
  requestItemsMax: 4096,
  /** Unsent answer bytes on one client connection. Beyond: the connection is not read; twice: closed. */
  unsentBytesMax: 16 * mib,
  /**
   * The same of all connections of a node, together. Beyond: who does not read is sent one answer at a time;
   * twice: who does not read and is owed more is closed.
   */
  unsentTogetherBytesMax: 256 * mib,
  /** Unsent bytes to one peer. Beyond: messages to it are dropped; they are asked for again. */
  unsentPeerBytesMax: 32 * mib,
  /** Links other nodes opened to one node, their hellos awaited or done. Beyond: closed at once. */
  peerLinksMax: 256,
  /** Addresses dialled for members. Beyond: what was given or announced besides the membership is left out. */
  peerPlacesMax: 256,
  /** From the first byte of a link, or of the dialling, to the other end's hello. Beyond: closed. */
  peerHelloTimeoutMs: 3000,
  /** A link is asked for a sign of life each time this passes in silence; closed after the third. */
  peerQuietMs: 1000,
  peerQuietTimesMax: 3,
  /**
   * A message that arrives slowly counts as progress once per `progressBytesMin`, at most once per `progressEveryMs`.
   * A slower trickle counts as silence.
   */
  progressBytesMin: 4 * kib,
  progressEveryMs: 25,
  /** The slowest link that timeouts allow for: 128 kbit/s. Below: large messages time out. */
  slowLinkBytesPerSecond: 16 * kib,
  /** How long slow transfers may extend the timeout of a client's request. Beyond: it times out. */
  transferMsMax: 120_000,
  /** The pause before a peer is dialled again: doubles from the least to the most, with jitter. */
  peerRedialMsMin: 50,
  peerRedialMsMax: 2000,
  /**
   * A client's frame, message or body must end within this, plus its time on the slowest link; silence between them
   * has no end. And the bytes of all incomplete ones, together. Beyond: the connection is closed.
   */
  unfinishedMs: 60_000,
  unfinishedBytesMax: 256 * mib,
  /** Waiting WAITs and watches on one connection. Beyond: refused as overloaded. */
  watchersPerConnectionMax: 10_000,
  /** The same on all connections of a node; fewer with little memory. Beyond: refused as overloaded. */
  watchersMax: 1_000_000,
  /** The share of the memory quota at which the alarm `memory-low` is raised, in percent. */
  quotaAlarmPercent: 80,
  /** The range of `-quota`. */
  quotaBytesMin: mib,
  quotaBytesMax: 1024 * 1024 * mib,
  /**
   * A watch whose files are quiet is told how far it has come: looked at so often, and told when so many
   * revisions have passed since it was told anything, or at every so many looks if any has.
   */
  progressMarkMs: 1000,
  progressMarkRevisions: 500,
  progressMarkLooks: 10,
  /** A watch reads the past in slices: revisions looked at, events given. */
  catchUpRevisions: 1024,
  catchUpEvents: 128,
  /**
   * A read pauses after this time, or after this many steps of about one examined file each. Per iteration of the
   * event loop, new reads get `scanSlices` slices and paused reads as many, all clients together.
   */
  scanSliceMs: 1,
  scanSliceSteps: 2048,
  scanSlices: 4,
  /** Reads of one native connection that scan at once. Beyond: they wait for one to end. */
  scansPerConnectionMax: 8,
  /** Paths examined to tell a restricted client that a directory blocks its write. Beyond: ERR_ACCESS_DENIED. */
  refusalScanSteps: 256,
  /**
   * Glob matching while one change is published, in the units of `Glob.cost`: a base amount plus some per event.
   * Beyond: the remaining watches get their events in later iterations of the event loop.
   */
  watchMatchWork: 30_000,
  watchMatchWorkPerEvent: 3000,
  /** Events handed to watches for one change, or in one later iteration. Beyond: the same. */
  watchDeliveries: 1024,
  /** Glob matching in one search of history, and the charge for reading one event. Beyond: the search continues later. */
  watchSearchWork: 500_000,
  watchEventReadWork: 50,
  /** Client connections of one node; fewer where the process may not open so many files. Beyond: refused. */
  connectionsMax: 10_000,
  /** Places beyond those: for peers, health questions, and who has not said yet what it is. Beyond: closed at once. */
  connectionsReserve: 256,
  /** Of these, for clients on the node's own machine. Beyond: refused. */
  connectionsOperators: 16,
  /** Letters of what a program calls itself. Beyond: cut off where its connections are listed. */
  programNameMax: 64,
  /** Minimum time between log lines about internal errors of one source. Sooner ones are only counted. */
  internalErrorLogMs: 10_000,
  /** Characters of a stack trace in the log. Beyond: truncated. */
  stackCharsMax: 4000,
  /** Nesting depth of JSON in a request or a stored file; no format needs more than 3. Beyond: rejected. */
  jsonDepthMax: 32,
  /** An address that was turned away counts as full until nobody from there has been for so long. */
  addressFullMs: 60_000,
  /** Files kept back from connections: for log, snapshots, and links to other nodes. */
  openFilesOwn: 192,
  /** Entries of one page of names or files on the native wire. Beyond: the page ends, with `more`. */
  pageEntriesMax: 1000,
  /** Time spent on one page. Beyond: it ends with what was found, so that the request does not time out. */
  pageMs: 250,
  /** A listing keeps its revision for this long after each page. Beyond: ERR_COMPACTED once the history has passed it. */
  pinIdleSeconds: 60,
  /** The same after the last page. */
  pinLingerSeconds: 3,
  /** Revisions that listings keep at once. Beyond: the least recently used is released. */
  pinnedRevisionsMax: 64,
  /** Writes that all pinned views together copy out of the undo log after one entry. Beyond: the rest follows later. */
  pinDetachWritesMax: 4096,
  /** Places kept of listings by offset, all clients together. Beyond: the oldest listing is scanned anew. */
  cursorPlacesMax: 262_144,
  /**
   * The answer to a wrong secret waits: so long for the first from an address, twice as long for each one more, up to
   * the most; forgotten after so long without another.
   */
  wrongSecretMsMin: 100,
  wrongSecretMsMax: 2000,
  wrongSecretForgottenMs: 60_000,
  /** Such answers that wait for one address. Beyond: its secrets are not looked at; the connection is closed. */
  wrongSecretsPendingMax: 8,
  /** Addresses whose wrong secrets are remembered. Beyond: the one quiet longest is forgotten. */
  wrongSecretAddressesMax: 4096,
  /** Connections whose rights may end are looked at so often. */
  accessLookMs: 500,
  /** A node that has heard of no leader for so long cannot know whose secrets still count: they are refused. */
  accessQuietMs: 10_000,
  /** It is noted so often, at most, when a client with a name was seen last. */
  accessSeenMs: 600_000,
  /** The same, of one whose secret has been renewed and who shows the old one. */
  accessOldSeenMs: 60_000,
  /** Globs that `-audit` names: each write is compared with all. Beyond: refused. */
  auditGlobsMax: 64,
  /** Patterns of one client, and secrets. Beyond: its file counts as damaged, and it has no right. */
  accessPatternsMax: 64,
  accessSecretsMax: 8,
  /** Programs of which a node remembers that they showed an old secret. Beyond: one that is gone is forgotten. */
  oldSecretUsersMax: 100,
  /** From a connection to the end of its TLS handshake. Beyond: closed. */
  tlsHandshakeMs: 5000,
  /** Files of certificates are looked at so often, and tried when they have changed. */
  tlsLookMs: 2000,
  /** One of those files. Beyond: it is not taken. */
  tlsFileBytesMax: mib,
  /** A certificate that ends so soon is an alarm. */
  tlsExpiryDays: 30,
  /** Quiet so long, a connection is tried by the kernel; one whose machine vanished is closed. */
  keepAliveMs: 60_000,
  /** A plain HTTP connection that says nothing, or does not end its request's headers, for so long is closed. */
  httpQuietMs: 30_000,
  /** So long it stays open for another request. Load balancers keep theirs for a minute, and must not find them closed. */
  httpKeptMs: 75_000,
  /** Requests on one HTTP connection that wait for the answers before them. Beyond: closed. */
  httpPipelinedMax: 64,
  /** A watch says something so often: what is silent for a minute is cut on the way. */
  httpBeatMs: 10_000,
  /** What `wait` may ask for. Beyond: refused. */
  httpWaitMsMax: 300_000,
  /** A transaction as JSON. Beyond: refused. */
  httpJsonBytesMax: 2 * mib,
  /** Values in it, counted before it is parsed. Beyond: refused. */
  httpJsonValuesMax: 16_384,
  /** Who was refused, or told that the node stops, may take so long to close its connection. Beyond: it is cut. */
  farewellMs: 1000,
  /** How long a port that stops waits for answers on their way. Beyond: its connections are cut. */
  drainMs: 2000,
  /** Web pages with a live stream, and streams of old dashboards, together. Beyond: refused with 503. */
  webViewsMax: 256,
  /** Of these, streams of old dashboards: each is sent everything. Beyond: refused with 503. */
  webOldViewsMax: 32,
  /** Directories and filters that are open in one page, filters among them, and in all pages. Beyond: refused in words. */
  webListsMax: 64,
  webFiltersMax: 4,
  webListsAllMax: 1024,
  /** Rows that an open directory or filter sends at first, and how often as many more may be asked for. */
  webRows: 200,
  webRowPagesMax: 10,
  /** Names that changed in one list, or files for filters, since the last update. Beyond: lists are read anew. */
  webChangedMax: 4096,
  /** Bytes of a file that are shown; the rest is told of. */
  webBodyBytesMax: 64 * kib,
  /** An update is sent no more often than this; a pass over what changed may take a fifth of a processor. */
  webTickMs: 50,
  webTickShare: 5,
  /** Files a filter looks at before others have their turn. */
  webScanFiles: 4000,
  /** Instances of services that are read before others have their turn. */
  webScanInstances: 250,
  /** Changes of one file that are told of when it is opened, of the newest so many revisions. */
  webPastEvents: 20,
  webPastRevisions: 2000,
  /**
   * Unsent bytes to one page. Beyond: it gets nothing, and when it reads again what it shows as it is then; after so long
   * its stream is ended.
   */
  webUnsentBytesMax: mib,
  webUnreadMs: 30_000,
  /** Files of one old dashboard that are sent before others have their turn. */
  webOldFiles: 256,
  /** What a page asks for in a second. Beyond: closed. */
  webRequestsMax: 200,
  /** What happened to the cluster, and seconds of its charts, that a node remembers. */
  webTimelineMax: 100,
  webSamplesMax: 120,
  /** A page's ticket for its stream: good once, so long; so many at a time. Beyond: the oldest is void. */
  webTicketMs: 10_000,
  webTicketsMax: 1024,
  /** Members, voters and learners together. Beyond: an attach is refused. */
  membersMax: 64,
  /** Characters in the address of a member. A host name has at most 253. Beyond: ERR_BAD_ARGUMENT. */
  addressLengthMax: 512,
  votersMax: 15,
  /** Files in /ctl/cal. Beyond: the members do not follow them until there are fewer. */
  slotsMax: 256,
  /** Snapshots a leader sends at the same time. Beyond: the follower waits its turn. */
  snapshotStreamsMax: 4,
  /** One piece of a snapshot on the wire. */
  snapshotPieceBytesMax: 256 * kib,
  /**
   * One answer to who reads the log from outside, and how long that may wait for something to be committed. Beyond: the
   * rest is for the next answer; it waits no longer.
   */
  feedBytesMax: mib,
  feedEntriesMax: 1024,
  feedWaitMsMax: 30_000,
  /** Such questions that one connection has open. Beyond: refused as overloaded. */
  feedReadersMax: 16,
  /** Snapshots that are open for readers from outside. Beyond: refused as overloaded. */
  feedStatesMax: 4,
  /** How long a node tries to write one where there is none, and how long a reader may take none of it. Beyond: ended. */
  feedStateMs: 60_000,
  feedQuietMs: 30_000,
  /** A replica asks for news that often where there are none, and with so long a pause where there are many. */
  replicaAskMs: 500,
  replicaPauseMs: 5,
  /** How long it pauses at most before it looks for another source, and how often for a better one. */
  replicaAgainMsMax: 5000,
  replicaLookMs: 60_000,
  /** Replicas that a node names which read from it. Beyond: left out there. */
  replicasShownMax: 100,
  /** What a node's tree held at so many indexes is told at once. */
  digestPointsMax: 18,
  /** Trees are compared so often. */
  digestEveryMs: 1000,
  /** States of this node that were condemned, kept for people. Beyond: not kept. */
  evidenceMax: 4,
  /** Log bytes kept in memory and on disk behind a snapshot, for followers that lag. */
  logKeptBytes: 8 * mib,
  /** Log bytes since the last snapshot that make a node write the next one. */
  snapshotEveryBytes: 64 * mib,
  /** A member that was not heard for so long is told of as silent; `-timeout` acts on it later. */
  memberQuietMs: 5000,
  /** One that was not heard for so long does not count as there: others would elect a leader by now. */
  memberThereMs: 1000,
  /** What a leader holds is committed within this, or the cluster counts as one that takes no writes. */
  uncommittedMs: 2000,
  /**
   * Syncs of the log that repeatedly take this long raise an alarm. A leader sends no heartbeat during a sync, and two
   * of these in a row, with the heartbeat interval, use up the shortest election timeout.
   */
  slowSyncMs: 200,
  /** Clocks of machines that are further apart are told of. Nothing but logs and certificates goes by them. */
  clocksApartMs: 2000,
  /** A process that was told to stop ends after this, whatever is not done by then: containers are killed after ten seconds. */
  stopMs: 9000,
  /** Alarms that stand on one node. Beyond: in the log only. */
  alarmsMax: 32,
  /** A node that a program starts is there, with its cluster, within this, unless told. Beyond: given up. */
  nodeStartMs: 300_000,
  /** Lines of its log that a busy program has not taken. Beyond: lost, and told of. */
  logLinesWaitingMax: 10_000,
  /** Revisions that stay readable, unless -hist says otherwise. */
  historyRevisions: 2000,
  historyRevisionsMax: 1_000_000,
  /** What -hist may say as a time. */
  historySecondsMin: 15,
  historySecondsMax: 31_536_000,
  /**
   * Events stay known for so long after their revision has ceased to be readable, within so many bytes: whoever
   * watches and loses his node gives it up after 3.5 s, and then has to find another. Beyond: the watch ends,
   * and says so. Unless -hist says otherwise they are known for a day: people ask in the morning who did it.
   */
  historyEventSeconds: 15,
  historyEventSecondsUsual: 86_400,
  historyEventBytesMax: 64 * mib,
  /**
   * How far index and revision jump when a lost quorum is given up: more than anybody can have been told in
   * the meantime. At 15,000 writes a second it is 18 hours of them.
   */
  epochJump: 1_000_000_000,
  /** Bodies of remembered events, together. Beyond: the oldest are forgotten. */
  historyBytesMax: 256 * mib,
  /** Compares and operations of one transaction, and its bytes: paths, values, what it reads. Beyond: refused. */
  transactionOperationsMax: 128,
  transactionBytesMax: mib,
  /** Leases and sessions of a cluster, together. Beyond: no new one is granted. */
  leasesMax: 100_000,
  /** Files of one lease: they go together, in one entry. Beyond: refused. */
  leaseFilesMax: 1024,
  /** Files of one `doozer del -recursive`. Beyond: refused, and nothing is deleted. */
  deletedTogetherMax: 2_000_000,
  /** How long a lease may be. */
  leaseLengthMsMin: 1000,
  leaseLengthMsMax: 86_400_000,
  /** A lease of at least this length has a deadline in the log. Below: each new leader grants it the full length. */
  longLeaseMsMin: 60_000,
  /** Leases of one sign of life. Beyond: refused. */
  keepAliveLeasesMax: 1024,
  /** Signs of life that one node has handed to the leader. Beyond: refused as overloaded. */
  keepAlivesMax: 65_536,
  /**
   * Keys that are taken at once, and spaces that they are taken from. Beyond: refused. Rules of the tree: all releases
   * that follow one behaviour version have the same.
   */
  keysOfSetMax: 1_000_000,
  keySpacesMax: 10_000,
  /** Requests of one session whose answers its client has not acknowledged. Beyond: refused. */
  sessionWindowMax: 1024,
  /** What those answers may hold of files, together. Beyond: refused as overloaded. */
  sessionReplyBytesMax: 8 * mib,
  /**
   * The holder of a data folder reads and touches its lock so often, and writes no later than so long after it
   * read it; who wants the folder waits for so long without a touch, and then until the holder has stopped writing.
   */
  lockRenewMs: 500,
  lockValidMs: 1500,
  lockSilentMs: 4000,
  lockSettleMs: 3000,
  /** A WAL segment. */
  segmentBytes: 64 * mib,
  /** Log that a node keeps for readers beyond what it needs itself; `-log-kept` changes it, up to the most. */
  logReadableBytes: 1024 * mib,
  logReadableBytesMax: 1024 * 1024 * mib,
  /** Room a node keeps in its folder for a disk that is full: its next segment, or a snapshot's room. */
  diskReserveBytes: 8 * mib,
  /** Free bytes below which a leader refuses sets, and from which on it takes them again. */
  diskLowBytes: 4 * mib,
  diskClearBytes: 12 * mib,
  /** The disk is looked at so often. */
  diskLookMs: 1000,
  /** A leader whose disk is full tries again after this to find a voter that has room. */
  diskTransferMs: 30_000,
  /** A snapshot that found no room is tried again after this. */
  diskRetryMs: 5000,
  /** Old segments and snapshots are read through in pieces of this, with a pause after each. */
  scrubSliceBytes: 64 * kib,
  scrubPauseMs: 20,
  /** From the end of one pass to the next. */
  scrubRestMs: 600_000,
  /** Starts that a node remembers of its own. Beyond: the oldest are forgotten. */
  startsKept: 32,
  /** A running node tells the others so often that it still runs, and makes it durable before. */
  startBeatMs: 10_000,
  /** With a majority there, a node that starts waits so long for the other members to say what they know of it. */
  startConfirmMs: 1000,
  /**
   * Time without progress after which a request to a backup store is no longer retried, and after which one attempt
   * is aborted. Beyond: the store counts as unreachable.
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
  /** Redirects that one attempt of a request to S3 follows. Beyond: ERR_STORE_REFUSED. */
  storeRedirectsMax: 5,
  /** The pause before the next try: up to the least, and twice as long each time, up to the most. */
  storePauseMsMin: 100,
  storePauseMsMax: 5000,
  /** An answer of a store that is no object: names, errors, credentials. Beyond: it counts as cut. */
  storeAnswerBytesMax: 8 * mib,
  /** Names that a bucket is asked for at once; S3 gives no more. */
  storePageNames: 1000,
  /** Objects that are removed at once. */
  storeRemovesMax: 16,
  /** Credentials are renewed so long before they end, tried so often. */
  storeRenewMs: 300_000,
  storeRenewPauseMs: 30_000,
  /** Who gives credentials answers within this; an instance's metadata, which may not exist, within that. */
  storeCredentialsMs: 10_000,
  storeMetadataMs: 1000,
  /** Calls to a folder of backups at once: one that hangs keeps one of the four threads that the log needs too. Beyond: they wait. */
  storeFolderCallsMax: 2,
  /** What a process that died left half written in a folder of backups is removed after this. */
  storeDraftMs: 86_400_000,
  /** How long a request may wait for its outcome. */
  requestTimeoutMs: 5000,
  /** One tick of the core. */
  tickMs: 10,
  heartbeatTicks: 10,
  /** An election timeout is drawn anew each time from [min, min * 2). */
  electionTimeoutTicks: 50,
  /** Jitter after a closed link, drawn from [min, max]. */
  linkHintTicksMin: 1,
  linkHintTicksMax: 3,
  /** A learner is promoted after keeping up this long. */
  promoteAfterMs: 1000,
  /** -timeout: silence after which a member is removed; and the least it may be. */
  silenceMs: 60_000,
  silenceMinMs: 1000,
  /** What one object of a backup holds, before it is compressed. What is more becomes several. */
  backupObjectBytesMax: 64 * mib,
  /** Entries that one increment holds, together: memory of a copier, and what a restore reads at once. */
  backupIncrementBytesMax: 16 * mib,
  /** Pairs of cluster time and wall time that a copier remembers. Beyond: the oldest are forgotten. */
  backupClocksMax: 4096,
  /** A copier that stands by looks so often whether it is needed; after so long without a copy it is. */
  backupLookMs: 3000,
  backupTakeoverMs: 10_000,
  /** Something committed that is not in the backup for so long is an alarm, once something is in the way. */
  backupBehindMs: 60_000,
  /** Something was stored so lately that the cluster may live: it is not replaced. So long a claim of its next epoch stands. */
  backupFreshMs: 300_000,
  backupClaimMs: 300_000,
  /** What `doozer backup put` reads, all of it before it writes. Beyond: refused; put back a part at a time. */
  backupPutBytesMax: 256 * mib,
  /**
   * Copiers look after the store so often, and merge increments that are older; the one that copies leaves all that to
   * the others for as long again.
   */
  backupUpkeepMs: 3_600_000,
  /** A copier that was just started waits so long before it looks at all. */
  backupFirstLookMs: 60_000,
  /** A full copy is made when the last one is so old, or so many bytes of increments follow it, and more than it has. */
  backupFullMs: 86_400_000,
  backupFullBytesMin: 64 * mib,
  /** Nothing was restored from the backup for so long, and there is something new: an alarm. */
  backupUnprovedMs: 129_600_000,
  /** What nobody needs any more is removed after so long: somebody may just be reading it. */
  backupGraceMs: 86_400_000,
  /** Increments go so long after they were merged: who reads the old ones finds the merged one. */
  backupPartsMs: 7_200_000,
  /** Copiers look so often who else claims to be their cluster. Who wants to go on as one that seems gone waits so long for their word. */
  backupCheckMs: 1000,
  backupWordMs: 2500,
  /** How often a copier verifies the store's marker, its epoch and the last object while nothing fails. */
  backupStoreCheckMs: 30_000,
  /** How long entries that only record lease deadlines may wait for an upload. */
  backupCheckpointsMs: 60_000,
  /** A copier process that has not reported for this long counts as failing. */
  backupSilentMs: 5000,
  /** A member without a backup of its own guards `short` keys for this long after a report of another member's copier. */
  backupPeerMs: 60_000,
  /** How long a reply with `short` keys waits for the backup. Beyond: refused. An alarm is raised earlier. */
  backupKeysWaitMs: 3000,
  backupKeysAlarmMs: 2000,
  /** A node that stops waits so long for its last writes to be copied. */
  backupFlushMs: 5000,
  /** The pause after the store failed: doubles from the least to the most. */
  backupRetryMsMin: 500,
  backupRetryMsMax: 30_000,
  /** The file of an instance of a service. Beyond: it does not count. */
  serviceFileBytesMax: 16 * kib,
  /** Such files that a gateway or a program knows. Beyond: new ones are not taken. */
  serviceFilesMax: 200_000,
  /** DNS over TCP: connections of one address, where the one that was silent longest goes; how long one may be silent. */
  dnsConnectionsMax: 1000,
  dnsSilentMs: 10_000,
  /** Answers that wait for their reader, on a connection; on a port, over UDP. Beyond: no more is read; they are dropped. */
  dnsUnsentBytesMax: 256 * kib,
  /** Names whose answers are kept ready. Beyond: all are made anew. */
  dnsNamesKeptMax: 50_000,
  /** A gateway asks the cluster first, for so long, and then takes the table on its disk. */
  tableWaitMs: 2000,
  /** The table is written to the disk so often at most; and at least so often, since it says when it was confirmed. */
  tableWriteMs: 1000,
  tableSignMs: 60_000,
  /** A table that nobody confirmed for so long is told to be old. */
  tableOldMs: 10_000,
  /** Addresses that nobody confirmed for so long may belong to others: only those that take a connection are used. */
  tableTrustMs: 86_400_000,
  /** How often they are tried then, how many at once, and how long each has. */
  tableProbeMs: 30_000,
  tableProbesMax: 200,
  tableProbeAnswerMs: 1000,
  /** Connections to a gateway's own port. Beyond: closed. */
  adminConnectionsMax: 100,
  /** Hosts that have routes. Beyond: a gateway does not know them. */
  routeHostsMax: 10_000,
  /** The file with the routes of a host. Beyond: it has none. */
  routeFileBytesMax: 64 * kib,
  /** How long an instance outlives the last sign of life, unless it says otherwise. */
  serviceLengthMs: 10_000,
  /** Client connections of each address on which a gateway takes HTTP. Beyond: closed at once. */
  proxyConnectionsMax: 10_000,
  /** The head of a request, and of an answer. Beyond: 431; 502. */
  proxyHeadBytesMax: 32 * kib,
  /** So long may the head of a request take to arrive. Beyond: 408. */
  proxyHeadMs: 30_000,
  /** A client connection stays open so long without a request: longer than the load balancers before it keep theirs. */
  proxyKeptMs: 75_000,
  /** A client may leave what it is sent unread for so long, or the rest of its request unsent. Beyond: closed. */
  proxyStalledMs: 300_000,
  /** Requests that a client sent on one connection before it read the answers. Beyond: closed. */
  proxyPipelinedMax: 100,
  /** Of a request's body this is kept, to repeat it on another instance. Beyond: it is not repeated. */
  proxyBodyKeptBytesMax: 64 * kib,
  /** An instance has so long to take a connection, with room for one lost packet. Beyond: another is asked. */
  proxyConnectMs: 1500,
  /** From the end of a request to the first of its answer. Beyond: 504. */
  proxyAnswerMs: 300_000,
  /** A request waits so long for an instance that takes it. Beyond: 503. */
  proxyWaitMs: 5000,
  /** Requests that wait so for one service. Beyond: 503 at once. */
  proxyWaitingMax: 1000,
  /** Idle connections kept to one instance, and for how long: briefly, since they use up its connection limit. Beyond: closed. */
  proxyIdleMax: 256,
  proxyIdleMs: 1000,
  /** Surplus connections to one instance that are closed normally, per minute. Beyond: reset, which frees the local port at once. */
  proxyClosesPerMinuteMax: 5000,
  /** Bad answers and broken connections of an instance, one after the other. Beyond: it is left out for a while. */
  proxyFailuresMax: 5,
  /** That while doubles from the least to the most. */
  proxyLeftOutMsMin: 1000,
  proxyLeftOutMsMax: 30_000,
  /** Repeats of a service's requests: one for so many requests, and so many at once. Beyond: 502. */
  proxyRequestsPerRepeat: 5,
  proxyRepeatsMax: 1000,
  /** What is left of a request's body is still taken for so long after its answer. Beyond: closed. */
  proxyRestMs: 10_000,
  /** Gateways that a request passes. Beyond: 508, since it goes in circles. */
  proxyHopsMax: 8,
  /** A gateway that stops lets requests finish for so long. Beyond: closed. */
  proxyStopMs: 10_000,
  /** Services that metrics name, and instances that failed. Beyond: services are counted together as "-", instances not. */
  proxyNamesMax: 1000,
  /** A service is checked so often, sooner after a failure; a check without an answer failed after so long. */
  checkEveryMs: 2000,
  checkAgainMs: 1000,
  checkTimeoutMs: 2000,
  /** So many failed checks in a row take an instance out, as long as others pass. */
  checksFailedMax: 3,
  /** What is read of the answer to a check. Beyond: the connection is closed. */
  checkAnswerBytesMax: 16 * kib,
  /**
   * A program that died is started again at once, then after pauses that double from the least to the most; at once again
   * when it was well for so long.
   */
  respawnMsMin: 500,
  respawnMsMax: 30_000,
  respawnWellMs: 10_000,
  /** A program that one of several machines runs, and that is not well for so long, is left to the next that waits. */
  runUnwellMs: 60_000,
  /** What a program leaves behind when it dies has so long to end. Beyond: SIGKILL. */
  runRestMs: 2000,
  /** The file with a program's output. Beyond: it is cut, and so much of its end is kept. */
  runOutputBytesMax: mib,
  runOutputKeptBytes: 256 * kib,
  /** Output of one stream that waits on disk for a slow reader. Beyond: the oldest lines are dropped, with a notice. */
  runBacklogBytesMax: 128 * mib,
  /** An unfinished line is held back up to this length and this long. Beyond: it is printed in parts. */
  runLineBytesMax: mib,
  runLineWaitMs: 1000,
  /** Lines of output that are noted when a program dies, and the length of each. Beyond: cut off. */
  runLinesKept: 10,
  runLineCharactersMax: 300,
  /** Files in a folder that travels with its program. Beyond: it is not saved. */
  keptFilesMax: 200_000,
  /** The list of those files, before compression. It is held in memory. Beyond: the folder is not saved. */
  keptListBytesMax: 128 * mib,
  /** Changes that may be discarded to load a consistent save instead of the newest. Beyond: the operator chooses. */
  keptRollbackMsMax: 300_000,
  /** The operator's choice applies for this long. Beyond: the supervisor asks again. */
  keptChoiceMs: 600_000,
  /** A save is read back and verified this often, in steps of the shorter time after each save. */
  keptVerifyMs: 86_400_000,
  keptVerifyStepMs: 5000,
  /** Its files are stored in parts of this size, and those together in objects of that. */
  keptPartBytes: mib,
  keptPackBytes: 4 * mib,
  /** Objects to which a save may refer, besides those that it fills. Beyond: what lies in small ones is stored anew. */
  keptPacksMax: 100,
  /** Objects that are stored or loaded at once. */
  keptCallsMax: 4,
  /** A program stands still for so long at most while what it changed is copied. Beyond: it is copied while it runs. */
  runStillMs: 250,
  /** It is saved so often, and saves that nobody needs are removed after once to twice the longer time. */
  keptEveryMs: 60_000,
  keptTidyMs: 1_800_000,
  /** The pause before a store that is away is asked again, up to the most. */
  keptPauseMsMax: 30_000,
  /** After the end of a program its folder has so long to be saved. Beyond: the next one goes on from the save before. */
  keptLeaveMs: 60_000,
  /** What has to be done before a save has so long. Beyond: it is ended, and nothing is saved. */
  keptCommandMs: 600_000,
  /** A command that saves or loads all data itself has so long. Beyond: it is ended, and tried again. */
  keptTransferMs: 21_600_000,
  /** Entries are applied for so long, and then the loop looks at its sockets again. */
  applySliceMs: 4,
  /** A snapshot is encoded in slices of at most this. */
  snapshotSliceMs: 2,
} as const;

assert(
  limits.valueBytesMax + limits.pathBytesMax < limits.frameBytesMax / 2,
  'a value fits a frame',
);
assert(
  limits.appendBytesMax + limits.valueBytesMax + 64 * kib < limits.frameBytesMax,
  'an append request fits a frame',
);
assert(
  limits.lockSettleMs >= 2 * limits.lockValidMs,
  'what the last holder of a folder had handed to the system is written when the next one begins',
);
assert(
  (limits.connectionsMax + limits.connectionsReserve) * 600 < limits.frameBytesMax,
  'a list of all connections fits a frame, however long their names are',
);
assert(limits.frameBytesMax < limits.unfinishedBytesMax, 'one frame may be unfinished');
assert(limits.appendBytesMax <= limits.inFlightBytesMax, 'one append request may be in flight');
assert(
  limits.heartbeatTicks * 2 < limits.electionTimeoutTicks,
  'two heartbeats fit an election timeout',
);
assert(
  limits.silenceMinMs >= 10 * limits.heartbeatTicks * limits.tickMs,
  'the silent missed ten heartbeats',
);
assert(
  limits.diskLowBytes + limits.diskReserveBytes <= limits.diskClearBytes,
  'a disk that has cleared has room to refill the reserve',
);
assert(
  limits.wrongSecretMsMax < limits.peerHelloTimeoutMs,
  'who dialled with a wrong secret still hears it',
);
assert(
  limits.webUnsentBytesMax > 4 * limits.webBodyBytesMax,
  'a page that reads has room for the file it shows',
);
assert(
  limits.drainMs + limits.farewellMs < limits.stopMs / 2,
  'a stop has time for more than its clients',
);
assert(limits.logKeptBytes < limits.snapshotEveryBytes, 'a snapshot makes the log shorter');
