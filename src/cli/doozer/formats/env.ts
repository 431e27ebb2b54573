// The `.env` format. dotenv decodes each value, but it skips the lines that it cannot parse, so this
// file finds the assignments and reports everything else.
import { parse as parseDotenv } from 'dotenv';
import { quoteForShell, typographicQuotes } from '../../../base/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { NameSample } from '../../kit/output/name-list.ts';
import { checkKeyLength, type DocumentCollector } from './collector.ts';
import { toRelativePath, toVariableName } from './env-names.ts';
import {
  anyEnvMarker,
  anyMarker,
  envMarkers,
  isMarker,
  resemblesMarker,
} from './export-markers.ts';
import {
  type DocumentEntry,
  decodeBase64,
  encodeBase64,
  encodeText,
  fragileCharacter,
  InputError,
  toText,
} from './format.ts';

/** The comment after a binary value. A prefix such as "base64:" occurs in real values. */
const base64Comment = '# doozer:base64';

/**
 * The comment after a quoted value that ends with a backslash. A dotenv library that takes the closing
 * quote for an escaped one stops at this apostrophe, instead of swallowing the next variable.
 */
const backslashComment = "# the value's last character is a backslash";

function endOfLine(text: string, from: number): number {
  const end = text.indexOf('\n', from);
  return end < 0 ? text.length : end;
}

