import { ClusterError, trimBlanks, truncateForMessage } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { parsePath, pathSyntaxHint } from '../../../core/paths/index.ts';
import { CliError } from '../output/cli-error.ts';

/**
 * Guesses the intended path by removing the whitespace, quotes and slashes that scripts and editors
 * leave around it.
 */
const guessPath = (text: string): string => `/${trimBlanks(text).replace(/^["'/]+|["'/]+$/g, '')}`;

const missingSlashHint = (text: string): string =>
  `paths begin with a slash; did you mean "${truncateForMessage(guessPath(text))}"?`;

/** Checks that a path argument starts with a slash. @throws ERR_BAD_PATH with a suggestion. */
export function checkPathArgument(text: string): string {
  if (text.startsWith('/')) return text;
  const line =
    text === ''
      ? 'The path is empty'
      : `Invalid path "${truncateForMessage(text)}": ${missingSlashHint(text)}`;
  throw new ClusterError('ERR_BAD_PATH', line);
}

/** Returns a hint for a "not found" message if the path lacks its leading slash. */
export const slashHint = (text: string): string =>
  text === '' || /^[/*?]/.test(text) ? '' : `: ${missingSlashHint(text)}`;

/** @throws ERR_BAD_PATH for a glob that cannot match, because it lacks its leading slash. */
export function checkGlobArgument(text: string): void {
  if (!/^[*?]/.test(text)) checkPathArgument(text);
}

/** @throws CliError if `text` is a directory, whose watch would see nothing because only files change. */
export async function rejectDirectory(
  client: Pick<Client, 'stat'>,
  text: string,
  signal: AbortSignal,
): Promise<void> {
  // A nop is reported at the root.
  if (text === '/' || parsePath(text) === null) return;
  // The watch itself reports an outage or a missing permission.
  const found = await client.stat(text, { local: true, signal }).catch(() => null);
  if (found?.kind !== 'directory') return;
  const directory = truncateForMessage(text);
  throw new CliError(
    `Error: "${directory}" is a directory, and only files change; did you mean '${directory}/**'?`,
  );
}

/** Validates a path argument, and removes its trailing slashes. @throws ERR_BAD_PATH with the cause. */
export function parsePathArgument(text: string): string {
  const path = checkPathArgument(text).replace(/(?<=[^/])\/+$/, '');
  if (parsePath(path) !== null) return path;
  throw new ClusterError(
    'ERR_BAD_PATH',
    `Invalid path ${JSON.stringify(truncateForMessage(text))}: ${invalidPathHint(text)}`,
  );
}

/** Like `parsePathArgument`, but rejects a trailing slash, which suggests that the name is missing. */
export function parseFileArgument(text: string): string {
  const path = parsePathArgument(text);
  if (!text.endsWith('/')) return path;
  throw new ClusterError(
    'ERR_BAD_PATH',
    `Invalid path "${truncateForMessage(text)}": a file's path cannot end with a slash`,
  );
}

/** Validates the start of a path, which may end in the middle of a name or after a slash. */
export function parsePrefixArgument(text: string): string {
  if (text === '')
    throw new ClusterError('ERR_BAD_PATH', 'The prefix is empty; to select all files, use "/"');
  const path = parsePathArgument(text);
  return path === text ? path : `${path}/`;
}

function invalidPathHint(text: string): string {
  const near = guessPath(text);
  // A doubled slash usually means that a variable is empty, and "/" would then be a dangerous guess.
  return parsePath(near) === null || near === '/'
    ? pathSyntaxHint
    : `did you mean "${truncateForMessage(near)}"?`;
}
