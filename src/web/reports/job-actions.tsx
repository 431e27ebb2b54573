// Runs or removes a schedule, and removes an empty queue.
import { countQueuedJobs, type JobStatus } from '../../core/jobs/index.ts';
import { scheduleFileName } from '../../core/locks/index.ts';
import { toQueuePath } from '../../core/paths/index.ts';
import { describeFailure } from '../api.ts';
import { confirmAction, notify } from '../editing/confirm.tsx';
import { loadOperations } from '../load-operations.ts';
import { canWrite } from '../session.ts';
import { renderAction } from './report-parts.tsx';

/** A run may take hours, so a notice reports its result, and no dialog waits for it. */
async function runAndNotify(path: string): Promise<void> {
  try {
    const { error } = await (await loadOperations()).triggerJob(path);
    if (error === null) notify(`The run of ${path} has succeeded.`);
    else notify(`The run of ${path} has failed: ${error}`, 'bad');
  } catch (error) {
    notify(describeFailure(error), 'bad');
  }
}

const run = ({ path }: JobStatus): Promise<boolean> =>
  confirmAction({
    title: `Run ${path} now?`,
    body: 'One of its processes runs it, after any run that is in progress. The times of the schedule stay as they are. Keep this page open until the run has started.',
    action: 'Run',
    run: async () => {
      void runAndNotify(path);
      return `A run of ${path} is requested.`;
    },
  });

const remove = ({ kind, path }: JobStatus): Promise<boolean> =>
  confirmAction({
    title: `Remove ${path}?`,
    body:
      kind === 'queue'
        ? 'This forgets the empty queue, until a program uses it again.'
        : 'This forgets the schedule and its results. If a program starts it again, it does not make up for the times that it has missed.',
    action: 'Remove',
    isDestructive: true,
    run: async () => {
      await (await loadOperations()).removeJob(path);
      return `${path} is removed.`;
    },
  });

export function renderJobActions(job: JobStatus) {
  const { kind, path, processes, queue, running, state } = job;
  if (queue !== null) {
    const isUnused = countQueuedJobs(queue) === 0 && processes?.length === 0;
    const mayRemove = isUnused && canWrite(toQueuePath(path, 'marker'));
    return mayRemove && renderAction('Remove', `Remove ${path}`, () => remove(job));
  }
  if (kind !== 'schedule' || !canWrite(`${path === '/' ? '' : path}/${scheduleFileName}`))
    return null;
  if (processes?.length) return renderAction('Run', `Run ${path}`, () => run(job));
  const isRemovable = running === null && (processes !== null || state === 'overdue');
  return isRemovable && renderAction('Remove', `Remove ${path}`, () => remove(job));
}
