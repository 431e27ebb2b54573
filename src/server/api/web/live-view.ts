import { type HistogramView, type InternalErrors, limits } from '../../../base/index.ts';
import type { Obstacle } from '../../../core/health/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { NodeHealth } from '../../../protocol/native/index.ts';
import type { ClientNode, NodeHandle, NodeStatus, Scheduler } from '../../node/index.ts';
import type { MemoryAccount } from '../rpc/index.ts';
import { ViewerGroup } from './audience.ts';
import { findEtcdFacts } from './etcd-facts.ts';
import { isUrgentChange, toClusterObservation, toLiveStatus } from './facts.ts';
import { type LiveStatus, parseWebRequest, type WebRequest } from './messages.ts';
import type { ListTotals } from './open-lists.ts';
import { SampleRing } from './samples.ts';
import { Timeline } from './timeline.ts';
import { createValueLoader, type ValueLoader } from './value-loader.ts';
import { encodeWebMessage, Viewer, type WebSink } from './viewer.ts';

export type LiveViewDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly memory: MemoryAccount;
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
  readonly onMessage: (text: string) => void;
  readonly onClosed: () => void;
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
  readonly loadValues: ValueLoader;
  readonly #deps: LiveViewDeps;
  readonly #viewers = new Set<Viewer>();
  /** Keyed by the permission-filtered node that the pages read from. */
  readonly #viewerGroupByNode = new Map<ClientNode, ViewerGroup>();
  readonly #listTotals: ListTotals;
  readonly #samples = new SampleRing();
  readonly #timeline: Timeline;
  #timer: Timer | null = null;
  #lastSentStatus: LiveStatus | null = null;
  #statusSentAtMs = 0;
  #clusterUpdatedAtMs = 0;
  #sampledAtMs = 0;
  /** The earliest time for the next update pass, after one that sent messages. */
  #noImmediatePassBeforeMs = 0;
  #isImmediatePassScheduled = false;
  #isStopped = false;

  constructor(deps: LiveViewDeps) {
    this.#deps = deps;
    // Pages share their lists, so all of them count as one client.
    const { results, streams } = deps.memory.open(null);
    this.#listTotals = { count: 0, memory: streams };
    this.loadValues = createValueLoader(deps, results);
    this.#timeline = new Timeline(deps.clock.now());
  }

  start(): void {
    this.#runUpdatePass();
  }

  /** Closes all streams. Idempotent. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const audience of this.#viewerGroupByNode.values()) audience.unwatch();
    for (const viewer of this.#viewers) viewer.closeStream('this node is shutting down');
  }

  /** @param node Filtered by the page's permissions. */
  open(sink: WebSink, node: ClientNode): WebStream {
    let audience = this.#viewerGroupByNode.get(node);
    if (audience === undefined) {
      const { errors, scheduler } = this.#deps;

      audience = new ViewerGroup(
        node,
        this.#listTotals,
        this.loadValues,
        (path) => findEtcdFacts(this.#deps.node.view(), path),
        errors,
        scheduler.createLane(),
        () => this.#requestPass(),
      );
      this.#viewerGroupByNode.set(node, audience);
    }
    const { viewers, lists } = audience;
    const viewer = new Viewer(sink, lists);
    this.#viewers.add(viewer);
    viewers.add(viewer);
    if (this.#viewers.size === 1) this.#schedulePass(0);
    return {
      onMessage: (text) =>
        this.#deps.errors.runCatching(
          'web',
          'request',
          () => this.#receive(viewer, text),
          () => viewer.closeStream('internal error'),
        ),
      onClosed: () => {
        viewer.closeAllLists();

        this.#viewers.delete(viewer);
        viewers.delete(viewer);
        if (viewers.size === 0) this.#removeViewerGroup(node);
      },
    };
  }

  /** Removes a group of pages with the same permissions once its last page has closed. */
  #removeViewerGroup(node: ClientNode): void {
    this.#viewerGroupByNode.get(node)?.unwatch();
    this.#viewerGroupByNode.delete(node);
  }

  #receive(viewer: Viewer, text: string): void {
    if (this.#isStopped) return;
    if (!viewer.allowRequest(this.#deps.clock.now()))
      return viewer.closeStream('too many requests');
    const request = parseWebRequest(text);
    if (request === null) viewer.refuse('Unknown request: reload the page');
    else if (request.kind === 'hello') this.#handleHello(viewer, request);
    else if (viewer.hasSentHello) this.#serveRequest(viewer, request);
    else viewer.refuse('The first request must be "hello"');
    viewer.flush();
  }

  #handleHello(viewer: Viewer, { from, cluster }: WebRequest & { kind: 'hello' }): void {
    const { node, address, version, health } = this.#deps;
    const status = node.status();
    const { lineage, revision } = status;
    const clusterKey =
      lineage === null ? '' : `${lineage.clusterId}.${lineage.epoch}.${lineage.epochId}`;
    viewer.hasSentHello = true;
    // Revisions from another cluster are meaningless here.
    viewer.resumeRevision = cluster === clusterKey ? (from ?? 0) : 0;
    viewer.queueMessage({
      kind: 'welcome',
      clusterName: status.clusterName,
      cluster: clusterKey,
      node: status.id,
      address: address(),
      version,
      revision,
      clockMs: health().clockMs,
    });
    viewer.queueMessage(toLiveStatus(node, status, this.#deps.obstacles()));
  }

  #serveRequest(
    viewer: Viewer,

    request: Exclude<WebRequest, { kind: 'hello' }>,
  ): void {
    switch (request.kind) {
      case 'open': {
        const reason = viewer.openList(request.list, request.pages);
        if (reason !== null) viewer.refuse(reason, request.list.id);
        return;
      }
      case 'close':
        return viewer.closeList(request.list);
      case 'look':
        viewer.selectedPath = request.path;
        viewer.needsSelectedFileSent = request.path !== null;
        return;

      case 'cluster':
        viewer.showsCluster = request.on;
        viewer.needsClusterViewSent = request.on;
        // The view is costly, so a page that repeats its request waits for the next update.
        if (this.#deps.clock.now() >= viewer.clusterViewSentAtMs + clusterIntervalMs)
          this.#sendCluster(viewer);
    }
  }

  #sendCluster(viewer: Viewer): void {
    const { node, clock } = this.#deps;
    if (!viewer.needsClusterViewSent || !viewer.hasCapacity || !node.isServing()) return;
    viewer.needsClusterViewSent = false;
    viewer.clusterViewSentAtMs = clock.now();
    viewer.queueMessage(this.#encodeTimeline(clock.now()));
    viewer.queueMessage({ kind: 'samples', all: true, samples: this.#samples.all });
  }

  #encodeTimeline(atMs: number): string {
    const [entries, sinceMs] = [
      this.#timeline.entries(atMs),
      this.#timeline.getRecordingDurationMs(atMs),
    ];
    return encodeWebMessage({ kind: 'timeline', entries, sinceMs });
  }

  #schedulePass(afterMs: number): void {
    this.#timer?.cancel();
    if (!this.#isStopped)
      this.#timer = this.#deps.clock.after(afterMs, () => this.#runUpdatePass());
  }

  /**
   * Runs one update pass. An exception that is not specific to one group of pages skips this pass;
   * pages show a warning when their data gets old.
   */
  #runUpdatePass(): void {
    this.#deps.errors.runCatching(
      'web',
      'update',
      () => this.#update(),
      () => this.#schedulePass(sampleIntervalMs),
    );
  }

  #update(): void {
    const { clock, node } = this.#deps;
    const startMs = clock.now();
    this.#isImmediatePassScheduled = false;
    // Check before sending more, or a slow reader's buffer would always appear full.
    for (const viewer of this.#viewers) viewer.closeIfStalled(startMs);
    const status = node.status();
    this.#broadcastStatusIfDue(toLiveStatus(node, status, this.#deps.obstacles()), startMs);
    // A state that has diverged from the majority's is never shown.
    if (node.isServing()) {
      this.#deps.errors.runCatching(
        'web',
        'cluster view',
        () => this.#updateClusterView(status, startMs),
        () => {},
      );
      for (const audience of this.#viewerGroupByNode.values()) audience.startUpdatePass(startMs);
    }
    let sent = false;
    for (const viewer of this.#viewers) sent = viewer.flush() || sent;
    const tookMs = clock.now() - startMs;
    const fairMs = Math.min(tookMs * limits.webTickShare, tookMs + limits.webPauseMsMax);
    const restMs = Math.max(limits.webTickMs, fairMs);
    if (sent) this.#noImmediatePassBeforeMs = startMs + restMs;
    this.#schedulePass(this.#viewers.size === 0 ? sampleIntervalMs : restMs - tookMs);
  }

  /** Runs an update pass immediately for the first change after an idle period. */
  #requestPass(): void {
    if (this.#isImmediatePassScheduled || this.#deps.clock.now() < this.#noImmediatePassBeforeMs)
      return;
    this.#isImmediatePassScheduled = true;
    this.#schedulePass(0);
  }

  #broadcastStatusIfDue(now: LiveStatus, atMs: number): void {
    const isUrgent = this.#lastSentStatus === null || isUrgentChange(now, this.#lastSentStatus);
    if (!isUrgent && atMs - this.#statusSentAtMs < statusIntervalMs) return;
    this.#lastSentStatus = now;
    this.#statusSentAtMs = atMs;
    if (isUrgent) this.#clusterUpdatedAtMs = 0;
    const message = encodeWebMessage(now);
    for (const viewer of this.#viewers)
      if (viewer.hasSentHello && viewer.hasCapacity) viewer.queueMessage(message);
  }

  /** Updates the cluster view: its timeline and charts. */
  #updateClusterView(status: NodeStatus, atMs: number): void {
    const { node, health, saveSeconds } = this.#deps;
    const isDue =
      atMs - this.#clusterUpdatedAtMs >= clusterIntervalMs || this.#clusterUpdatedAtMs === 0;
    const isSampled = atMs - this.#sampledAtMs >= sampleIntervalMs || this.#sampledAtMs === 0;
    if (!isDue && !isSampled) return;
    const nodeHealth = health();

    const messages: string[] = [];
    if (this.#timeline.observe(toClusterObservation(status, nodeHealth, node.timeoutScale), atMs))
      messages.push(this.#encodeTimeline(atMs));
    if (isSampled) {
      this.#sampledAtMs = atMs;
      const { commitSeconds } = node.counts();
      const { revision } = status;
      const sample = this.#samples.takeSample({ revision, commitSeconds, saveSeconds }, atMs);
      if (sample !== null)
        messages.push(encodeWebMessage({ kind: 'samples', all: false, samples: [sample] }));
    }
    if (isDue) this.#clusterUpdatedAtMs = atMs;
    if (this.#viewers.size === 0) return;
    const alarmCount = nodeHealth.alarms.length;
    for (const viewer of this.#viewers) {
      if (!viewer.hasSentHello || !viewer.hasCapacity) continue;
      if (viewer.alarmCount !== alarmCount) viewer.queueMessage({ kind: 'alarms', alarmCount });
      viewer.alarmCount = alarmCount;
      if (!viewer.showsCluster) continue;
      if (viewer.needsClusterViewSent) {
        this.#sendCluster(viewer);
        continue;
      }
      for (const message of messages) viewer.queueMessage(message);
    }
  }
}
