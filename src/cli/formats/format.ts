// What the formats of `import` and `export` have in common.
import { base64Key, toExportText as toText, truncateForMessage, utf8 } from '../../base/index.ts';
import { CliError } from '../output/cli-error.ts';

/** A file in a document. `name` is its path relative to the directory, such as `db/host`. */
export type DocumentEntry = { readonly name: string; readonly body: Uint8Array };

/** Formats files that arrive in walk order, without holding them in memory. */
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

/** The error for a mistake in `source`, which is a file name or "standard input". */
export const lineError = (source: string, line: number, reason: string): CliError =>
  new CliError(`Error: ${source}, line ${line}: ${reason}; nothing was written`);

export const quoteKey = (text: string): string => JSON.stringify(truncateForMessage(text));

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
  if (!/\p{Cs}/u.test(text)) return utf8(text);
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
  /** The directories that begin with this entry. */
  readonly openedDirectories: readonly string[];
  readonly key: string;
  readonly body: Uint8Array;
};

export async function* nestEntries(
  entries: AsyncIterable<DocumentEntry>,
): AsyncGenerator<NestedEntry> {
  let open: readonly string[] = [];
  for await (const { body, name } of entries) {
    const directories = name.split('/');
    const key = directories.pop() ?? '';
    let depth = 0;
    while (depth < open.length && open[depth] === directories[depth]) depth++;
    yield { sharedDirectoryCount: depth, openedDirectories: directories.slice(depth), key, body };
    open = directories;
  }
}

export const indent = (depth: number): string => '  '.repeat(depth);

/** Runs a recursive parser. @throws InputError if the document overflows the stack. */
export function withDepthCheck<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof RangeError
      ? new InputError(0, 'the document is nested too deeply')
      : error;
  }
}

/** Formats a body on one line, for a diff. */
export function formatBody(body: Uint8Array): string {
  const text = toText(body);
  return text === null ? `(${body.length} bytes of binary data)` : quoteText(text);
}
