// Parses the client names and patterns of `doozer access`. Tolerates harmless slips and explains
// how to fix the others.
import { existsSync } from 'node:fs';
import { blanks, limits, utf8 } from '../../base/index.ts';
import { accessFolder, controlFolder, keysFolder, seenFolder } from '../../core/paths/index.ts';
import { isAccessName, operatorName } from '../../protocol/index.ts';
import { Complaint } from '../complaint.ts';
import { allGiven } from '../go-flags.ts';
import { typographicQuotes } from '../quoted.ts';
import type { VerbContext } from '../verb.ts';
import type { Rights } from './clients.ts';

/**
 * Whitespace and quotes around an argument, left by copy and paste or by a shell that uses other
 * quotes.
 */
const wrapping = `[${blanks}'"\`${typographicQuotes}]+`;
const outer = new RegExp(`^${wrapping}|${wrapping}$`, 'g');
const between = new RegExp(`[${blanks}]+`);
const isWild = (text: string): boolean => /[*?]/.test(text);

/** Normalises and validates a client name. @throws CliError */
export function nameGiven(text: string): string {
  const name = text.replace(outer, '').toLowerCase().replace(`${accessFolder}/`, '');
  if (isAccessName(name)) return name;
  if (name === operatorName) {
    throw wrong(
      `"${name}" is reserved for clients that use DOOZER_RWSECRET, which have full access; choose another name`,
    );
  }
  const near = name.replaceAll(/[^a-z0-9_-]+/g, '-').replaceAll(/^[-_]+|-+$/g, '');
  const such = isAccessName(near) ? near : 'deploy';
  throw wrong(
    `invalid client name "${text}": use up to 63 letters, digits, - and _, such as ${such}`,
  );
}

/**
 * Rejects arguments that look like a mistyped option, a pattern without its option, or a shell
 * expansion. @throws CliError
 */
export function refuseStray(words: readonly string[]): void {
  const dashed = words.find((word) => /^[\u2010-\u2015\u2212]/.test(word));
  if (dashed !== undefined) {
    throw wrong(`"${dashed}" begins with a typographic dash; retype it with -`);
  }
  const stray = words.find((word) => word.includes('/'));
  if (stray === undefined) return;
  throw wrong(
    `unexpected argument "${stray}": each pattern needs its own -read or -write, and quotes so that the shell does not expand it: -write '/config/**'`,
  );
}

const rightsFlags = ({ flags }: VerbContext): string[] => [
  ...allGiven(flags, 'read'),
  ...allGiven(flags, 'write'),
];

export const hasRightsGiven = (context: VerbContext): boolean => rightsFlags(context).length > 0;

/** Parses `-read` and `-write` for the client `name`. @throws CliError */
export function rightsGiven({ flags }: VerbContext, name: string): Rights {
  const read = patternsGiven('read', allGiven(flags, 'read'));
  const write = patternsGiven('write', allGiven(flags, 'write'));
  const count = read.length + write.length;
  if (count === 0) {
    throw wrong(`${name} would have no permissions; give -read GLOB, -write GLOB or both`);
  }
  const { accessPatternsMax: max } = limits;
  if (count > max) {
    throw wrong(
      `${name} would have ${count} patterns, but the limit is ${max}; a path without * counts as two, "/a/**" as one`,
    );
  }
  return { read, write };
}

/** Warns about patterns that the shell may have expanded. */
export function noteLocalFiles(context: VerbContext): void {
  for (const path of rightsFlags(context).filter((given) => existsSync(given))) {
    context.note(
      `${path} is also a local file; if you typed a pattern, quote it so that the shell does not expand it`,
    );
  }
}

/**
 * Converts arguments to patterns. A path without * or ? covers both a file and a directory tree at
 * that path, since one may replace the other later.
 *
 * @throws CliError
 */
function patternsGiven(right: 'read' | 'write', texts: readonly string[]): string[] {
  const words = texts.flatMap((text) => text.replace(outer, '').split(between));
  return [...new Set(words.flatMap((word) => patternsOf(right, word)))];
}

function patternsOf(right: 'read' | 'write', word: string): string[] {
  const text = `/${word}`.replaceAll(/\/{2,}/g, '/');
  if (word === '') throw wrong(`-${right} is empty; is a shell variable unset?`);
  if (text === '/')
    throw wrong(`-${right} / is ambiguous; to grant access to everything, use '/**'`);
  if (/,(?:\/|$)/.test(text)) {
    throw wrong(`"${word}" looks like a list: each pattern needs its own -${right}`);
  }
  const odd = /[^\w/.\-:@+=~,*?]/u.exec(text)?.[0];
  if (odd !== undefined) throw wrong(`invalid pattern "${word}": paths cannot contain ${odd}`);
  if (utf8(text).length > limits.pathBytesMax) {
    throw wrong(`a pattern is longer than the limit of ${limits.pathBytesMax} bytes`);
  }
  const isFolder = text.endsWith('/');
  const path = isFolder ? text.slice(0, -1) : text;
  const isIn = (folder: string): boolean => path === folder || path.startsWith(`${folder}/`);
  const isClosed =
    right === 'read'
      ? isIn(accessFolder) || isIn(seenFolder)
      : isIn(controlFolder) && !isIn(keysFolder);
  if (isClosed) {
    throw wrong(`cannot grant permission to ${right} ${path}: it requires DOOZER_RWSECRET`);
  }
  if (path.endsWith('**') || (isWild(path) && !isFolder)) return [path];
  return isFolder ? [`${path}/**`] : [path, `${path}/**`];
}

const wrong = (reason: string): Complaint => new Complaint(`Error: ${reason}`);
