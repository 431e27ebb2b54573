// The files in /ctl/quota, each of which sets the quota of one directory.
import { decodeText, isRecord, utf8 } from '../../../base/index.ts';
import { baseName, isBelow, type Path, quotasDirectory, rootPath } from '../../paths/index.ts';
import { isCountedByQuotas, type QuotaLimits, quotaRules } from './directory-quotas.ts';

const quotaFileName = '.quota';

export const toQuotaFile = (directory: Path): Path =>
  `${quotasDirectory}${directory === rootPath ? '' : directory}/${quotaFileName}` as Path;

export const isQuotaFile = (path: Path): boolean =>
  isBelow(path, quotasDirectory) && baseName(path) === quotaFileName;

/** The inverse of `toQuotaFile`. */
export const toQuotaDirectory = (file: Path): Path =>
  (file.slice(quotasDirectory.length, -quotaFileName.length - 1) || rootPath) as Path;

/** Returns the reason why `directory` cannot have a quota, or `null`. The texts are frozen. */
export function checkQuotaDirectory(directory: Path): string | null {
  if (!isCountedByQuotas(directory))
    return `"${directory}" cannot have a quota, because the cluster must be able to write below /ctl`;
  return directory.length > quotaRules.pathBytesMax
    ? `The path of a directory with a quota has at most ${quotaRules.pathBytesMax} bytes, not ${directory.length}; choose a directory above it`
    : null;
}

export const formatQuotaLimits = ({ filesMax, bytesMax }: QuotaLimits): Uint8Array =>
  utf8(JSON.stringify({ files: filesMax ?? undefined, bytes: bytesMax ?? undefined }));

const isMaximum = (value: unknown): value is number | null =>
  value === null || (Number.isSafeInteger(value) && (value as number) >= 0);

/** Returns `null` unless `body` sets at least one maximum and nothing else. */
export function parseQuotaLimits(body: Uint8Array): QuotaLimits | null {
  if (body.length > quotaRules.fileBytesMax) return null;
  let value: unknown;
  try {
    value = JSON.parse(decodeText(body) ?? '');
  } catch {
    return null;
  }
  if (!isRecord(value)) return null;
  const { files = null, bytes = null, ...others } = value;
  if (!isMaximum(files) || !isMaximum(bytes) || Object.keys(others).length > 0) return null;
  if (files === null && bytes === null) return null;
  // `Math.abs` turns -0 into 0.
  return {
    filesMax: files === null ? null : Math.abs(files),
    bytesMax: bytes === null ? null : Math.abs(bytes),
  };
}
