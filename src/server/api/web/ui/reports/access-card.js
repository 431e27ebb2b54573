/** @import { ReportOf } from './report-parts.js' */
import { formatNumber } from '../format.js';
import { html } from '../html.js';
import { renderRows } from './report-parts.js';

/** @param {ReportOf<'cluster'> | null} report */
export function renderAccess(report) {
  if (!report?.access?.total) return null;
  const { rows, total } = report.access;
  const table = renderRows(rows, {
    label: 'Access',
    identify: ({ kind, name }) => `${kind} ${name}`,
    empty: '',
    columns: [
      { title: 'name', cell: ({ name }) => html`<bdi>${name}</bdi>` },
      { title: 'kind', cell: ({ kind }) => kind },
      {
        title: 'permissions',
        style: 'fill',
        cell: ({ permissions }) => html`<bdi>${permissions || 'none'}</bdi>`,
      },
    ],
  });
  return html`
    <section class="access" aria-label="Access">
      <h2>Named clients, users and roles</h2>
      ${table}
      ${total > rows.length && html`<p class="dim">Search above, or list all ${formatNumber(total)} with <code>doozer access</code>.</p>`}
    </section>`;
}
