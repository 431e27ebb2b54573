// The pages for all jobs, and for the shards of one.

import type { RunReport } from '../../operations/locks/jobs.ts';
import { formatNumber } from '../format.ts';
import { toUrl } from '../paths.ts';
import { lockLists } from './leases.tsx';
import { LockProgram } from './lock-program.tsx';
import {
  formatAge,
  type PageContext,
  type ReportOf,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderRows,
  renderSearch,
  renderStatus,
  type Tone,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';
import type { JobRow } from './types.ts';

const toneByState: Record<JobRow['state'], Tone> = {
  ...{
    failing: 'bad',
    damaged: 'bad',
    overdue: 'warn',
    'no owner': 'warn',
    'over the limit': 'warn',
  },
  ...{ moving: 'idle', waiting: 'idle', running: 'good', done: 'good' },
};
const statuses = Object.keys(toneByState);

const renderState = ({ state }: Pick<JobRow, 'state'>) => renderStatus(state, toneByState[state]);

const formatTime = (ms: number | null): string =>
  ms === null ? '' : new Date(ms).toLocaleString();

const renderLast = ({ last }: RunReport) =>
  last && (
    <>
      <bdi>{last.error ?? 'done'}</bdi>{' '}
      <span class="reason">
        {formatTime(last.endedMs)}, <bdi>{last.worker}</bdi>
      </span>
    </>
  );

export const renderJobs = (context: PageContext, report: ReportOf<'jobs'> | null) => [
  renderListTitle(context, lockLists),
  renderSearch(context, report?.page, { hint: 'Search by path or kind', statuses }),
  renderPage(context, report?.page, {
    label: 'Jobs',
    identify: ({ kind, path }) => `${path} ${kind}`,
    empty: 'You can see no job of share, schedule or once.',
    columns: [
      {
        title: 'job',
        cell: ({ kind, path }) => (
          <a href={kind === 'share' ? toReportUrl({ name: 'job', subject: path }) : toUrl(path)}>
            {path}
          </a>
        ),
      },
      { title: 'state', cell: renderState },
      {
        title: 'work',
        cell: (job) =>
          job.kind === 'share'
            ? `Shards: ${formatNumber(job.shards)}. Workers: ${formatNumber(job.workers)}.`
            : (job.schedule ?? job.kind),
      },
      { title: 'next time', cell: (job) => job.kind !== 'share' && formatTime(job.nextMs) },
      {
        title: 'given up',
        cell: (job) => job.kind !== 'share' && formatTime(job.givenUp?.dueMs ?? null),
      },
      {
        title: 'last result',
        style: 'fill',
        cell: (job) => job.kind !== 'share' && renderLast(job),
      },
    ],
  }),
];

export const renderJob = (context: PageContext, report: ReportOf<'job'> | null) => [
  renderItemTitle(['jobs', 'Jobs'], context.query.subject),
  report?.each && (
    <p class="summary">
      Each file that matches <code>{report.each}</code> has a shard.
    </p>
  ),
  report?.workers &&
    renderRows(report.workers, {
      label: 'Workers',
      identify: ({ path }) => path,
      empty: 'This job has no workers.',
      columns: [
        { title: 'worker', cell: ({ name }) => <bdi>{name}</bdi> },
        { title: 'shards', cell: (one) => (one.isStandingBy ? 'none: it stands by' : one.shards) },
        {
          title: 'program',
          style: 'fill',
          cell: ({ path }) => <LockProgram key={path} path={path} />,
        },
      ],
    }),
  renderSearch(context, report?.page, {
    hint: 'Search by shard, worker, program or error',
    statuses,
  }),
  renderPage(context, report?.page, {
    label: 'Shards',
    identify: ({ name }) => name,
    empty: report?.workers ? 'This job has no shards.' : 'You can see no shared job at this path.',
    isBad: ({ state }) => state === 'failing',
    columns: [
      { title: 'shard', cell: ({ name }) => <bdi>{name}</bdi> },
      { title: 'state', cell: renderState },
      { title: 'worker', cell: ({ worker }) => worker && <bdi>{worker}</bdi> },
      { title: 'for', style: 'n', cell: ({ sinceMs }) => formatAge(context, sinceMs) },
      { title: 'last save', style: 'n', cell: ({ savedMs }) => formatAge(context, savedMs) },
      { title: 'failures', style: 'n', cell: ({ failures }) => formatNumber(failures) },
      { title: 'last error', style: 'fill', cell: ({ error }) => error && <bdi>{error}</bdi> },
    ],
  }),
];
