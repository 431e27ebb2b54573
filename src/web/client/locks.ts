import { decodeUtf8, isExpiry, limits, noLease } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { locksDirectory, workersDirectoryName } from '../../core/locks/index.ts';
import { isKubernetesSecret, maskSecrets, secretMask } from '../../core/secrets/index.ts';
import { ignoreErrors } from '../../operations/errors.ts';
import { DamagedFile } from '../../operations/files/damaged.ts';
import { type FoundQueue, findQueues } from '../../operations/locks/find-locks.ts';
import { findPrograms } from '../../operations/locks/lock-programs.ts';
import { formatClient } from '../../protocol/native/index.ts';
import type { LockEntry, LockKind, LockRow, Report, ReportQuery } from '../reports/types.ts';
import { Pager, toSortKey, truncateText } from './pager.ts';
import {
  cacheByRevision,
  ignoreDenial,
  type ReportReader,
  type ReportSource,
} from './report-source.ts';

type Entry = FoundQueue['first'];
type MaySeeLease = (id: number) => boolean;

/** Reaches past the preview, where the text may show that its start is a secret. */
const previewBytes = 8 * limits.webReportTextMax;

function previewValue({ file, path }: Entry): string {
  if (file instanceof DamagedFile) return file.text();
  const text = decodeUtf8(file.body.subarray(0, previewBytes));
  return isKubernetesSecret(text) ? secretMask : truncateText(maskSecrets(path, text));
}

export async function readVisibleLeases({
  client,
  isRestricted,
}: ReportSource): Promise<MaySeeLease> {
  if (!isRestricted) return () => true;
  const ids = new Set((await client.admin.leases()).map(({ id }) => id));
  return (id) => ids.has(id);
}

type DirectoryQueues = { readonly revision: number; readonly queues: readonly FoundQueue[] };

/** Returns false only if the node's history shows no change below `directory` in these revisions. */
async function mayHaveChanged(
  client: Client,
  directory: string,
  range: { readonly from: number; readonly to: number },
): Promise<boolean> {
  try {
    for await (const { kind } of client.watch(`${directory === '/' ? '' : directory}/**`, range))
      if (kind !== 'nop') return true;
    return false;
  } catch (error) {
    ignoreErrors('ERR_COMPACTED', 'ERR_ACCESS_DENIED')(error);
    return true;
  }
}

/** Returns a function that walks only the directories that have changed, since a busy tree always has. */
function openQueues({ client, listLockDirectories }: ReportSource) {
  let knownByDirectory = new Map<string, DirectoryQueues>();
  return async (revision: number): Promise<Map<string, FoundQueue>> => {
    const read = async (directory: string): Promise<[string, DirectoryQueues]> => {
      const known = knownByDirectory.get(directory);
      const isCurrent =
        known !== undefined &&
        known.revision < revision &&
        !(await mayHaveChanged(client, directory, { from: known.revision + 1, to: revision }));
      const found = isCurrent ? known : await findQueues(client, directory).catch(ignoreDenial);
      return [directory, { revision, queues: found?.queues ?? [] }];
    };
    const [own, others] = await Promise.all([
      read(locksDirectory),
      listLockDirectories().then((directories) => Promise.all(directories.map(read))),
    ]);
    knownByDirectory = new Map([own, ...others]);
    return new Map(
      [...knownByDirectory.values()]
        .flatMap(({ queues }) => queues)
        .filter(({ isInUse }) => isInUse)
        .map((queue) => [queue.id, queue]),
    );
  };
}

