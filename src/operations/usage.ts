import { compareText, must } from '../base/index.ts';
import type { Client, Health } from '../client/index.ts';
import { listQuotasAround, shouldRankByMemory } from '../core/health/index.ts';
import type { Path } from '../core/paths/index.ts';
import type { QuotaEntry, UsageEntry } from '../protocol/native/index.ts';

const getMemoryBytes = ({ bytes, diskOnlyBytes }: UsageEntry, hasDiskQuota: boolean): number =>
  hasDiskQuota ? bytes - diskOnlyBytes : bytes;

export type UsageRow = UsageEntry & { readonly memoryBytes: number };

export type Usage = Pick<Health, 'disk' | 'memory'> & {
  readonly total: UsageRow;
  /** Largest first, and including `total`. */
  readonly rows: readonly UsageRow[];
  /** True if the order is by memory, and not by size. */
  readonly isByMemory: boolean;
  /** Those at, above and below the path, fullest first. */
  readonly quotas: readonly QuotaEntry[];
};

/** A directory can have a quota before it has a file. */
export const readQuotasAround = async ({ admin }: Client, path: Path): Promise<QuotaEntry[]> =>
  listQuotasAround(await admin.quotas(), path);

/** Returns what uses the quota at and below `path`, or `null` if there is nothing. */
export async function readUsage(
  client: Client,
  path: Path,
  { depth = 1, isByMemory: isForced = false } = {},
): Promise<Usage | null> {
  const { admin } = client;
  const found = await admin.usage(path, depth);
  if (found.length === 0) return null;
  const { disk, memory } = await admin.health();
  const isByMemory = isForced || shouldRankByMemory(memory, disk);
  const all = found.map((entry) => ({
    ...entry,
    memoryBytes: getMemoryBytes(entry, disk !== null),
  }));
  const rank = (row: UsageRow): number => (isByMemory ? row.memoryBytes : row.bytes);
  const rows = all.toSorted((a, b) => rank(b) - rank(a) || compareText(a.path, b.path));
  const quotas = await readQuotasAround(client, path);
  return {
    total: must(all[0], 'the path itself comes first'),
    rows,
    isByMemory,
    quotas,
    disk,
    memory,
  };
}
