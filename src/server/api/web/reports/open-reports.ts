import {
  ClusterError,
  type ErrorBoundary,
  type InternalErrors,
  type LeaseId,
  limits,
} from '../../../../base/index.ts';
import type { Event, Scan } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type Cancel,
  type ClientNode,
  type Lane,
  type LeaseWaiter,
  runScan,
} from '../../../node/index.ts';
import { ServicesTooLargeError, type ServiceTableMemory } from '../../rpc/index.ts';
import type { ValueLoader } from '../value-loader.ts';
import { encodeWebMessage, type Viewer } from '../viewer.ts';
import { reportCluster } from './cluster.ts';
import type { ReportContext } from './context.ts';
import { type DescribeHolders, HolderNames } from './holder-names.ts';
import { reportLease, reportLeases } from './leases.ts';
import { reportLock, reportLocks } from './locks.ts';
import { reportRoutes } from './routes.ts';
import { ServiceCache } from './service-cache.ts';
import { reportService, reportServices } from './services.ts';
import type { LeaseTimesMessage, Report, ReportQuery } from './types.ts';
import { reportUsage } from './usage.ts';
import { ValuePreviews } from './value-previews.ts';

export type OpenReportsDeps = {
  /** The node, filtered by the permissions of the pages. */
  readonly node: ClientNode;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly lane: Lane;
  readonly tableMemory: ServiceTableMemory;
  readonly createContext: () => Omit<ReportContext, 'previewValue' | 'getHolderName'>;
  readonly describeHolders: DescribeHolders;
  readonly loadValues: ValueLoader;
};

type SharedReport = {
  readonly query: ReportQuery;
  /** Each page, with the last message that it was sent. */
  readonly lastMessageByViewer: Map<Viewer, string | null>;
  /** The start time and the revision of the last scan. */
  scannedAtMs: number;
  scannedRevision: number;
  isFetchingLeaseTimes: boolean;
};

const never = Number.NEGATIVE_INFINITY;
const serviceReports = { services: reportServices, service: reportService, routes: reportRoutes };
const otherReports = {
  locks: reportLocks,
  lock: reportLock,
  leases: reportLeases,
  lease: reportLease,
  cluster: reportCluster,
  usage: reportUsage,
};
const usesServices = (name: string): name is keyof typeof serviceReports => name in serviceReports;

/**
 * The reports that pages with the same permissions have open. One report at a time is computed from
 * scratch, in time slices, and sent if it has changed. Refreshes pause in proportion to their cost.
 */
export class OpenReports {
  readonly #deps: OpenReportsDeps;
  /** Keyed by the query as JSON. */
  readonly #reportByQuery = new Map<string, SharedReport>();
  #serviceCache: ServiceCache | null = null;
  #previews = new ValuePreviews();
  readonly #holderNames: HolderNames;
  #runningScan: { cancel: Cancel | null } | null = null;
  #pausedUntilMs = 0;

  constructor(deps: OpenReportsDeps) {
    this.#deps = deps;
    this.#holderNames = new HolderNames(deps.describeHolders);
  }

