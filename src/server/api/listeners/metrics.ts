import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { type HistogramView, isVoter, membersOf } from '../../../base/index.ts';
import type { BackupHealth } from '../../../protocol/native/index.ts';
import type { NodeCounts, NodeStatus } from '../../node/index.ts';
import { type Server, slotsOf } from '../rpc/index.ts';
import type { Full } from './places.ts';
import { ScrapedHistogram } from './scraped-histogram.ts';

/** The byte counts include closed connections. */
export type ConnectionCounts = {
  readonly connections: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** Rejected connections, by the limit that was reached. */
  readonly refused: Readonly<Record<Full, number>>;
};

/** Statistics of the peer connections. */
export type LinkFigures = {
  readonly linked: number;
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly framesDropped: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
};

export type MetricsParts = {
  readonly server: Server;
  readonly connections: () => ConnectionCounts;
  /** Returns `null` if the node has no peer transport. */
  readonly links: () => LinkFigures | null;
  /** The time taken to make a log batch durable. */
  readonly saveSeconds: HistogramView;
  /** Also export process metrics (memory, garbage collection, event loop). This starts a timer. */
  readonly ofProcess: boolean;
};

/** The data for one scrape, read once at its start. */
type Scrape = {
  readonly status: NodeStatus;
  readonly counts: NodeCounts;
  readonly parts: MetricsParts;
};

type Values = readonly (readonly [labels: { readonly [label: string]: string }, value: number])[];

/** A metric definition. `read` is called on each scrape. */
type Metric = {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
  readonly read: (scrape: Scrape) => number | Values;
};

/**
 * The Prometheus metrics of one node. They cost nothing between scrapes, because the modules keep
 * their counters as plain numbers. Every label has low cardinality.
 */
export class Metrics {
  readonly #parts: MetricsParts;
  readonly #registry = new Registry();
  #scrape: Scrape;

