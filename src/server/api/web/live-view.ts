import { type HistogramView, type InternalErrors, limits, membersOf } from '../../../base/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { NodeHealth } from '../../../protocol/native/index.ts';
import type { ClientNode, NodeHandle, NodeStatus, Scheduler } from '../../node/index.ts';
import { Audience } from './audience.ts';
import { clusterFactsOf, isNewsBeside, nowOf, sceneOf } from './facts.ts';
import { type ClusterFacts, type Now, readRequest, type WebRequest } from './messages.ts';
import { Pulses } from './pulses.ts';
import { SampleRing } from './samples.ts';
import { Timeline } from './timeline.ts';
import { encoded, Viewer, type WebSink } from './viewer.ts';

export type LiveViewParts = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly scheduler: Scheduler;
  readonly health: () => NodeHealth;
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
const nowMs = 250;
const clusterMs = 500;
/** The interval between chart samples, and between passes while no page is open. */
const sampleMs = 1000;

/**
 * Streams the node's state to the open pages. An event only records what changed. At most twenty
 * times per second, a pass reads the changed entries and sends them to the pages that show them.
 */
export class LiveView {
  readonly #parts: LiveViewParts;
  readonly #viewers = new Set<Viewer>();
  /** Keyed by the permission-filtered node that the pages read from. */
  readonly #audiences = new Map<ClientNode, Audience>();
  /** Counted across all pages. */
  readonly #openLists = { count: 0 };
  readonly #samples = new SampleRing();
  readonly #timeline: Timeline;
  readonly #pulses = new Pulses();
  #timer: Timer | null = null;
  #now: Now | null = null;
  #nowAtMs = 0;
  #clusterAtMs = 0;
  #sampleAtMs = 0;
  /** The earliest time for the next pass, after a pass that sent messages. */
  #restsUntilMs = 0;
  #hurries = false;
  #stopped = false;

