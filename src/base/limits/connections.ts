// Limits of client connections, HTTP, TLS and authentication.
import { kib, mib } from './units.ts';

export const connectionsLimits = {
  /**
   * The size of one message in the legacy protocol. A larger
   * one closes the connection. Only large values under /etcd need the next two.
   */
  frameBytesMax: 8 * mib,
  /** The same for a native request, which may contain the largest etcd request. */
  requestFrameBytesMax: 12 * mib,
  /** The same for messages from a node to its peers and native clients. An event has up to two values. */
  nodeFrameBytesMax: 24 * mib,
  /** Native requests or replies batched into one message. Any excess starts a new message. */
  batchBytesMax: 256 * kib,
  batchRepliesMax: 65_536,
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
  /** Unsent response bytes on one client connection. At the limit, further responses wait. */
  unsentBytesMax: 16 * mib,
  /** The memory of all clients at one stage of their requests. At the limit, requests wait. */
  clientStageBytesMax: 256 * mib,
  /** The memory of all watches and other streams. At the limit, new ones are rejected. */
  streamBytesMax: 2048 * mib,
  /** The memory that a connection gets at each stage without waiting, however busy the node is. */
  guaranteedClientBytes: 4 * kib,
  /** Connections that hold at most this much at a stage do not wait behind those that hold more. */
  lightClientBytes: 64 * kib,
  /** The part of a native or legacy message that a node reads without waiting for memory. */
  smallMessageBytes: 16 * kib,
  /** Keep-alives in flight on one native connection. Further ones wait like other requests. */
  urgentKeepAlivesMax: 16,
  /** How often a node signals that it is alive to a native client whose requests it has paused. */
  pausedReportMs: 250,
  /** Waiting reservations that one stage grants before it yields to the event loop. */
  memoryGrantsPerSlice: 1024,
  /**
   * A client is disconnected if it neither reads its responses nor completes its request for this
   * long, while others wait for its memory. The second value is the interval between checks.
   */
  stallMs: 3000,
  stallCheckMs: 250,
  /**
   * The slowest link that timeouts allow for: 128 kbit/s. On a slower one, large messages time out.
   */
  slowLinkBytesPerSecond: 16 * kib,
  /** The longest that slow transfers may extend the timeout of a client's request. */
  transferMsMax: 120_000,
  /**
   * The timeout for receiving one client frame, message or body. It is extended by the time that
   * the transfer would take on the slowest supported link. Exceeding it closes the connection. Idle
   * time between messages is not limited.
   */
  partialMessageTimeoutMs: 60_000,
  /**
   * The most client connections that a node derives from its memory, and the most that an option can
   * set. A lower open file limit reduces both. Further ones are rejected.
   */
  connectionsMax: 40_000,
  connectionsCeiling: 100_000,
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
  /**
   * The part of `connectionsReserve` for each of: the queries of members and joining nodes, replicas,
   * and operators' commands. Further ones count as ordinary clients.
   */
  purposeConnectionsReserve: 32,
  /** The length of a client's program name. A longer one is truncated in connection listings. */
  programNameMax: 64,
  /**
   * The alarm about an address at its connection limit clears after this long without a rejection.
   */
  addressFullMs: 60_000,
  /** File descriptors reserved for the log, snapshots and peer links. */
  openFilesReserve: 192,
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
  /**
   * Rejected secrets of accounts that a node remembers, so that repeating one does not count as a
   * guess. At the limit, the oldest is evicted.
   */
  rejectedSecretsMax: 1024,
  /** The sessions that an account may have beyond the number of its `--leases`. Further ones are rejected. */
  accountSessionsExtra: 1000,
  /**
   * The least number of grants and revocations that an account with `--writes-per-second` may send at
   * once. Further ones wait like other writes.
   */
  accountLeaseBurstMin: 100,
  /** For `--writes-per-second`, a larger write counts once for each part of this size. */
  accountWriteUnitBytes: 4 * kib,
  /** The writes of one connection that wait for `--writes-per-second`. Further ones are rejected. */
  delayedWritesMax: 2048,
  /** The longest that a write waits for `--writes-per-second`. It is then rejected. */
  delayedWriteMsMax: 50_000,
  /** The time in which a connection above its account's limit can read the refusal. It is then closed. */
  refusedConnectionMs: 250,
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
  /**
   * How long a connection waits for each check of whether its certificate is a member's. It then
   * continues as a client's, so that an unresponsive member does not lock out other clients.
   */
  peerIdentificationMs: 500,
  /** How often certificate files are checked for changes and reloaded. */
  tlsReloadCheckMs: 2000,
  /** The size of a certificate or key file. A larger one is rejected. */
  tlsFileBytesMax: mib,
  /**
   * The size of the CAs in a URI that `doozer access` prints, which must fit into a variable on
   * every platform. The command refuses a larger CA file before it creates a secret.
   */
  uriAuthoritiesBytesMax: 16 * 1024,
  /** A certificate that expires within this time raises an alarm. */
  tlsExpiryDays: 30,
  /** The same for the cluster's own authority, whose replacement involves every client. */
  tlsAuthorityExpiryDays: 180,
  /** Certificates in `tls-authority`. With more, the node does not start. */
  tlsAuthorityCertificatesMax: 16,
  /** A certificate that a node issues is valid from this long ago, for machines whose clock is behind. */
  tlsBackdateMs: 86_400_000,
  /**
   * Idle time before TCP keepalive probes start, which detect a machine that has vanished. A connection
   * whose data stays unacknowledged for this long is closed. The second value is the interval of that check.
   */
  keepAliveMs: 60_000,
  deadClientCheckMs: 10_000,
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
  /** An HTTP body up to this size is received and parsed at once. A larger one waits its turn. */
  httpSmallBodyBytes: 8 * kib,
  /** The encoded events that HTTP watches share. The cache is emptied when it is full. */
  httpEventCacheBytes: 2 * mib,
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
  /** How long a request may wait for its result. */
  requestTimeoutMs: 5000,
  /**
   * For this long after a node's start, a local read that it cannot answer yet waits. Later such a read
   * fails at once with ERR_NO_LEADER, so that the client tries another node.
   */
  localReadWaitMs: 2000,
} as const;