  constructor(parts: MetricsParts) {
    this.#parts = parts;
    this.#scrape = this.#look();
    for (const metric of gauges) this.#add(Gauge, metric);
    for (const metric of counters) this.#add(Counter, metric);
    for (const { name, help, of } of histograms) {
      const view = () => of(this.#scrape);
      this.#registry.registerMetric(new ScrapedHistogram({ name, help, registers: [] }, view));
    }
    if (parts.ofProcess) ofProcess ??= processRegistry();
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  async text(): Promise<string> {
    this.#scrape = this.#look();
    const own = await this.#registry.metrics();
    if (!this.#parts.ofProcess || ofProcess === null) return own;
    return `${own}\n${await ofProcess.metrics()}`;
  }

  #look(): Scrape {
    const { node } = this.#parts.server;
    return { status: node.status(), counts: node.counts(), parts: this.#parts };
  }

  #add(kind: typeof Gauge | typeof Counter, { name, help, labels = [], read }: Metric): void {
    const scrape = () => this.#scrape;
    const Kind = kind as typeof Gauge;
    const metric: Gauge = new Kind({
      name,
      help,
      labelNames: [...labels],
      registers: [],
      collect() {
        metric.reset();
        const found = read(scrape());
        const values: Values = typeof found === 'number' ? [[{}, found]] : found;
        // Counters have no `set`, so increment from the 0 left by the reset.
        for (const [its, value] of values) metric.inc(its, value);
        // After a reset, a metric without labels would be exported as 0 instead of omitted.
        if (values.length === 0) metric.remove({});
      },
    });
    this.#registry.registerMetric(metric);
  }
}

/** The process metrics, shared by all nodes in the process. */
let ofProcess: Registry | null = null;

function processRegistry(): Registry {
  const register = new Registry();
  collectDefaultMetrics({ register });
  return register;
}

const seconds = (ms: number): number => ms / 1000;
const secondsOrNone = (ms: number | null): number | null => (ms === null ? null : seconds(ms));
const roles = ['follower', 'preCandidate', 'candidate', 'leader'] as const;

// biome-ignore format: the table is easier to read with one metric per row.
const gauges: readonly Metric[] = [
  { name: 'doozer_info', help: 'Always 1; which node this is', labels: ['cluster', 'node', 'version'],
    read: ({ status, parts }) => [[{ cluster: status.clusterName, node: status.id, version: parts.server.version }, 1]] },
  { name: 'doozer_uptime_seconds', help: 'Since the process was started',
    read: ({ parts }) => seconds(parts.server.host?.uptimeMs() ?? 0) },
  { name: 'doozer_ready', help: '1: a member that knows a leader and serves, as /readyz says',
    read: ({ parts }) => (parts.server.ready() ? 1 : 0) },
  { name: 'doozer_role', help: '1 for the role the node has', labels: ['role'],
    read: ({ status }) => roles.map((role) => [{ role }, status.raft.role === role ? 1 : 0]) },
  { name: 'doozer_leader_known', help: '1: the node knows who leads', read: ({ status }) => (status.raft.leader === null ? 0 : 1) },
  { name: 'doozer_term', help: 'Term of the node', read: ({ status }) => status.raft.term },
  { name: 'doozer_log_last_index', help: 'Last entry of its log', read: ({ status }) => status.raft.last.index },
  { name: 'doozer_commit_index', help: 'Last entry it knows to be decided', read: ({ status }) => status.raft.commitIndex },
  { name: 'doozer_applied_index', help: 'Last entry its tree holds', read: ({ status }) => status.appliedIndex },
  { name: 'doozer_apply_lag_entries', help: 'Decided, here or elsewhere, and not applied here yet', read: ({ status }) => Math.max(0, status.newestCommit - status.appliedIndex) },
  { name: 'doozer_state_age_seconds', help: 'How old its tree may be, as `local` reads tell; none: it does not know',
    read: ({ parts }) => valueOrNone(secondsOrNone(parts.server.node.ageMs())) },
  { name: 'doozer_replica_source', help: 'On a replica: 1 for the node that it reads from', labels: ['address'],
    read: ({ status: { replica } }) => (replica?.source ? [[{ address: replica.source }, 1]] : []) },
  { name: 'doozer_failure_tolerance', help: 'On the leader: how many more voters may be lost now without an end of writes',
    read: ({ parts }) => valueOrNone(parts.server.judgement()?.failureTolerance) },
  { name: 'doozer_uncommitted_seconds', help: 'On the leader: for how long something has waited to be committed',
    read: ({ status: { commits } }) => (commits === null ? [] : [[{}, seconds(commits.waitingMs)]]) },
  { name: 'doozer_revision', help: 'Revision of its tree', read: ({ status }) => status.revision },
  { name: 'doozer_history_oldest_revision', help: 'Oldest revision it can still read at', read: ({ parts }) => parts.server.node.oldestRevision() },
  { name: 'doozer_files', help: 'Files in its tree', read: ({ parts }) => parts.server.node.view().files.size },
  { name: 'doozer_leases', help: 'Leases and sessions in its tree', read: ({ parts }) => parts.server.node.view().leases.size },
  { name: 'doozer_members', help: 'Members by part', labels: ['part'], read: ({ status }) => membersByPart(status) },
  { name: 'doozer_slots_empty', help: 'Slots that nobody stands in', read: ({ parts }) => slotsOf(parts.server.node.view()).empty.length },
  { name: 'doozer_member_silent_seconds', help: 'Since this node heard of another member', labels: ['member'],
    read: ({ status }) => status.peers.map(({ id, silentMs }) => [{ member: id }, seconds(silentMs ?? 0)]) },
  { name: 'doozer_member_lag_entries', help: 'On the leader: what another member lacks of what is decided', labels: ['member'],
    read: ({ status }) => status.raft.progress.flatMap(({ id, matched }) => (matched === 0 ? [] : [[{ member: id }, Math.max(0, status.raft.commitIndex - matched)]])) },
  { name: 'doozer_member_behind_seconds', help: 'On the leader: for how long another member has lacked something that is decided', labels: ['member'],
    read: ({ status }) => status.peers.flatMap(({ id, behindMs }) => (behindMs === null ? [] : [[{ member: id }, seconds(behindMs)]])) },
  { name: 'doozer_proposals_waiting', help: 'Commands of clients without an outcome', read: ({ counts }) => counts.proposalsWaiting },
  { name: 'doozer_reads_waiting', help: 'Reads that wait for a barrier to be asked for', read: ({ counts }) => counts.readsWaiting },
  { name: 'doozer_log_tail_bytes', help: 'Log after the newest snapshot', read: ({ counts }) => counts.logTailBytes },
  { name: 'doozer_snapshot_bytes', help: 'Newest snapshot written since the start; 0: none', read: ({ counts }) => counts.snapshotBytes },
  { name: 'doozer_data_bytes', help: 'What the data folder takes', read: ({ parts }) => valueOrNone(parts.server.host?.disk().dataBytes) },
  { name: 'doozer_memory_used_bytes', help: 'Estimated memory of its tree, as counted against the quota', read: ({ status }) => valueOrNone(status.memory?.usedBytes) },
  { name: 'doozer_memory_quota_bytes', help: 'The smallest memory quota of all members; on a replica, the most it can hold', read: ({ status }) => valueOrNone(status.memory?.quotaBytes) },
  { name: 'doozer_disk_free_bytes', help: 'What the disk of the data folder has left', read: ({ parts }) => valueOrNone(parts.server.host?.disk().freeBytes) },
  { name: 'doozer_disk_full', help: '1: too full for sets', read: ({ status }) => (status.diskFull ? 1 : 0) },
  { name: 'doozer_connections', help: 'Connections of clients', read: ({ parts }) => parts.connections().connections },
  { name: 'doozer_waits', help: 'Waits and watches of clients', read: ({ parts }) => parts.server.waiting.waits },
  { name: 'doozer_peer_links', help: 'Members that a link leads to', read: ({ parts }) => valueOrNone(parts.links()?.linked) },
  { name: 'doozer_clock_seconds', help: "What its machine's clock shows, since 1970", read: ({ parts }) => valueOrNone(parts.server.host && seconds(parts.server.host.clockMs())) },
  { name: 'doozer_backup_age_seconds', help: 'Where the copies are made: since the newest change in the backup was committed; without writes it grows, and nothing is missing',
    read: ({ parts }) => agoSeconds(parts, ({ newestMs }) => newestMs) },
  { name: 'doozer_backup_behind_seconds', help: 'For how long something has been missing in the backup, as far as the copier beside this node knows; 0: nothing is',
    read: ({ parts }) => valueOrNone(parts.server.host?.backup() && seconds(parts.server.host.backup()?.behindMs ?? 0)) },
  { name: 'doozer_backup_proved_seconds', help: 'Since a restore of the backup last gave the right state',
    read: ({ parts }) => agoSeconds(parts, ({ provedMs }) => provedMs) },
  { name: 'doozer_alarm', help: '1 for each alarm that stands, by its name', labels: ['alarm'],
    read: ({ parts }) => (parts.server.host?.alarms.standing ?? []).map(({ name }) => [{ alarm: name }, 1]) },
];

// biome-ignore format: the table is easier to read with one metric per row.
const counters: readonly Metric[] = [
  { name: 'doozer_elections_total', help: 'Elections it stood for', read: ({ counts }) => counts.elections },
  { name: 'doozer_leader_changes_total', help: 'Times it followed, or became, another leader', read: ({ counts }) => counts.leaderChanges },
  { name: 'doozer_proposals_total', help: 'Commands of its clients', read: ({ counts }) => counts.proposals },
  { name: 'doozer_proposals_failed_total', help: 'Of these, without an answer of the tree', read: ({ counts }) => counts.proposalsFailed },
  { name: 'doozer_snapshots_written_total', help: 'Snapshots it wrote', read: ({ counts }) => counts.snapshotsWritten },
  { name: 'doozer_snapshots_installed_total', help: 'Snapshots it took from others', read: ({ counts }) => counts.snapshotsInstalled },
  { name: 'doozer_requests_total', help: 'Requests of clients', labels: ['protocol', 'verb'], read: ({ parts }) => requests(parts.server) },
  { name: 'doozer_internal_errors_total', help: 'Unexpected exceptions that failed one request, connection or stored file', labels: ['source'],
    read: ({ parts }) => parts.server.errors.counts.map(([source, count]) => [{ source }, count]) },
  { name: 'doozer_connections_refused_total', help: 'Connections turned away, since all places were taken of the node, or of the one address', labels: ['full'],
    read: ({ parts }) => Object.entries(parts.connections().refused).map(([full, count]) => [{ full }, count]) },
  { name: 'doozer_received_bytes_total', help: 'From clients', read: ({ parts }) => parts.connections().receivedBytes },
  { name: 'doozer_sent_bytes_total', help: 'To clients', read: ({ parts }) => parts.connections().sentBytes },
  { name: 'doozer_log_lines_lost_total', help: 'Lines of its log that could not be written', read: ({ parts }) => parts.server.host?.lostLogLines() ?? 0 },
  { name: 'doozer_peer_frames_total', help: 'Frames by what became of them', labels: ['way'], read: ({ parts }) => frames(parts) },
  { name: 'doozer_peer_bytes_total', help: 'Bytes of frames', labels: ['way'], read: ({ parts }) => peerBytes(parts) },
];

const histograms: readonly {
  readonly name: string;
  readonly help: string;
  readonly of: (scrape: Scrape) => HistogramView;
}[] = [
  {
    name: 'doozer_commit_seconds',
    help: "From a client's command to its being applied here",
    of: ({ counts }) => counts.commitSeconds,
  },
  {
    name: 'doozer_log_save_seconds',
    help: 'To make a batch of the log durable: the writes and their one sync',
    of: ({ parts }) => parts.saveSeconds,
  },
];

/** Omits the sample if the value is unknown. */
const valueOrNone = (value: number | null | undefined): Values =>
  value === null || value === undefined ? [] : [[{}, value]];

/** Returns the seconds since a wall-clock timestamp in the backup's health report. */
function agoSeconds({ server }: MetricsParts, of: (backup: BackupHealth) => number | null): Values {
  const backup = server.host?.backup() ?? null;
  const atMs = backup && of(backup);
  if (!server.host || atMs === null) return [];
  return [[{}, seconds(Math.max(0, server.host.clockMs() - atMs))]];
}

function membersByPart({ raft: { membership } }: NodeStatus): Values {
  const all = membersOf(membership);
  const voters = all.filter((id) => isVoter(membership, id)).length;
  return [
    [{ part: 'voter' }, voters],
    [{ part: 'spare' }, all.length - voters],
  ];
}

const requests = ({ requests: { native, doozer } }: Server): Values => [
  ...Object.entries(native).map(([verb, count]) => [{ protocol: 'native', verb }, count] as const),
  ...doozer.map(([verb, count]) => [{ protocol: 'doozer', verb }, count] as const),
];

function frames({ links }: MetricsParts): Values {
  const it = links();
  if (it === null) return [];
  return [
    [{ way: 'sent' }, it.framesSent],
    [{ way: 'received' }, it.framesReceived],
    [{ way: 'dropped' }, it.framesDropped],
  ];
}

function peerBytes({ links }: MetricsParts): Values {
  const it = links();
  if (it === null) return [];
  return [
    [{ way: 'sent' }, it.bytesSent],
    [{ way: 'received' }, it.bytesReceived],
  ];
}

/** The table rows of docs/operations/metrics.md, one per doozer metric. */
export const metricRows: readonly string[] = [
  ...gauges.map((metric) => rowOf(metric, 'gauge')),
  ...counters.map((metric) => rowOf(metric, 'counter')),
  ...histograms.map((metric) => rowOf(metric, 'histogram')),
];

function rowOf({ name, help, labels = [] }: Omit<Metric, 'read'>, kind: string): string {
  const shown = labels.map((label) => `\`${label}\``).join(', ');
  return `| \`${name}\` | ${kind} | ${shown} | ${help} |`.replaceAll(' |  | ', ' | | ');
}
