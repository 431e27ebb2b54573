import {
  decodeUtf8,
  type HistogramView,
  type InternalErrors,
  limits,
  listMembers,
  type NodeId,
  type Revision,
} from '../../../base/index.ts';
import type { Obstacle } from '../../../core/health/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { fileAt, type View } from '../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { NodeHealth } from '../../../protocol/native/index.ts';
import type { ClientNode, NodeHandle, NodeStatus, Scheduler } from '../../node/index.ts';
import { Audience } from './audience.ts';
import { isUrgentChange, toClusterFacts, toClusterScene, toLiveStatus } from './facts.ts';
import {
  type ClusterFacts,
  type LiveStatus,
  parseWebRequest,
  type WebRequest,
} from './messages.ts';
import type { ViewerAccess } from './reports/context.ts';
import { OpenReports } from './reports/open-reports.ts';
import { SampleRing } from './samples.ts';
import { Timeline } from './timeline.ts';
import { encodeWebMessage, Viewer, type WebSink } from './viewer.ts';

export type LiveViewDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly scheduler: Scheduler;
  readonly health: () => NodeHealth;
  readonly obstacles: () => readonly Obstacle[];
  readonly address: () => string;
  readonly version: string;
  /** The time taken to make a log batch durable, or `null` if it is not measured. */
  readonly saveSeconds: HistogramView | null;
};

/** The server side of one page's stream. */
export type WebStream = {
  readonly receive: (text: string) => void;
  readonly closed: () => void;
};

/** The intervals between status messages and between updates of the cluster view. */
const statusIntervalMs = 250;
const clusterIntervalMs = 500;
/** The interval between chart samples, and between update passes while no page is open. */
const sampleIntervalMs = 1000;

/**
 * Streams the node's state to the open pages. An event only records what changed. At most twenty
 * times per second, a pass reads the changed entries and sends them to the pages that show them.
 */
export class LiveView {
  readonly #deps: LiveViewDeps;
  readonly #viewers = new Set<Viewer>();
  /** Keyed by the permission-filtered node that the pages read from. */
  readonly #audiences = new Map<ClientNode, Audience>();
  /** Counted across all pages. */
  readonly #openLists = { count: 0 };
  readonly #samples = new SampleRing();
  readonly #timeline: Timeline;
  readonly #heartbeats = new MemberHeartbeats();
  #timer: Timer | null = null;
  #status: LiveStatus | null = null;
  #statusAtMs = 0;
  #clusterAtMs = 0;
  #sampleAtMs = 0;
  /** The earliest time for the next update pass, after one that sent messages. */
  #pausedUntilMs = 0;
  #isPassImminent = false;
  #stopped = false;

  constructor(deps: LiveViewDeps) {
    this.#deps = deps;
    this.#timeline = new Timeline(deps.clock.now());
  }

  start(): void {
    this.#pass();
  }

