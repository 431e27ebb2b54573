// The URLs of the Services, Locks and Cluster pages, and the state of the page that is open.

import { errorMessage, limits } from '../../base/index.ts';
import { loadOperations, type Operations } from '../load-operations.ts';
import { knownSession } from '../session.ts';
import { Refresher } from './refresher.ts';
import type { Report, ReportName, ReportQuery } from './types.ts';

export type Section = 'services' | 'locks' | 'cluster';

export const searchLengthMax = 100;

export const reportPages: Record<ReportName, { section: Section; url: string }> = {
  services: { section: 'services', url: '/$services/' },
  service: { section: 'services', url: '/$services/' },
  routes: { section: 'services', url: '/$routes' },
  locks: { section: 'locks', url: '/$locks' },
  lock: { section: 'locks', url: '/$locks' },
  jobs: { section: 'locks', url: '/$jobs' },
  job: { section: 'locks', url: '/$jobs' },
  queue: { section: 'locks', url: '/$queues' },
  leases: { section: 'locks', url: '/$leases' },
  lease: { section: 'locks', url: '/$leases' },
  cluster: { section: 'cluster', url: '/$cluster' },
  usage: { section: 'cluster', url: '/$usage' },
};

export function toReportUrl({
  name,
  subject = '',
  search = '',
  status = '',
  after = '',
}: Partial<ReportQuery> & { name: ReportName }): string {
  const isService = name === 'service';
  const fields = Object.entries({ id: isService ? '' : subject, search, status, after });
  const parameters = String(new URLSearchParams(fields.filter(([, value]) => value !== '')));
  const path = reportPages[name].url + (isService ? `${encodeURIComponent(subject)}/` : '');
  return parameters === '' ? path : `${path}?${parameters}`;
}

/** Returns the query of a URL, or `null` if the URL belongs to the tree. */
export function parseReportUrl({ pathname, search }: Location | URL): ReportQuery | null {
  const [, first, service = '', instance = ''] = pathname.split('/').map(decodeOrKeep);
  const parameters = new URLSearchParams(search);
  const subject = first === '$services' ? service : (parameters.get('id') ?? '');
  const names: [string, ReportName, ReportName][] = [
    ['$services', 'services', 'service'],
    ['$routes', 'routes', 'routes'],
    ['$locks', 'locks', 'lock'],
    ['$jobs', 'jobs', 'job'],
    ['$queues', 'jobs', 'queue'],
    ['$leases', 'leases', 'lease'],
    ['$cluster', 'cluster', 'cluster'],
    ['$usage', 'usage', 'usage'],
  ];
  const [, list, detail] = names.find(([segment]) => segment === first) ?? [];
  if (list === undefined || detail === undefined) return null;
  return {
    name: subject === '' ? list : detail,
    subject,
    search: (parameters.get('search') ?? instance).slice(0, searchLengthMax),
    status: parameters.get('status') ?? '',
    after: parameters.get('after') ?? '',
  };
}

function decodeOrKeep(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The report that the page shows. It stays visible while a new search or page is loading. */
export class OpenReport {
  query: ReportQuery | null = null;
  report: Report | null = null;
  /** The query that `report` answers. */
  answered: ReportQuery | null = null;
  /** Why the latest read has failed. */
  error: string | null = null;
  #leftMsByLease: ReadonlyMap<number, number> = new Map();
  #leftAtMs = 0;

  #reader: ReturnType<Operations['openReportReader']> | null = null;
  #isReadingTimes = false;
  readonly #onChanged: () => void;
  readonly #refresher = new Refresher(
    () => this.#read(),
    () => (this.query === null ? limits.webStatusIdleMs : limits.webReportMs),
  );

  constructor(onChanged: () => void) {
    this.#onChanged = onChanged;
  }

  open(query: ReportQuery | null): void {
    if (!this.#isSamePage(query)) {
      this.report = null;
      this.#reader = null;
    }
    this.query = query;
    this.error = null;
    if (query !== null) this.#refresher.refresh();
  }

  /** Reads everything again, on a new connection. */
  reload(): void {
    this.#reader = null;
    this.#refresher.refresh();
  }

  get isCurrent(): boolean {
    return this.report !== null && JSON.stringify(this.answered) === JSON.stringify(this.query);
  }

  async #read(): Promise<void> {
    if (this.query === null) return;
    let reader = this.#reader;
    try {
      const [{ openReportReader }] = await Promise.all([loadOperations(), knownSession]);
      const { query } = this;
      if (query === null) return;
      reader = this.#reader ??= openReportReader(query);
      const report = await reader.read(query);
      if (reader !== this.#reader) return;
      Object.assign(this, { report, answered: query, error: null });
      void this.#readTimes(reader, report);
    } catch (error) {
      if (reader !== this.#reader) return;
      // Old rows must not pass for current ones.
      Object.assign(this, { report: null, error: errorMessage(error) });
    }
    this.#onChanged();
  }

  /** Only the leader knows them, so they must not delay the report. */
  async #readTimes(
    { readTimesLeft }: ReturnType<Operations['openReportReader']>,
    report: Report,
  ): Promise<void> {
    if (this.#isReadingTimes) return;
    this.#isReadingTimes = true;
    this.#leftMsByLease = await readTimesLeft(report).catch(() => new Map());
    this.#leftAtMs = performance.now();
    this.#isReadingTimes = false;
    this.#onChanged();
  }

  /** Returns the time until a lease expires unless it is renewed, or `null` if that is unknown. */
  getLeftMs(lease: number, nowMs: number): number | null {
    const reportedMs = this.#leftMsByLease.get(lease);
    if (reportedMs === undefined || reportedMs === 0) return reportedMs ?? null;
    const leftMs = reportedMs - Math.max(0, nowMs - this.#leftAtMs);
    // The lease may have been renewed since the node reported it.
    return leftMs > 0 ? leftMs : null;
  }

  #isSamePage(query: ReportQuery | null): boolean {
    return query?.name === this.query?.name && query?.subject === this.query?.subject;
  }
}
