import { limits } from '../../base/index.ts';
import type { LeaseEntry } from '../../protocol/native/index.ts';
import type { LeaseRow } from '../reports/types.ts';
import { Pager, toSortKey } from './pager.ts';
import { cacheByRevision, type ReportReader, type ReportSource } from './report-source.ts';

const toRow = (
  { etcdId, files, id, kind, lengthMs, owner }: LeaseEntry,
  paths: readonly string[],
): LeaseRow => ({
  id,
  etcdId,
  kind,
  owner,
  lengthMs,
  files,
  paths: paths.slice(0, limits.webReportPaths),
});

/** Returns the reader of all leases, and of the files of one. */
export function openLeases({ client }: ReportSource): ReportReader {
  const getCache = cacheByRevision(client, async () => new Map<number, readonly string[]>());
  const readPaths = async (
    cache: Map<number, readonly string[]>,
    { files, firstPath, id }: LeaseEntry,
  ): Promise<readonly string[]> => {
    if (files <= 1) return firstPath === null ? [] : [firstPath];
    const paths = cache.get(id) ?? (await client.lease(id))?.paths ?? [];
    cache.set(id, paths);
    return paths;
  };
  return async (query) => {
    const [leases, cache] = await Promise.all([client.admin.leases(), getCache()]);
    if (query.name === 'lease') {
      const lease = leases.find(({ id }) => String(id) === query.subject);
      const paths = lease ? await readPaths(cache, lease) : [];
      const pager = new Pager<string>(query);
      for (const path of paths) if (pager.matchesSearch(() => [path])) pager.add(path, path);
      return {
        name: 'lease',
        lease: lease ? toRow(lease, paths) : null,
        page: pager.toPage((path) => path),
      };
    }
    const pager = new Pager<LeaseEntry>(query);
    for (const lease of leases) {
      const texts = [String(lease.id), lease.owner, lease.etcdId ?? ''];
      const isMatch =
        pager.matchesSearch(() => texts) ||
        (await readPaths(cache, lease)).some((path) => pager.matchesSearch(() => [...texts, path]));
      if (isMatch) pager.add(toSortKey(lease.id), lease, lease.kind);
    }
    const page = pager.toPage(async (lease) => toRow(lease, await readPaths(cache, lease)));
    return { name: 'leases', page: { ...page, rows: await Promise.all(page.rows) } };
  };
}
