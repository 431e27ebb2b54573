// Sizes a node's quotas and buffers from its options and its machine.
import { formatByteSize, limits, type MemoryBudget, memoryBudget } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { memoryLimits, readDiskSize } from '../../io/system/index.ts';
import type { DaemonOptions } from './options.ts';

export type BudgetedOptions = DaemonOptions & { readonly memory: MemoryBudget };

/** Adds the memory budget to `options`, and sizes the in-memory log from it. */
export async function withMemoryBudget(
  options: DaemonOptions,
  logger: Logger,
): Promise<BudgetedOptions> {
  const { quotaBytes, memoryLimits: available = memoryLimits() } = options;
  const isDiskless = options.dataDirectory === null || options.disk !== undefined;
  const memory = memoryBudget(available, { quotaBytes, isDiskless });
  const { quotaBytes: safeBytes } = memoryBudget(available, { isDiskless });
  if (memory.quotaBytes > safeBytes) {
    const sizes = {
      quota: formatByteSize(memory.quotaBytes),
      default: formatByteSize(safeBytes),
      heap: formatByteSize(available.heapBytes),
      memory: formatByteSize(available.processBytes),
    };
    logger.info(
      sizes,
      'the quota is above the default: this node may run out of memory before it is reached',
    );
  }
  const { snapshotEveryBytes, catchUpLogBytes } = memory;
  const diskQuotaBytes = isDiskless ? null : await chooseDiskQuota(options, memory.quotaBytes);
  return { snapshotEveryBytes, catchUpLogBytes, ...options, memory: { ...memory, diskQuotaBytes } };
}

/** `--quota` alone limits all data, including the values on disk, so it has no disk quota beside it. */
async function chooseDiskQuota(
  { dataDirectory, diskQuotaBytes, quotaBytes }: DaemonOptions,
  memoryQuotaBytes: number,
): Promise<number | null> {
  if (diskQuotaBytes !== undefined) return diskQuotaBytes;
  if (quotaBytes !== undefined || dataDirectory === null) return null;
  const diskBytes = (await readDiskSize(dataDirectory)) ?? Number.POSITIVE_INFINITY;
  const bytes = Math.min(
    limits.diskQuotaBytes,
    Math.floor((diskBytes * limits.diskQuotaPercent) / 100),
  );
  return bytes > memoryQuotaBytes ? bytes : null;
}
