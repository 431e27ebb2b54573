// The metrics of jobs. Every scrape gets the totals, and only a reader of a job gets its path.
import { setImmediate } from 'node:timers/promises';
import { decodeUtf8, limits } from '../../../base/index.ts';
import {
  type JobFile,
  type JobSource,
  type JobStatus,
  readJobs,
  statesByKind,
} from '../../../core/jobs/index.ts';
import { scheduleFileName } from '../../../core/locks/index.ts';
import { compileGlob, type Path } from '../../../core/paths/index.ts';
import { type File, listMatches, listNames } from '../../../core/tree/index.ts';
import type { ClientPermissions, Server } from '../rpc/index.ts';
import type { LabelledValues, MetricDefinition } from './metric-set.ts';

/** The files that are examined before other work may run. */
const stepsPerSlice = 512;

export type JobScrape = {
  readonly nowMs: number;
  readonly all: readonly JobStatus[];
  /** Those that the scraper may read, up to the limit. */
  readonly named: readonly JobStatus[];
};

export async function scrapeJobs(
  server: Server,
  permissions: ClientPermissions,
): Promise<JobScrape> {
  const nowMs = server.host?.wallClockMs() ?? Date.now();
  const found = await readJobs(createSource(server), { selection: '/', nowMs });
  const all = found.map(({ status }) => status);
  const scope = permissions.scope();
  const named = all
    .filter(
      ({ path }) =>
        scope?.mayRead(`${path === '/' ? '' : path}/${scheduleFileName}` as Path) ?? true,
    )
    .sort((a, b) => Number(b.needsAttention) - Number(a.needsAttention));
  return { nowMs, all, named: named.slice(0, limits.jobMetricsMax) };
}

function createSource({ node }: Server): JobSource {
  let steps = 0;
  const walk: JobSource['walk'] = async (text, visit) => {
    const glob = compileGlob(text);
    if (glob === null) return;
    let after: Path | null = null;
    for (let isDone = false; !isDone;) {
      isDone = true;
      // Each slice reads the current tree, because an older one is slow to search.
      for (const step of listMatches(node.view(), glob).stepsAfter(after)) {
        if (step === null) continue;
        if (step.item !== null) visit(toJobFile(step.item.path, step.item.file));
        if (++steps % stepsPerSlice !== 0) continue;
        after = step.lastExaminedPath;
        isDone = false;
        break;
      }
      if (!isDone) await setImmediate();
    }
  };
  const stat: JobSource['stat'] = async (path) => {
    const { directories, files } = node.view();
    const count = directories.get(path as Path);
    if (count !== undefined) return { count };
    const wallSeconds = files.get(path as Path)?.wallSeconds;
    return wallSeconds ? { writtenMs: wallSeconds * 1000 } : null;
  };
  const list: JobSource['list'] = async (directory, afterName, limit) => {
    const names: string[] = [];
    while (names.length < limit) {
      const source = listNames(node.view(), directory as Path);
      const last = names.at(-1) ?? afterName;
      let isPaused = false;
      for (const step of source.stepsAfter(
        last === undefined ? null : source.positionAfter(last),
      )) {
        if (!step?.item) continue;
        isPaused = ++steps % stepsPerSlice === 0;
        if (names.push(step.item) === limit || isPaused) break;
      }
      if (!isPaused) break;
      await setImmediate();
    }
    return names;
  };
  return { walk, stat, list, listingsMax: limits.queueNodeListingsMax };
}

function toJobFile(path: Path, file: File): JobFile {
  const { changed: revision, created, lease, wallSeconds } = file;
  const text = (): string => {
    try {
      return decodeUtf8(file.body);
    } catch {
      // The value is damaged on the disk, which has an alarm of its own.
      return '';
    }
  };
  return {
    path,
    created,
    revision,
    lease,
    by: wallSeconds ? { time: wallSeconds * 1000 } : null,
    text,
  };
}

/** Includes the zeros, so that a total exists before it rises. */
function countByState(jobs: readonly JobStatus[]): LabelledValues {
  const groups = Map.groupBy(jobs, ({ kind, state }) => `${kind} ${state}`);
  return Object.entries(statesByKind).flatMap(([kind, states]) =>
    states.map((state) => [{ kind, state }, groups.get(`${kind} ${state}`)?.length ?? 0] as const),
  );
}

const queueStates = ['waiting', 'delayed', 'running', 'failed'] as const;

const listQueues = ({ named }: JobScrape) =>
  named.flatMap(({ path, processes, queue }) => (queue ? { ...queue, path, processes } : []));

// biome-ignore format: the table is easier to read with one metric per row.
export const jobGauges: readonly MetricDefinition<{ readonly jobs: JobScrape }>[] = [
  { name: 'doozer_jobs', help: 'Number of jobs, without the finished steps of once', labels: ['kind', 'state'], read: ({ jobs }) => countByState(jobs.all) },
  { name: 'doozer_job_state', help: '1 for the current state of each job that the scraper may read', labels: ['path', 'kind', 'state'],
    read: ({ jobs }) => jobs.named.map(({ kind, path, state }) => [{ path, kind, state }, 1]) },
  { name: 'doozer_job_last_success_timestamp_seconds', help: 'End of the last successful run of each schedule that the scraper may read, as Unix time', labels: ['path'],
    read: ({ jobs }) => jobs.named.flatMap(({ kind, lastSuccess, path }) => (kind === 'schedule' && lastSuccess ? [[{ path }, lastSuccess.endedMs / 1000]] : [])) },
  { name: 'doozer_queue_jobs', help: 'Number of jobs in each queue that the scraper may read', labels: ['path', 'state'],
    read: ({ jobs }) => listQueues(jobs).flatMap((queue) => queueStates.map((state) => [{ path: queue.path, state }, queue[state]] as const)) },
  { name: 'doozer_queue_workers', help: 'Number of workers of each queue that the scraper may read', labels: ['path'],
    read: ({ jobs }) => listQueues(jobs).map(({ path, processes }) => [{ path }, processes?.length ?? 0]) },
  { name: 'doozer_queue_oldest_job_age_seconds', help: 'How long the oldest due job has waited, in each queue that the scraper may read', labels: ['path'],
    read: ({ jobs }) => listQueues(jobs).map(({ oldestDueMs, path }) => [{ path }, (jobs.nowMs - (oldestDueMs ?? jobs.nowMs)) / 1000]) },
];
