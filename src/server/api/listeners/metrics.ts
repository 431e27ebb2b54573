import { collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { type HistogramView, isVoter, listMembers } from '../../../base/index.ts';
import type { DirectoryQuotaUse } from '../../../core/health/index.ts';
import { accountLimitNames, accountLimitOptions } from '../../../protocol/index.ts';
import type { BackupHealth } from '../../../protocol/native/index.ts';
import type { NodeCounts, NodeStatus } from '../../node/index.ts';
import { type ClientPermissions, getDirectoryUsage, readSlots, type Server } from '../rpc/index.ts';
import type { LimitScope } from './connection-limiter.ts';
import { type JobScrape, jobGauges, scrapeJobs } from './job-metrics.ts';
import {
  type LabelledValues,
  type MetricDefinition,
  MetricSet,
  shareRendering,
  valueOrNone,
} from './metric-set.ts';

/** Statistics of the client connections. The byte counts include closed connections. */
export type ConnectionCounts = {
  readonly connections: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** Rejected connections, by the limit that was reached. */
  readonly refused: Readonly<Record<LimitScope, number>>;
};

/** Statistics of the port of the etcd API, with the number of calls by method. */
export type EtcdCounts = ConnectionCounts & {
  readonly requestCountByMethod: readonly (readonly [method: string, count: number])[];
};

/** Statistics of the peer connections. */
export type PeerLinkStats = {
  readonly linked: number;
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly framesDropped: number;
  readonly framesDroppedByPeer: ReadonlyMap<string, number>;
  readonly bytesSent: number;
  readonly bytesReceived: number;
};

export type MetricsDeps = {
  readonly server: Server;
  readonly getConnectionCounts: () => ConnectionCounts;
  /** Returns `null` if the node does not serve the etcd API. */
  readonly getEtcdCounts?: () => EtcdCounts | null;
  /** Returns `null` if the node has no peer transport. */
  readonly getPeerLinkStats: () => PeerLinkStats | null;
  /** The time taken to make a log batch durable. */
  readonly saveSeconds: HistogramView;
  /** Also export process metrics (memory, garbage collection, event loop). This starts a timer. */
  readonly includesProcessMetrics: boolean;
};

/** The data for one scrape, read once at its start. */
type Scrape = {
  readonly status: NodeStatus;
  readonly counts: NodeCounts;
  readonly deps: MetricsDeps;
  /** The quotas of the directories that the scraper may read. */
  readonly quotas: readonly DirectoryQuotaUse[];
  readonly jobs: JobScrape;
};

type Metric = MetricDefinition<Scrape>;

/**
 * The Prometheus metrics of one node. They cost nothing between scrapes, because the modules keep
 * their counters as plain numbers. Every label has low cardinality.
 */
export class Metrics {
  readonly sources: MetricsDeps;
  readonly contentType: string = Registry.PROMETHEUS_CONTENT_TYPE;
  readonly scrape = shareRendering((permissions: ClientPermissions) => this.render(permissions));
  readonly #nodeMetricSet = new MetricSet<Scrape>({ gauges, counters, histograms });

  constructor(deps: MetricsDeps) {
    this.sources = deps;
    if (deps.includesProcessMetrics) sharedProcessRegistry ??= createProcessRegistry();
  }

  async render(
    permissions: ClientPermissions = this.sources.server.anonymousPermissions,
  ): Promise<string> {
    const deps = this.sources;
    const { node } = deps.server;
    const jobs = await scrapeJobs(deps.server, permissions);
    const own = await this.#nodeMetricSet.render({
      status: node.status(),
      counts: node.counts(),
      deps,
      jobs,
      quotas: permissions.node.view().quotas?.list() ?? [],
    });
    if (!deps.includesProcessMetrics || sharedProcessRegistry === null) return own;
    return `${own}\n${await sharedProcessRegistry.metrics()}`;
  }
}

const byDirectory = (
  quotas: readonly DirectoryQuotaUse[],
  field: Exclude<keyof DirectoryQuotaUse, 'path'>,
): LabelledValues =>
  quotas.flatMap(({ path, [field]: value }) => (value === null ? [] : [[{ path }, value]]));

/** The process metrics, shared by all nodes in the process. */
let sharedProcessRegistry: Registry | null = null;

/** At the default interval, sampling is a large part of an idle node's CPU time. */
const eventLoopSampleMs = 125;
const defaultEventLoopSampleMs = 10;

