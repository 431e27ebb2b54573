// The metrics that have an equivalent in etcd, under etcd's names, for its alerts and dashboards.

import type { NodeId } from '../../../../base/index.ts';
import { type HistogramView, isVoter } from '../../../../base/index.ts';
import { getMemberId, readRoster } from '../../../../core/roster/index.ts';
import { type Method, methods } from '../../../../protocol/etcd/index.ts';
import type { NodeCounts, NodeHandle, NodeStatus } from '../../../node/index.ts';
import {
  type LabelledValues,
  type MetricDefinition,
  MetricSet,
  type Metrics,
  shareRendering,
  valueOrNone,
} from '../../listeners/index.ts';
import { type ClientPermissions, findFullestQuota } from '../../rpc/index.ts';
import { type EtcdStats, MethodStats } from '../index.ts';
import type { Probes } from './probes.ts';

type Scrape = {
  readonly node: NodeHandle;
  readonly status: NodeStatus;
  readonly counts: NodeCounts;
  readonly sources: Metrics['sources'];
  readonly stats: EtcdStats;
  readonly probes: Probes;
};

export type EtcdMetrics = Pick<Metrics, 'contentType' | 'scrape'>;

/** Returns the node's own metrics, preceded by etcd's. */
export function withEtcdMetrics(own: Metrics, stats: EtcdStats, probes: Probes): EtcdMetrics {
  const { contentType, sources } = own;
  const { node } = sources.server;
  const set = new MetricSet({ gauges, counters, histograms });
  const render = async (permissions: ClientPermissions): Promise<string> => {
    const scrape = { node, status: node.status(), counts: node.counts(), sources, stats, probes };
    return `${await set.render(scrape)}\n${await own.render(permissions)}`;
  };
  return { contentType, scrape: shareRendering(render) };
}

// biome-ignore format: the table is easier to read with one metric per row.
const gauges: readonly MetricDefinition<Scrape>[] = [
  { name: 'etcd_server_version', help: 'Always 1; the label is the level of the API',
    read: ({ sources }) => [[{ server_version: sources.server.reportedEtcdVersion }, 1]] },
  { name: 'etcd_cluster_version', help: 'Always 1; the label is the level of the API',
    read: ({ sources }) => [[{ cluster_version: sources.server.reportedEtcdVersion.replace(/\.\d+$/, '') }, 1]] },
  { name: 'etcd_server_id', help: 'Always 1; the label is the member id',
    read: ({ node }) => [[{ server_id: formatId(node, node.id) }, 1]] },
  { name: 'etcd_server_has_leader', help: '1 if the node knows the current leader',
    read: ({ status }) => Number(status.raft.leader !== null) },
  { name: 'etcd_server_is_leader', help: '1 on the leader',
    read: ({ status }) => Number(status.raft.role === 'leader') },
  { name: 'etcd_server_is_learner', help: '1 on a spare or replica',
    read: ({ status }) => Number(!isVoter(status.membership, status.id)) },
  { name: 'etcd_server_proposals_committed_total', help: 'Index of the last entry known to be committed',
    read: ({ status }) => status.raft.commitIndex },
  { name: 'etcd_server_proposals_applied_total', help: 'Index of the last applied entry',
    read: ({ status }) => status.appliedIndex },
  { name: 'etcd_server_proposals_pending', help: 'Client commands waiting for an outcome',
    read: ({ counts }) => counts.proposalsWaiting },
  { name: 'etcd_server_quota_backend_bytes', help: 'The memory quota or the disk quota, whichever is fuller',
    read: (scrape) => valueOrNone(findFullestQuota(scrape.status)?.quotaBytes) },
  { name: 'etcd_mvcc_db_total_size_in_bytes', help: 'Size of the data, as counted against the fuller quota',
    read: readUsedBytes },
  { name: 'etcd_mvcc_db_total_size_in_use_in_bytes', help: 'Equal to the total size, because free space does not count',
    read: readUsedBytes },
  { name: 'etcd_debugging_mvcc_keys_total', help: 'Number of keys',
    read: ({ node }) => valueOrNone(node.view().etcd?.keys.size) },
  { name: 'etcd_debugging_mvcc_current_revision', help: 'Current revision',
    read: ({ node }) => valueOrNone(node.view().etcd?.revision) },
  { name: 'etcd_debugging_mvcc_compact_revision', help: 'Revision up to which the history is compacted',
    read: ({ node }) => valueOrNone(node.view().etcd?.compactRevision) },
  { name: 'etcd_debugging_mvcc_watch_stream_total', help: 'Open Watch calls',
    read: ({ stats }) => stats.byMethod.get(methods.watch)?.openCount ?? 0 },
  { name: 'etcd_debugging_mvcc_watcher_total', help: 'Watches on those calls',
    read: ({ stats }) => stats.watchCount },
];

