// Selects the format of a document, and reads the files in it.
import { basename } from 'node:path';
import { decodeTextFile, limits } from '../../../base/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { checkMemoryForSplices, MemoryError } from '../files/memory-check.ts';
import { DocumentCollector, type DocumentContents, type DocumentReadOptions } from './collector.ts';
import { isIncompleteExport } from './export-markers.ts';
import { InputError, lineError, type Printer } from './format.ts';

/** @throws InputError */
type Parser = (text: string, collector: DocumentCollector) => void;

/** Each format is loaded on demand, together with its library. */
export const parsers = {
  json: async () => (await import('./json.ts')).parseJson,
  yaml: async () => (await import('./yaml.ts')).parseYaml,
  toml: async () => (await import('./toml.ts')).parseToml,
  env: async () => (await import('./env.ts')).parseEnv,
  properties: async () => (await import('./properties.ts')).parseProperties,
  consul: async () => (await import('./json.ts')).parseJson,
} satisfies Record<string, () => Promise<Parser>>;

export const printers = {
  json: async () => (await import('./json.ts')).printJson,
  yaml: async () => (await import('./yaml.ts')).printYaml,
  env: async () => (await import('./env.ts')).printEnv,
  consul: async () => (await import('./consul.ts')).printConsulExport,
} satisfies Record<string, () => Promise<Printer>>;

export type FormatName = keyof typeof parsers;

const formatsByExtension: ReadonlyMap<string, FormatName> = new Map([
  ['json', 'json'],
  ['jsonc', 'json'],
  ['yaml', 'yaml'],
  ['yml', 'yaml'],
  ['toml', 'toml'],
  ['env', 'env'],
  ['dotenv', 'env'],
  ['properties', 'properties'],
]);

/** Parses the value of --format, which must name one of `formats`. @throws CliError */
export function parseFormatName<Name extends FormatName>(
  text: string,
  formats: Readonly<Record<Name, unknown>>,
): Name {
  const given = text.toLowerCase().replace(/^\./, '');
  const names = Object.keys(formats) as Name[];
  const name = names.find((known) => known === (formatsByExtension.get(given) ?? given));
  if (name !== undefined) return name;
  throw new CliError(
    `doozer: invalid value "${text}" for --format: expected one of ${names.join(', ')}`,
    status.usage,
  );
}

/** Returns the format that the last known extension names, as in `.env.local` or `web.json.txt`. */
export function formatOfFile(file: string): FormatName | null {
  const extensions = basename(file).toLowerCase().split('.').slice(1);
  return extensions.map((extension) => formatsByExtension.get(extension)).findLast(Boolean) ?? null;
}