  /** Closes all streams. Idempotent. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const audience of this.#audiences.values()) audience.unwatch();
    for (const viewer of this.#viewers) viewer.end('this node is shutting down');
  }

  open(sink: WebSink, access: ViewerAccess): WebStream {
    const { node } = access;
    let audience = this.#audiences.get(node);
    if (audience === undefined) {
      const { errors, scheduler } = this.#deps;
      const reports = this.#createReports(access);
      audience = new Audience(node, this.#openLists, reports, errors, scheduler.lane(), () =>
        this.#requestPass(),
      );
      this.#audiences.set(node, audience);
    }
    const { viewers, lists, reports } = audience;
    const viewer = new Viewer(sink, lists);
    this.#viewers.add(viewer);
    viewers.add(viewer);
    if (this.#viewers.size === 1) this.#schedulePass(0);
    return {
      receive: (text) =>
        this.#deps.errors.guard(
          'web',
          'request',
          () => this.#receive(viewer, reports, text),
          () => viewer.end('internal error'),
        ),
      closed: () => {
        viewer.closeAll();
        reports.subscribe(viewer, null);
        this.#viewers.delete(viewer);
        viewers.delete(viewer);
        if (viewers.size === 0) this.#removeAudience(node);
      },
    };
  }

  #createReports({ node, scope, connections }: ViewerAccess): OpenReports {
    const { clock, errors, scheduler, node: unfiltered } = this.#deps;
    const createContext = () => ({
      view: node.view(),
      state: unfiltered.view(),
      scope: scope(),
      connections,
    });
    return new OpenReports({ node, clock, errors, lane: scheduler.lane(), createContext });
  }

  /** Removes a group of pages with the same permissions once its last page has closed. */
  #removeAudience(node: ClientNode): void {
    this.#audiences.get(node)?.unwatch();
    this.#audiences.delete(node);
  }

  #receive(viewer: Viewer, reports: OpenReports, text: string): void {
    if (this.#stopped) return;
    if (!viewer.allowRequest(this.#deps.clock.now())) return viewer.end('too many requests');
    const request = parseWebRequest(text);
    if (request === null) viewer.refuse('Unknown request: reload the page');
    else if (request.kind === 'hello') this.#handleHello(viewer, request);
    else if (viewer.greeted) this.#serve(viewer, reports, request);
    else viewer.refuse('The first request must be "hello"');
    viewer.flush();
  }

  #handleHello(viewer: Viewer, { from, cluster }: WebRequest & { kind: 'hello' }): void {
    const { node, address, version, health } = this.#deps;
    const status = node.status();
    const { lineage, revision } = status;
    const clusterKey =
      lineage === null ? '' : `${lineage.clusterId}.${lineage.epoch}.${lineage.epochId}`;
    viewer.greeted = true;
    // Revisions from another cluster are meaningless here.
    viewer.from = cluster === clusterKey ? (from ?? 0) : 0;
    viewer.send({
      kind: 'welcome',
      clusterName: status.clusterName,
      cluster: clusterKey,
      node: status.id,
      address: address(),
      version,
      revision,
      clockMs: health().clockMs,
    });
    viewer.send(toLiveStatus(node, status, this.#deps.obstacles()));
  }

  #serve(
    viewer: Viewer,
    reports: OpenReports,
    request: Exclude<WebRequest, { kind: 'hello' }>,
  ): void {
    switch (request.kind) {
      case 'open': {
        const reason = viewer.open(request.list, request.pages);
        if (reason !== null) viewer.refuse(reason, request.list.id);
        return;
      }
      case 'close':
        return viewer.close(request.list);
      case 'look':
        viewer.selectedPath = request.path;
        viewer.needsFile = request.path !== null;
        return;
      case 'report':
        reports.subscribe(viewer, request.query);
        return this.#requestPass();
      case 'cluster':
        viewer.showsCluster = request.on;
        if (request.on) this.#sendCluster(viewer);
    }
  }

  #sendCluster(viewer: Viewer): void {
    const { node, health, clock } = this.#deps;
    if (!node.serves()) return;
    viewer.send(this.#clusterFacts(node.status(), health()));
    viewer.send(this.#encodeTimeline(clock.now()));
    viewer.send({ kind: 'samples', all: true, samples: this.#samples.all });
  }

  #clusterFacts(status: NodeStatus, health: NodeHealth): ClusterFacts {
    const { node, clock } = this.#deps;
    const statusIntervalMs = clock.now();
    return toClusterFacts(status, node.view(), health, (id) =>
      this.#heartbeats.get(id, statusIntervalMs),
    );
  }

  #encodeTimeline(atMs: number): string {
    const [entries, sinceMs] = [this.#timeline.entries(atMs), this.#timeline.sinceMs(atMs)];
    return encodeWebMessage({ kind: 'timeline', entries, sinceMs });
  }

  #schedulePass(afterMs: number): void {
    this.#timer?.cancel();
    if (!this.#stopped) this.#timer = this.#deps.clock.after(afterMs, () => this.#pass());
  }

  /**
   * Runs one update pass. An exception that is not specific to one group of pages skips this pass;
   * pages show a warning when their data gets old.
   */
  #pass(): void {
    this.#deps.errors.guard(
      'web',
      'update',
      () => this.#update(),
      () => this.#schedulePass(sampleIntervalMs),
    );
  }

  #update(): void {
    const { clock, node } = this.#deps;
    const startMs = clock.now();
    this.#isPassImminent = false;
    // Check before sending more, or a slow reader's buffer would always appear full.
    for (const viewer of this.#viewers) viewer.checkStalled(startMs);
    const status = node.status();
    this.#sendStatus(toLiveStatus(node, status, this.#deps.obstacles()), startMs);
    // A state that has diverged from the majority's is never shown.
    if (node.serves()) {
      this.#deps.errors.guard(
        'web',
        'cluster view',
        () => this.#updateClusterView(status, startMs),
        () => {},
      );
      for (const audience of this.#audiences.values()) audience.startPass(startMs);
    }
    let sent = false;
    for (const viewer of this.#viewers) sent = viewer.flush() || sent;
    const tookMs = clock.now() - startMs;
    const restMs = Math.max(limits.webTickMs, tookMs * limits.webTickShare);
    if (sent) this.#pausedUntilMs = startMs + restMs;
    this.#schedulePass(this.#viewers.size === 0 ? sampleIntervalMs : restMs - tookMs);
  }

  /** Runs an update pass immediately for the first change after an idle period. */
  #requestPass(): void {
    if (this.#isPassImminent || this.#deps.clock.now() < this.#pausedUntilMs) return;
    this.#isPassImminent = true;
    this.#schedulePass(0);
  }

  #sendStatus(now: LiveStatus, atMs: number): void {
    const isUrgent = this.#status === null || isUrgentChange(now, this.#status);
    if (!isUrgent && atMs - this.#statusAtMs < statusIntervalMs) return;
    this.#status = now;
    this.#statusAtMs = atMs;
    if (isUrgent) this.#clusterAtMs = 0;
    const message = encodeWebMessage(now);
    for (const viewer of this.#viewers)
      if (viewer.greeted && viewer.hasCapacity) viewer.send(message);
  }

  /** Updates the cluster view: its status, timeline and charts. */
  #updateClusterView(status: NodeStatus, atMs: number): void {
    const { node, health, saveSeconds } = this.#deps;
    const isDue = atMs - this.#clusterAtMs >= clusterIntervalMs || this.#clusterAtMs === 0;
    const isSampled = atMs - this.#sampleAtMs >= sampleIntervalMs || this.#sampleAtMs === 0;
    if (!isDue && !isSampled) return;
    const nodeHealth = health();
    this.#heartbeats.poll(node.view(), status.workRevision, listMembers(status.members), atMs);
    const messages: string[] = [];
    if (this.#timeline.observe(toClusterScene(status, nodeHealth), atMs))
      messages.push(this.#encodeTimeline(atMs));
    if (isSampled) {
      this.#sampleAtMs = atMs;
      const { commitSeconds } = node.counts();
      const { revision } = status;
      const sample = this.#samples.take({ revision, commitSeconds, saveSeconds }, atMs);
      if (sample !== null)
        messages.push(encodeWebMessage({ kind: 'samples', all: false, samples: [sample] }));
    }
    if (isDue) {
      this.#clusterAtMs = atMs;
      const shown = [...this.#viewers].some(({ showsCluster }) => showsCluster);
      if (shown) messages.push(encodeWebMessage(this.#clusterFacts(status, nodeHealth)));
    }
    for (const viewer of this.#viewers) {
      if (!viewer.showsCluster || !viewer.hasCapacity) continue;
      for (const message of messages) viewer.send(message);
    }
  }
}

type HeartbeatRecord = {
  readonly revision: Revision;
  readonly atMs: number;
  /** Since when the member has had a committed change to report, or `null` if it is up to date. */
  readonly behindSinceMs: number | null;
  /** How long the member took to report the previous change, or `null` if unknown. */
  readonly usualMs: number | null;
};

/**
 * Tracks when each member last reported its progress in `/ctl/node/ID/applied`, which is all that a
 * follower knows about other followers. A member with nothing new to report does not write. Times
 * come from this node's clock and are only as precise as the polling interval.
 */
export class MemberHeartbeats {
  #records = new Map<NodeId, HeartbeatRecord>();

  /** @param workRevision The latest revision that is not itself a progress report. */
  poll(view: View, workRevision: Revision, ids: readonly NodeId[], nowMs: number): void {
    const next = new Map<NodeId, HeartbeatRecord>();
    for (const id of ids) {
      const file = fileAt(view, nodeFile(id, 'applied'));
      if (file === null) continue;
      const { body, changed: revision } = file;
      const before = this.#records.get(id);
      const isSame = before?.revision === revision;
      const owedSinceMs = before?.behindSinceMs ?? null;
      const isBehind = Number(decodeUtf8(body.subarray(0, 20))) < workRevision;
      next.set(id, {
        revision,
        atMs: isSame ? before.atMs : nowMs,
        behindSinceMs: isBehind ? ((isSame ? owedSinceMs : null) ?? nowMs) : null,
        usualMs: isSame || owedSinceMs === null ? (before?.usualMs ?? null) : nowMs - owedSinceMs,
      });
    }
    this.#records = next;
  }

  /**
   * Returns the time since the member's last report and how overdue the next one is, or `null` if
   * unknown.
   */
  get(id: NodeId, nowMs: number): { readonly sinceMs: number; readonly lateMs: number } | null {
    const record = this.#records.get(id);
    if (record === undefined) return null;
    const { atMs, behindSinceMs, usualMs } = record;
    const isKnown = behindSinceMs !== null && usualMs !== null;
    const lateMs = isKnown ? Math.max(0, nowMs - behindSinceMs - usualMs) : 0;
    return { sinceMs: nowMs - atMs, lateMs };
  }
}
