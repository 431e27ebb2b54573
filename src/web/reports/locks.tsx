// The pages for all locks and elections, and for the queue of one.

import { RequestError, transact } from '../api.ts';
import { confirmAction } from '../editing/confirm.tsx';
import { formatEtcdKey } from '../etcd-keys.ts';
import { formatNumber } from '../format.ts';
import { baseName, toUrl } from '../paths.ts';
import { canWrite, isRestricted } from '../session.ts';
import { lockLists, renderTimeLeft } from './leases.tsx';
import { LockProgram } from './lock-program.tsx';
import {
  type Column,
  formatAge,
  type PageContext,
  type ReportOf,
  renderAction,
  renderFacts,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
  renderStatus,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';
import type { LockEntry, LockKind, LockRow } from './types.ts';

const explanations: Record<LockKind, string> = {
  lock: 'The first entry holds the lock, and the others acquire it in this order.',
  semaphore: 'Several entries hold a permit, and the others acquire one in this order.',
  election: 'The first entry is the leader, and the others take over in this order.',
  program: 'The first entry runs the program, and the others take over in this order.',
  'read-write': 'Readers share the lock, and a writer holds it alone.',
  http: 'A lock that is a single file, as taken over HTTP. It has no queue.',
  etcd: 'A lock or election of the etcd API. The oldest key holds it.',
  share: 'The workers divide the shards of this job.',
};

const formatLockName = (path: string): string => formatEtcdKey(path)?.replace(/\/$/, '') ?? path;

export const formatHolder = ({ value, by, path }: LockEntry): string =>
  value || by || baseName(path);

const renderProgram = ({ path, token }: LockEntry) => <LockProgram key={token} path={path} />;

const renderHolder = (entry: LockEntry) => (
  <>
    <bdi>{formatHolder(entry)}</bdi>
    {entry.value && entry.by && (
      <>
        {' '}
        <span class="reason">{entry.by}</span>
      </>
    )}
    {renderProgram(entry)}
  </>
);

function release(lock: LockRow, entry: LockEntry): Promise<boolean> {
  const { path, guard, status, token } = entry;
  const name = formatLockName(lock.path);
  const isHolder = status === 'holding';
  const effect = isHolder
    ? 'The holder loses the lock, and the next waiter acquires it immediately. The holder may keep working until it notices, so only the fencing token protects what the lock guards.'
    : 'This client loses its place in the queue. If it has acquired the lock by now, it loses the lock.';
  return confirmAction({
    title: isHolder ? `Release ${name}?` : `Remove a waiter from ${name}?`,
    body: (
      <>
        {renderFacts([
          [isHolder ? 'holder' : 'waiter', renderHolder(entry)],
          ['fencing token', String(token)],
        ])}
        <p>{effect}</p>
        {isHolder && lock.kind === 'program' && (
          <p class="message">
            The program is stopped on that machine. It may start on another before it has exited.
          </p>
        )}
      </>
    ),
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

function renderRelease(lock: LockRow, entry: LockEntry) {
  // A removed worker would join again at once.
  if (!canWrite(entry.path) || lock.kind === 'share') return null;
  const text = entry.status === 'holding' ? 'Release' : 'Remove';
  const label = `${text} ${formatLockName(lock.path)}, token ${entry.token}`;
  return renderAction(text, label, () => release(lock, entry));
}

const entryColumns = <Row,>(
  context: PageContext,
  toEntry: (row: Row) => LockEntry,
): Column<Row>[] => [
  { title: 'age', style: 'n', cell: (row) => formatAge(context, toEntry(row).sinceMs) },
  { title: 'token', style: 'n', cell: (row) => <code>{toEntry(row).token}</code> },
  {
    title: 'lease left',
    style: 'n',
    cell: (row) => {
      const { lease } = toEntry(row);
      const url = toReportUrl({ name: 'lease', subject: String(lease) });
      return lease !== null && <a href={url}>{renderTimeLeft(context, lease)}</a>;
    },
  },
];

export const renderLocks = (context: PageContext, report: ReportOf<'locks'> | null) => [
  renderListTitle(context, lockLists),
  renderSearch(context, report?.page, {
    hint: 'Search by path, holder, waiter, program or token',
    statuses: Object.keys(explanations),
  }),
  renderPage(context, report?.page, {
    label: 'Locks',
    identify: ({ id }) => id,
    empty: isRestricted() ? (
      'You can see no lock. Those that you may not read are not listed.'
    ) : (
      <>
        No lock is held. Try <code>doozer lock deploy -- sleep 60</code>.
      </>
    ),
    columns: [
      {
        title: 'lock',
        cell: ({ id, kind, path }) => (
          <a
            href={toReportUrl(
              kind === 'share' ? { name: 'job', subject: path } : { name: 'lock', subject: id },
            )}
          >
            {formatLockName(path)}
          </a>
        ),
      },
      { title: 'kind', cell: ({ kind }) => kind },
      {
        title: 'holder',
        style: 'fill',
        cell: ({ holder, holders, kind }) =>
          kind === 'share' ? (
            `Workers: ${formatNumber(holders)}`
          ) : (
            <>
              {holders === 0 ? 'none: it waits for a lock below it' : renderHolder(holder)}
              {holders > 1 && ` and ${formatNumber(holders - 1)} more`}
            </>
          ),
      },
      { title: 'waiting', style: 'n', cell: ({ waiters }) => formatNumber(waiters) },
      ...entryColumns(context, ({ holder }: LockRow) => holder),
      report?.page.rows.some(({ holder }) => canWrite(holder.path)) === true && {
        title: 'actions',
        style: 'actions',
        cell: (lock) => lock.holders === 1 && renderRelease(lock, lock.holder),
      },
    ],
  }),
];

export function renderLock(context: PageContext, report: ReportOf<'lock'> | null) {
  const lock = report?.lock;
  return [
    renderItemTitle(['locks', 'Locks'], formatLockName(lock?.path ?? context.query.subject)),
    lock && <p class="summary">{explanations[lock.kind]}</p>,
    renderSearch(context, report?.page, {
      hint: 'Search by holder, waiter, program or token',
      statuses: ['holding', 'waiting'],
    }),
    renderPage(context, report?.page, {
      label: 'Queue',
      identify: ({ path }) => path,
      empty: `This lock is free${isRestricted() ? ', or you may not read it' : ''}.`,
      columns: [
        {
          title: 'client',
          cell: (entry) => (
            <a href={toUrl(entry.path)}>
              <bdi>{formatHolder(entry)}</bdi>
            </a>
          ),
        },
        { title: 'state', cell: ({ status }) => renderStatus(status) },
        lock?.kind === 'read-write' && { title: 'mode', cell: ({ mode }) => mode },
        { title: 'requested by', style: 'fill', cell: (entry) => [entry.by, renderProgram(entry)] },
        ...entryColumns(context, (entry: LockEntry) => entry),
        report?.page.rows.some(({ path }) => canWrite(path)) === true && {
          title: 'actions',
          style: 'actions',
          cell: (entry) => lock && renderRelease(lock, entry),
        },
      ],
    }),
  ];
}