/** Recognises a format by the first line that is neither blank nor a comment. */
function detectFormat(line: string): FormatName {
  if (/^(?:[{[]|\/[/*])/.test(line)) return 'json';
  return /^(?:export\s+)?[\w.-]+\s*=/.test(line) ? 'env' : 'yaml';
}

/** Matches a line with a dotted name whose unquoted value Java and dotenv read differently. */
const propertiesLine = /^[ \t]*[\w-]+\.[\w.-]*[ \t]*=(?![ \t]*["'`]).*(?:\\|#(?! doozer:base64))/m;

/** Match the lines that suggest TOML: `[server]`, and `port = 80` with its spaces. */
const tomlHeader = /^[ \t]*\[\[?[\w."' -]+\]\]?[ \t]*(?:#.*)?$/m;
const tomlPair = /^[ \t]*[\w."'-]+[ \t]+=[ \t]/m;

/** A document's contents, with the format in which it was read. */
export type Reading = DocumentContents & { readonly format: FormatName };

type Collected = DocumentCollector & { readonly format: FormatName };
type Reader = (format: FormatName) => Promise<Collected>;

export type Document = {
  /** The file name, or "standard input". */
  readonly sourceName: string;
  readonly bytes: Uint8Array;
  readonly format: FormatName | null;
};

/** @throws CliError with the line and the cause of the first mistake, or with all invalid keys. */
export async function readDocument(
  { bytes, format: given, sourceName: source }: Document,
  options: DocumentReadOptions,
): Promise<Reading> {
  checkMemoryForSplices(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), '\r');
  const decoded = decodeTextFile(bytes);
  if (decoded.kind === 'invalid') throw lineError(source, decoded.line, decoded.reason);
  const { text } = decoded;
  const firstLine = /^[^\S\n]*([^\s#].*)/m.exec(text)?.[1];
  // With --prune, the empty output of a failed command would delete everything.
  if (firstLine === undefined) throw new CliError(`Error: ${source} is empty; nothing was written`);
  if (firstLine.startsWith('```')) {
    throw lineError(source, 1, 'the text is in a Markdown code block; remove the lines with ```');
  }
  const format = given ?? detectFormat(firstLine);
  if (format !== 'json' && isIncompleteExport(text, format === 'yaml')) {
    throw new CliError(
      `Error: ${source} is an incomplete export, because its end marker is missing; nothing was written. Export again or, if you shortened it on purpose, remove its first line`,
    );
  }
  const read = (as: FormatName) => parseText(source, text, as, options);
  const collector = await (given === null ? readUnnamed(source, text, read, format) : read(format));
  const ambiguous = given === null && collector.format === 'env' ? text.search(propertiesLine) : -1;
  if (ambiguous >= 0) {
    collector.doubts.push(
      `${source} was read as .env, and line ${collector.lineAt(ambiguous)} has another value in a Java properties file; choose with --format properties or --format env`,
    );
  }
  return collector;
}

async function parseText(
  source: string,
  text: string,
  format: FormatName,
  options: DocumentReadOptions,
): Promise<Collected> {
  const collector = new DocumentCollector(text, options);
  try {
    (await parsers[format]())(text, collector);
    if (collector.keyErrorsByOffset.size > 0) throw invalidKeysError(source, collector);
    collector.validateDocument();
  } catch (error) {
    throw error instanceof InputError
      ? lineError(source, collector.lineAt(error.offset), error.message)
      : error;
  }
  return Object.assign(collector, { format });
}

/** Returns the reading, or the error with which the format rejects the input. */
const attempt = (read: Reader, format: FormatName): Promise<Collected | CliError> =>
  read(format).catch((error: unknown) => {
    if (error instanceof CliError) return error;
    throw error;
  });

/** Returns the paths of `other` that `own` lacks or gives another value. */
const listDifferences = (own: Reading, other: Reading): string[] =>
  [...other.files.keys()].filter((path) => {
    const [body, otherBody] = [own.files.get(path), other.files.get(path)];
    return body === undefined || otherBody === undefined || Buffer.compare(body, otherBody) !== 0;
  });

/**
 * Reads an input whose first line suggests `format`. TOML starts like JSON or `.env`, so it is
 * chosen only if that reading fails.
 */
async function readUnnamed(
  source: string,
  text: string,
  read: Reader,
  format: FormatName,
): Promise<Collected> {
  const hasTable = tomlHeader.test(text) && /^[\w."' \t-]+=/m.test(text);
  if (!hasTable && !tomlPair.test(text)) return read(format);
  const own = await attempt(read, format);
  if (own instanceof MemoryError) throw own;
  const toml = await attempt(read, 'toml');
  if (own instanceof CliError) {
    if (!(toml instanceof CliError)) return toml;
    throw hasTable && format !== 'yaml' ? toml : own;
  }
  const differing = toml instanceof CliError ? [] : listDifferences(toml, own);
  if (differing.length > 0) {
    own.doubts.push(
      `${source} was read as ${format}, and as TOML it gives another result for ${formatNames(differing)}; choose with --format toml or --format ${format}`,
    );
  }
  return own;
}

function invalidKeysError(source: string, collector: DocumentCollector): CliError {
  const reasons = collector.keyErrorsByOffset;
  const { size } = reasons;
  const lines = Array.from(
    Uint32Array.from(reasons.keys()).sort().subarray(0, limits.importReportedKeysMax),
    (offset) => `\n  line ${collector.lineAt(offset)}: ${reasons.get(offset)}`,
  );
  const more = size > lines.length ? `\n  and ${size - lines.length} more` : '';
  return new CliError(
    `Error: ${source} has ${size === 1 ? 'an invalid key' : `${size} invalid keys`}; nothing was written. A name consists of ASCII letters, digits and ". - _ : @ + = ~ ,"; --escape-keys writes other characters as =XX${lines.join('')}${more}`,
  );
}
