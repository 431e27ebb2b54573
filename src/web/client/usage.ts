import { limits } from '../../base/index.ts';
import { type Path, PathFilter, parsePath, rootPath } from '../../core/paths/index.ts';
import { readQuotasAround, readUsage, type Usage, type UsageRow } from '../../operations/usage.ts';
import { Pager, toSortKey } from './pager.ts';
import {
  cacheByRevision,
  ignoreDenial,
  type ReportReader,
  type ReportSource,
} from './report-source.ts';

/** Returns the reader of the entries of `directory`, by their use of the quota. */
export function openUsage({ client, isRestricted }: ReportSource, directory: string): ReportReader {
  const path = parsePath(directory);
  const readAt = async (at: Path): Promise<Partial<Usage>> =>
    (await readUsage(client, at)) ?? { quotas: await readQuotasAround(client, at) };
  const read = cacheByRevision(client, async () => path && readAt(path).catch(ignoreDenial));
  return async (query) => {
    const usage = await read();
    const none = {
      path: directory,
      isDirectory: true,
      files: 0,
      valueBytes: 0,
      bytes: 0,
      diskOnlyBytes: 0,
      memoryBytes: 0,
    };
    const { isByMemory = false, quotas = [], rows = [], total = none } = usage ?? {};
    const pager = new Pager<UsageRow>(query);
    const filter = new PathFilter(query.search.trim());
    for (const row of rows) {
      if ((row.isDirectory && row.path === path) || !filter.matches(row.path as Path)) continue;
      pager.add(
        toSortKey(Number.MAX_SAFE_INTEGER - (isByMemory ? row.memoryBytes : row.bytes)) + row.path,
        row,
      );
    }
    const usedBytes = (usage?.disk ?? usage?.memory)?.usedBytes;
    const leaseBytes =
      isRestricted || path !== rootPath || usedBytes === undefined
        ? null
        : Math.max(0, usedBytes - total.bytes);
    return {
      name: 'usage',
      total,
      leaseBytes,
      isByMemory,
      quotas: quotas.slice(0, limits.webRows),
      quotaCount: quotas.length,
      page: pager.toPage((row) => row),
    };
  };
}
