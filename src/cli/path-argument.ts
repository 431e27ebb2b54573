import { ClusterError, shown, trimmed } from '../base/index.ts';
import { parsePath, pathForm } from '../core/paths/index.ts';
import type { VerbContext } from './verb.ts';

/** Without the blanks, line ends, quotes and slashes that scripts and editors leave around a path. */
const nearest = (text: string): string => `/${trimmed(text).replace(/^["'/]+|["'/]+$/g, '')}`;

const missing = (text: string): string =>
  `paths begin with a slash; did you mean "${shown(nearest(text))}"?`;

/** A path as it was typed. @throws ERR_BAD_PATH, with the one that was meant, where the slash is missing. */
export function pathArgument(text: string): string {
  if (text.startsWith('/')) return text;
  const line = text === '' ? 'The path is empty' : `"${shown(text)}" is no path: ${missing(text)}`;
  throw new ClusterError('ERR_BAD_PATH', line);
}

/** Whether anything can be there. The client library would warn a programmer who asks for it all the same. */
export const canBe = (text: string): boolean => text.startsWith('/');

/** What to add where nothing was found, if it is for want of a slash. */
export const slashHint = (text: string): string =>
  text === '' || /^[/*?]/.test(text) ? '' : `: ${missing(text)}`;

/** Tells it of a path or glob that is taken all the same, as it always was. */
export function noteSlash({ note }: Pick<VerbContext, 'note'>, text: string): void {
  const hint = slashHint(text);
  if (hint !== '') note(`doozer: "${shown(text)}" names no file${hint}`);
}

/** The same for a path. Nothing is printed for one that no file can have, such as "/a\r" in a script with CRLF. */
export function notePath(context: Pick<VerbContext, 'note'>, text: string): void {
  if (!canBe(text)) return noteSlash(context, text);
  if (parsePath(text) !== null) return;
  const near = nearest(text);
  const hint = parsePath(near) === null ? pathForm : `did you mean "${shown(near)}"?`;
  context.note(`doozer: ${JSON.stringify(shown(text))} names no file; ${hint}`);
}
