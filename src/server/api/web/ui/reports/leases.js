// The pages for all leases, and for the files of one.
/** @import { LeaseRow, ReportName } from '../../reports/types.ts' */
/** @import { PageContext, ReportOf } from './report-parts.js' */
import { callApi } from '../api.js';
import { confirmAction } from '../editing/confirm.js';
import { formatPath } from '../etcd-keys.js';
import { formatCount, formatDuration, formatNumber } from '../format.js';
import { html } from '../html.js';
import { toUrl } from '../paths.js';
import { canWriteAnything } from '../session.js';
import {
  renderAction,
  renderFacts,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
} from './report-parts.js';
import { toReportUrl } from './reports.js';

/** @type {[ReportName, string][]} */
export const lockLists = [
  ['locks', 'Locks'],
  ['leases', 'Leases'],
];

/** @param {PageContext} context @param {number} lease */
export function renderTimeLeft({ open, nowMs }, lease) {
  const leftMs = open.getLeftMs(lease, nowMs);
  const text = leftMs === null ? 'unknown' : leftMs === 0 ? 'expired' : formatDuration(leftMs);
  return html`<span class="time-left">${text}</span>`;
}

/** @param {string} path */
const renderPath = (path) => html`<a href=${toUrl(path)}>${formatPath(path)}</a>`;

/** @param {LeaseRow} lease @param {(path: string) => unknown} render */
const renderFiles = ({ files, paths }, render) => html`
  <ul class="paths">
    ${paths.map((path) => html`<li class="mono">${render(path)}</li>`)}
    ${files > paths.length && html`<li class="dim">${paths.length === 0 ? formatCount(files, 'file') : `and ${formatNumber(files - paths.length)} more`}</li>`}
  </ul>`;

/** @param {LeaseRow} lease */
function revoke(lease) {
  const { id, etcdId, files, kind, owner } = lease;
  return confirmAction({
    title: `Revoke lease ${etcdId ?? id}?`,
    body: html`
      <p>${owner ? `Its owner, ${owner},` : 'Its owner'} loses every lock and registration on it.
        ${' '}${files === 0 ? 'No file is attached at the moment.' : `This deletes ${formatCount(files, 'file')}:`}</p>
      ${files > 0 && renderFiles(lease, formatPath)}
      ${kind === 'session' && html`<p class="message">This is a client's session. Its writes in progress may fail with an unknown outcome.</p>`}`,
    action: 'Revoke',
    isDestructive: true,
    run: async () => {
      await callApi('DELETE', `/v1/leases/${id}`);
      return `Revoked lease ${etcdId ?? id}.`;
    },
  });
}

/** @param {LeaseRow} lease */
const renderRevoke = (lease) =>
  canWriteAnything() &&
  renderAction('Revoke', `Revoke lease ${lease.etcdId ?? lease.id}`, () => revoke(lease));

/** @param {PageContext} context @param {ReportOf<'leases'> | null} report */
export const renderLeases = (context, report) => [
  renderListTitle(context, lockLists),
  renderSearch(context, report?.page, {
    hint: 'Search by id, owner or attached file',
    statuses: ['lease', 'session', 'etcd'],
  }),
  renderPage(context, report?.page, {
    label: 'Leases',
    identify: ({ id }) => String(id),
    empty: 'There are no leases that you may see.',
    columns: [
      {
        title: 'lease',
        cell: ({ id, etcdId }) =>
          html`<a href=${toReportUrl({ name: 'lease', subject: String(id) })}>${etcdId ?? id}</a>`,
      },
      { title: 'kind', cell: ({ kind }) => kind },
      { title: 'owner', cell: ({ owner }) => owner },
      { title: 'files', style: 'fill', cell: (row) => row.files && renderFiles(row, renderPath) },
      { title: 'time left', style: 'n', cell: ({ id }) => renderTimeLeft(context, id) },
      { title: 'length', style: 'n', cell: ({ lengthMs }) => formatDuration(lengthMs) },
      canWriteAnything() && {
        title: 'actions',
        style: 'actions',
        cell: renderRevoke,
      },
    ],
  }),
];

/** @param {PageContext} context @param {ReportOf<'lease'> | null} report */
export function renderLease(context, report) {
  const lease = report?.lease;
  const title = renderItemTitle(
    ['leases', 'Leases'],
    lease?.etcdId ?? context.query.subject,
    lease && renderRevoke(lease),
  );
  if (lease === null)
    return [title, html`<p class="blank">This lease has ended, or you may not see it.</p>`];
  return [
    title,
    lease &&
      renderFacts([
        ['time left', renderTimeLeft(context, lease.id)],
        ['length', formatDuration(lease.lengthMs)],
        ['kind', lease.kind],
        lease.owner !== '' && ['owner', lease.owner],
        lease.etcdId !== null && ['id in the tree', lease.id],
        ['files', formatNumber(lease.files)],
      ]),
    renderSearch(context, report?.page, { hint: 'Search the attached files' }),
    renderPage(context, report?.page, {
      label: 'Attached files',
      identify: (path) => path,
      empty: lease?.files ? 'You may not read the attached files.' : 'No file is attached.',
      columns: [{ title: 'attached file', cell: renderPath }],
    }),
  ];
}