function createProcessRegistry(): Registry {
  const register = new Registry();
  collectDefaultMetrics({ register, eventLoopMonitoringPrecision: eventLoopSampleMs });
  // Node includes the sampling interval in the lag. Existing alerts expect the default interval.
  const excess = seconds(eventLoopSampleMs - defaultEventLoopSampleMs);
  for (const name of ['min', 'max', 'mean', 'p50', 'p90', 'p99']) {
    const gauge = register.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`);
    if (!(gauge instanceof Gauge)) continue;
    const setLag = gauge.set.bind(gauge);
    Object.assign(gauge, { set: (_: unknown, lag: number) => setLag(Math.max(0, lag - excess)) });
  }
  return register;
}

const seconds = (ms: number): number => ms / 1000;
const secondsOrNone = (ms: number | null): number | null => (ms === null ? null : seconds(ms));
const roles = ['follower', 'preCandidate', 'candidate', 'leader'] as const;

// biome-ignore format: the table is easier to read with one metric per row.
export const gauges: readonly Metric[] = [
  { name: 'doozer_info', help: 'Always 1; the labels identify the node', labels: ['cluster', 'node', 'version'],
    read: ({ status, deps }) => [[{ cluster: status.clusterName, node: status.id, version: deps.server.version }, 1]] },
  { name: 'doozer_uptime_seconds', help: 'Time since the process started',
    read: ({ deps }) => seconds(deps.server.host?.uptimeMs() ?? 0) },
  { name: 'doozer_ready', help: '1 if the node is a member, knows the leader and serves requests, as /readyz reports',
    read: ({ deps }) => (deps.server.isReady() ? 1 : 0) },
  { name: 'doozer_role', help: '1 for the current Raft role of the node', labels: ['role'],
    read: ({ status }) => roles.map((role) => [{ role }, status.raft.role === role ? 1 : 0]) },
  { name: 'doozer_leader_known', help: '1 if the node knows the current leader', read: ({ status }) => (status.raft.leader === null ? 0 : 1) },
  { name: 'doozer_term', help: 'Current Raft term', read: ({ status }) => status.raft.term },
  { name: 'doozer_log_last_index', help: 'Index of the last log entry', read: ({ status }) => status.raft.lastPosition.index },
  { name: 'doozer_commit_index', help: 'Index of the last entry known to be committed', read: ({ status }) => status.raft.commitIndex },
  { name: 'doozer_applied_index', help: 'Index of the last entry applied to the tree', read: ({ status }) => status.appliedIndex },
  { name: 'doozer_apply_lag_entries', help: 'Entries committed on any node but not yet applied on this one', read: ({ status }) => Math.max(0, status.highestKnownCommit - status.appliedIndex) },
  { name: 'doozer_state_age_seconds', help: 'Maximum staleness of the tree, as `local` reads report it; absent if unknown',
    read: ({ deps }) => valueOrNone(secondsOrNone(deps.server.node.stateAgeMs())) },
  { name: 'doozer_replica_source', help: 'Replica only: 1 for the node that it replicates from', labels: ['address'],
    read: ({ status: { replica } }) => (replica?.sourceAddress ? [[{ address: replica.sourceAddress }, 1]] : []) },
  { name: 'doozer_failure_tolerance', help: 'Leader only: number of additional voters that can fail without stopping writes',
    read: ({ deps }) => valueOrNone(deps.server.clusterHealth()?.failureTolerance) },
  { name: 'doozer_uncommitted_seconds', help: 'Leader only: how long entries have been waiting to be committed',
    read: ({ status: { commitLag } }) => (commitLag === null ? [] : [[{}, seconds(commitLag.waitingMs)]]) },
  { name: 'doozer_revision', help: 'Current revision of the tree', read: ({ status }) => status.revision },
  { name: 'doozer_history_oldest_revision', help: 'Oldest revision that can still be read', read: ({ deps }) => deps.server.node.oldestRevision() },
  { name: 'doozer_files', help: 'Number of files in the tree', read: ({ deps }) => deps.server.node.view().files.size },
  { name: 'doozer_leases', help: 'Number of leases and sessions', read: ({ deps }) => deps.server.node.view().leases.size },
  { name: 'doozer_etcd_revision', help: 'Current etcd revision; absent unless the etcd API is enabled', read: ({ deps }) => valueOrNone(deps.server.node.view().etcd?.revision) },
  { name: 'doozer_etcd_compact_revision', help: 'Revision up to which the etcd history is compacted', read: ({ deps }) => valueOrNone(deps.server.node.view().etcd?.compactRevision) },
  { name: 'doozer_etcd_keys', help: 'Number of etcd keys', read: ({ deps }) => valueOrNone(deps.server.node.view().etcd?.keys.size) },
  { name: 'doozer_etcd_history_bytes', help: 'Estimated size of the etcd history', read: ({ deps }) => valueOrNone(deps.server.node.view().etcd?.history.bytes) },
  { name: 'doozer_members', help: 'Number of members, by voter or spare', labels: ['part'], read: ({ status }) => membersByPart(status) },
  { name: 'doozer_slots_empty', help: 'Number of unoccupied voter slots', read: ({ deps }) => readSlots(deps.server.node.view()).emptySlots.length },
  { name: 'doozer_member_silent_seconds', help: 'Time since this node last heard from the member', labels: ['member'],
    read: ({ status }) => status.peers.map(({ id, silentMs }) => [{ member: id }, seconds(silentMs ?? 0)]) },
  { name: 'doozer_member_lag_entries', help: 'Leader only: committed entries that the member does not have', labels: ['member'],
    read: ({ status }) => status.raft.followerProgress.flatMap(({ id, matched }) => (matched === 0 ? [] : [[{ member: id }, Math.max(0, status.raft.commitIndex - matched)]])) },
  { name: 'doozer_member_behind_seconds', help: 'Leader only: how long the member has been missing committed entries', labels: ['member'],
    read: ({ status }) => status.peers.flatMap(({ id, behindMs }) => (behindMs === null ? [] : [[{ member: id }, seconds(behindMs)]])) },
  { name: 'doozer_proposals_waiting', help: 'Client commands waiting for an outcome', read: ({ counts }) => counts.proposalsWaiting },
  { name: 'doozer_reads_waiting', help: 'Reads waiting for a read barrier to be requested', read: ({ counts }) => counts.readsWaiting },
  { name: 'doozer_log_tail_bytes', help: 'Size of the log after the latest snapshot', read: ({ counts }) => counts.logTailBytes },
  { name: 'doozer_snapshot_bytes', help: 'Size of the latest snapshot written since startup; 0 if none', read: ({ counts }) => counts.latestSnapshotBytes },
  { name: 'doozer_data_bytes', help: 'Size of the data directory', read: ({ deps }) => valueOrNone(deps.server.host?.diskUsage().dataBytes) },
  { name: 'doozer_data_part_bytes', help: 'Disk space by use: live, history, log, dead, held, leftover or other', labels: ['part'],
    read: ({ deps, status }) => directoryBytesByPart(deps, status) },
  { name: 'doozer_value_files_bytes', help: 'Size of the value files, including dead values', read: ({ counts }) => counts.values.fileBytes },
  { name: 'doozer_value_cache_bytes', help: 'Memory used by values that are also on disk', read: ({ counts }) => counts.values.cachedBytes },
  { name: 'doozer_memory_used_bytes', help: 'Estimated memory used by the tree, as counted against the quota', read: ({ status }) => valueOrNone(status.memory?.usedBytes) },
  { name: 'doozer_memory_quota_bytes', help: 'Smallest memory quota among the members; on a replica, its own capacity', read: ({ status }) => valueOrNone(status.memory?.quotaBytes) },
  { name: 'doozer_disk_quota_used_bytes', help: 'Estimated size of all data, as counted against the disk quota', read: ({ status }) => valueOrNone(status.disk?.usedBytes) },
  { name: 'doozer_disk_quota_bytes', help: 'Smallest disk quota among the members', read: ({ status }) => valueOrNone(status.disk?.quotaBytes) },
  { name: 'doozer_disk_free_bytes', help: 'Free space on the disk of the data directory', read: ({ deps }) => valueOrNone(deps.server.host?.diskUsage().freeBytes) },
  { name: 'doozer_disk_full', help: '1 if the disk is too full to accept set requests', read: ({ status }) => (status.isDiskFull ? 1 : 0) },
  { name: 'doozer_directory_quota_used_files', help: 'Files in a directory with a quota', labels: ['path'], read: ({ quotas }) => byDirectory(quotas, 'files') },
  { name: 'doozer_directory_quota_files', help: 'Files that the quota of a directory allows', labels: ['path'], read: ({ quotas }) => byDirectory(quotas, 'filesMax') },
  { name: 'doozer_directory_quota_used_bytes', help: 'Size of a directory, as counted against its quota', labels: ['path'], read: ({ quotas }) => byDirectory(quotas, 'bytes') },
  { name: 'doozer_directory_quota_bytes', help: 'Size that the quota of a directory allows', labels: ['path'], read: ({ quotas }) => byDirectory(quotas, 'bytesMax') },
  { name: 'doozer_client_memory_bytes', help: 'Estimated memory that clients hold, by the stage of their requests', labels: ['stage'], read: ({ deps }) => byStage(deps, 'usedBytes') },
  { name: 'doozer_client_memory_limit_bytes', help: 'Memory of a stage at which clients wait, or new streams are rejected', labels: ['stage'], read: ({ deps }) => byStage(deps, 'bytesMax') },
  { name: 'doozer_client_memory_waiting', help: 'Connections that are waiting for memory', labels: ['stage'], read: ({ deps }) => byStage(deps, 'waitingCount') },
  { name: 'doozer_connections', help: 'Open client connections', read: ({ deps }) => sumPorts(deps, 'connections') },
  { name: 'doozer_waits', help: 'Active client waits and watches', read: ({ deps }) => deps.server.waitCounter.waitCount },
  { name: 'doozer_config_rejections', help: 'Programs on this node that reject their stored configuration', read: ({ deps }) => deps.server.configRejectionCount },
  { name: 'doozer_peer_links', help: 'Number of members that this node is connected to', read: ({ deps }) => valueOrNone(deps.getPeerLinkStats()?.linked) },
  { name: 'doozer_clock_seconds', help: 'System clock of the machine, as Unix time', read: ({ deps }) => valueOrNone(deps.server.host && seconds(deps.server.host.wallClockMs())) },
  { name: 'doozer_backup_age_seconds', help: 'On the node that writes the backup: time since the latest backed-up change was committed; also grows when there are no writes',
    read: ({ deps }) => secondsSince(deps, ({ newestMs }) => newestMs) },
  { name: 'doozer_backup_behind_seconds', help: 'How long the backup has been missing changes, as far as this node knows; 0 if up to date',
    read: ({ deps }) => valueOrNone(deps.server.host?.backupStatus() && seconds(deps.server.host.backupStatus()?.behindMs ?? 0)) },
  { name: 'doozer_backup_proved_seconds', help: 'Time since the backup was last verified by a test restore',
    read: ({ deps }) => secondsSince(deps, ({ provedMs }) => provedMs) },
  ...jobGauges,
  { name: 'doozer_alarm', help: '1 for each active alarm', labels: ['alarm'],
    read: ({ deps }) => (deps.server.host?.alarms.active ?? []).map(({ name }) => [{ alarm: name }, 1]) },
];

// biome-ignore format: the table is easier to read with one metric per row.
export const counters: readonly Metric[] = [
  { name: 'doozer_elections_total', help: 'Elections started by this node', read: ({ counts }) => counts.electionCount },
  { name: 'doozer_leader_changes_total', help: 'Leader changes seen by this node', read: ({ counts }) => counts.leaderChangeCount },
  { name: 'doozer_proposals_total', help: 'Commands submitted by this node and its clients', read: ({ counts }) => counts.proposalCount },
  { name: 'doozer_proposals_failed_total', help: 'Client commands that failed without a result from the tree', read: ({ counts }) => counts.proposalsFailed },
  { name: 'doozer_snapshots_written_total', help: 'Snapshots written', read: ({ counts }) => counts.snapshotsWritten },
  { name: 'doozer_snapshots_installed_total', help: 'Snapshots installed from other nodes', read: ({ counts }) => counts.snapshotsInstalled },
  { name: 'doozer_entries_sent_from_disk_total', help: 'Log entries read from the disk for followers that were behind', read: ({ counts }) => counts.entriesSentFromDisk },
  { name: 'doozer_value_reads_total', help: 'Values read from the disk in the background', read: ({ counts }) => counts.values.reads },
  { name: 'doozer_value_blocking_reads_total', help: 'Values read from the disk while the node waited', read: ({ counts }) => counts.values.blockingReads },
  { name: 'doozer_values_repaired_total', help: 'Damaged values that were replaced with intact copies', read: ({ counts }) => counts.valuesRepaired },
  { name: 'doozer_requests_total', help: 'Client requests', labels: ['protocol', 'verb'], read: ({ deps }) => requests(deps) },
  { name: 'doozer_internal_errors_total', help: 'Unexpected exceptions that failed one request, connection or stored file', labels: ['source'],
    read: ({ deps }) => deps.server.errors.counts.map(([source, count]) => [{ source }, count]) },
  { name: 'doozer_connections_refused_total', help: 'Connections rejected because the limit per node or per address was reached', labels: ['full'],
    read: ({ deps }) => Object.entries(deps.getConnectionCounts().refused).map(([full, count]) => [{ full }, count]) },
  { name: 'doozer_account_refusals_total', help: 'Requests and connections refused by a limit of an account', labels: ['limit'],
    read: ({ deps }) => accountLimitNames.map((name) => [{ limit: accountLimitOptions[name] }, deps.server.accountUsages.counts.refusalsByLimit[name]]) },
  { name: 'doozer_account_delayed_writes_total', help: 'Writes that waited for the write rate of their account', read: ({ deps }) => deps.server.accountUsages.counts.delayedWrites },
  { name: 'doozer_stalled_clients_total', help: 'Clients that were disconnected because they stopped reading or sending', read: ({ deps }) => deps.server.memory.stallDisconnectCount },
  { name: 'doozer_received_bytes_total', help: 'Bytes received from clients', read: ({ deps }) => sumPorts(deps, 'receivedBytes') },
  { name: 'doozer_sent_bytes_total', help: 'Bytes sent to clients', read: ({ deps }) => sumPorts(deps, 'sentBytes') },
  { name: 'doozer_log_lines_lost_total', help: 'Log lines that could not be written', read: ({ deps }) => deps.server.host?.lostLogLines() ?? 0 },
  { name: 'doozer_peer_frames_total', help: 'Peer frames sent, received and dropped', labels: ['way'], read: ({ deps }) => frames(deps) },
  { name: 'doozer_peer_bytes_total', help: 'Bytes of peer frames sent and received', labels: ['way'], read: ({ deps }) => peerBytes(deps) },
];

export const histograms: readonly MetricDefinition<Scrape, HistogramView>[] = [
  {
    name: 'doozer_commit_seconds',
    help: 'Time from receiving a client command to applying it on this node',
    read: ({ counts }) => counts.commitSeconds,
  },
  {
    name: 'doozer_log_save_seconds',
    help: 'Time to write and sync one batch of the log',
    read: ({ deps }) => deps.saveSeconds,
  },
];

const byStage = (
  { server }: MetricsDeps,
  field: 'usedBytes' | 'bytesMax' | 'waitingCount',
): LabelledValues =>
  Object.entries(server.memory.pools).map(([stage, pool]) => [{ stage }, pool[field]]);

/** Returns the seconds since a wall-clock timestamp in the backup's health report. */
function secondsSince(
  { server }: MetricsDeps,
  of: (backup: BackupHealth) => number | null,
): LabelledValues {
  const backup = server.host?.backupStatus() ?? null;
  const atMs = backup && of(backup);
  if (!server.host || atMs === null) return [];
  return [[{}, seconds(Math.max(0, server.host.wallClockMs() - atMs))]];
}

function directoryBytesByPart({ server }: MetricsDeps, status: NodeStatus): LabelledValues {
  const usage = getDirectoryUsage(server.node.view(), status, server.host);
  if (usage === null) return [];
  return Object.entries(usage).map(([name, bytes]) => [
    { part: name.replace(/Bytes$/, '') },
    bytes,
  ]);
}

function membersByPart({ raft: { membership } }: NodeStatus): LabelledValues {
  const all = listMembers(membership);
  const voters = all.filter((id) => isVoter(membership, id)).length;
  return [
    [{ part: 'voter' }, voters],
    [{ part: 'spare' }, all.length - voters],
  ];
}

const sumPorts = (deps: MetricsDeps, name: Exclude<keyof ConnectionCounts, 'refused'>): number =>
  deps.getConnectionCounts()[name] + (deps.getEtcdCounts?.()?.[name] ?? 0);

const requests = ({
  server: {
    requestCounts: { nativeCountByVerb, legacyCounts },
  },
  getEtcdCounts,
}: MetricsDeps): LabelledValues => [
  ...Object.entries(nativeCountByVerb).map(
    ([verb, count]) => [{ protocol: 'native', verb }, count] as const,
  ),
  ...legacyCounts.map(([verb, count]) => [{ protocol: 'doozer', verb }, count] as const),
  ...(getEtcdCounts?.()?.requestCountByMethod ?? []).map(
    ([verb, count]) => [{ protocol: 'etcd', verb }, count] as const,
  ),
];

function frames({ getPeerLinkStats }: MetricsDeps): LabelledValues {
  const stats = getPeerLinkStats();
  if (stats === null) return [];
  return [
    [{ way: 'sent' }, stats.framesSent],
    [{ way: 'received' }, stats.framesReceived],
    [{ way: 'dropped' }, stats.framesDropped],
  ];
}

function peerBytes({ getPeerLinkStats }: MetricsDeps): LabelledValues {
  const stats = getPeerLinkStats();
  if (stats === null) return [];
  return [
    [{ way: 'sent' }, stats.bytesSent],
    [{ way: 'received' }, stats.bytesReceived],
  ];
}
