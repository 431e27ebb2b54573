// Lists, retries and removes the jobs that a queue has given up.
import { limits } from '../../../base/index.ts';
import { parseQueuedJob, parseReadyName, planRetry } from '../../../core/jobs/index.ts';
import { parsePath, toQueuePath, unescapeName } from '../../../core/paths/index.ts';
import { maskSecretsInReason } from '../../../core/secrets/index.ts';
import type { CallOptions } from '../../common/index.ts';
import { create, del, put, type Transaction, when } from '../../data/index.ts';
import type { JobDeps } from '../types.ts';

/** A job that a queue has given up. */
export type FailedJob = {
  /** Identifies it for `retryFailed` and `removeFailed`. */
  readonly id: string;
  /** The options with which it was added. */
  readonly jobId: string | null;
  readonly group: string | null;
  /** For a damaged job, the stored text. */
  readonly data: unknown;
  /** True if its file is not a job, so that it cannot be retried. */
  readonly isDamaged: boolean;
  readonly attempts: number;
  /** The error of its last attempt, with secrets masked. */
  readonly error: string;
  /** A Unix time in milliseconds. */
  readonly failedMs: number | null;
};

/** The result of `Job.retryFailed` and `Job.removeFailed`. */
export type FailedJobsResult = {
  /** The number of jobs that were retried or removed. */
  readonly count: number;
  /** `duplicate` means that another job with its `jobId` is waiting or running. */
  readonly skipped: readonly {
    readonly id: string;
    readonly reason: 'missing' | 'damaged' | 'duplicate';
  }[];
};

type Client = JobDeps['client'];
type StoredJob = { readonly name: string; readonly revision: number; readonly text: string };
type Step = Required<Pick<Transaction, 'compares' | 'ifTrue'>>;
type PlannedJob = { readonly job: StoredJob; readonly step: Step };

/** A character takes up to three bytes, and the paths need room too. */
const batchLengthMax = limits.transactionBytesMax / 8;

/** The number comes first, because a shell expands a leading "~", and a group may start with "-". */
function toId(name: string): string {
  const [, group, number] = /^([^~]*)~(\d{16})$/.exec(name) ?? [];
  if (number === undefined) return `:${name}`;
  return group === '' ? String(Number(number)) : `${Number(number)}:${group}`;
}

function toName(id: string): string {
  const [, number, group = ''] = /^(\d{1,16})(?::(.+))?$/.exec(id) ?? [];
  return number === undefined ? id.replace(/^:/, '') : `${group}~${number.padStart(16, '0')}`;
}

const decodeOrKeep = (name: string | undefined): string | null =>
  name ? (unescapeName(name) ?? name) : null;

const toBaseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export async function* listFailedJobs(
  client: Client,
  queue: string,
  options: CallOptions & { readonly limit?: number | undefined },
): AsyncGenerator<FailedJob, void> {
  for await (const file of client.walk(toQueuePath(queue, 'failed', '*'), options)) {
    const [name, text] = [toBaseName(file.path), file.text()];
    const job = parseQueuedJob(text);
    const error =
      job === null
        ? 'its file is damaged'
        : (job.error ?? 'its error was not stored, because a quota was full');
    yield {
      id: toId(name),
      jobId: decodeOrKeep(job?.jobId),
      group: decodeOrKeep(parseReadyName(name)?.group),
      data: job === null ? text : job.data,
      isDamaged: job === null,
      attempts: job?.attempts ?? 0,
      error: maskSecretsInReason(error, limits.jobErrorLengthMax),
      failedMs: file.by?.time ?? null,
    };
  }
}

function planRemoval(queue: string, { name, revision }: StoredJob): Step {
  const path = toQueuePath(queue, 'failed', name);
  return { compares: [when.changed(path, '=', revision)], ifTrue: [del(path)] };
}

/** Returns `null` for a damaged job. */
function planRetrial(queue: string, job: StoredJob): Step | null {
  const plan = planRetry(queue, job.name, job.text);
  if (plan === null) return null;
  const { compares, ifTrue } = planRemoval(queue, job);
  const ids = plan.idPath === null ? [] : [plan.idPath];
  return {
    compares: [...compares, ...ids.map((path) => when.absent(path))],
    ifTrue: [...ifTrue, create(plan.readyPrefix, plan.body), ...ids.map((path) => put(path, ''))],
  };
}

/** With `all`, it takes the jobs that had failed at its start, so one that fails again is not retried twice. */
export async function changeFailedJobs(
  client: Client,
  queue: string,
  action: 'retry' | 'remove',
  ids: readonly string[] | 'all',
  options: CallOptions,
): Promise<FailedJobsResult> {
  let count = 0;
  const skipped: FailedJobsResult['skipped'][number][] = [];
  let batch: PlannedJob[] = [];
  let [batchLength, batchSteps] = [0, 0];
  /** A transaction could not tell that two of its jobs have one `jobId`. */
  const batchPaths = new Set<string>();

  async function apply(jobs: readonly PlannedJob[]): Promise<void> {
    const [first] = jobs;
    if (first === undefined) return;
    const compares = jobs.flatMap(({ step }) => step.compares);
    const ifTrue = jobs.flatMap(({ step }) => step.ifTrue);
    if ((await client.transact({ compares, ifTrue }, options)).succeeded) count += jobs.length;
    else if (jobs.length > 1) for (const job of jobs) await apply([job]);
    else {
      const { name } = first.job;
      const exists = await client.stat(toQueuePath(queue, 'failed', name), options);
      skipped.push({
        id: toId(name),
        reason: exists && action === 'retry' ? 'duplicate' : 'missing',
      });
    }
  }

  async function add(job: StoredJob): Promise<void> {
    const step = action === 'retry' ? planRetrial(queue, job) : planRemoval(queue, job);
    if (step === null) return void skipped.push({ id: toId(job.name), reason: 'damaged' });
    const paths = step.compares.map(({ path }) => path);
    const steps = step.compares.length + step.ifTrue.length;
    const length = action === 'retry' ? job.text.length : 0;
    const isFull =
      batchSteps + steps > limits.transactionOperationsMax || batchLength + length > batchLengthMax;
    if (isFull || paths.some((path) => batchPaths.has(path))) {
      await apply(batch);
      [batch, batchLength, batchSteps] = [[], 0, 0];
      batchPaths.clear();
    }
    batch.push({ job, step });
    batchLength += length;
    batchSteps += steps;
    for (const path of paths) batchPaths.add(path);
  }

  if (ids === 'all') {
    for await (const file of client.walk(toQueuePath(queue, 'failed', '*'), options))
      await add({ name: toBaseName(file.path), revision: file.revision, text: file.text() });
  } else {
    for (const id of new Set(ids)) {
      const name = toName(id);
      const path = name.includes('/') ? null : parsePath(toQueuePath(queue, 'failed', name));
      const file = path && (await client.read(path, options)).file;
      if (file) await add({ name, revision: file.revision, text: file.text() });
      else skipped.push({ id, reason: 'missing' });
    }
  }
  await apply(batch);
  return { count, skipped };
}
