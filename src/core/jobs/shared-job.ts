// Reads the state of a job that workers share: who runs each shard, and why one stands still.
import { getErrorCode, limits, parseRecord } from '../../base/index.ts';
import {
  type Division,
  failuresDirectoryName,
  isShardName,
  layoutFileName,
  leasesDirectoryName,
  namedQueuePrefix,
  parseShardFailures,
  parseShareLayout,
  parseShareWorker,
  shareDirectoryName,
  toCheckpointsName,
  toDivision,
  toShardName,
  workersDirectoryName,
} from '../locks/index.ts';
import { maskSecretsInReason } from '../secrets/index.ts';
import type { JobFile, JobSource } from './types.ts';

export type ShardReport = {
  readonly name: string;
  /** `moving` means that the next owner waits for the task to return. */
  readonly state: 'running' | 'failing' | 'moving' | 'no owner' | 'over the limit';
  /** The owner, or between two attempts the worker on which it failed last. */
  readonly worker: string | null;
  /** When the owner asked for the shard. All times are Unix times in milliseconds. */
  readonly sinceMs: number | null;
  readonly savedMs: number | null;
  /** Since its last progress. */
  readonly failures: number;
  readonly error: string | null;
};

export type WorkerReport = {
  readonly name: string;
  /** The path of its entry. */
  readonly path: string;
  /** It waits for a worker with its name, or for those with another count, to leave. */
  readonly isStandingBy: boolean;
  readonly shards: readonly string[];
};

export type SharedJobReport = {
  readonly kind: 'share';
  readonly path: string;
  readonly each: string | null;
  /** In the order of arrival. */
  readonly workers: readonly WorkerReport[];
  readonly shards: readonly ShardReport[];
};

const toBaseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

/** Returns `null` if `path` has no such job. */
export async function readSharedJob(
  source: JobSource,
  path: string,
): Promise<SharedJobReport | null> {
  const root = path === '/' ? '' : path;
  const visitFiles = (glob: string, visit: (file: JobFile) => void) =>
    source.walk(glob, visit).catch((error: unknown) => {
      if (getErrorCode(error) !== 'ERR_ACCESS_DENIED') throw error;
    });
  const walk = async (glob: string): Promise<JobFile[]> => {
    const found: JobFile[] = [];
    await visitFiles(glob, (file) => found.push(file));
    return found;
  };
  const prefix = `${root}/${shareDirectoryName}/`;
  const [files, [layoutFile], failureFiles] = await Promise.all([
    walk(`${prefix}*/*`),
    walk(`${root}/${layoutFileName}`),
    walk(`${root}/${failuresDirectoryName}/*`),
  ]);
  const queues = Map.groupBy(
    files.filter((file) => /\/\d{16}$/.test(file.path)),
    (file) => file.path.slice(prefix.length, file.path.lastIndexOf('/')),
  );
  const readWorkers = (queue: string) =>
    (queues.get(queue) ?? []).flatMap((file) => {
      const worker = parseShareWorker(file.text());
      return worker === null ? [] : [{ ...worker, path: file.path }];
    });
  const members = readWorkers(workersDirectoryName);
  const layout = parseShareLayout(layoutFile?.text() ?? '');
  const plan = files.find((file) => file.path === `${prefix}${workersDirectoryName}/plan`);
  const division = members[0] ?? layout ?? toDivision(parseRecord(plan?.text() ?? '') ?? {});
  if (division === null) return null;

  const savedMsByName = new Map<string, number | null>();
  await visitFiles(`${root}/${toCheckpointsName(layout?.generation ?? 0)}/*`, (file) =>
    savedMsByName.set(toBaseName(file.path), file.by?.time ?? null),
  );
  const failuresByName = new Map(
    failureFiles.map((file) => [toBaseName(file.path), parseShardFailures(file.text())]),
  );
  const queuePrefix = division.each === undefined ? '' : namedQueuePrefix;
  const { names, excluded } = await listNames(division, walk);
  // Its file may be deleted, or hidden from this client.
  for (const queue of queues.keys())
    if (queuePrefix !== '' && queue.startsWith(queuePrefix)) names.add(queue.slice(1));

  const shards = [...names].map((name): ShardReport => {
    const [holder, waiter] = queues.get(queuePrefix + name) ?? [];
    const failures = failuresByName.get(name) ?? null;
    const isFailing = failures !== null && members.length > 0;
    const idle = excluded.has(name) ? 'over the limit' : 'no owner';
    return {
      name,
      state: waiter ? 'moving' : isFailing ? 'failing' : holder ? 'running' : idle,
      worker: holder?.text() ?? (isFailing ? failures.worker : null),
      sinceMs: holder?.by?.time ?? null,
      savedMs: savedMsByName.get(name) ?? null,
      failures: failures?.count ?? 0,
      error: failures && maskSecretsInReason(failures.error, limits.jobErrorLengthMax),
    };
  });
  const shardsByWorker = Map.groupBy(shards, ({ worker }) => worker);
  const memberNames = new Set(members.map(({ name }) => name));
  const isOtherDivision = ({ count, each }: Division): boolean =>
    count !== division.count || each !== division.each;
  const waiting = readWorkers(leasesDirectoryName).filter(
    (one) => !memberNames.has(one.name) || isOtherDivision(one),
  );
  const seen = new Set<string>();
  const workers = [...members, ...waiting].map((one, i): WorkerReport => {
    const isStandingBy = i >= members.length || seen.has(one.name);
    seen.add(one.name);
    const own = isStandingBy ? [] : (shardsByWorker.get(one.name) ?? []);
    return { name: one.name, path: one.path, isStandingBy, shards: own.map(({ name }) => name) };
  });
  return { kind: 'share', path, each: division.each ?? null, workers, shards };
}

/** Returns all names in order, and those of them that get no shard. */
async function listNames(
  { count, each }: Division,
  walk: (glob: string) => Promise<JobFile[]>,
): Promise<{ names: Set<string>; excluded: ReadonlySet<string> }> {
  if (each === undefined)
    return {
      names: new Set(Array.from({ length: count }, (_, id) => String(id))),
      excluded: new Set(),
    };
  const files = await walk(each);
  const toName = ({ path }: JobFile): string => toShardName(each, path);
  const byAge = files.toSorted((a, b) => a.created - b.created).map(toName);
  const names = new Set(files.map(toName));
  return { names, excluded: names.difference(new Set(byAge.filter(isShardName).slice(0, count))) };
}
