import type { ErrorCode } from '../../../base/index.ts';
import { formatRevisionMismatch } from '../../../base/index.ts';
import type { Path } from '../../paths/index.ts';
import { isBelowFile, type Namespace } from '../storage/namespace.ts';
import type { File, GuardRevision, TreeLimits } from '../types.ts';

/**
 * The reason why a command was rejected.
 *
 * Never reword an `errorFileText` or `detail` anywhere in this module. The texts are written to /ctl/err and
 * details are saved in sessions, so both are part of the state digest, and nodes of different
 * releases would diverge.
 */
export type Refusal = {
  readonly code: ErrorCode;
  /** The text written to /ctl/err. It matches the legacy doozerd where an equivalent exists. */
  readonly errorFileText: string;
  readonly detail: string;
};

/** The pseudo-revision of a directory in the legacy protocol. */
const directoryRevision = -2;
/** The guard that makes a write unconditional. */
const unconditional = -1;

/**
 * Checks the path and guard of a set or delete, in the legacy doozerd's order: an ancestor that is
 * a file, then the guard, then a directory at the path.
 *
 * Unlike the legacy doozerd, which destroyed the file, this also rejects a delete below a file.
 *
 * @param old  the file at `path`, if any.
 */
export function checkWrite(
  namespace: Namespace,
  path: Path,
  old: File | undefined,
  guard: GuardRevision,
): Refusal | null {
  let current: number = old?.changed ?? 0;
  if (old === undefined) {
    if (namespace.directories.has(path)) current = directoryRevision;
    else if (isBelowFile(namespace, path)) return belowFile(path);
  }
  if (guard !== unconditional && guard < current) return mismatch(path, current, guard);
  return current === directoryRevision ? isDirectoryRefusal(path) : null;
}

/**
 * Checks the path and body against the cluster's replicated limits, which may differ from this
 * release's defaults.
 */
export function checkSizes(
  { pathBytesMax, valueBytesMax }: TreeLimits,
  path: Path,
  body: Uint8Array,
): Refusal | null {
  if (path.length > pathBytesMax) return tooLarge('path', path.length, pathBytesMax);
  if (body.length > valueBytesMax) return tooLarge('body', body.length, valueBytesMax);
  return null;
}

const belowFile = (path: Path): Refusal => ({
  code: 'ERR_NOT_DIRECTORY',
  errorFileText: 'not a directory',
  detail: `A part of "${path}" is a file`,
});

const isDirectoryRefusal = (path: Path): Refusal => ({
  code: 'ERR_IS_DIRECTORY',
  errorFileText: 'is a directory',
  detail: `"${path}" is a directory`,
});

const mismatch = (path: Path, currentRevision: number, guardRevision: number): Refusal => ({
  code: 'ERR_REV_MISMATCH',
  errorFileText: 'rev mismatch',
  detail: formatRevisionMismatch({ path, currentRevision, guardRevision }),
});

const tooLarge = (what: string, bytes: number, bytesMax: number): Refusal => ({
  code: 'ERR_TOO_LARGE',
  errorFileText: 'too large',
  detail: `The ${what} has ${bytes} bytes, the limit is ${bytesMax}`,
});

export const badMutation = (detail: string): Refusal => ({
  code: 'ERR_BAD_ARGUMENT',
  errorFileText: 'bad mutation',
  detail,
});
