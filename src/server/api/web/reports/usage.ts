import { limits } from '../../../../base/index.ts';
import { listQuotasAround } from '../../../../core/health/index.ts';
import { type Path, parsePath, rootPath } from '../../../../core/paths/index.ts';
import { type Scan, scanUsage, type View } from '../../../../core/tree/index.ts';
import { PathFilter } from '../path-filter.ts';
import type { ReportContext } from './context.ts';
import { Pager, toSortKey } from './pager.ts';
import type { Report, ReportQuery, UsageRow } from './types.ts';

const addRows = (a: UsageRow, b: UsageRow): UsageRow => ({
  ...a,
  files: a.files + b.files,
  valueBytes: a.valueBytes + b.valueBytes,
  bytes: a.bytes + b.bytes,
  diskOnlyBytes: a.diskOnlyBytes + b.diskOnlyBytes,
});

/** Visits the directory itself and each of its entries once, although an entry may span two pages. */
function* scanRows(view: View, path: Path, visit: (row: UsageRow) => void): Scan<void> {
  const query = { path, depth: 1, entriesMax: limits.webRows, shouldEndPage: () => false };
  let pending: UsageRow | undefined;
  let after: Path | null = null;
  do {
    const page: { entries: readonly UsageRow[]; next: Path | null } = yield* scanUsage(view, {
      ...query,
      after,
    });
    for (const entry of page.entries) {
      if (pending !== undefined && pending.path !== entry.path) visit(pending);
      pending = pending?.path === entry.path ? addRows(pending, entry) : entry;
      yield 1;
    }
    after = page.next;
  } while (after !== null);
  if (pending !== undefined) visit(pending);
}

/** Lists the entries of a directory by their use of the quota, largest first. */
export function* reportUsage(
  { view, scope, state, isMemoryFullest }: ReportContext,
  query: ReportQuery,
): Scan<Report> {
  const path = parsePath(query.subject || rootPath);
  const pager = new Pager<UsageRow>(query);
  const filter = new PathFilter(query.search.trim());
  const isByMemory = isMemoryFullest();
  let total: UsageRow = {
    path: path ?? '',
    isDirectory: true,
    files: 0,
    valueBytes: 0,
    bytes: 0,
    diskOnlyBytes: 0,
  };
  if (path !== null) {
    yield* scanRows(view, path, (row) => {
      total = addRows(total, row);
      if ((row.isDirectory && row.path === path) || !filter.matches(row.path as Path)) return;
      const bytes = row.bytes - (isByMemory ? row.diskOnlyBytes : 0);
      pager.add(toSortKey(Number.MAX_SAFE_INTEGER - bytes) + row.path, row);
    });
  }
  const leaseBytes = scope === null && path === rootPath ? state.leaseBytes : null;
  const quotas = path === null ? [] : listQuotasAround(view.quotas?.list() ?? [], path);
  return {
    name: 'usage',
    total,
    leaseBytes,
    isByMemory,
    quotas: quotas.slice(0, limits.webRows),
    quotaCount: quotas.length,
    page: pager.toPage((row) => row),
  };
}