export function parseEnv(text: string, collector: DocumentCollector): void {
  for (let start = 0, end = 0; start < text.length; start = end + 1) {
    end = endOfLine(text, start);
    const line = text.slice(start, end);
    if (/^\s*(?:#|$)/.test(line)) continue;
    const [head, variable] = /^\s*(?:export\s+)?([\w.-]+)\s*=\s*/.exec(line) ?? [];
    if (head === undefined || variable === undefined) {
      const cause = line.includes('=')
        ? 'a name may contain only letters, digits, "_", "." and "-"'
        : 'expected NAME=VALUE; put a value of several lines in quotes';
      throw new InputError(start, cause);
    }
    if (isMarker(variable)) continue;
    checkKeyLength(variable, start);
    const name = collector.keyToRelativePath(toRelativePath(variable), start);
    const valueAt = start + head.length;
    const shell = readShellValue(text, valueAt);
    if (shell !== null) {
      end = shell.end;
      collector.add({ name, body: encodeText(shell.value, start) }, start);
      continue;
    }
    if (/^["'`]/.test(text.charAt(valueAt))) end = endOfQuotedValue(text, valueAt);
    else checkUnquotedValue(line.slice(head.length - 1), start);
    const source = text.slice(valueAt, end).trimEnd();
    const { V: value = '' } = parseDotenv(`V=${source}`);
    const decode = source.endsWith(base64Comment) ? decodeBase64 : encodeText;
    collector.add({ name, body: decode(value, start) }, start);
  }
}

/**
 * Reads a value in which a shell's `'\''` stands for an apostrophe, or which has `backslashComment`,
 * and returns it with the end of its last line. Returns `null` for any other value.
 */
function readShellValue(text: string, open: number): { value: string; end: number } | null {
  if (text[open] !== "'") return null;
  const splice = "'\\''";
  const first = text.indexOf("'", open + 1);
  let close = first;
  while (close >= 0 && text.startsWith(splice, close))
    close = text.indexOf("'", close + splice.length);
  if (close < 0) return null;
  const end = endOfLine(text, close);
  const rest = text.slice(close + 1, end);
  const isShell = close === first ? rest.trim() === backslashComment : /^(?:\s*$|\s+#)/.test(rest);
  if (!isShell) return null;
  return { value: text.slice(open + 1, close).replaceAll(splice, "'"), end };
}

/** Returns the end of the line on which the quote at `open` is closed. */
function endOfQuotedValue(text: string, open: number): number {
  const quote = text.charAt(open);
  const [atLineEnd, atComment] = [/[^\S\n]*(?:\n|$)/y, /[^\S\n]*#/y];
  for (let at = text.indexOf(quote, open + 1); at >= 0; at = text.indexOf(quote, at + 1)) {
    atLineEnd.lastIndex = at + 1;
    atComment.lastIndex = at + 1;
    // A backslash before the last quote of a line is part of the value, as in "C:\temp\".
    const isEscaped = text[at - 1] === '\\';
    if (atLineEnd.test(text) || (!isEscaped && atComment.test(text))) return endOfLine(text, at);
    if (!isEscaped) break;
  }
  throw new InputError(open, `the quote ${quote} is not closed, or text follows the closing quote`);
}

/** `text` starts with the character before the value. */
function checkUnquotedValue(text: string, offset: number): void {
  // dotenv would drop the rest of the line, while a shell and Docker keep it.
  if (/^[^#]*[^\s#]#/.test(text)) {
    throw new InputError(
      offset,
      '"#" may start a comment or belong to the value; quote the value, or put a space before the comment',
    );
  }
  if (new RegExp(`^.[${typographicQuotes}].*[${typographicQuotes}]$`).test(text.trimEnd())) {
    throw new InputError(offset, 'the value is in typographic quotes; use straight ones');
  }
}

const caveats = {
  base64:
    'these values are written in base64, which only "doozer import" decodes; use --format json or yaml for other programs',
  shellOnly:
    'these values are quoted for a shell and "doozer import", and dotenv libraries may misread them',
  name: 'a shell cannot read these names',
  marker: 'these names are omitted, because they mark the start and end of an export',
};

type Caveat = keyof typeof caveats;

/**
 * Prefers the quoting that dotenv and a shell read alike. Where there is none, it follows the shell,
 * so that sourcing the file runs nothing.
 */
function formatValue(body: Uint8Array): readonly [text: string, caveat: Caveat | null] {
  const text = toText(body);
  if (
    text !== null &&
    !fragileCharacter.test(text) &&
    !anyMarker.test(text) &&
    !anyEnvMarker.test(text)
  ) {
    // zsh replaces an unquoted "=name" with the path of that program.
    if (/^[\w.,:/@+=-]*$/.test(text) && !/(?:^|:)=/.test(text)) return [text, null];
    if (!/'|\\$/.test(text)) return [`'${text}'`, null];
    if (!/["$`\\]/.test(text)) return [`"${text}"`, null];
    // dotenv may end such a value after its first line, and take a later one for another variable.
    if (!/\n[^\S\n]*(?:export\s+)?[\w.-]+(?:\s*=|:\s)/.test(text))
      return [
        `${quoteForShell(text)}${text.endsWith('\\') ? ` ${backslashComment}` : ''}`,
        'shellOnly',
      ];
  }
  return [`${encodeBase64(body)} ${base64Comment}`, 'base64'];
}

export const needsBase64 = (body: Uint8Array): boolean => formatValue(body)[1] === 'base64';

/**
 * An export up to this size has no markers, so that its readers see no additional variables.
 * It is complete before its first byte is printed, and fits into a pipe in one write.
 */
const unmarkedBytesMax = 32 * 1024;

export async function* printEnv(
  entries: AsyncIterable<DocumentEntry>,
  warn: (warning: string) => void,
): AsyncGenerator<string> {
  let held: string | null = '';
  let bytes = 0;
  for await (const line of formatLines(entries, warn)) {
    if (held === null) {
      yield line;
      continue;
    }
    held += line;
    bytes += Buffer.byteLength(line);
    if (bytes <= unmarkedBytesMax) continue;
    yield `${envMarkers.start}\n${held}`;
    held = null;
  }
  yield held ?? `${envMarkers.end}\n`;
}

async function* formatLines(
  entries: AsyncIterable<DocumentEntry>,
  warn: (warning: string) => void,
): AsyncGenerator<string> {
  const affected = new Map<Caveat, NameSample>();
  const record = (caveat: Caveat, variable: string): void => {
    affected.set(caveat, (affected.get(caveat) ?? new NameSample()).add(variable));
  };
  for await (const { body, name } of entries) {
    const variable = toVariableName(name);
    if (variable === null) {
      throw new CliError(
        `Error: the name "${name}" cannot be written in a .env file; use --format json or yaml`,
      );
    }
    if (resemblesMarker(variable)) {
      record('marker', variable);
      continue;
    }
    const [value, caveat] = formatValue(body);
    if (caveat !== null) record(caveat, variable);
    if (!/^[A-Za-z_]\w*$/.test(variable)) record('name', variable);
    yield `${variable}=${value}\n`;
  }
  for (const [caveat, sample] of affected) warn(`${caveats[caveat]}: ${sample.format()}`);
}
