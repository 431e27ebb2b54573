import { decodeTextFile } from '../../base/index.ts';
import { DocumentError } from './document-error.ts';
import { type DocumentFormat, isCollection } from './settings.ts';
import type { NextTurn } from './value-checker.ts';

const formatByEnding: ReadonlyMap<string, DocumentFormat> = new Map([
  ['.json', 'json'],
  ['.jsonc', 'json'],
  ['.yaml', 'yaml'],
  ['.yml', 'yaml'],
  ['.toml', 'toml'],
]);

/** The endings of documents, for messages. */
export const documentEndings = [...formatByEnding.keys()].join(', ').replace(/,(?!.*,)/, ' or');

/** Returns the format that the ending of `path` names, in any letter case. */
export const formatOfDocument = (path: string): DocumentFormat | null =>
  formatByEnding.get(path.slice(path.lastIndexOf('.')).toLowerCase()) ?? null;

/** Returns the text of a file, with line feeds. @throws DocumentError */
export function decodeDocument(body: Uint8Array): string {
  const decoded = decodeTextFile(body);
  if (decoded.kind === 'invalid') throw new DocumentError(decoded.line, decoded.reason);
  return decoded.text;
}

/** Returns `undefined` for a text that has only blanks and comments. */
type Parser = (text: string, nextTurn: NextTurn) => unknown;

const loaders: Readonly<Record<DocumentFormat, () => Promise<Parser>>> = {
  json: async () => (await import('./json.ts')).parseJson,
  yaml: async () => (await import('./yaml.ts')).parseYaml,
  toml: async () => (await import('./toml.ts')).parseToml,
};

/** Importing a loaded module again costs as much as parsing a small document. */
const parserByFormat = new Map<DocumentFormat, Parser>();

/**
 * Returns the mapping or the list in `text`. An integer that a number would round is a `bigint`.
 *
 * @throws DocumentError
 */
export async function parseDocument(
  format: DocumentFormat,
  text: string,
  nextTurn: NextTurn = () => Promise.resolve(),
): Promise<object> {
  const parse = parserByFormat.get(format) ?? (await loaders[format]());
  parserByFormat.set(format, parse);
  const value = await parse(text, nextTurn);
  if (isCollection(value)) return value;
  if (value === undefined) throw new DocumentError(null, 'the document is empty');
  const example = format === 'yaml' ? '"name: value" with a space after the colon' : '{"name": 1}';
  throw new DocumentError(
    null,
    `the document is a single value; expected settings, such as ${example}`,
  );
}
