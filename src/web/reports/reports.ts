// The URLs of the Services, Locks and Cluster pages, and the state of the page that is open.
import type {
  Report,
  ReportName,
  ReportQuery,
  WebMessage,
} from '../../server/api/web/page-types/index.ts';

export type Section = 'services' | 'locks' | 'cluster';

export const searchLengthMax = 100;
/** The node closes the stream after a larger request. */
const queryBytesMax = 5000;

export const reportPages: Record<ReportName, { section: Section; url: string }> = {
  services: { section: 'services', url: '/$services/' },
  service: { section: 'services', url: '/$services/' },
  routes: { section: 'services', url: '/$routes' },
  locks: { section: 'locks', url: '/$locks' },
  lock: { section: 'locks', url: '/$locks' },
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
    ['$leases', 'leases', 'lease'],
    ['$cluster', 'cluster', 'cluster'],
    ['$usage', 'usage', 'usage'],
  ];
  const [, list, detail] = names.find(([segment]) => segment === first) ?? [];
  if (list === undefined || detail === undefined) return null;
  const query = {
    name: subject === '' ? list : detail,
    subject,
    search: (parameters.get('search') ?? instance).slice(0, searchLengthMax),
    status: parameters.get('status') ?? '',
    after: parameters.get('after') ?? '',
  };
  const isTooLarge = new Blob([JSON.stringify(query)]).size > queryBytesMax;
  return isTooLarge ? { name: list, subject: '', search: '', status: '', after: '' } : query;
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
  /** The reason why the node has stopped updating the report. */
  error: string | null = null;
  #leftMs: Readonly<Record<number, number>> = {};
  #leftAtMs = 0;

  open(query: ReportQuery | null): void {
    if (!this.#isSamePage(query)) this.report = null;
    this.query = query;
    this.error = null;
  }

  get isCurrent(): boolean {
    return this.report !== null && JSON.stringify(this.answered) === JSON.stringify(this.query);
  }

  applyMessage(message: WebMessage, nowMs: number): void {
    if (message.kind === 'report' && this.#isSamePage(message.query)) {
      this.report = message.report;
      this.answered = message.query;
      this.error = null;
    } else if (message.kind === 'refused' && message.list === null) {
      this.report = null;
      this.error = message.why;
    } else if (message.kind === 'leaseTimes') {
      this.#leftMs = message.leftMs;
      this.#leftAtMs = nowMs;
    } else if (message.kind === 'now' && !message.serves) {
      this.report = null;
    }
  }

  /** Returns the time until a lease expires unless it is renewed, or `null` if that is unknown. */
  getLeftMs(lease: number, nowMs: number): number | null {
    const reportedMs = this.#leftMs[lease];
    if (reportedMs === undefined || reportedMs === 0) return reportedMs ?? null;
    const leftMs = reportedMs - Math.max(0, nowMs - this.#leftAtMs);
    // The lease may have been renewed since the node reported it.
    return leftMs > 0 ? leftMs : null;
  }

  #isSamePage(query: ReportQuery | null): boolean {
    return query?.name === this.query?.name && query?.subject === this.query?.subject;
  }
}
