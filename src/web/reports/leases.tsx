// The pages for all leases, and for the files of one.
import type { ComponentChildren } from 'preact';
import { formatDuration } from '../../base/index.ts';
import { callApi } from '../api.ts';
import { confirmAction } from '../editing/confirm.tsx';
import { formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber } from '../format.ts';
import { toUrl } from '../paths.ts';
import { canWriteAnything } from '../session.ts';
import {
  type PageContext,
  type ReportOf,
  renderAction,
  renderFacts,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';
import type { LeaseRow, ReportName } from './types.ts';

export const lockLists: [ReportName, string][] = [
  ['locks', 'Locks'],
  ['jobs', 'Jobs'],
  ['leases', 'Leases'],
];

export function renderTimeLeft({ open, nowMs }: PageContext, lease: number) {
  const leftMs = open.getLeftMs(lease, nowMs);
  const text = leftMs === null ? 'unknown' : leftMs === 0 ? 'expired' : formatDuration(leftMs);
  return <span class="time-left">{text}</span>;
}

const renderPath = (path: string) => <a href={toUrl(path)}>{formatPath(path)}</a>;

const renderFiles = ({ files, paths }: LeaseRow, render: (path: string) => ComponentChildren) => (
  <ul class="paths">
    {paths.map((path) => (
      <li class="mono">{render(path)}</li>
    ))}
    {files > paths.length && (
      <li class="dim">
        {paths.length === 0
          ? formatCount(files, 'file')
          : `and ${formatNumber(files - paths.length)} more`}
      </li>
    )}
  </ul>
);

function revoke(lease: LeaseRow): Promise<boolean> {
  const { id, etcdId, files, kind, owner } = lease;
  return confirmAction({
    title: `Revoke lease ${etcdId ?? id}?`,
    body: (
      <>
        <p>
          {owner ? `Its owner, ${owner},` : 'Its owner'} loses every lock and registration on it.{' '}
          {files === 0
            ? 'No file is attached at the moment.'
            : `This deletes ${formatCount(files, 'file')}:`}
        </p>
        {files > 0 && renderFiles(lease, formatPath)}
        {kind === 'session' && (
          <p class="message">
            This is a client's session. Its writes in progress may fail with an unknown outcome.
          </p>
        )}
      </>
    ),
    action: 'Revoke',
    isDestructive: true,
    run: async () => {
      await callApi('DELETE', `/v1/leases/${id}`);
      return `Revoked lease ${etcdId ?? id}.`;
    },
  });
}

const renderRevoke = (lease: LeaseRow) =>
  canWriteAnything() &&
  renderAction('Revoke', `Revoke lease ${lease.etcdId ?? lease.id}`, () => revoke(lease));

export const renderLeases = (context: PageContext, report: ReportOf<'leases'> | null) => [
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
        cell: ({ id, etcdId }) => (
          <a href={toReportUrl({ name: 'lease', subject: String(id) })}>{etcdId ?? id}</a>
        ),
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

export function renderLease(context: PageContext, report: ReportOf<'lease'> | null) {
  const lease = report?.lease;
  const title = renderItemTitle(
    ['leases', 'Leases'],
    lease?.etcdId ?? context.query.subject,
    lease && renderRevoke(lease),
  );
  if (lease === null)
    return [title, <p class="blank">This lease has ended, or you may not see it.</p>];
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
