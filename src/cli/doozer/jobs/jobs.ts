import { ClusterError, escapeControls, truncateForMessage } from '../../../base/index.ts';
import { parsePath, pathSyntaxHint } from '../../../core/paths/index.ts';
import { findJobs } from '../../../operations/locks/jobs.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Action } from '../subcommand.ts';
import { describeResult, formatJobs, toResultJson, toStatusJson } from './format.ts';

export const listJobs: Action = async ({ connect, isJson, print, printNotice }, [given]) => {
  const selection = parseJobPath(given ?? '/');
  const client = await connect();
  const nowMs = Date.now();
  const found = await findJobs(client, { selection, nowMs });
  const jobs = found.map((job) => job.status);
  if (jobs.length === 0) {
    printNotice(`doozer: there are no jobs${selection === '/' ? '' : ` at or below ${selection}`}`);
    return selection === '/' ? status.done : status.not;
  }
  if (isJson) for (const job of jobs) await print('', toStatusJson(job));
  else await print(formatJobs(jobs, selection, nowMs), null);
  return jobs.some((job) => job.needsAttention) ? status.not : status.done;
};

export const runJob: Action = async ({ connect, print, timeoutMs }, [given = '']) => {
  const path = parseJobPath(given);
  const result = await (await connect())
    .job(path)
    .trigger(timeoutMs === 0 ? {} : { timeoutMs })
    .catch(explainAbsence);
  const outcome = result.error === null ? 'succeeded' : 'failed';
  await print(
    `${escapeControls(`${path} ${outcome} at ${describeResult(result)}`)}\n`,
    toResultJson(result),
  );
  return result.error === null ? status.done : status.not;
};

export const removeJob: Action = async ({ connect, isJson, print, printNotice }, [given = '']) => {
  const path = parseJobPath(given);
  const removed = await (await connect()).job(path).remove();
  if (removed || isJson) await print(`removed ${path}\n`, { removed });
  else printNotice(`doozer: there is no job at ${path}; "doozer jobs" lists them`);
  return removed ? status.done : status.not;
};

/** In a pipe, this error would be printed as a bare NOENT. */
export function explainAbsence(error: unknown): never {
  if (error instanceof ClusterError && error.code === 'ERR_NO_ENTRY')
    throw new CliError(`Error: ${error.message}`);
  throw error;
}

/** @throws ERR_BAD_PATH */
export function parseJobPath(text: string): string {
  const path = parsePath(text.replace(/(?<=.)\/$/, ''));
  if (path !== null) return path;
  throw new ClusterError(
    'ERR_BAD_PATH',
    `Invalid job ${JSON.stringify(truncateForMessage(text))}: give a path such as /jobs/invoices; ${pathSyntaxHint}`,
  );
}
