// The backup, memory, programs and clients of the Cluster page.
import { formatByteSize, formatDuration } from '../../base/index.ts';
import type { ClusterFacts } from '../client/cluster-facts.ts';
import { formatCount, formatNumber } from '../format.ts';
import { formatHolder } from './locks.tsx';
import {
  formatAge,
  type PageContext,
  type ReportOf,
  renderFacts,
  renderPage,
  renderRows,
  renderSearch,
  renderStatus,
  type Tone,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';
import { renderStatusAndReason } from './services.tsx';

/** Renders the commands between backquotes as code. */
export const renderCommands = (text: string) =>
  text.split('`').map((part, i) => (i % 2 === 1 ? <code>{part}</code> : part));

const askAllNodes = '`doozer backup status` asks all nodes.';

const backupTexts: Record<ClusterFacts['backup']['status'], [string, Tone, string]> = {
  none: [
    'No backup configured',
    'warn',
    'This node has no backup store, and no other member reports one. Run `doozer backup init STORE`, and start every node with `--backup STORE`.',
  ],
  elsewhere: [
    'Not configured on this node',
    'warn',
    `Another member has a backup store, but this node was started without \`--backup\`. ${askAllNodes}`,
  ],
  replica: ['Unknown', 'idle', `A replica takes no part in backups. ${askAllNodes}`],
  starting: ['Starting', 'idle', 'This node has not confirmed a backup in the store yet.'],
  standby: ['Standing by', 'idle', `This node is not writing the backup. ${askAllNodes}`],
  current: ['Up to date', 'good', 'This node is writing the backup.'],
  behind: ['Behind', 'warn', 'Recent changes may be missing from the backup.'],
  unrestorable: ['Test restore failed', 'bad', ''],
  failing: ['Failing', 'bad', ''],
  stopped: ['Stopped', 'bad', 'The backup was restored into another cluster.'],
};

export function renderBackup({ backup }: ClusterFacts) {
  const { status, problem, details } = backup;
  const [title, tone, text] = backupTexts[status];
  const ago = (ms: number | null) => (ms === null ? 'none known' : `${formatDuration(ms)} ago`);
  return (
    <section class="backup" aria-label="Backup">
      <h2>Backup</h2>
      <p>{renderStatus(title, tone)}</p>
      <p>{renderCommands(problem ?? text)}</p>
      {details &&
        renderFacts([
          ['latest stored change', ago(details.ageMs)],
          details.behindMs >= 2000 && ['behind by', formatDuration(details.behindMs)],
          ['last test restore', ago(details.testedAgoMs)],
          details.store !== '' && ['encrypted', details.isEncrypted ? 'yes' : 'no'],
          details.store !== '' && ['store', <code>{details.store}</code>],
        ])}
    </section>
  );
}

export const renderMeter = (share: number) => (
  <div class="meter" aria-hidden="true">
    <div style={{ width: `${Math.min(1, share) * 100}%` }} />
  </div>
);

export function renderQuota(
  resource: string,
  { usedBytes, quotaBytes }: NonNullable<ClusterFacts['memory']>,
) {
  const share = usedBytes / quotaBytes;
  return (
    <>
      <p>
        The data uses <b>{formatByteSize(usedBytes)}</b> of the {resource} quota of{' '}
        {formatByteSize(quotaBytes)} ({Math.floor(share * 100)}%).{' '}
        {share >= 0.8 &&
          renderStatus(share >= 1 ? 'full' : 'nearly full', share >= 1 ? 'bad' : 'warn')}
      </p>
      {renderMeter(share)}
    </>
  );
}

export function renderMemory(
  { memory, disk, dataBytes, diskFreeBytes }: ClusterFacts,
  files: number,
) {
  return (
    <section class="memory" aria-label="Memory and disk">
      <h2>
        Memory and disk{' '}
        <a class="aside" href={toReportUrl({ name: 'usage' })}>
          What uses the quota?
        </a>
      </h2>
      {memory === null ? <p>No memory quota is in effect.</p> : renderQuota('memory', memory)}
      {disk && renderQuota('disk', disk)}
      {renderFacts([
        ['files', formatNumber(files)],
        dataBytes !== null && ['data directory', formatByteSize(dataBytes)],
        diskFreeBytes !== null && ['free disk space', formatByteSize(diskFreeBytes)],
      ])}
    </section>
  );
}

export function renderPrograms(context: PageContext, report: ReportOf<'cluster'> | null) {
  const { rows = [], total = 0 } = report?.programs ?? {};
  const table = renderRows(rows, {
    label: 'Programs',
    identify: ({ lock }) => lock.id,
    isBad: ({ instance }) => instance?.status === 'failing',
    empty:
      report === null ? 'Loading…' : renderCommands('No program runs under `doozer run --one`.'),
    columns: [
      {
        title: 'program',
        cell: ({ name, lock }) => (
          <a href={toReportUrl({ name: 'lock', subject: lock.id })}>{name}</a>
        ),
      },
      {
        title: 'runs on',
        cell: ({ lock }) => (
          <bdi>{formatHolder(lock.holder).replace(/ (?=\d+$)/, ', process ')}</bdi>
        ),
      },
      {
        title: 'health',
        style: 'fill',
        cell: ({ instance }) =>
          instance === null ? renderStatus('not reported') : renderStatusAndReason(instance),
      },
      {
        title: 'address',
        cell: ({ instance }) => instance && <code>{instance.address}</code>,
      },
      { title: 'standing by', style: 'n', cell: ({ lock }) => formatNumber(lock.waiters) },
      { title: 'age', style: 'n', cell: ({ lock }) => formatAge(context, lock.holder.sinceMs) },
    ],
  });
  const all = toReportUrl({ name: 'locks', status: 'program' });
  return (
    <section class="programs" aria-label="Programs">
      <h2>Programs that run on one machine</h2>
      {table}
      {total > rows.length && (
        <p class="pager">
          <a href={all}>All {formatCount(total, 'program')}</a>
        </p>
      )}
    </section>
  );
}

export function renderClients(context: PageContext, report: ReportOf<'cluster'> | null) {
  const page = report?.page;
  const list = page !== null && [
    renderSearch(context, page, { hint: 'Search by address, program, secret or protocol' }),
    renderPage(context, page, {
      label: 'Clients',
      identify: ({ address, protocol, program, name }) => [address, protocol, name, program].join(),
      empty: 'No client is connected.',
      columns: [
        { title: 'address', cell: ({ address }) => address },
        {
          title: 'program',
          style: 'fill',
          cell: ({ program }) => program && <bdi>{program}</bdi>,
        },
        { title: 'secret', cell: ({ name }) => name },
        { title: 'protocol', cell: ({ protocol }) => protocol },
        { title: 'connections', style: 'n', cell: (row) => formatNumber(row.connections) },
        { title: 'requests', style: 'n', cell: (row) => formatNumber(row.requests) },
        { title: 'watches', style: 'n', cell: (row) => formatNumber(row.waits) },
        { title: 'unsent', style: 'n', cell: (row) => formatByteSize(row.unsentBytes) },
      ],
    }),
  ];
  return (
    <section class="clients" aria-label="Clients">
      <h2>Clients of this node</h2>
      {list || <p class="dim">Only the read-write secret of the nodes may list clients.</p>}
      {list && (
        <p class="dim">
          <code>doozer clients</code> lists the clients of all nodes.
        </p>
      )}
    </section>
  );
}
