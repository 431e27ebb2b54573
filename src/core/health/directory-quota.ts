// Evaluates how full a directory's quota is, so that the alarms, `doozer du` and the web view agree.
import { formatByteSize, limits } from '../../base/index.ts';
import { isBelow, type Path } from '../paths/index.ts';

export type DirectoryQuotaUse = {
  readonly path: string;
  readonly files: number;
  readonly filesMax: number | null;
  readonly bytes: number;
  readonly bytesMax: number | null;
};

export type QuotaLevel = 'ok' | 'low' | 'full';

/** The share from which a limit counts as reached. It is below 100, so that an alarm does not flap as usage varies. */
export const fullThresholdPercent = 99;

const toShare = (used: number, max: number | null): number =>
  max === null ? 0 : max === 0 ? 1 : used / max;

/** Returns the used share of the fuller maximum. A maximum of 0 counts as used up. */
export const getQuotaShare = ({ files, filesMax, bytes, bytesMax }: DirectoryQuotaUse): number =>
  Math.max(toShare(files, filesMax), toShare(bytes, bytesMax));

/** Writes stop short of `bytesMax`, so a low quota also counts as full if a file of average size does not fit. */
export function getQuotaLevel(quota: DirectoryQuotaUse): QuotaLevel {
  const share = getQuotaShare(quota);
  if (share < limits.capacityAlarmPercent / 100) return 'ok';
  const { files, bytes, bytesMax } = quota;
  const lacksSpace = bytesMax !== null && bytes + bytes / files > bytesMax;
  return lacksSpace || share >= fullThresholdPercent / 100 ? 'full' : 'low';
}

export const sortFullestFirst = <Quota extends DirectoryQuotaUse>(
  quotas: readonly Quota[],
): Quota[] => quotas.toSorted((a, b) => getQuotaShare(b) - getQuotaShare(a));

/** Returns the quotas at, above and below `path`, fullest first. */
export function listQuotasAround<Quota extends DirectoryQuotaUse>(
  quotas: readonly Quota[],
  path: Path,
): Quota[] {
  const isRelated = (other: Path) => other === path || isBelow(other, path) || isBelow(path, other);
  return sortFullestFirst(quotas.filter((quota) => isRelated(quota.path as Path)));
}

/** Returns a string such as `85 of 100 files, 2.0 MiB of 64.0 MiB`. */
export const formatQuotaUse = ({ files, filesMax, bytes, bytesMax }: DirectoryQuotaUse): string =>
  [
    ...(filesMax === null ? [] : [`${files} of ${filesMax} files`]),
    ...(bytesMax === null ? [] : [`${formatByteSize(bytes)} of ${formatByteSize(bytesMax)}`]),
  ].join(', ');
