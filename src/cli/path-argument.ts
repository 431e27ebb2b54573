import { ClusterError, shown, trimmed } from '../base/index.ts';
import { parsePath, pathForm } from '../core/paths/index.ts';
import type { VerbContext } from './verb.ts';

/**
 * Guesses the intended path by removing the whitespace, quotes and slashes that scripts and editors
 * leave around it.
 */
const nearest = (text: string): string => `/${trimmed(text).replace(/^["'/]+|["'/]+$/g, '')}`;

const missing = (text: string): string =>
  `paths begin with a slash; did you mean "${shown(nearest(text))}"?`;

/** Checks that a path argument starts with a slash. @throws ERR_BAD_PATH with a suggestion. */
export function pathArgument(text: string): string {
  if (text.startsWith('/')) return text;
  const line =
    text === '' ? 'The path is empty' : `Invalid path "${shown(text)}": ${missing(text)}`;
  throw new ClusterError('ERR_BAD_PATH', line);
}

/**
 * Returns true for an absolute path. Other paths are not queried, because the client library would
 * emit a warning.
 */
export const canBe = (text: string): boolean => text.startsWith('/');

/** Returns a hint for a "not found" message if the path lacks its leading slash. */
export const slashHint = (text: string): string =>
  text === '' || /^[/*?]/.test(text) ? '' : `: ${missing(text)}`;

/** Warns about a path or glob without a leading slash, which is accepted for compatibility. */
export function noteSlash({ note }: Pick<VerbContext, 'note'>, text: string): void {
  const hint = slashHint(text);
  if (hint !== '') note(`doozer: "${shown(text)}" cannot match a file${hint}`);
}

/**
 * Warns about an invalid path, such as "/a\r" in a script with CRLF line endings, for which the
 * command prints nothing.
 */
export function notePath(context: Pick<VerbContext, 'note'>, text: string): void {
  if (!canBe(text)) return noteSlash(context, text);
  if (parsePath(text) !== null) return;
  const near = nearest(text);
  const hint = parsePath(near) === null ? pathForm : `did you mean "${shown(near)}"?`;
  context.note(`doozer: ${JSON.stringify(shown(text))} cannot match a file; ${hint}`);
}
