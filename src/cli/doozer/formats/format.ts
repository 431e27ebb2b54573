// What the formats of `import` and `export` have in common.
import {
  base64Key,
  escapeControls,
  limits,
  toExportText as toText,
  truncateForMessage,
} from '../../../base/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';

/** A file in a document. `name` is its path relative to the directory, such as `db/host`. */
export type DocumentEntry = {
  readonly name: string;
  readonly body: Uint8Array;
  /** For each part of `name`, whether to print it as an item of a list. */
  readonly isItem?: readonly boolean[];
};

/** Formats files that arrive directory by directory, without holding them in memory. */
export type Printer = (
  entries: AsyncIterable<DocumentEntry>,
  warn: (warning: string) => void,
) => AsyncIterable<string>;

/** A mistake in a document, at an offset in its text. */
export class InputError extends Error {
  override readonly name = 'InputError';
  readonly offset: number;

  constructor(offset: number, reason: string) {
    super(reason);
    this.offset = offset;
  }
}

export const tooDeepError = (offset: number): InputError =>
  new InputError(offset, 'the document is nested too deeply');

export const tooManyKeysError = (offset: number): InputError =>
  new InputError(
    offset,
    `the document has more than ${limits.importKeysMax} keys; import its parts one at a time`,
  );

/** The error for a mistake in `source`, which is a file name or "standard input". */
export const lineError = (source: string, line: number, reason: string): CliError =>
  new CliError(`Error: ${source}, line ${line}: ${reason}; nothing was written`);

export const quoteKey = (text: string): string =>
  escapeControls(JSON.stringify(truncateForMessage(text)));

export { base64Key, toText };

export const encodeBase64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/** Unlike `Buffer.from`, rejects other characters and missing padding, which suggests truncation. */
export function decodeBase64(text: string, offset: number): Uint8Array {
  const compact = text.replace(/\s/g, '');
  const bytes = Buffer.from(compact, 'base64');
  if (encodeBase64(bytes) === compact) return bytes;
  const [stray] = /[^A-Za-z0-9+/=]/u.exec(compact) ?? [];
  const cause =
    stray === undefined ? 'it is truncated or wrongly padded' : `it contains ${quoteKey(stray)}`;
  throw new InputError(offset, `the value is not valid base64: ${cause}`);
}

/** Encodes a text value. Half of a surrogate pair would silently become another character. */
export function encodeText(text: string, offset: number): Uint8Array {
  if (!/\p{Cs}/u.test(text)) {
    // Small buffers share their memory, which halves the size of a small value.
    const { buffer, byteOffset, length } = Buffer.from(text);
    return new Uint8Array(buffer, byteOffset, length);
  }
  throw new InputError(
    offset,
    'the value contains half of a surrogate pair, such as \\ud800, which is not text',
  );
}

/** Characters that editors, terminals or parsers change or drop, unless they are escaped. */
export const fragileCharacter = /(?![\n\t])[\p{Cc}\u2028-\u202e\u2066-\u2069\ufeff\ufffe\uffff]/u;

/** Quotes text in the syntax that JSON and YAML share. */
export const quoteText = (text: string): string =>
  JSON.stringify(text).replace(
    new RegExp(fragileCharacter, 'gu'),
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** An entry's position in a nested document, relative to the previous entry. */
export type NestedEntry = {
  /** The number of directories that stay open. */
  readonly sharedDirectoryCount: number;
  /** The names of the directories that begin with this entry, and then its own. An item has `null`. */
  readonly keys: readonly (string | null)[];
  readonly body: Uint8Array;
};

export async function* nestEntries(
  entries: AsyncIterable<DocumentEntry>,
): AsyncGenerator<NestedEntry> {
  let open: readonly string[] = [];
  for await (const { body, isItem, name } of entries) {
    const names = name.split('/');
    let depth = 0;
    while (depth < open.length && open[depth] === names[depth]) depth++;
    const keys = names.map((key, at) => (isItem?.[at] ? null : key)).slice(depth);
    yield { sharedDirectoryCount: depth, keys, body };
    open = names.slice(0, -1);
  }
}

export const indent = (depth: number): string => '  '.repeat(depth);

/** Runs a recursive parser. @throws InputError if the document overflows the stack. */
export function withDepthCheck<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof RangeError ? tooDeepError(0) : error;
  }
}

/** Formats a body on one line, for a diff. */
export function formatBody(body: Uint8Array): string {
  const text = toText(body);
  return text === null ? `(${body.length} bytes of binary data)` : quoteText(text);
}
