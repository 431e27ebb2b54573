import {
  layoutFileName,
  onceFileName,
  parseOnceRecord,
  parseScheduleRecord,
  processesDirectoryName,
  processSuffix,
  scheduleFileName,
  shareDirectoryName,
  workersDirectoryName,
} from '../locks/index.ts';
import { comparePaths, type Path, toQueuePath } from '../paths/index.ts';
import { describeOnce, describeQueue, describeSchedule, describeShare } from './describe.ts';
import { readQueue } from './queue-report.ts';
import { readSharedJob, type SharedJobReport } from './shared-job.ts';
import type { JobFile, JobSource, JobStatus } from './types.ts';

export type FoundJob = {
  readonly status: JobStatus;
  /** The record of a schedule or of `once`, or the marker of a queue. */
  readonly record: JobFile | null;
  readonly share: SharedJobReport | null;
};

export type JobQuery = {
  /** An absolute path or a glob. The jobs at and below it are read. */
  readonly selection: string;
  readonly nowMs: number;
  /** Omits the jobs below `selection`. */
  readonly isExact?: boolean;
  /** Also returns the finished steps of `once` below `selection`. There may be any number of them. */
  readonly includesDone?: boolean;
  /** Shared jobs that the caller has found by their locks, and which may have no record yet. */
  readonly sharedPaths?: readonly string[];
};

/** A shared job of 0.11.0 may have no layout. */
const planName = `${shareDirectoryName}/${workersDirectoryName}/plan`;
const markerName = toQueuePath('/', 'marker').slice(1);
const concurrentReadsMax = 64;

const toPrefix = (directory: string): string => (directory === '/' ? '/' : `${directory}/`);

/** Returns the jobs in the order of their paths. */
export async function readJobs(source: JobSource, query: JobQuery): Promise<FoundJob[]> {
  const { includesDone = false, isExact = false, nowMs, selection, sharedPaths = [] } = query;
  const prefix = toPrefix(selection);
  const shared = new Set(sharedPaths);
  const processFilesByJob = new Map<string, JobFile[]>();
  const reads: (() => Promise<FoundJob | null>)[] = [];

  const visitRecords = (name: string, visit: (job: string, file: JobFile) => void) =>
    source.walk(`${prefix}${isExact ? '' : '**'}${name}`, (file) => {
      if (file.path.endsWith(`/${name}`)) visit(file.path.slice(0, -name.length - 1) || '/', file);
    });

  function addOnce(path: string, file: JobFile): void {
    const text = file.text();
    const record = parseOnceRecord(text);
    if (record?.error === null && !includesDone && path !== selection) return;
    reads.push(async () => {
      const holder = record?.openToken === undefined ? null : await readHolder(source, path);
      return { status: describeOnce(path, text, holder), record: file, share: null };
    });
  }

  function addSchedule(path: string, file: JobFile): void {
    reads.push(async () => {
      const text = file.text();
      const record = parseScheduleRecord(text);
      const mayRun = record !== null && (record.openMs !== null || record.running !== undefined);
      const holder = mayRun ? await readHolder(source, path) : null;
      const files = { text, holder, processFiles: processFilesByJob.get(path) ?? [] };
      return { status: describeSchedule(path, files, nowMs), record: file, share: null };
    });
  }

  function addQueue(path: string, marker: JobFile): void {
    reads.push(async () => {
      const status = describeQueue(path, await readQueue(source, path, nowMs), nowMs);
      return { status, record: marker, share: null };
    });
  }

  function addProcess(file: JobFile): void {
    const at = file.path.lastIndexOf(`/${processesDirectoryName}/`);
    if (at === -1 || file.lease === 0) return;
    const job = file.path.slice(0, at) || '/';
    const files = processFilesByJob.get(job) ?? [];
    files.push(file);
    processFilesByJob.set(job, files);
  }

  await Promise.all([
    visitRecords(scheduleFileName, addSchedule),
    visitRecords(onceFileName, addOnce),
    visitRecords(layoutFileName, (path) => shared.add(path)),
    visitRecords(planName, (path) => shared.add(path)),
    visitRecords(markerName, addQueue),
    source.walk(
      `${prefix}${isExact ? `${processesDirectoryName}/*` : '**'}${processSuffix}`,
      addProcess,
    ),
  ]);
  for (const path of shared)
    reads.push(async () => {
      const share = await readSharedJob(source, path);
      return share && { status: describeShare(share), record: null, share };
    });

  const jobs: FoundJob[] = [];
  for (let start = 0; start < reads.length; start += concurrentReadsMax) {
    const batch = reads.slice(start, start + concurrentReadsMax).map((read) => read());
    jobs.push(...(await Promise.all(batch)).filter((job) => job !== null));
  }
  return jobs.sort(
    ({ status: a }, { status: b }) =>
      comparePaths(a.path as Path, b.path as Path) || (a.kind < b.kind ? -1 : 1),
  );
}

async function readHolder(source: JobSource, path: string): Promise<JobFile | null> {
  const prefix = toPrefix(path);
  const entries: JobFile[] = [];
  await source.walk(`${prefix}0*`, (file) => {
    if (/^\d{16}$/.test(file.path.slice(prefix.length))) entries.push(file);
  });
  return entries[0] ?? null;
}
