import { type LeaseId, limits } from '../../../../base/index.ts';
import { rootPath } from '../../../../core/paths/index.ts';
import { type Lease, leaseKey, type Scan } from '../../../../core/tree/index.ts';
import { classifyLease } from '../../rpc/index.ts';
import type { ReportContext } from './context.ts';
import { containsWords, Pager, toSortKey } from './pager.ts';
import type { LeaseRow, Report, ReportQuery } from './types.ts';

/** Visits every lease, including those that the viewer may not see. */
export function* scanLeases(
  { state: { leases } }: ReportContext,
  visit: (lease: Lease) => Scan<void>,
): Scan<void> {
  for (const key of leases.scan(rootPath, false)) {
    const lease = key === null ? undefined : leases.get(key);
    if (lease !== undefined) yield* visit(lease);
    yield 1;
  }
}

/** Returns the row of a lease, or `null` if it is not visible or does not contain the words. */
function* toLeaseRow(
  { scope, state }: ReportContext,
  lease: Lease,
  words: readonly string[],
): Scan<LeaseRow | null> {
  if (scope?.maySeeLease(lease) === false) return null;
  const { id, owner, lengthMs } = lease;
  const { kind, etcdId } = classifyLease(state, lease);
  const texts = [String(id), owner, etcdId ?? ''];
  const paths: string[] = [];
  let isMatch = containsWords(words, texts);
  for (const [path] of lease.files.entries()) {
    yield 1;
    if (scope?.mayRead(path) === false) continue;
    if (paths.length < limits.webReportPaths) paths.push(path);
    else if (isMatch) break;
    isMatch ||= containsWords(words, [...texts, path]);
  }
  return isMatch ? { id, owner, lengthMs, files: lease.files.size, paths, kind, etcdId } : null;
}

export function* reportLeases(context: ReportContext, query: ReportQuery): Scan<Report> {
  const pager = new Pager<LeaseRow>(query);
  yield* scanLeases(context, function* (lease) {
    const row = yield* toLeaseRow(context, lease, pager.searchWords);
    if (row !== null) pager.add(toSortKey(row.id), row, row.kind);
  });
  return { name: 'leases', page: pager.toPage((row) => row) };
}

export function* reportLease(context: ReportContext, query: ReportQuery): Scan<Report> {
  const found = context.state.leases.get(leaseKey(Number(query.subject) as LeaseId));
  const lease = found === undefined ? null : yield* toLeaseRow(context, found, []);
  const pager = new Pager<string>(query);
  for (const [path] of lease === null ? [] : (found?.files.entries() ?? [])) {
    if (context.scope?.mayRead(path) !== false && pager.matchesSearch(() => [path]))
      pager.add(path, path);
    yield 2;
  }
  return { name: 'lease', lease, page: pager.toPage((path) => path) };
}
