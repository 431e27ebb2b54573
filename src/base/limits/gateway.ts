// Limits of the service registry, the gateway, DNS and the Consul catalog.
import { kib, mib } from './units.ts';

export const gatewayLimits = {
  /** The size of a service instance's file. A larger one is ignored. */
  serviceFileBytesMax: 16 * kib,
  /** Instance files that a gateway or client tracks. Further ones are ignored until there is room. */
  serviceFilesMax: 200_000,
  /** How often a table that has ignored files checks for room. */
  serviceRoomCheckMs: 1000,
  /** The least time between two listings that fetch such files, because each reads the whole registry. */
  serviceReloadMs: 60_000,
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
  /**
   * How long a gateway uses the last instances of a service after their leases have expired, if they
   * keep accepting connections.
   */
  serviceRetentionMs: 600_000,
  /** Instances at one address among which a gateway looks for conflicts. It ignores further ones. */
  serviceRivalsMax: 32,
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
  /** The time without a response after which the gateway probes the instance's port. */
  proxyOverdueMs: 1500,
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
   * Idle connections to one instance up to which a client that keeps sending bodies retains its own.
   * With more, a new connection replaces the oldest one.
   */
  proxyBoundIdleMax: 64,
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
   * The retry budget per service and tag: one retry per this many requests, with a burst limit.
   * Once it is spent, a failed request gets 502.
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
  /** How long a stopping gateway fails `/readyz` before it closes its ports, if that path is polled. */
  proxyUnreadyMs: 5000,
  /**
   * Services and failed instances that are named in metrics. Further services are aggregated as
   * "-", and further instances are omitted.
   */
  proxyNamesMax: 1000,
  /** A removed service loses its label after this long without a request. */
  proxyNameIdleMs: 600_000,
} as const;
