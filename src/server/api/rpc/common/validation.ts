import { ClusterError, truncateForMessage } from '../../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  type Glob,
  keySpaceFile,
  type Path,
  parsePath,
  pathSyntaxHint,
  sequencePath,
  valueBytesMaxAt,
} from '../../../../core/paths/index.ts';
import { type Command, parseKeySpace, type View } from '../../../../core/tree/index.ts';
import type { ServerLimits } from './client-connection.ts';

/*
 * Request validation shared by both protocols, run before a request reaches the node. Errors are
 * returned rather than thrown, because invalid requests are routine.
 */

/**
 * Validates a path that is written or used in a transaction. A request rejected here consumes no
 * revision.
 */
export function checkPath(
  text: string,
  bounds: ServerLimits,
  action = 'write',
): Path | ClusterError {
  const path = parsePath(text);
  if (path === null) return badPath(text, action);
  // A valid path is ASCII, so its length equals its size in bytes.
  if (path.length > bounds.pathBytesMax) return pathTooLong(text, bounds);
  return path;
}

/** Validates the directory of a `deleteTree` request. */
export function checkDeletableTree(text: string, bounds: ServerLimits): Path | ClusterError {
  if (!`${text}/`.startsWith(`${controlDirectory}/`)) return checkPath(text, bounds, 'delete');
  return new ClusterError(
    'ERR_BAD_PATH',
    `Cannot delete "${truncateForMessage(text)}": the cluster manages ${controlDirectory}`,
  );
}

/** Validates the prefix of a sequential file. Returns `null` if it is valid. */
export function checkPrefix(text: string, bounds: ServerLimits): ClusterError | null {
  // The revision suffix has a fixed width, so any revision gives the same length.
  const path = sequencePath(text, 0);
  if (parsePath(path) === null) return badPath(text, 'create');
  return path.length > bounds.pathBytesMax ? pathTooLong(path, bounds) : null;
}

export function checkGlob(text: string, bounds: ServerLimits): Glob | ClusterError {
  // Check the length first: matching costs pattern length times path length, and the error message
  // echoes the pattern.
  if (text.length > bounds.pathBytesMax) return pathTooLong(text, bounds);
  // This is the original doozerd's wording, which clients may match on.
  return compileGlob(text) ?? new ClusterError('ERR_BAD_GLOB', `invalid glob pattern: ${text}`);
}

/** Returns `null` if the value is within the size limit. */
export function checkBody(
  path: string,
  body: Uint8Array,
  bounds: ServerLimits,
): ClusterError | null {
  const bytesMax = valueBytesMaxAt(path, bounds.valueBytesMax);
  if (body.length <= bytesMax) return null;
  return new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot set "${path}": a value has at most ${bytesMax} bytes, this one ${body.length}`,
  );
}

const badPath = (text: string, action: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_PATH',
    `Cannot ${action} "${truncateForMessage(text)}": ${pathSyntaxHint}`,
  );

const pathTooLong = (text: string, bounds: ServerLimits): ClusterError =>
  new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot take "${truncateForMessage(text)}": a path has at most ${bounds.pathBytesMax} bytes, this one ${text.length}`,
  );

/**
 * Rejects a key space whose counter is negative, which is possible if its file was written before
 * `/ctl/keys` was reserved. The check runs before the proposal because `apply` cannot record a
 * reply with a negative key, and could reject it only in a new behaviour version.
 */
export function checkKeySpace(
  { begin, space: name }: Extract<Command, { readonly kind: 'takeKeys' }>,
  { files }: View,
): ClusterError | null {
  const file = files.get(keySpaceFile(name));
  const space = file === undefined ? null : parseKeySpace(file.body);
  if (begin !== null || space === null || space.form === 'uuid') return null;
  if (space.next >= 0 && (space.form === 'short' || space.epoch >= 0)) return null;
  return new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot take keys of "${name}": its stored counter is negative; set it with "doozer keys -begin N ${name}"`,
  );
}
