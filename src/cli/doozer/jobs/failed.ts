// `doozer jobs failed`, `retry` and `discard`.
import { escapeControls, truncateForMessage } from '../../../base/index.ts';
import type { FailedJobsResult } from '../../../client/index.ts';
import { describeSkippedJob } from '../../../operations/locks/jobs.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { toTime } from './format.ts';
import { explainAbsence, parseJobPath } from './jobs.ts';

type Options = { readonly all?: boolean };

const tableRowsMax = 100;

export const listFailed: Action = async ({ connect, isJson, print, printNotice }, [given = '']) => {
  const path = parseJobPath(given);
  const jobs = (await connect()).job(path).listFailed(isJson ? {} : { limit: tableRowsMax + 1 });
  const rows: string[][] = [];
  try {
    for await (const { data, failedMs, isDamaged, ...job } of jobs) {
      const failed = toTime(failedMs);
      const { attempts, error, group, id } = job;
      if (isJson) await print('', { ...job, failed, damaged: isDamaged, data: data as Json });
      else
        rows.push([id, failed ?? '-', String(attempts), truncateForMessage(group ?? '-'), error]);
    }
  } catch (error) {
    explainAbsence(error);
  }
  if (isJson) return status.done;
  const table = [['ID', 'FAILED', 'ATTEMPTS', 'GROUP', 'ERROR'], ...rows.slice(0, tableRowsMax)];
  if (rows.length === 0) printNotice(`doozer: ${path} has no failed jobs`);
  else await print(formatTable(table.map((row) => row.map((cell) => escapeControls(cell)))), null);
  if (rows.length > tableRowsMax)
    printNotice(`doozer: these are the first ${tableRowsMax}; --json lists all`);
  return status.done;
};

export const retryFailed: Action<Options> = async (context, [given = '', ...ids]) => {
  const [path, selected] = [parseJobPath(given), select(context, ids)];
  const result = await (await context.connect())
    .job(path)
    .retryFailed(selected)
    .catch(explainAbsence);
  return report(context, 'retried', result);
};

export const discardFailed: Action<Options> = async (context, [given = '', ...ids]) => {
  const [path, selected] = [parseJobPath(given), select(context, ids)];
  const client = await context.connect();
  const result = await client.job(path).removeFailed(selected).catch(explainAbsence);
  const exitStatus = await report(context, 'discarded', result);
  const change = client.admin.getChangeId();
  if (result.count > 0 && change !== null)
    context.printNotice(
      `doozer: to undo this, run: ${formatDoozerCommand(context, 'undo', path, '--change', change)}`,
    );
  return exitStatus;
};

/** An empty variable must not select every job. */
function select({ options }: CommandContext<Options>, ids: string[]): string[] | 'all' {
  if ((options.all === true) !== ids.length > 0) return options.all ? 'all' : ids;
  throw new CliError('Error: give either the ids that "doozer jobs failed" lists, or --all');
}

async function report(
  { print, printNotice }: CommandContext,
  verb: 'retried' | 'discarded',
  { count, skipped }: FailedJobsResult,
): Promise<number> {
  await print(`${verb} ${count} ${count === 1 ? 'job' : 'jobs'}\n`, { [verb]: count, skipped });
  for (const job of skipped.slice(0, tableRowsMax))
    printNotice(`doozer: ${escapeControls(describeSkippedJob(job))}`);
  if (skipped.length > tableRowsMax) printNotice(`doozer: skipped ${skipped.length} jobs in all`);
  return skipped.length === 0 ? status.done : status.not;
}
