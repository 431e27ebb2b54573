// Reads the document that `doozer import` or `doozer config apply` writes to a directory.
import { stat } from 'node:fs/promises';
import { limits, truncateForMessage } from '../../../base/index.ts';
import { parsePath } from '../../../core/paths/index.ts';
import { directoryPrefix, rejectClusterPath } from '../../../operations/files/listing.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Terminal } from '../../kit/terminal.ts';
import { readLocalFile } from '../files/input.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { DocumentContents } from '../formats/collector.ts';
import {
  type Document,
  formatOfFile,
  parseFormatName,
  parsers,
  readDocument,
} from '../formats/document.ts';
import { describeLosses, listApplyWords } from '../formats/losses.ts';
import type { CommandContext } from '../subcommand.ts';
import type { ImportOptions } from './options.ts';

export async function readInput(
  context: CommandContext<ImportOptions>,
  file: string,
  path: string,
): Promise<DocumentContents> {
  const { printNotice, terminal } = context;
  const { options } = context;
  const given = options.format === undefined ? null : parseFormatName(options.format, parsers);
  const reading = {
    pathPrefix: directoryPrefix(path),
    documentNumber: parseDocumentNumber(options.document ?? null),
    escapesKeys: options.escapeKeys === true,
    nestsKeys: options.nest === true,
    directoryValueName: parseDirectoryValueName(options.directoryValue ?? null),
  };
  const { bytes, format, localFile, sourceName: source } = await readSource(terminal, file);
  const contents = await readDocument(
    { sourceName: source, bytes, format: given ?? format },
    reading,
  );
  for (const one of contents.files.keys()) rejectClusterPath(one);
  if (contents.doubts.length > 0 && !context.lifts('ambiguous-input'))
    throw new CliError(
      `Error: ${contents.doubts.join('\n  ')}\nNothing was written. To import it anyway, add ${context.optionFor('ambiguous-input')}`,
    );
  for (const warning of contents.warnings) printNotice(`doozer: warning: ${warning}`);
  if (contents.losses.size > 0) {
    const origin = { format: contents.format, bytes, file: localFile };
    // Such a document has too many values, and parsing it again could exhaust the heap.
    const isLarge = contents.files.size > limits.documentValuesMax;
    const words = isLarge ? null : await listApplyWords(path, origin);
    const advice =
      words === null
        ? ''
        : `; to store the document as it is, ${words.length > 3 ? 'run' : 'pipe it to'}: ${formatDoozerCommand(context, ...words)}`;
    printNotice(`doozer: warning: ${describeLosses(contents.losses)}${advice}`);
  }
  return contents;
}

/** `localFile` is `null` unless another command can read the input by that name. */
type Source = Document & { readonly localFile: string | null };

async function readSource(terminal: Terminal, file: string): Promise<Source> {
  const bytesMax = limits.importBytesMax;
  if (file === '-')
    return {
      sourceName: 'standard input',
      bytes: await terminal.readInput(bytesMax),
      format: null,
      localFile: null,
    };
  // "consul kv import" also takes the data itself as its argument.
  if (/^\s*\[\s*(?:\{\s*"|\]\s*$)/.test(file))
    return {
      sourceName: 'the argument',
      bytes: Buffer.from(file),
      format: 'json',
      localFile: null,
    };
  const source = file.replace(/^@/, '');
  return {
    sourceName: source,
    bytes: await readLocalFile(source, bytesMax),
    format: formatOfFile(file),
    localFile: (await stat(source).catch(() => null))?.isFile() ? source : null,
  };
}

function parseDocumentNumber(text: string | null): number | null {
  if (text === null) return null;
  if (/^[1-9][0-9]*$/.test(text)) return Number(text);
  throw new CliError(
    `doozer: invalid value "${text}" for --document: expected a number from 1`,
    status.usage,
  );
}

function parseDirectoryValueName(text: string | null): string | null {
  if (text === null || (text !== '' && !text.includes('/') && parsePath(`/${text}`) !== null))
    return text;
  throw new CliError(
    `doozer: invalid value "${truncateForMessage(text)}" for --directory-value: expected a file name, such as _value`,
    status.usage,
  );
}