  constructor(parts: LiveViewParts) {
    this.#parts = parts;
    this.#timeline = new Timeline(parts.clock.now());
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

  /** @param node The node, filtered by the page's permissions. */
  open(sink: WebSink, node: ClientNode = this.#parts.node): WebStream {
    let audience = this.#audiences.get(node);
    if (audience === undefined) {
      const { errors, scheduler } = this.#parts;
      audience = new Audience(node, this.#openLists, errors, scheduler.lane(), () => this.#hurry());
      this.#audiences.set(node, audience);
    }
    const { viewers, lists } = audience;
    const viewer = new Viewer(sink, lists);
    this.#viewers.add(viewer);
    viewers.add(viewer);
    if (this.#viewers.size === 1) this.#plan(0);
    return {
      receive: (text) =>
        this.#parts.errors.guard(
          'web',
          'request',
          () => this.#receive(viewer, text),
          () => viewer.end('internal error'),
        ),
      closed: () => {
        viewer.closeAll();
        this.#viewers.delete(viewer);
        viewers.delete(viewer);
        if (viewers.size === 0) this.#leave(node);
      },
    };
  }

  /** Removes an audience whose last page has closed. */
  #leave(node: ClientNode): void {
    this.#audiences.get(node)?.unwatch();
    this.#audiences.delete(node);
  }

  #receive(viewer: Viewer, text: string): void {
    if (this.#stopped) return;
    if (!viewer.mayAsk(this.#parts.clock.now())) return viewer.end('too many requests');
    const request = readRequest(text);
    if (request === null) viewer.refuse('Unknown request: reload the page');
    else if (request.kind === 'hello') this.#greet(viewer, request);
    else if (viewer.greeted) this.#serve(viewer, request);
    else viewer.refuse('The first request must be "hello"');
    viewer.flush();
  }

  #greet(viewer: Viewer, { from, cluster }: WebRequest & { kind: 'hello' }): void {
    const { node, address, version, health } = this.#parts;
    const status = node.status();
    const { lineage, revision } = status;
    const own = lineage === null ? '' : `${lineage.clusterId}.${lineage.epoch}.${lineage.epochId}`;
    viewer.greeted = true;
    // Revisions from another cluster are meaningless here.
    viewer.from = cluster === own ? (from ?? 0) : 0;
    viewer.send({
      kind: 'welcome',
      clusterName: status.clusterName,
      cluster: own,
      node: status.id,
      address: address(),
      version,
      revision,
      clockMs: health().clockMs,
    });
    viewer.send(nowOf(node, status));
  }

  #serve(viewer: Viewer, request: Exclude<WebRequest, { kind: 'hello' }>): void {
    switch (request.kind) {
      case 'open': {
        const why = viewer.open(request.list, request.pages);
        if (why !== null) viewer.refuse(why, request.list.id);
        return;
      }
      case 'close':
        return viewer.close(request.list);
      case 'look':
        viewer.looksAt = request.path;
        viewer.owedFile = request.path !== null;
        return;
      case 'cluster':
        viewer.showsCluster = request.on;
        if (request.on) this.#tellCluster(viewer);
    }
  }

  #tellCluster(viewer: Viewer): void {
    const { node, health, clock } = this.#parts;
    if (!node.serves()) return;
    viewer.send(this.#facts(node.status(), health()));
    viewer.send(this.#history(clock.now()));
    viewer.send({ kind: 'samples', all: true, samples: this.#samples.all });
  }

  #facts(status: NodeStatus, health: NodeHealth): ClusterFacts {
    const { node, clock } = this.#parts;
    const nowMs = clock.now();
    return clusterFactsOf(status, node.view(), health, (id) => this.#pulses.of(id, nowMs));
  }

  #history(atMs: number): string {
    const [entries, sinceMs] = [this.#timeline.entries(atMs), this.#timeline.sinceMs(atMs)];
    return encoded({ kind: 'timeline', entries, sinceMs });
  }

  #plan(afterMs: number): void {
    this.#timer?.cancel();
    if (!this.#stopped) this.#timer = this.#parts.clock.after(afterMs, () => this.#pass());
  }

  /** An exception outside any one audience skips this pass; pages warn when their data gets old. */
  #pass(): void {
    this.#parts.errors.guard(
      'web',
      'update',
      () => this.#update(),
      () => this.#plan(sampleMs),
    );
  }

  #update(): void {
    const { clock, node } = this.#parts;
    const beganMs = clock.now();
    this.#hurries = false;
    // Check before sending more, or a slow reader's buffer would always appear full.
    for (const viewer of this.#viewers) viewer.check(beganMs);
    const status = node.status();
    this.#tellNow(nowOf(node, status), beganMs);
    // A condemned state is never shown.
    if (node.serves()) {
      this.#parts.errors.guard(
        'web',
        'cluster view',
        () => this.#notice(status, beganMs),
        () => {},
      );
      for (const audience of this.#audiences.values()) audience.tell(beganMs);
    }
    let told = false;
    for (const viewer of this.#viewers) told = viewer.flush() || told;
    const tookMs = clock.now() - beganMs;
    const restMs = Math.max(limits.webTickMs, tookMs * limits.webTickShare);
    if (told) this.#restsUntilMs = beganMs + restMs;
    this.#plan(this.#viewers.size === 0 ? sampleMs : restMs - tookMs);
  }

  /** Runs a pass immediately for the first change after an idle period. */
  #hurry(): void {
    if (this.#hurries || this.#parts.clock.now() < this.#restsUntilMs) return;
    this.#hurries = true;
    this.#plan(0);
  }

  #tellNow(now: Now, atMs: number): void {
    const isNews = this.#now === null || isNewsBeside(now, this.#now);
    if (!isNews && atMs - this.#nowAtMs < nowMs) return;
    this.#now = now;
    this.#nowAtMs = atMs;
    if (isNews) this.#clusterAtMs = 0;
    const message = encoded(now);
    for (const viewer of this.#viewers) if (viewer.greeted && viewer.room) viewer.send(message);
  }

  /** Updates the cluster view: its status, timeline and charts. */
  #notice(status: NodeStatus, atMs: number): void {
    const { node, health, saveSeconds } = this.#parts;
    const isDue = atMs - this.#clusterAtMs >= clusterMs || this.#clusterAtMs === 0;
    const isSampled = atMs - this.#sampleAtMs >= sampleMs || this.#sampleAtMs === 0;
    if (!isDue && !isSampled) return;
    const known = health();
    this.#pulses.look(node.view(), status.workRevision, membersOf(status.members), atMs);
    const messages: string[] = [];
    if (this.#timeline.look(sceneOf(status, known), atMs)) messages.push(this.#history(atMs));
    if (isSampled) {
      this.#sampleAtMs = atMs;
      const { commitSeconds } = node.counts();
      const { revision } = status;
      const sample = this.#samples.take({ revision, commitSeconds, saveSeconds }, atMs);
      if (sample !== null)
        messages.push(encoded({ kind: 'samples', all: false, samples: [sample] }));
    }
    if (isDue) {
      this.#clusterAtMs = atMs;
      const shown = [...this.#viewers].some(({ showsCluster }) => showsCluster);
      if (shown) messages.push(encoded(this.#facts(status, known)));
    }
    for (const viewer of this.#viewers) {
      if (!viewer.showsCluster || !viewer.room) continue;
      for (const message of messages) viewer.send(message);
    }
  }
}
