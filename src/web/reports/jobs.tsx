// The pages for all jobs, and for the shards of one.

import type { JobResult, JobState, ShardReport } from '../../core/jobs/index.ts';
import { formatNumber } from '../format.ts';
import { toUrl } from '../paths.ts';
import { canWriteAnything } from '../session.ts';
import { renderJobActions } from './job-actions.tsx';
import { lockLists } from './leases.tsx';
import { LockProgram } from './lock-program.tsx';
import { describeQueue } from './queue.tsx';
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

type State = JobState | ShardReport['state'];

const toneByState: Record<State, Tone> = {
  failing: 'bad',
  stuck: 'bad',
  damaged: 'bad',
  overdue: 'warn',
  behind: 'warn',
  interrupted: 'warn',
  'no process': 'warn',
  'no owner': 'warn',
  'over the limit': 'warn',
  moving: 'idle',
  waiting: 'idle',
  running: 'good',
  done: 'good',
};
const statuses = Object.keys(toneByState);

const renderState = ({ state }: { readonly state: State }) =>
  renderStatus(state, toneByState[state]);

const formatTime = (ms: number | null): string =>
  ms === null ? '' : new Date(ms).toLocaleString(undefined, { timeZoneName: 'short' });

const renderResult = (result: JobResult | null) =>
  result && (
    <>
      {result.error !== null && <bdi>{result.error}</bdi>}{' '}
      <span class="reason">
        {formatTime(result.endedMs)}, <bdi>{result.worker}</bdi>
      </span>
    </>
  );

function describeProgress(job: JobRow): string {
  const { advice, attempts, givenUp, needsAttention, retryMs, running, state } = job;
  const sentences = [
    running?.sinceMs && `Running since ${formatTime(running.sinceMs)}.`,
    state === 'failing' && attempts > 0 && `Attempts: ${formatNumber(attempts)}.`,
    retryMs !== null && `Next retry: ${formatTime(retryMs)}.`,
    givenUp && `Given up: the run for ${formatTime(givenUp.dueMs)}.`,
    needsAttention && advice,
  ];
  return sentences.filter(Boolean).join(' ');
}

const renderProcesses = ({ processes }: JobRow) =>
  processes === null ? (
    'unknown'
  ) : (
    <span title={processes.join(', ')}>{formatNumber(processes.length)}</span>
  );

function toJobUrl(kind: JobRow['kind'], subject: string): string {
  if (kind === 'queue') return toReportUrl({ name: 'queue', subject });
  return kind === 'share' ? toReportUrl({ name: 'job', subject }) : toUrl(subject);
}

function describeWork(context: PageContext, { kind, queue, schedule, shards }: JobRow): string {
  if (queue !== null) return describeQueue(context, queue);
  return shards === null ? (schedule ?? kind) : `Shards: ${formatNumber(shards)}`;
}

export const renderJobs = (context: PageContext, report: ReportOf<'jobs'> | null) => [
  renderListTitle(context, lockLists),
  renderSearch(context, report?.page, { hint: 'Search by path or kind', statuses }),
  renderPage(context, report?.page, {
    label: 'Jobs',
    identify: ({ kind, path }) => `${path} ${kind}`,
    empty: 'You can see no job of share, schedule or once, and no queue.',
    columns: [
      {
        title: 'job',
        cell: ({ kind, path }) => <a href={toJobUrl(kind, path)}>{path}</a>,
      },
      { title: 'state', cell: renderState },
      { title: 'work', cell: (job) => describeWork(context, job) },
      { title: 'processes', style: 'n', cell: renderProcesses },
      { title: 'next time', cell: ({ nextMs }) => formatTime(nextMs) },
      { title: 'last success', style: 'fill', cell: (job) => renderResult(job.lastSuccess) },
      { title: 'last failure', style: 'fill', cell: (job) => renderResult(job.lastFailure) },
      { title: 'details', style: 'fill', cell: describeProgress },
      canWriteAnything() && { title: 'actions', style: 'actions', cell: renderJobActions },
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
