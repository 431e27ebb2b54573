import type { Client, WalkedFile } from '../../client/index.ts';
import type { FoundJob } from '../../core/jobs/index.ts';
import {
  addToQueue,
  blockEnclosingLocks,
  isLeasedForLocks,
  type LockQueue,
  listQueueGlobs,
  locateEntry,
  type QueueEntry,
} from '../../core/locks/index.ts';
import { comparePaths, compileGlob, isInEtcd, type Path } from '../../core/paths/index.ts';
import { ignoreErrors } from '../errors.ts';
import { walkPastDamage } from '../files/damaged.ts';
import { findJobs } from './jobs.ts';

type WalkedEntry = QueueEntry & { readonly file: WalkedFile };

type FoundEntry = {
  readonly file: WalkedFile;
  readonly isHeld: boolean;
};

export type FoundQueue = LockQueue<WalkedEntry>;

/** Returns the holders and waiters at or below the path or glob `selection`, in queue order, and the jobs there. */
export async function findLocks(
  client: Client,
  selection: string,
  nowMs: number,
): Promise<{ readonly entries: FoundEntry[]; readonly jobs: FoundJob[] }> {
  const { queues, selectedPaths } = await findQueues(client, selection);
  const { locks = [], shared = [] } = Object.groupBy(queues, ({ first }) =>
    first.kind === 'share' ? 'shared' : 'locks',
  );
  const entries = locks
    .sort((a, b) => comparePaths(a.id as Path, b.id as Path))
    .flatMap((queue) =>
      queue.entries
        .filter(({ path }) => selectedPaths.has(path))
        .sort((a, b) => a.token - b.token)
        .map((entry) => ({ file: entry.file, isHeld: queue.isHeldBy(entry) })),
    );
  const sharedPaths = shared.map(({ first }) => first.lock);
  const jobs = await findJobs(client, { selection, nowMs, sharedPaths, includesDone: true }).catch(
    ignoreErrors('ERR_ACCESS_DENIED'),
  );
  // The workers of a queue are among the entries.
  return { entries, jobs: jobs?.filter(({ status }) => status.kind !== 'queue') ?? [] };
}

/** Returns the whole queues of those locks, and the paths of their entries that `selection` covers. */
export async function findQueues(
  client: Client,
  selection: string,
): Promise<{
  readonly queues: FoundQueue[];
  readonly selectedPaths: ReadonlySet<string>;
}> {
  const queues = new Map<string, LockQueue<WalkedEntry>>();
  const seen = new Set<string>();
  let etcdLeaseIds: ReadonlyMap<number, string | null> | undefined;
  const addFile = (file: WalkedFile): void => {
    const { path, revision: changed, lease } = file;
    const created = file.etcdCreated ?? file.created;
    const isLeased = isLeasedForLocks(path, lease);
    const etcdLeaseId = etcdLeaseIds?.get(lease);
    const placement = locateEntry({ path, created, changed, isLeased, etcdLeaseId });
    if (placement === null || seen.has(path)) return;
    seen.add(path);
    addToQueue(queues, Object.assign(placement, { path, file }));
  };
  const addFiles = async (glob: string, at?: number): Promise<number> => {
    const etcdFiles: WalkedFile[] = [];
    const visit = (file: WalkedFile): void => {
      const { path, lease } = file;
      if (!isInEtcd(path)) addFile(file);
      else if (isLeasedForLocks(path, lease) && /\/[0-9a-f]+=$/.test(path)) etcdFiles.push(file);
    };
    const revision = await walkPastDamage(client, glob, visit, at);
    if (etcdFiles.length > 0) etcdLeaseIds ??= await readEtcdLeaseIds(client);
    for (const file of etcdFiles) addFile(file);
    return revision;
  };

  const below = selection === '/' ? '/**' : `${selection}/**`;
  const revision = await addFiles(below);
  const addReadable = (glob: string) =>
    addFiles(glob, revision).catch(ignoreErrors('ERR_ACCESS_DENIED'));
  await addReadable(selection);
  const selectedPaths = new Set(seen);

  // The state of an entry also depends on those outside the selection, such as a reader's on the writers.
  const [belowGlob, selectionGlob] = [compileGlob(below), compileGlob(selection)];
  for (const glob of [...queues.values()].flatMap(({ first }) => listQueueGlobs(first))) {
    if (belowGlob?.matches(glob as Path) !== true) await addReadable(glob);
  }
  for (const { first } of queues.values()) blockEnclosingLocks(queues, first);

  const used = [...queues.values()].filter(
    ({ first, isInUse }) => isInUse || selectionGlob?.matches(first.lock as Path),
  );
  return { queues: used, selectedPaths };
}

/** Maps the leases that this client may see to their etcd ids. */
async function readEtcdLeaseIds({ admin }: Client): Promise<Map<number, string | null>> {
  const leases = await admin.leases().catch(ignoreErrors('ERR_ACCESS_DENIED'));
  return new Map(leases?.map(({ id, etcdId }) => [id, etcdId]));
}
