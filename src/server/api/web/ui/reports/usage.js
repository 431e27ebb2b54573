// The page that shows which files and directories use the quota.
/** @import { UsageRow } from '../../reports/types.ts' */
/** @import { PageContext, ReportOf } from './report-parts.js' */
import { formatEtcdName } from '../etcd-keys.js';
import { formatNumber, formatSize } from '../format.js';
import { html } from '../html.js';
import { ancestorPaths, baseName, isPath, toUrl } from '../paths.js';
import { renderMeter, renderQuota } from './cluster-cards.js';
import { renderFacts, renderItemTitle, renderPage, renderSearch } from './report-parts.js';
import { toReportUrl } from './reports.js';

/** @param {Pick<UsageRow, 'path' | 'isDirectory'>} row */
function renderLink({ path, isDirectory }) {
  const url = isDirectory ? toReportUrl({ name: 'usage', subject: path }) : toUrl(path);
  return html`<a href=${url}>${formatEtcdName(path) ?? baseName(path)}${isDirectory && '/'}</a>`;
}

/** @param {number} share */
const renderShare = (share) =>
  html`<div class="share">${renderMeter(share)}<span class="n">${(100 * share).toFixed(1)}%</span></div>`;

/** @param {PageContext} context @param {ReportOf<'usage'> | null} report */
export function renderUsage(context, report) {
  const directory = context.query.subject || '/';
  const title = renderItemTitle(['cluster', 'Cluster'], 'Quota usage');
  if (!isPath(directory))
    return [title, html`<p class="blank">"${directory}" is not a valid path.</p>`];
  const { memory, disk } = context.model.cluster ?? {};
  const trail = [...ancestorPaths(directory), directory].map((path) =>
    renderLink({ path, isDirectory: true }),
  );
  return [
    title,
    html`<div class="cards">
      ${memory && html`<section>${renderQuota('memory', memory)}</section>`}
      ${disk && html`<section>${renderQuota('disk', disk)}</section>`}
    </div>`,
    report &&
      renderFacts([
        [
          'directory',
          html`<b class="mono">${trail}</b> <a class="aside" href=${toUrl(directory)}>Show in the tree</a>`,
        ],
        ['files', formatNumber(report.total.files)],
        ['size', formatSize(report.total.bytes)],
        report.leaseBytes !== null && [
          'leases and sessions',
          html`<a href=${toReportUrl({ name: 'leases' })}>${formatSize(report.leaseBytes)}</a>`,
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
          title: 'share',
          style: 'fill',
          cell: ({ bytes }) => report && renderShare(bytes / report.total.bytes),
        },
        { title: 'size', style: 'n', cell: ({ bytes }) => formatSize(bytes) },
        { title: 'values', style: 'n', cell: ({ valueBytes }) => formatSize(valueBytes) },
        { title: 'files', style: 'n', cell: ({ files }) => formatNumber(files) },
      ],
    }),
    html`<p class="dim foot">The size includes paths and bookkeeping, as in <code>doozer du</code>.${disk && ' Large values count only towards the disk quota.'}</p>`,
  ];
}