// biome-ignore format: the table is easier to read with one metric per row.
const counters: readonly MetricDefinition<Scrape>[] = [
  { name: 'etcd_server_leader_changes_seen_total', help: 'Leader changes seen by this node',
    read: ({ counts }) => counts.leaderChangeCount },
  { name: 'etcd_server_proposals_failed_total', help: 'Client commands that failed without a result',
    read: ({ counts }) => counts.proposalsFailed },
  { name: 'etcd_server_health_success', help: 'Requests for /health that succeeded',
    read: ({ probes }) => probes.healthCounts.successes },
  { name: 'etcd_server_health_failures', help: 'Requests for /health that failed',
    read: ({ probes }) => probes.healthCounts.failures },
  { name: 'etcd_mvcc_put_total', help: 'Put operations applied',
    read: ({ counts }) => counts.etcdPutCount },
  { name: 'etcd_mvcc_delete_total', help: 'Delete operations applied, without those of ended leases',
    read: ({ counts }) => counts.etcdDeleteCount },
  { name: 'etcd_debugging_mvcc_events_total', help: 'Events sent to watches',
    read: ({ stats }) => stats.sentEventCount },
  { name: 'etcd_network_client_grpc_received_bytes_total', help: 'Bytes received on the etcd ports',
    read: ({ sources }) => valueOrNone(sources.getEtcdCounts?.()?.receivedBytes) },
  { name: 'etcd_network_client_grpc_sent_bytes_total', help: 'Bytes sent on the etcd ports',
    read: ({ sources }) => valueOrNone(sources.getEtcdCounts?.()?.sentBytes) },
  { name: 'etcd_network_peer_received_bytes_total', help: 'Bytes received from all peers together',
    read: ({ sources }) => valueOrNone(sources.getPeerLinkStats()?.bytesReceived) },
  { name: 'etcd_network_peer_sent_bytes_total', help: 'Bytes sent to all peers together',
    read: ({ sources }) => valueOrNone(sources.getPeerLinkStats()?.bytesSent) },
  { name: 'etcd_network_peer_sent_failures_total', help: 'Frames that could not be sent to the member in the label `To`',
    read: ({ node, sources }) => [...(sources.getPeerLinkStats()?.framesDroppedByPeer ?? [])].map(([id, count]) => [{ To: formatId(node, id as NodeId) }, count]) },
  { name: 'grpc_server_started_total', help: 'Calls started, over gRPC or as JSON',
    read: (scrape) => listMethodStats(scrape).map(([labels, { startedCount }]) => [labels, startedCount]) },
  { name: 'grpc_server_handled_total', help: 'Calls ended. A code other than `OK` appears once it has occurred',
    read: readEndedCalls },
];

// biome-ignore format: the table is easier to read with one metric per row.
const histograms: readonly MetricDefinition<Scrape, HistogramView>[] = [
  { name: 'etcd_disk_wal_fsync_duration_seconds', help: 'Time to write and sync one batch of the log, with the buckets of doozer',
    read: ({ sources }) => sources.saveSeconds },
  { name: 'grpc_server_handling_seconds', help: 'Duration of calls',
    read: ({ stats }) => [...stats.byMethod].map(([method, { durationSeconds: seconds }]) => [toLabels(method), seconds]) },
];

const formatId = (node: NodeHandle, id: NodeId): string =>
  getMemberId(readRoster(node.view()), id).toString(16);

function readUsedBytes(scrape: Scrape): LabelledValues {
  return valueOrNone(findFullestQuota(scrape.status)?.usedBytes);
}

// biome-ignore format: the position is the code.
const codeNames = [
  'OK', 'Canceled', 'Unknown', 'InvalidArgument', 'DeadlineExceeded', 'NotFound', 'AlreadyExists',
  'PermissionDenied', 'ResourceExhausted', 'FailedPrecondition', 'Aborted', 'OutOfRange',
  'Unimplemented', 'Internal', 'Unavailable', 'DataLoss', 'Unauthenticated',
];

function toLabels({ path, streamsRequests, streamsResponses }: Method): Record<string, string> {
  const [, service = '', name = ''] = path.split('/');
  const streamType = streamsRequests ? 'bidi_stream' : 'server_stream';
  return {
    grpc_method: name,
    grpc_service: service,
    grpc_type: streamsResponses ? streamType : 'unary',
  };
}

const listMethodStats = ({ stats }: Scrape): LabelledValues<MethodStats> =>
  Object.values(methods).map((method) => [
    toLabels(method),
    stats.byMethod.get(method) ?? new MethodStats(),
  ]);

function readEndedCalls(scrape: Scrape): LabelledValues {
  return listMethodStats(scrape).flatMap(([labels, { endedCountByCode }]) =>
    endedCountByCode.flatMap((count, code) => [
      [{ grpc_code: codeNames[code] ?? 'Unknown', ...labels }, count] as const,
    ]),
  );
}
