// The `.env` format. dotenv decodes each value, but it skips the lines that it cannot parse, so this
// file finds the assignments and reports everything else.
import { parse as parseDotenv } from 'dotenv';
import { CliError } from '../cli-error.ts';
import { typographicQuotes } from '../quoted.ts';
import { toRelativePath, toVariableName } from './env-names.ts';
import {
  type AddEntry,
  decodeBase64,
  type Entry,
  encodeBase64,
  encodeText,
  type Format,
  fragileCharacter,
  InputError,
  toText,
} from './format.ts';

export const format: Format = { parse, print };

/** The comment after a binary value. A prefix such as "base64:" occurs in real values. */
const base64Comment = '# doozer:base64';

function endOfLine(text: string, from: number): number {
  const end = text.indexOf('\n', from);
  return end < 0 ? text.length : end;
}

function parse(text: string, add: AddEntry): void {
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
    const valueAt = start + head.length;
    if (/^["'`]/.test(text.charAt(valueAt))) end = endOfQuotedValue(text, valueAt);
    else checkUnquotedValue(line.slice(head.length - 1), start);
    const source = text.slice(valueAt, end).trimEnd();
    const { V: value = '' } = parseDotenv(`V=${source}`);
    const decode = source.endsWith(base64Comment) ? decodeBase64 : encodeText;
    add({ name: toRelativePath(variable), body: decode(value, start) }, start);
  }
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

/** Uses only the quoting that dotenv and a shell read alike, so that sourcing the file runs nothing. */
function formatValue(body: Uint8Array): string {
  const text = toText(body);
  if (text !== null && !fragileCharacter.test(text)) {
    if (/^[\w.,:/@+=-]*$/.test(text)) return text;
    if (!/'|\\$/.test(text)) return `'${text}'`;
    if (!/["$`\\]/.test(text)) return `"${text}"`;
  }
  return `${encodeBase64(body)} ${base64Comment}`;
}

async function* print(entries: AsyncIterable<Entry>): AsyncGenerator<string> {
  for await (const { body, name } of entries) {
    const variable = toVariableName(name);
    if (variable === null) {
      throw new CliError(
        `Error: the name "${name}" cannot be written in a .env file; use --format json or yaml`,
      );
    }
    yield `${variable}=${formatValue(body)}\n`;
  }
}
