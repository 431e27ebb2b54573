// The pages for all locks and elections, and for the queue of one.
/** @import { LockEntry, LockKind, LockRow } from '../../reports/types.ts' */
/** @import { Column, PageContext, ReportOf } from './report-parts.js' */
import { RequestError, transact } from '../api.js';
import { confirmAction } from '../editing/confirm.js';
import { formatEtcdKey } from '../etcd-keys.js';
import { formatNumber } from '../format.js';
import { html } from '../html.js';
import { baseName, toUrl } from '../paths.js';
import { canWrite } from '../session.js';
import { lockLists, renderTimeLeft } from './leases.js';
import {
  formatAge,
  renderAction,
  renderFacts,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
  renderStatus,
} from './report-parts.js';
import { toReportUrl } from './reports.js';

/** @type {Record<LockKind, string>} */
const explanations = {
  lock: 'The first entry holds the lock, and the others acquire it in this order.',
  semaphore: 'Several entries hold a permit, and the others acquire one in this order.',
  election: 'The first entry is the leader, and the others take over in this order.',
  program: 'The first entry runs the program, and the others take over in this order.',
  'read-write': 'Readers share the lock, and a writer holds it alone.',
  http: 'A lock that is a single file, as taken over HTTP. It has no queue.',
  etcd: 'A lock or election of the etcd API. The oldest key holds it.',
};

/** @param {string} path */
const formatLockName = (path) => formatEtcdKey(path)?.replace(/\/$/, '') ?? path;

/** @param {LockEntry} entry */
export const formatHolder = ({ value, by, path }) => value || by || baseName(path);

/** @param {LockEntry} entry */
const renderHolder = (entry) =>
  html`<bdi>${formatHolder(entry)}</bdi>${entry.value && entry.by && html` <span class="reason">${entry.by}</span>`}`;

/** @param {LockRow} lock @param {LockEntry} entry */
function release(lock, entry) {
  const { path, guard, status, token } = entry;
  const name = formatLockName(lock.path);
  const isHolder = status === 'holding';
  const effect = isHolder
    ? 'The holder loses the lock, and the next waiter acquires it immediately. The holder may keep working until it notices, so only the fencing token protects what the lock guards.'
    : 'This client loses its place in the queue. If it has acquired the lock by now, it loses the lock.';
  return confirmAction({
    title: isHolder ? `Release ${name}?` : `Remove a waiter from ${name}?`,
    body: html`
      ${renderFacts([
        [isHolder ? 'holder' : 'waiter', renderHolder(entry)],
        ['fencing token', String(token)],
      ])}
      <p>${effect}</p>
      ${isHolder && lock.kind === 'program' && html`<p class="message">The program is stopped on that machine. It may start on another before it has exited.</p>`}`,
    action: isHolder ? 'Release' : 'Remove',
    isDestructive: true,
    run: async () => {
      const transaction = { compares: [{ ...guard, path }], ifTrue: [{ operation: 'del', path }] };
      if (!(await transact(transaction)).succeeded) {
        const message = `The entry with token ${token} has left ${name} in the meantime`;
        throw new RequestError('conflict', message);
      }
      return `${isHolder ? 'Released' : 'Removed the waiter from'} ${name} (token ${token}).`;
    },
  });
}

/** @param {LockRow} lock @param {LockEntry} entry */
function renderRelease(lock, entry) {
  if (!canWrite(entry.path)) return null;
  const text = entry.status === 'holding' ? 'Release' : 'Remove';
  const label = `${text} ${formatLockName(lock.path)}, token ${entry.token}`;
  return renderAction(text, label, () => release(lock, entry));
}

/**
 * @template Row
 * @param {PageContext} context
 * @param {(row: Row) => LockEntry} toEntry
 * @returns {Column<Row>[]}
 */
const entryColumns = (context, toEntry) => [
  { title: 'age', style: 'n', cell: (row) => formatAge(context, toEntry(row).sinceMs) },
  { title: 'token', style: 'n', cell: (row) => html`<code>${toEntry(row).token}</code>` },
  {
    title: 'lease left',
    style: 'n',
    cell: (row) => {
      const { lease } = toEntry(row);
      const url = toReportUrl({ name: 'lease', subject: String(lease) });
      return lease !== null && html`<a href=${url}>${renderTimeLeft(context, lease)}</a>`;
    },
  },
];

/** @param {PageContext} context @param {ReportOf<'locks'> | null} report */
export const renderLocks = (context, report) => [
  renderListTitle(context, lockLists),
  renderSearch(context, report?.page, {
    hint: 'Search by path, holder, waiter or token',
    statuses: Object.keys(explanations),
  }),
  renderPage(context, report?.page, {
    label: 'Locks',
    identify: ({ id }) => id,
    empty: html`No lock is held. Try <code>doozer lock deploy sleep 60</code>.`,
    columns: [
      {
        title: 'lock',
        cell: ({ id, path }) =>
          html`<a href=${toReportUrl({ name: 'lock', subject: id })}>${formatLockName(path)}</a>`,
      },
      { title: 'kind', cell: ({ kind }) => kind },
      {
        title: 'holder',
        style: 'fill',
        cell: ({ holder, holders }) =>
          html`${renderHolder(holder)}${holders > 1 && ` and ${formatNumber(holders - 1)} more`}`,
      },
      { title: 'waiting', style: 'n', cell: ({ waiters }) => formatNumber(waiters) },
      ...entryColumns(context, (/** @type {LockRow} */ { holder }) => holder),
      report?.page.rows.some(({ holder }) => canWrite(holder.path)) === true && {
        title: 'actions',
        style: 'actions',
        cell: (lock) => lock.holders === 1 && renderRelease(lock, lock.holder),
      },
    ],
  }),
];

/** @param {PageContext} context @param {ReportOf<'lock'> | null} report */
export function renderLock(context, report) {
  const lock = report?.lock;
  return [
    renderItemTitle(['locks', 'Locks'], formatLockName(lock?.path ?? context.query.subject)),
    lock && html`<p class="summary">${explanations[lock.kind]}</p>`,
    renderSearch(context, report?.page, {
      hint: 'Search by holder, waiter or token',
      statuses: ['holding', 'waiting'],
    }),
    renderPage(context, report?.page, {
      label: 'Queue',
      identify: ({ path }) => path,
      empty: 'This lock is free.',
      columns: [
        {
          title: 'client',
          cell: (entry) => html`<a href=${toUrl(entry.path)}><bdi>${formatHolder(entry)}</bdi></a>`,
        },
        { title: 'state', cell: ({ status }) => renderStatus(status) },
        lock?.kind === 'read-write' && { title: 'mode', cell: ({ mode }) => mode },
        { title: 'requested by', style: 'fill', cell: ({ by }) => by },
        ...entryColumns(context, (/** @type {LockEntry} */ entry) => entry),
        report?.page.rows.some(({ path }) => canWrite(path)) === true && {
          title: 'actions',
          style: 'actions',
          cell: (entry) => lock && renderRelease(lock, entry),
        },
      ],
    }),
  ];
}
