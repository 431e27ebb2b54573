// Selects the format of a document, and reads the files in it.
import { basename } from 'node:path';
import { decodeTextFile, limits } from '../../base/index.ts';
import { parsePath, valueBytesMaxAt } from '../../core/paths/index.ts';
import { CliError, status } from '../cli-error.ts';
import { findFileAbove } from '../files/listing.ts';
import { type Format, InputError, lineError, quoteKey } from './format.ts';

/** Each format is loaded on demand, together with its parser. */
const loaders = {
  json: () => import('./json.ts'),
  yaml: () => import('./yaml.ts'),
  env: () => import('./env.ts'),
};

export type FormatName = keyof typeof loaders;

export const loadFormat = async (name: FormatName): Promise<Format> =>
  (await loaders[name]()).format;

const formatsByName: ReadonlyMap<string, FormatName> = new Map([
  ['json', 'json'],
  ['jsonc', 'json'],
  ['yaml', 'yaml'],
  ['yml', 'yaml'],
  ['env', 'env'],
  ['dotenv', 'env'],
]);

/** Parses the value of --format. @throws CliError */
export function parseFormatName(text: string): FormatName {
  const name = formatsByName.get(text.toLowerCase().replace(/^\./, ''));
  if (name !== undefined) return name;
  throw new CliError(
    `doozer: invalid value "${text}" for --format: expected json, yaml or env`,
    status.usage,
  );
}

/** Returns the format that the last known extension names, as in `.env.local` or `web.json.txt`. */
export function formatOfFile(file: string): FormatName | null {
  const extensions = basename(file).toLowerCase().split('.').slice(1);
  return extensions.map((extension) => formatsByName.get(extension)).findLast(Boolean) ?? null;
}

/** Recognises a format by the first line that is neither blank nor a comment. */
function detectFormat(line: string): FormatName {
  if (/^(?:[{[]|\/[/*])/.test(line)) return 'json';
  return /^(?:export\s+)?[\w.-]+\s*=/.test(line) ? 'env' : 'yaml';
}

export type Document = {
  /** The file name, or "standard input". */
  readonly source: string;
  readonly bytes: Uint8Array;
  readonly format: FormatName | null;
};

/**
 * Returns the document's files by path, each of which starts with `prefix`.
 *
 * @throws CliError with the line and the cause of the first mistake.
 */
export async function readDocument(
  { bytes, format, source }: Document,
  prefix: string,
): Promise<Map<string, Uint8Array>> {
  const decoded = decodeTextFile(bytes);
  if (decoded.kind === 'invalid') throw lineError(source, decoded.line, decoded.reason);
  const { text } = decoded;
  const firstLine = /^[^\S\n]*([^\s#].*)/m.exec(text)?.[1];
  // With --prune, the empty output of a failed command would delete everything.
  if (firstLine === undefined) throw new CliError(`Error: ${source} is empty; nothing was written`);
  if (firstLine.startsWith('```')) {
    throw lineError(source, 1, 'the text is in a Markdown code block; remove the lines with ```');
  }
  const lineAt = (offset: number): number => text.slice(0, offset).split('\n').length;
  const files = new Map<string, Uint8Array>();
  const offsets = new Map<string, number>();
  const { parse } = await loadFormat(format ?? detectFormat(firstLine));
  let bytesLeft: number = limits.importBytesMax;
  try {
    parse(text, ({ body, name }, offset) => {
      const path = `${prefix}${name}`;
      const earlier = offsets.get(path);
      bytesLeft -= body.length + name.length;
      const reason =
        earlier === undefined
          ? checkFile(path, name, body)
          : `${quoteKey(name)} is already set on line ${lineAt(earlier)}`;
      if (reason !== null) throw new InputError(offset, reason);
      if (files.size >= limits.importKeysMax || bytesLeft < 0) {
        throw new InputError(
          offset,
          `the document expands to more than ${limits.importKeysMax} keys or ${limits.importBytesMax} bytes`,
        );
      }
      files.set(path, body);
      offsets.set(path, offset);
    });
  } catch (error) {
    throw error instanceof InputError
      ? lineError(source, lineAt(error.offset), error.message)
      : error;
  }
  for (const [path, offset] of offsets) {
    const above = findFileAbove(path, offsets);
    if (above === null) continue;
    const reason = `${above} cannot be a directory, because line ${lineAt(offsets.get(above) ?? 0)} gives it a value`;
    throw lineError(source, lineAt(offset), reason);
  }
  return files;
}

/** Returns the reason for which the cluster would reject a file, or `null`. */
function checkFile(path: string, name: string, body: Uint8Array): string | null {
  if (parsePath(path) === null) {
    const stray = Array.from(name).find((char) => char !== '/' && parsePath(`/${char}`) === null);
    const code = stray?.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
    const cause =
      stray === undefined ? 'has an empty part' : `contains ${quoteKey(stray)} (U+${code})`;
    return `the key ${quoteKey(name)} ${cause}; a name consists of ASCII letters, digits and ". - _ : @ + = ~ ,"`;
  }
  if (path.length > limits.pathBytesMax)
    return `the path would have more than ${limits.pathBytesMax} bytes`;
  if (body.length <= valueBytesMaxAt(path)) return null;
  return `the value of ${quoteKey(name)} has ${body.length} bytes, and the limit is ${valueBytesMaxAt(path)}`;
}
