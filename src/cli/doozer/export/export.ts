import { limits, truncateForMessage } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import {
  directoryPrefix,
  formatFileCount,
  isClusterPath,
  walkPrefix,
} from '../../../operations/files/listing.ts';
import { parsePathArgument, parsePrefixArgument } from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { type PastPoint, withUnixTimeHint } from '../../kit/times/restore-point.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import { parseFormatName, printers } from '../formats/document.ts';
import type { DocumentEntry } from '../formats/format.ts';
import { arrangeLists } from '../formats/lists.ts';
import { parseHistoryPoint, readPastFiles } from '../history/history-at.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type ExportOptions = {
  readonly format?: string;
  readonly lists?: boolean;
  readonly at?: string;
  readonly prefix?: boolean;
};

export const exportTree: Action<ExportOptions> = async (context, [given = '']) => {
  const { connect, options, printNotice, terminal } = context;
  const name = parseFormatName(options.format ?? 'json', printers);
  if (options.prefix && name !== 'consul')
    throw new CliError('doozer: --prefix needs --format consul', status.usage);
  const [printsLists, isNested] = [options.lists === true, name === 'json' || name === 'yaml'];
  if (printsLists && !isNested)
    throw new CliError('doozer: --lists needs --format json or yaml', status.usage);
  const path = options.prefix ? parsePrefixArgument(given) : parsePathArgument(given);
  const at = options.at === undefined ? null : parseHistoryPoint(path, options.at, printNotice);
  const client = await connect();
  const files = await (at === null
    ? selectCurrentFiles(client, path, options.prefix === true)
    : withUnixTimeHint(at, selectPastFiles(client, path, options.prefix === true, at)));
  if (files === null) throw new CliError(await describeMissingPath(context, path), status.not);
  const nameStart = name === 'consul' ? 1 : directoryPrefix(path).length;
  const checkEntry = await createEntryCheck(context, name);
  let leased = 0;
  async function* entries(all: Files): AsyncGenerator<DocumentEntry> {
    for await (const file of all) {
      if (file.path === path && name !== 'consul')
        throw new CliError(`Error: ${path} is a file; export its directory, or use "doozer cat"`);
      if (file.lease === 0) yield checkEntry({ name: file.path.slice(nameStart), body: file.body });
      else leased++;
    }
  }
  const print = await printers[name]();
  const warn = (warning: string): void => printNotice(`doozer: warning: ${warning}`);
  const arranged = isNested
    ? arrangeLists(entries(files), { path, printsLists }, warn)
    : entries(files);
  const bytes = await writeBuffered(terminal, print(arranged, warn));
  if (leased > 0) warn(`omitted ${formatFileCount(leased)} with a lease or TTL`);
  const bytesMax = name === 'yaml' ? limits.importYamlBytesMax : limits.importBytesMax;
  if (bytes > bytesMax) {
    warn(
      `"doozer import" reads at most ${bytesMax} bytes; export the subdirectories one at a time`,
    );
  }
};

/** Returns a function that passes an entry on, or throws a CliError if the format's readers would not get it back. */
async function createEntryCheck(
  { lifts, optionFor }: CommandContext,
  format: keyof typeof printers,
): Promise<(entry: DocumentEntry) => DocumentEntry> {
  const env = format === 'env' && !lifts('base64') ? await import('../formats/env.ts') : null;
  return (entry) => {
    const name = truncateForMessage(entry.name);
    if (env?.needsBase64(entry.body))
      throw new CliError(
        `Error: a .env file can hold the value of "${name}" only in base64, which programs would take for the value; use --format json or yaml. If only "doozer import" reads the file, add ${optionFor('base64')}`,
      );
    if (format === 'yaml' && entry.name.split('/').length > limits.exportYamlDepthMax)
      throw new CliError(
        `Error: "${name}" is nested more than ${limits.exportYamlDepthMax} levels deep, which is the limit for YAML; use --format json`,
      );
    return entry;
  };
}

type ExportedFile = { readonly path: string; readonly body: Uint8Array; readonly lease: number };

/** Files in walk order. */
type Files = AsyncIterable<ExportedFile> | Iterable<ExportedFile>;

/** Returns the files at and below `path`, or `null` if there are none. */
async function selectCurrentFiles(
  client: Client,
  path: string,
  isPrefix: boolean,
): Promise<Files | null> {
  const revision = await client.revision();
  if (isPrefix) {
    const rest = walkPrefix(client, path, { revision });
    const first = await rest.next();
    if (first.done === true) return null;
    return (async function* () {
      yield first.value;
      yield* rest;
    })();
  }
  const top = await client.stat(path, { revision });
  if (top === null) return null;
  return top.kind === 'file'
    ? client.walk(path, { revision })
    : walkPrefix(client, directoryPrefix(path), { revision });
}

/** Like `selectCurrentFiles`, for a revision or time in the history. */
async function selectPastFiles(
  client: Client,
  path: string,
  isPrefix: boolean,
  at: PastPoint,
): Promise<Files | null> {
  const prefix = isPrefix ? path : directoryPrefix(path);
  const { files } = await readPastFiles(client, `${prefix}**`, at);
  const found =
    files.length > 0 || isPrefix ? files : (await readPastFiles(client, path, at)).files;
  const selected = found
    .filter(([one]) => isClusterPath(prefix) || !isClusterPath(one))
    // In walk order, a slash sorts before every other character.
    .map(([one, file]) => ({ ...file, path: one, order: one.replaceAll('/', '\0') }))
    .sort((a, b) => (a.order < b.order ? -1 : 1));
  return selected.length > 0 ? selected : null;
}
