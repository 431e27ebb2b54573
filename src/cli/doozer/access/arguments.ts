// Parses the client names and patterns of `doozer access`. Tolerates harmless slips and explains
// how to fix the others.
import { existsSync } from 'node:fs';
import { blanks, limits, typographicQuotes, utf8 } from '../../../base/index.ts';
import {
  accessDirectory,
  controlDirectory,
  keysDirectory,
  seenDirectory,
} from '../../../core/paths/index.ts';
import type { ClientPermissions } from '../../../operations/access.ts';
import { isAccessName, operatorName } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { AccessContext } from './options.ts';

/**
 * Whitespace and quotes around an argument, left by copy and paste or by a shell that uses other
 * quotes.
 */
const wrapping = `[${blanks}'"\`${typographicQuotes}]+`;
const outer = new RegExp(`^${wrapping}|${wrapping}$`, 'g');
const between = new RegExp(`[${blanks}]+`);
const hasWildcard = (text: string): boolean => /[*?]/.test(text);

/** Normalises and validates a client name. @throws CliError */
export function parseClientName(text: string): string {
  const name = text.replace(outer, '').toLowerCase().replace(`${accessDirectory}/`, '');
  if (isAccessName(name)) return name;
  if (name === operatorName) {
    throw invalidArgument(
      `"${name}" is reserved for clients that use DOOZERD_SECRET, which have full access; choose another name`,
    );
  }
  const near = name.replaceAll(/[^a-z0-9_-]+/g, '-').replaceAll(/^[-_]+|-+$/g, '');
  const example = isAccessName(near) ? near : 'deploy';
  throw invalidArgument(
    `invalid client name "${text}": use up to 63 letters, digits, - and _, such as ${example}`,
  );
}

/**
 * Returns the only argument. Explains a further one that looks like a mistyped option, a pattern
 * without its option, or a shell expansion. @throws CliError
 */
export function takeAccountArgument(words: readonly string[], command: 'add' | 'change'): string {
  const dashed = words.find((word) => /^[\u2010-\u2015\u2212]/.test(word));
  if (dashed !== undefined) {
    throw invalidArgument(`"${dashed}" begins with a typographic dash; retype it with -`);
  }
  const stray = words.find((word) => word.includes('/'));
  if (stray !== undefined)
    throw invalidArgument(
      `unexpected argument "${stray}": each pattern needs its own --read or --write, and quotes so that the shell does not expand it: --write '/config/**'`,
    );
  if (words.length === 1) return words[0] ?? '';
  const use = `doozer access ${command} NAME --read GLOB --write GLOB`;
  throw new CliError(`doozer: wrong number of arguments; use: ${use}`, status.usage);
}

const listGivenPatterns = ({ options }: AccessContext): string[] => [
  ...options.read,
  ...options.write,
];

/** Parses `--read` and `--write` for the client `name`. @throws CliError */
export function parsePermissions({ options }: AccessContext, name: string): ClientPermissions {
  const read = parsePatterns('read', options.read);
  const write = parsePatterns('write', options.write);
  const count = read.length + write.length;
  if (count === 0) {
    throw invalidArgument(
      `${name} would have no permissions; give --read GLOB, --write GLOB or both`,
    );
  }
  const { accessPatternsMax: max } = limits;
  if (count > max) {
    throw invalidArgument(
      `${name} would have ${count} patterns, but the limit is ${max}; a path without * counts as two, "/a/**" as one`,
    );
  }
  return { read, write };
}

/** Warns about patterns that the shell may have expanded. */
export function warnAboutLocalFiles(context: AccessContext): void {
  for (const path of listGivenPatterns(context).filter((given) => existsSync(given))) {
    context.printNotice(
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
function parsePatterns(right: 'read' | 'write', texts: readonly string[]): string[] {
  const words = texts.flatMap((text) => text.replace(outer, '').split(between));
  return [...new Set(words.flatMap((word) => parsePattern(right, word)))];
}

function parsePattern(right: 'read' | 'write', word: string): string[] {
  const text = `/${word}`.replaceAll(/\/{2,}/g, '/');
  if (word === '') throw invalidArgument(`--${right} is empty; is a shell variable unset?`);
  if (text === '/')
    throw invalidArgument(`--${right} / is ambiguous; to grant access to everything, use '/**'`);
  if (/,(?:\/|$)/.test(text)) {
    throw invalidArgument(`"${word}" looks like a list: each pattern needs its own --${right}`);
  }
  const invalidCharacter = /[^\w/.\-:@+=~,*?]/u.exec(text)?.[0];
  if (invalidCharacter !== undefined)
    throw invalidArgument(`invalid pattern "${word}": paths cannot contain ${invalidCharacter}`);
  if (utf8(text).length > limits.pathBytesMax) {
    throw invalidArgument(`a pattern is longer than the limit of ${limits.pathBytesMax} bytes`);
  }
  const path = text.replace(/\/$/, '');
  const isWithin = (directory: string): boolean =>
    path === directory || path.startsWith(`${directory}/`);
  const isReserved =
    right === 'read'
      ? isWithin(accessDirectory) || isWithin(seenDirectory)
      : isWithin(controlDirectory) && !isWithin(keysDirectory);
  if (isReserved) {
    throw invalidArgument(
      `cannot grant permission to ${right} ${path}: it requires DOOZERD_SECRET`,
    );
  }
  const isDirectory = text.endsWith('/') && !path.endsWith('**');
  if (isDirectory || word.includes('//')) {
    throw invalidArgument(
      `--${right} "${word}" has an empty name, as when a variable is not set. If you mean all of it, write '${isDirectory ? `${path}/**` : path}'`,
    );
  }
  return hasWildcard(path) ? [path] : [path, `${path}/**`];
}

const invalidArgument = (reason: string): CliError => new CliError(`Error: ${reason}`);
