// The page that shows which files and directories use the quota.
import { formatByteSize } from '../../base/index.ts';
import {
  type DirectoryQuotaUse,
  formatQuotaUse,
  getQuotaLevel,
  getQuotaShare,
} from '../../core/health/index.ts';
import type { UsageRow } from '../../operations/usage.ts';
import { formatEtcdName } from '../etcd-keys.ts';
import { formatNumber } from '../format.ts';
import { ancestorPaths, baseName, isPath, toUrl } from '../paths.ts';
import { renderMeter, renderQuota } from './cluster-cards.tsx';
import {
  type PageContext,
  type ReportOf,
  renderFacts,
  renderItemTitle,
  renderPage,
  renderRows,
  renderSearch,
  renderStatus,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';

function renderLink({ path, isDirectory }: Pick<UsageRow, 'path' | 'isDirectory'>) {
  const url = isDirectory ? toReportUrl({ name: 'usage', subject: path }) : toUrl(path);
  return (
    <a href={url}>
      {formatEtcdName(path) ?? baseName(path)}
      {isDirectory && '/'}
    </a>
  );
}

const renderShare = (share: number) => (
  <div class="share">
    {renderMeter(share)}
    <span class="n">{(100 * share).toFixed(1)}%</span>
  </div>
);

function renderLevel(quota: DirectoryQuotaUse) {
  const level = getQuotaLevel(quota);
  if (level === 'ok') return renderStatus('ok', 'good');
  return level === 'full' ? renderStatus('full', 'bad') : renderStatus('nearly full', 'warn');
}

const renderQuotas = ({ quotas, quotaCount }: ReportOf<'usage'>) => (
  <section>
    <h2>Quotas of directories</h2>
    {renderRows(quotas, {
      label: 'Quotas of directories',
      identify: ({ path }) => path,
      empty: '',
      columns: [
        {
          title: 'directory',
          cell: ({ path }) => <a href={toReportUrl({ name: 'usage', subject: path })}>{path}</a>,
        },
        { title: 'status', cell: renderLevel },
        { title: 'used', style: 'fill', cell: (quota) => renderShare(getQuotaShare(quota)) },
        { title: 'quota', style: 'n', cell: formatQuotaUse },
      ],
    })}
    {quotaCount > quotas.length && (
      <p class="dim">
        These are the fullest of {formatNumber(quotaCount)}. <code>doozer quota</code> lists all.
      </p>
    )}
  </section>
);

export function renderUsage(context: PageContext, report: ReportOf<'usage'> | null) {
  const directory = context.query.subject || '/';
  const title = renderItemTitle(['cluster', 'Cluster'], 'Quota usage');
  if (!isPath(directory)) return [title, <p class="blank">"{directory}" is not a valid path.</p>];
  const { memory, disk } = context.model.cluster ?? {};
  const measure = ({ bytes, diskOnlyBytes }: UsageRow) =>
    report?.isByMemory ? bytes - diskOnlyBytes : bytes;
  const trail = [...ancestorPaths(directory), directory].map((path) =>
    renderLink({ path, isDirectory: true }),
  );
  return [
    title,
    <div class="cards">
      {memory && <section>{renderQuota('memory', memory)}</section>}
      {disk && <section>{renderQuota('disk', disk)}</section>}
    </div>,
    report !== null && report.quotas.length > 0 && renderQuotas(report),
    report &&
      renderFacts([
        [
          'directory',
          <>
            <b class="mono">{trail}</b>{' '}
            <a class="aside" href={toUrl(directory)}>
              Show in the tree
            </a>
          </>,
        ],
        ['files', formatNumber(report.total.files)],
        ['size', formatByteSize(report.total.bytes)],
        report.leaseBytes !== null && [
          'leases and sessions',
          <a href={toReportUrl({ name: 'leases' })}>{formatByteSize(report.leaseBytes)}</a>,
        ],
      ]),
    renderSearch(context, report?.page, { hint: 'Search by name' }),
    renderPage(context, report?.page, {
      label: 'Usage',
      identify: ({ path }) => path,
      empty: 'There are no files here that you may read.',
      columns: [
        { title: 'name', cell: renderLink },
        {
          title: report?.isByMemory ? 'share of memory' : 'share',
          style: 'fill',
          cell: (row) => report && renderShare(measure(row) / measure(report.total)),
        },
        { title: 'size', style: 'n', cell: ({ bytes }) => formatByteSize(bytes) },
        { title: 'values', style: 'n', cell: ({ valueBytes }) => formatByteSize(valueBytes) },
        { title: 'files', style: 'n', cell: ({ files }) => formatNumber(files) },
      ],
    }),
    <p class="dim foot">
      The size includes paths and bookkeeping, as in <code>doozer du</code>.
      {disk && ' Large values count only towards the disk quota.'}
    </p>,
  ];
}
