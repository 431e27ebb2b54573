// Selects the format of a document, and reads the files in it.
import { basename } from 'node:path';
import { decodeTextFile, limits } from '../../base/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import { formatNames } from '../output/name-list.ts';
import { DocumentCollector, type DocumentContents, type DocumentReadOptions } from './collector.ts';
import { isIncompleteExport } from './export-markers.ts';
import { InputError, lineError, type Printer } from './format.ts';

/** @throws InputError */
type Parser = (text: string, collector: DocumentCollector) => void;

/** Each format is loaded on demand, together with its library. */
export const parsers = {
  json: async () => (await import('./json.ts')).parseJson,
  yaml: async () => (await import('./yaml.ts')).parseYaml,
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

export type Document = {
  /** The file name, or "standard input". */
  readonly sourceName: string;
  readonly bytes: Uint8Array;
  readonly format: FormatName | null;
  /** True if only the file's name gave the format. */
  readonly isFormatInferred?: boolean;
};

/** @throws CliError with the line and the cause of the first mistake, or with all invalid keys. */
export async function readDocument(
  { bytes, format: given, isFormatInferred = false, sourceName: source }: Document,
  options: DocumentReadOptions,
): Promise<DocumentContents> {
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
  if (format === 'properties' && isFormatInferred && !/^[#!]---\s*$/m.test(text))
    return readProperties(source, read, detectFormat(firstLine));
  const collector = await read(format);
  const ambiguous = given === null && format === 'env' ? text.search(propertiesLine) : -1;
  if (ambiguous >= 0) {
    collector.warnings.push(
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
): Promise<DocumentCollector> {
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
  return collector;
}

/**
 * Reads a file named `.properties`, which may be in the `other` format, as release 0.3.0 assumed.
 * Java's reading wins if both are valid.
 */
async function readProperties(
  source: string,
  read: (format: FormatName) => Promise<DocumentCollector>,
  other: FormatName,
): Promise<DocumentContents> {
  const [java, alternative] = await Promise.allSettled([read('properties'), read(other)]);
  const advice = `choose with --format properties or --format ${other}`;
  if (java.status === 'rejected') {
    if (alternative.status === 'rejected') throw java.reason;
    alternative.value.warnings.push(
      `${source} is not a valid Java properties file, so it was read as ${other}; ${advice}`,
    );
    return alternative.value;
  }
  if (alternative.status === 'rejected') return java.value;
  const differing = [...alternative.value.files].flatMap(([path, body]) => {
    const own = java.value.files.get(path);
    return own !== undefined && Buffer.compare(own, body) === 0 ? [] : [path];
  });
  if (differing.length > 0) {
    java.value.warnings.push(
      `${source} was read as a Java properties file, and as ${other} it gives another result for ${formatNames(differing)}; ${advice}`,
    );
  }
  return java.value;
}

function invalidKeysError(source: string, collector: DocumentCollector): CliError {
  const { size } = collector.keyErrorsByOffset;
  const lines = [...collector.keyErrorsByOffset]
    .sort(([a], [b]) => a - b)
    .slice(0, limits.importReportedKeysMax)
    .map(([offset, reason]) => `\n  line ${collector.lineAt(offset)}: ${reason}`);
  const more = size > lines.length ? `\n  and ${size - lines.length} more` : '';
  return new CliError(
    `Error: ${source} has ${size === 1 ? 'an invalid key' : `${size} invalid keys`}; nothing was written. A name consists of ASCII letters, digits and ". - _ : @ + = ~ ,"; --escape-keys writes other characters as =XX${lines.join('')}${more}`,
  );
}
