import { formatByteSize, type MemoryBudget, memoryBudget } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { memoryLimits } from '../../io/system/index.ts';
import type { DaemonOptions } from './options.ts';

export type BudgetedOptions = DaemonOptions & { readonly memory: MemoryBudget };

/** Adds the memory budget to `options`, and sizes the in-memory log from it. */
export function withMemoryBudget(options: DaemonOptions, logger: Logger): BudgetedOptions {
  const { quotaBytes, memoryLimits: available = memoryLimits() } = options;
  const isDiskless = options.dataDirectory === null;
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
  const { snapshotEveryBytes, logKeptBytes } = memory;
  return { snapshotEveryBytes, logKeptBytes, ...options, memory };
}
