import { compareText, formatByteSize } from '../../../base/index.ts';
import {
  formatQuotaUse,
  getQuotaLevel,
  getQuotaShare,
  listQuotasAround,
  shouldRankByMemory,
} from '../../../core/health/index.ts';
import type { Path } from '../../../core/paths/index.ts';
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
  const client = await connect();
  const depth = options.depth ?? 1;
  const found = await client.admin.usage(path, depth);
  const [total] = found;
  if (total === undefined) {
    printNotice(await describeMissingPath(context, path));
    return status.not;
  }
  const { disk, memory } = await client.admin.health();
  const isByMemory = options.memory || shouldRankByMemory(memory, disk);
  const rows = found.map(
    (entry): Row => ({ ...entry, memoryBytes: getMemoryBytes(entry, disk !== null) }),
  );
  const rank = (row: Row): number => (isByMemory ? row.memoryBytes : row.bytes);
  const sorted = rows.toSorted((a, b) => rank(b) - rank(a) || compareText(a.path, b.path));
  const quotas = listQuotasAround(await client.admin.quotas(), path);
  if (isJson) {
    const quotaByPath = new Map(quotas.map((quota) => [quota.path, quota]));
    await writeBuffered(
      terminal,
      sorted.map((row) => formatJson(row, quotaByPath.get(row.path))),
    );
    return status.done;
  }
  if (options.memory) {
    const asMemory = ({ memoryBytes, ...entry }: Row) => ({ ...entry, bytes: memoryBytes });
    const memoryTotal = { ...total, bytes: getMemoryBytes(total, disk !== null) };
    await writeBuffered(terminal, formatLines('MEMORY', sorted.map(asMemory), memoryTotal, memory));
  } else {
    await writeBuffered(terminal, formatLines('SIZE', sorted, total, disk ?? memory));
    if (isByMemory && memory !== null) await writeBuffered(terminal, [explainOrder(memory)]);
  }
  await writeBuffered(terminal, formatQuotas(quotas));
  return status.done;
};

type Row = UsageEntry & { readonly memoryBytes: number };

const getMemoryBytes = ({ bytes, diskOnlyBytes }: UsageEntry, hasDiskQuota: boolean): number =>
  hasDiskQuota ? bytes - diskOnlyBytes : bytes;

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
  { path, isDirectory, bytes, valueBytes, files, memoryBytes }: Row,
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
