import { type InternalErrors, type LeaseId, limits } from '../../../../base/index.ts';
import type { Event, Scan } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { type Cancel, type ClientNode, type Lane, runScan } from '../../../node/index.ts';
import { encodeWebMessage, type Viewer } from '../viewer.ts';
import { reportCluster } from './cluster.ts';
import type { ReportContext } from './context.ts';
import { reportLease, reportLeases } from './leases.ts';
import { reportLock, reportLocks } from './locks.ts';
import { reportRoutes } from './routes.ts';
import { ServiceCache } from './service-cache.ts';
import { reportService, reportServices } from './services.ts';
import type { LeaseTimesMessage, Report, ReportQuery } from './types.ts';

export type OpenReportsDeps = {
  /** The node, filtered by the permissions of the pages. */
  readonly node: ClientNode;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly lane: Lane;
  readonly createContext: () => ReportContext;
};

type SharedReport = {
  readonly query: ReportQuery;
  /** Each page, with the last message that it was sent. */
  readonly viewers: Map<Viewer, string | null>;
  /** The start time and the revision of the last scan. */
  atMs: number;
  revision: number;
  isTimingLeases: boolean;
};

const never = Number.NEGATIVE_INFINITY;
const serviceReports = { services: reportServices, service: reportService, routes: reportRoutes };
const otherReports = {
  locks: reportLocks,
  lock: reportLock,
  leases: reportLeases,
  lease: reportLease,
  cluster: reportCluster,
};
const usesServices = (name: string): name is keyof typeof serviceReports => name in serviceReports;

/**
 * The reports that pages with the same permissions have open. One report at a time is computed from
 * scratch, in time slices, and sent if it has changed. Refreshes pause in proportion to their cost.
 */
export class OpenReports {
  readonly #deps: OpenReportsDeps;
  /** Keyed by the query as JSON. */
  readonly #reports = new Map<string, SharedReport>();
  #services: ServiceCache | null = null;
  #running: { cancel: Cancel | null } | null = null;
  #pausedUntilMs = 0;

  constructor(deps: OpenReportsDeps) {
    this.#deps = deps;
  }

  /** Replaces the page's report, or closes it if `query` is `null`. */
  subscribe(viewer: Viewer, query: ReportQuery | null): void {
    for (const [key, { viewers }] of this.#reports) {
      if (viewers.delete(viewer) && viewers.size === 0) this.#reports.delete(key);
    }
    if (query !== null) {
      const key = JSON.stringify(query);
      const initial = { query, viewers: new Map(), atMs: 0, revision: 0, isTimingLeases: false };
      const report: SharedReport = this.#reports.get(key) ?? initial;
      report.atMs = never;
      report.viewers.set(viewer, null);
      this.#reports.set(key, report);
    }
    const all = [...this.#reports.values()];
    if (!all.some((report) => usesServices(report.query.name))) this.#services = null;
    if (all.length === 0) this.#cancel();
  }

  recordChange(event: Event): void {
    if (this.#services?.recordChange(event) === false) this.#services = null;
  }

  /** Discards all cached state after changes were missed. */
  invalidate(): void {
    this.#cancel();
    this.#services = null;
  }

  /** Starts computing the report that is most overdue. The caller must be recording changes. */
  refresh(): void {
    if (this.#running !== null || this.#reports.size === 0) return;
    const { clock, errors, lane, node } = this.#deps;
    const startMs = clock.now();
    const report = [...this.#reports.values()].reduce((a, b) => (b.atMs < a.atMs ? b : a));
    const { revision } = node.view();
    // Clients, empty leases and lapsing instances change without a new revision.
    const intervalMs = revision === report.revision ? limits.webReportIdleMs : limits.webReportMs;
    const isNew = report.atMs === never;
    if (!isNew && startMs < Math.max(this.#pausedUntilMs, report.atMs + intervalMs)) return;
    report.atMs = startMs;
    const running: { cancel: Cancel | null } = { cancel: null };
    this.#running = running;
    const done = (result: Report): void => {
      this.#running = null;
      this.#pausedUntilMs = startMs + (clock.now() - startMs) * limits.webTickShare;
      if (!node.serves()) return;
      this.#send(report, result);
      this.#sendLeaseTimes(report, listLeases(result));
    };
    running.cancel = runScan(lane, this.#compute(report), done, (error) => {
      errors.report('web', error, 'report');
      this.invalidate();
      for (const viewer of [...report.viewers.keys()]) {
        this.subscribe(viewer, null);
        viewer.refuse("Internal error: cannot show this page; see the node's log");
      }
    });
  }

  #cancel(): void {
    this.#running?.cancel?.();
    this.#running = null;
  }

  *#compute(report: SharedReport): Scan<Report> {
    const { clock, createContext, errors } = this.#deps;
    const { query } = report;
    const context = createContext();
    report.revision = context.view.revision;
    if (!usesServices(query.name)) return yield* otherReports[query.name](context, query);
    const nowMs = clock.now();
    const cache = this.#services ?? new ServiceCache(errors);
    // The page may have closed while this scan was queued.
    if (report.viewers.size > 0) this.#services = cache;
    const table = yield* cache.update(context.view, nowMs);
    return yield* serviceReports[query.name]({ ...context, table, nowMs }, query);
  }

  #send({ query, revision, viewers }: SharedReport, report: Report): void {
    const message = encodeWebMessage({ kind: 'report', query, report });
    for (const [viewer, last] of viewers) {
      if (last === message || viewer.from > revision || !viewer.hasCapacity) continue;
      viewers.set(viewer, message);
      viewer.send(message);
      viewer.flush();
    }
  }

  /** Only the leader knows when a lease expires. The request does not renew the leases. */
  #sendLeaseTimes(report: SharedReport, leases: readonly LeaseId[]): void {
    if (leases.length === 0 || report.isTimingLeases) return;
    report.isTimingLeases = true;
    const send = (leftMs: LeaseTimesMessage['leftMs']): void => {
      report.isTimingLeases = false;
      const message = encodeWebMessage({ kind: 'leaseTimes', leftMs });
      for (const viewer of report.viewers.keys()) if (viewer.hasCapacity) viewer.send(message);
    };
    const waiter = {
      left: (times: readonly number[]) =>
        send(Object.fromEntries(leases.map((id, i) => [id, Math.floor(times[i] ?? 0)]))),
      failed: () => send({}),
      threw: (error: unknown) => {
        this.#deps.errors.report('web', error, 'lease times');
        send({});
      },
    };
    this.#deps.node.keepAlive(leases, false, waiter);
  }
}

function listLeases(report: Report): LeaseId[] {
  return [...new Set(listLeaseFields(report))].filter((id) => id !== null) as LeaseId[];
}

function listLeaseFields(report: Report): readonly (number | null)[] {
  switch (report.name) {
    case 'locks':
      return report.page.rows.map(({ holder }) => holder.lease);
    case 'lock':
      return report.page.rows.map(({ lease }) => lease);
    case 'leases':
      return report.page.rows.map(({ id }) => id);
    case 'lease':
      return [report.lease?.id ?? null];
    default:
      return [];
  }
}