  /** Replaces the page's report, or closes it if `query` is `null`. */
  subscribe(viewer: Viewer, query: ReportQuery | null): void {
    for (const [key, { lastMessageByViewer }] of this.#reportByQuery) {
      if (lastMessageByViewer.delete(viewer) && lastMessageByViewer.size === 0)
        this.#reportByQuery.delete(key);
    }
    if (query !== null) {
      const key = JSON.stringify(query);
      const initial = {
        query,
        lastMessageByViewer: new Map(),
        scannedAtMs: 0,
        scannedRevision: 0,
        isFetchingLeaseTimes: false,
      };
      const report: SharedReport = this.#reportByQuery.get(key) ?? initial;
      report.scannedAtMs = never;
      report.lastMessageByViewer.set(viewer, null);
      this.#reportByQuery.set(key, report);
    }
    const all = [...this.#reportByQuery.values()];
    if (!all.some((report) => usesServices(report.query.name))) this.#dropServiceCache();
    if (all.length === 0) this.#cancelRunningScan();
  }

  recordServiceChange(event: Event): void {
    if (this.#serviceCache?.tryRecordChange(event) === false) this.#dropServiceCache();
  }

  /** Discards all cached state after changes were missed. */
  invalidate(): void {
    this.#cancelRunningScan();
    this.#dropServiceCache();
  }

  #dropServiceCache(): void {
    this.#serviceCache?.release();
    this.#serviceCache = null;
  }

  /** Starts computing the report that is most overdue. The caller must be recording changes. */
  refreshMostOverdue(): void {
    if (this.#runningScan !== null || this.#reportByQuery.size === 0) return;
    const { clock, errors, lane, node } = this.#deps;
    const startMs = clock.now();
    const report = [...this.#reportByQuery.values()].reduce((a, b) =>
      b.scannedAtMs < a.scannedAtMs ? b : a,
    );
    const { revision } = node.view();
    // Clients, empty leases and lapsing instances change without a new revision.
    const intervalMs =
      revision === report.scannedRevision ? limits.webReportIdleMs : limits.webReportMs;
    const isNew = report.scannedAtMs === never;
    if (!isNew && startMs < Math.max(this.#pausedUntilMs, report.scannedAtMs + intervalMs)) return;
    report.scannedAtMs = startMs;
    const running: { cancel: Cancel | null } = { cancel: null };
    this.#runningScan = running;
    const done = (result: Report): void => {
      if (!this.#previews.isComplete) return this.#loadPreviews(report);
      this.#runningScan = null;
      this.#pausedUntilMs = startMs + (clock.now() - startMs) * limits.webTickShare;
      if (!node.isServing()) return;
      this.#send(report, result);
      this.#holderNames.loadMissing().catch((error: unknown) => {
        // The next scan asks again.
        if (!(error instanceof ClusterError)) errors.report('web', error, 'holders');
      });
      this.#fetchAndSendLeaseTimes(report, listLeases(result));
    };
    running.cancel = runScan(lane, this.#compute(report), done, (error) => {
      const isTooLarge = error instanceof ServicesTooLargeError;
      if (!isTooLarge) errors.report('web', error, 'report');
      this.invalidate();
      for (const viewer of [...report.lastMessageByViewer.keys()]) {
        this.subscribe(viewer, null);
        viewer.refuse(
          isTooLarge ? error.message : "Internal error: cannot show this page; see the node's log",
        );
      }
    });
  }

  /** Counts as a part of the running scan. The next refresh computes the report again. */
  #loadPreviews(report: SharedReport): void {
    const running = this.#runningScan;
    this.#previews.loadMissing(
      this.#deps.loadValues,
      () => this.#runningScan === running,
      () => {
        this.#runningScan = null;
        report.scannedAtMs = never;
      },
    );
  }

  #cancelRunningScan(): void {
    this.#previews = new ValuePreviews();
    this.#runningScan?.cancel?.();
    this.#runningScan = null;
  }

  *#compute(report: SharedReport): Scan<Report> {
    const { clock, createContext, errors, tableMemory } = this.#deps;
    const { query } = report;
    const context = {
      ...createContext(),
      previewValue: this.#previews.get,
      getHolderName: this.#holderNames.get,
    };
    report.scannedRevision = context.view.revision;
    if (!usesServices(query.name)) return yield* otherReports[query.name](context, query);
    const nowMs = clock.now();
    const cache = this.#serviceCache ?? new ServiceCache(errors, tableMemory.reserve());
    // The page may have closed while this scan was queued.
    if (report.lastMessageByViewer.size > 0) this.#serviceCache = cache;
    else if (cache !== this.#serviceCache) cache.release();
    const table = yield* cache.update(context.view, nowMs);
    return yield* serviceReports[query.name]({ ...context, table, nowMs }, query);
  }

  #send({ query, scannedRevision, lastMessageByViewer }: SharedReport, report: Report): void {
    const message = encodeWebMessage({ kind: 'report', query, report });
    for (const [viewer, last] of lastMessageByViewer) {
      if (
        last === message ||
        viewer.resumeRevision > scannedRevision ||
        !viewer.canSend(message.length)
      )
        continue;
      lastMessageByViewer.set(viewer, message);
      viewer.queueMessage(message);
      viewer.flush();
    }
  }

  /** Only the leader knows when a lease expires. The request does not renew the leases. */
  #fetchAndSendLeaseTimes(report: SharedReport, leases: readonly LeaseId[]): void {
    if (leases.length === 0 || report.isFetchingLeaseTimes) return;
    report.isFetchingLeaseTimes = true;
    const send = (leftMs: LeaseTimesMessage['leftMs']): void => {
      report.isFetchingLeaseTimes = false;
      const message = encodeWebMessage({ kind: 'leaseTimes', leftMs });
      for (const viewer of report.lastMessageByViewer.keys())
        if (viewer.hasCapacity) viewer.queueMessage(message);
    };
    const waiter: LeaseWaiter & ErrorBoundary = {
      onRemainingMs: (times: readonly number[]) =>
        send(Object.fromEntries(leases.map((id, i) => [id, Math.floor(times[i] ?? 0)]))),
      onFailed: () => send({}),
      onException: (error: unknown) => {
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
