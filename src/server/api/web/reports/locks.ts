import type { Scan } from '../../../../core/tree/index.ts';
import { formatClient } from '../../../../protocol/native/index.ts';
import type { ReportContext } from './context.ts';
import {
  describeShare,
  type StoredEntry,
  type StoredQueue,
  scanLocks,
  toLockEntry,
  toLockRow,
} from './lock-queues.ts';
import { Pager, toSortKey } from './pager.ts';
import type { LockEntry, LockRow, Report, ReportQuery } from './types.ts';

const toSearchTexts = (context: ReportContext, { path, file, token }: StoredEntry): string[] => [
  path,
  context.previewValue(path, file),
  file.by ? formatClient(file.by) : '',
  context.getHolderName(path, file),
  String(token),
];

function* hasMatch(
  context: ReportContext,
  pager: Pager<LockRow>,
  { entries }: StoredQueue,
): Scan<boolean> {
  for (const entry of entries) {
    if (pager.matchesSearch(() => toSearchTexts(context, entry))) return true;
    yield 2;
  }
  return false;
}

export function* reportLocks(context: ReportContext, query: ReportQuery): Scan<Report> {
  const pager = new Pager<LockRow>(query);
  for (const [id, queue] of yield* scanLocks(context)) {
    if (!(yield* hasMatch(context, pager, queue))) continue;
    const row = yield* toLockRow(context, queue);
    pager.add(id, row, row.kind);
  }
  return { name: 'locks', page: pager.toPage((row) => row) };
}

export function* reportLock(context: ReportContext, query: ReportQuery): Scan<Report> {
  const queue = (yield* scanLocks(context)).get(query.subject);
  const pager = new Pager<LockEntry>(query);
  if (queue === undefined) return { name: 'lock', lock: null, page: pager.toPage((row) => row) };
  const isShare = queue.first.kind === 'share';
  for (const row of isShare ? (yield* describeShare(context, queue)).workers : [])
    if (pager.matchesSearch(() => [row.value, row.by, String(row.token)]))
      pager.add(toSortKey(row.token), row, row.status);
  for (const entry of isShare ? [] : queue.entries) {
    if (pager.matchesSearch(() => toSearchTexts(context, entry))) {
      const row = toLockEntry(context, queue, entry);
      // Keys that one etcd transaction created have the same token.
      pager.add(toSortKey(entry.token) + toSortKey(entry.file.created), row, row.status);
    }
    yield 4;
  }
  const lock = yield* toLockRow(context, queue);
  return { name: 'lock', lock, page: pager.toPage((row) => row) };
}
