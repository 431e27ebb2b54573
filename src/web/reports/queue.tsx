// The page for one queue: the numbers of its jobs, and those that have failed.

import type { FailedJob } from '../../client/index.ts';
import type { QueueStatus } from '../../core/jobs/index.ts';
import { toQueuePath } from '../../core/paths/index.ts';
import { confirmAction } from '../editing/confirm.tsx';
import { formatNumber } from '../format.ts';
import { loadOperations } from '../load-operations.ts';
import { canWrite } from '../session.ts';
import {
  formatAge,
  type PageContext,
  type ReportOf,
  renderAction,
  renderItemTitle,
  renderPage,
  renderSearch,
} from './report-parts.tsx';

export function describeQueue(context: PageContext, queue: QueueStatus): string {
  const counts = (['waiting', 'delayed', 'running', 'failed'] as const).map(
    (state) => `${formatNumber(queue[state])} ${state}`,
  );
  const age = formatAge(context, queue.oldestDueMs);
  return counts.join(', ') + (age === '' ? '' : `; the oldest has waited ${age}`);
}

function renderActions(path: string, job: Pick<FailedJob, 'id' | 'isDamaged'> | null) {
  const [ids, subject, suffix] = job
    ? [[job.id], `job ${job.id}`, '']
    : ['all' as const, `all failed jobs of ${path}`, ' all'];
  const change = (action: 'retry' | 'discard') => async () =>
    (await loadOperations()).changeFailedJobs(action, path, ids);
  const retry = () =>
    confirmAction({
      title: `Retry ${subject}?`,
      body: 'A job gets all its attempts again, and goes to the end of its group.',
      action: 'Retry',
      run: change('retry'),
    });
  const discard = () =>
    confirmAction({
      title: `Discard ${subject}?`,
      body: "A discarded job never runs again, unless you undo this in the queue's history.",
      action: 'Discard',
      isDestructive: true,
      run: change('discard'),
    });
  return (
    <>
      {!job?.isDamaged && renderAction(`Retry${suffix}`, `Retry ${subject}`, retry)}{' '}
      {renderAction(`Discard${suffix}`, `Discard ${subject}`, discard)}
    </>
  );
}

export function renderQueue(context: PageContext, report: ReportOf<'queue'> | null) {
  const title = renderItemTitle(['jobs', 'Jobs'], context.query.subject);
  if (report === null) return [title];
  const { job, listedCount, page } = report;
  if (job === null)
    return [
      title,
      <p key="none" class="summary">
        You can see no queue at this path.
      </p>,
    ];
  const { advice, needsAttention, path, processes, queue } = job;
  const mayChange = canWrite(toQueuePath(path, 'marker'));
  return [
    title,
    <p key="summary" class="summary">
      {describeQueue(context, queue)}. Workers: <bdi>{processes?.join(', ') || 'none'}</bdi>.{' '}
      {needsAttention && advice}{' '}
      {queue.failed > listedCount && `The list has the first ${formatNumber(listedCount)}.`}
    </p>,
    mayChange && queue.failed > 0 && <p key="actions">{renderActions(path, null)}</p>,
    renderSearch(context, page, { hint: 'Search by id, group or error', statuses: [] }),
    renderPage(context, page, {
      label: 'Failed jobs',
      identify: ({ id }) => id,
      empty: 'This queue has no failed jobs.',
      columns: [
        { title: 'failed job', cell: ({ id }) => id },
        { title: 'job id', cell: ({ jobId }) => jobId && <bdi>{jobId}</bdi> },
        { title: 'group', cell: ({ group }) => group && <bdi>{group}</bdi> },
        { title: 'for', style: 'n', cell: ({ failedMs }) => formatAge(context, failedMs) },
        { title: 'attempts', style: 'n', cell: ({ attempts }) => formatNumber(attempts) },
        { title: 'last error', style: 'fill', cell: ({ error }) => <bdi>{error}</bdi> },
        mayChange && {
          title: 'actions',
          style: 'actions',
          cell: (one) => renderActions(path, one),
        },
      ],
    }),
  ];
}