/** Returns the reader of all locks, and of the queue of one. */
export function openLocks(source: ReportSource): ReportReader {
  const readQueues = openQueues(source);
  const read = cacheByRevision(source.client, (revision) =>
    Promise.all([readQueues(revision), readVisibleLeases(source)]),
  );
  let names: { readonly of: unknown; readonly programByPath: ReadonlyMap<string, string> } | null =
    null;
  return async (query) => {
    const [queues, maySeeLease] = await read();
    const selected =
      query.name === 'locks' ? [...queues.values()] : [queues.get(query.subject) ?? []].flat();
    // Only a program's own node knows its name, so only a search asks for all of them.
    if (query.search !== '' && names?.of !== queues) {
      const entries = selected.flatMap((queue) =>
        queue.entries.map((entry) => ({ file: entry.file, isHeld: queue.isHeldBy(entry) })),
      );
      names = { of: queues, ...(await findPrograms(source.client, entries)) };
    }
    const toTexts = (entry: Entry): string[] => [
      entry.path,
      previewValue(entry),
      entry.file.by ? formatClient(entry.file.by) : '',
      names?.programByPath.get(entry.path) ?? '',
      String(entry.token),
    ];
    if (query.name === 'lock') return reportLock(selected[0], query, maySeeLease, toTexts);
    const pager = new Pager<FoundQueue>(query);
    for (const queue of selected)
      if (queue.entries.some((entry) => pager.matchesSearch(() => toTexts(entry))))
        pager.add(queue.id, queue, getKind(queue));
    return { name: 'locks', page: pager.toPage((queue) => toLockRow(queue, maySeeLease)) };
  };
}

function reportLock(
  queue: FoundQueue | undefined,
  query: ReportQuery,
  maySeeLease: MaySeeLease,
  toTexts: (entry: Entry) => string[],
): Report {
  const pager = new Pager<() => LockEntry>(query);
  if (queue !== undefined) {
    for (const entry of queue.entries.filter((each) => pager.matchesSearch(() => toTexts(each)))) {
      // Keys that one etcd transaction created have the same token.
      const key = toSortKey(entry.token) + toSortKey(entry.file.created);
      pager.add(
        key,
        () => toLockEntry(queue, entry, maySeeLease),
        queue.isHeldBy(entry) ? 'holding' : 'waiting',
      );
    }
  }
  return {
    name: 'lock',
    lock: queue ? toLockRow(queue, maySeeLease) : null,
    page: pager.toPage((toRow) => toRow()),
  };
}

function toLockEntry(queue: FoundQueue, entry: Entry, maySeeLease: MaySeeLease): LockEntry {
  const { path, file, kind, mode, token } = entry;
  return {
    path,
    status: queue.isHeldBy(entry) ? 'holding' : 'waiting',
    mode,
    token,
    // A lock that is a single file can change hands by being overwritten.
    guard:
      kind === 'http'
        ? { compare: 'changed', revision: file.revision }
        : { compare: 'created', revision: file.created },
    value: previewValue(entry),
    by: file.by ? formatClient(file.by) : '',
    sinceMs: file.by?.time ?? null,
    lease:
      file.lease !== noLease && !isExpiry(file.lease) && maySeeLease(file.lease)
        ? file.lease
        : null,
  };
}

const countHolders = (queue: FoundQueue): number =>
  queue.entries.filter((entry) => queue.isHeldBy(entry)).length;

const getKind = (queue: FoundQueue): LockKind =>
  queue.first.kind === 'lock' && countHolders(queue) > 1 ? 'semaphore' : queue.first.kind;

export function toLockRow(queue: FoundQueue, maySeeLease: MaySeeLease): LockRow {
  const { entries, first, id } = queue;
  const row = {
    id,
    path: first.lock,
    kind: getKind(queue),
    holder: toLockEntry(queue, first, maySeeLease),
  };
  if (first.kind !== 'share') {
    const holders = countHolders(queue);
    return { ...row, holders, waiters: entries.length - holders };
  }
  const workers = entries.filter(({ hasOwner, part }) => hasOwner && part === workersDirectoryName);
  const holder = workers[0] ? toLockEntry(queue, workers[0], maySeeLease) : row.holder;
  return { ...row, holder, holders: workers.length, waiters: 0 };
}
