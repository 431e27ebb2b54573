import { formatByteSize } from '../../../base/index.ts';
import { formatQuotaUse, getQuotaLevel, getQuotaShare } from '../../../core/health/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import { readUsage, type UsageRow } from '../../../operations/usage.ts';
import type { MemoryHealth, QuotaEntry, UsageEntry } from '../../../protocol/native/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import type { Action } from '../subcommand.ts';

type DuOptions = { readonly depth?: number; readonly memory?: boolean };

export const du: Action<DuOptions> = async (context, [given = '/']) => {
  const { connect, options, isJson, printNotice, terminal } = context;
  const path = parsePathArgument(given) as Path;
  const usage = await readUsage(await connect(), path, {
    depth: options.depth ?? 1,
    isByMemory: options.memory === true,
  });
  if (usage === null) {
    printNotice(await describeMissingPath(context, path));
    return status.not;
  }
  const { disk, isByMemory, memory, quotas, rows: sorted, total } = usage;
  if (isJson) {
    const quotaByPath = new Map(quotas.map((quota) => [quota.path, quota]));
    await writeBuffered(
      terminal,
      sorted.map((row) => formatJson(row, quotaByPath.get(row.path))),
    );
    return status.done;
  }
  if (options.memory) {
    const asMemory = ({ memoryBytes, ...entry }: UsageRow) => ({ ...entry, bytes: memoryBytes });

    await writeBuffered(
      terminal,
      formatLines('MEMORY', sorted.map(asMemory), asMemory(total), memory),
    );
  } else {
    await writeBuffered(terminal, formatLines('SIZE', sorted, total, disk ?? memory));
    if (isByMemory && memory !== null) await writeBuffered(terminal, [explainOrder(memory)]);
  }
  await writeBuffered(terminal, formatQuotas(quotas));
  return status.done;
};

const warningByLevel = {
  ok: '',
  low: ' Warning: it is nearly full.',
  full: ' Warning: it is full, or has no room for another file of average size.',
};

function* formatQuotas(quotas: readonly QuotaEntry[]): Generator<string> {
  if (quotas.length > 0) yield '\n';
  for (const quota of quotas) {
    const percent = Math.floor(100 * getQuotaShare(quota));
    yield `${quota.path} uses ${percent} % of its quota: ${formatQuotaUse(quota)}.${warningByLevel[getQuotaLevel(quota)]}\n`;
  }
}

const explainOrder = ({ usedBytes, quotaBytes }: MemoryHealth): string =>
  `The memory quota is fuller, with ${formatByteSize(usedBytes)} of ${formatByteSize(quotaBytes)}, so the order is by memory. Add --memory for those figures.\n`;

const formatJson = (
  { path, isDirectory, bytes, valueBytes, files, memoryBytes }: UsageRow,
  quota: QuotaEntry | undefined,
): string =>
  jsonLine({
    path,
    kind: isDirectory ? 'directory' : 'file',
    bytes,
    valueBytes,
    files,
    memoryBytes,
    ...(quota && { quota }),
  });

const formatRow = (numbers: readonly string[], path: string): string =>
  `${numbers.map((cell) => cell.padStart(8)).join('  ')}  ${path}\n`;

function* formatLines(
  sizeTitle: 'SIZE' | 'MEMORY',
  entries: readonly UsageEntry[],
  total: UsageEntry,
  memory: MemoryHealth | null,
): Generator<string> {
  yield formatRow([sizeTitle, 'QUOTA', 'VALUES', 'FILES'], 'PATH');
  for (const { path, isDirectory, bytes, valueBytes, files } of entries) {
    const share = memory === null ? '-' : `${((100 * bytes) / memory.quotaBytes).toFixed(1)} %`;
    const numbers = [formatByteSize(bytes), share, formatByteSize(valueBytes), String(files)];
    yield formatRow(numbers, isDirectory && path !== '/' ? `${path}/` : path);
  }
  if (memory === null) return;
  const { usedBytes, quotaBytes } = memory;
  yield `\nThe data uses ${formatByteSize(usedBytes)} of the ${formatByteSize(quotaBytes)} quota.\n`;
  if (total.path !== '/' || usedBytes <= total.bytes) return;
  yield `Leases and sessions ("doozer lease list"), and any files that you may not read, use ${formatByteSize(usedBytes - total.bytes)} of it.\n`;
}
