import { formatNumber } from '../format.ts';
import { type ReportOf, renderRows } from './report-parts.tsx';

export function renderAccess(report: ReportOf<'cluster'> | null) {
  if (!report?.access?.total) return null;
  const { rows, total } = report.access;
  const table = renderRows(rows, {
    label: 'Access',
    identify: ({ kind, name }) => `${kind} ${name}`,
    empty: '',
    columns: [
      { title: 'name', cell: ({ name }) => <bdi>{name}</bdi> },
      { title: 'kind', cell: ({ kind }) => kind },
      {
        title: 'permissions',
        style: 'fill',
        cell: ({ permissions }) => <bdi>{permissions || 'none'}</bdi>,
      },
    ],
  });
  return (
    <section class="access" aria-label="Access">
      <h2>Named clients, users and roles</h2>
      {table}
      {total > rows.length && (
        <p class="dim">
          Search above, or list all {formatNumber(total)} with <code>doozer access</code>.
        </p>
      )}
    </section>
  );
}
