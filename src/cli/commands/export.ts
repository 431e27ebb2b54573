import { limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { parsePathArgument, parsePrefixArgument } from '../arguments/path-argument.ts';
import { atFlag, prefixFlag } from '../arguments/shared-flags.ts';
import type { PastPoint } from '../backup/restore-point.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { directoryPrefix, formatFileCount, isClusterPath, walkPrefix } from '../files/listing.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import { parseFormatName, printers } from '../formats/document.ts';
import type { DocumentEntry } from '../formats/format.ts';
import { arrangeLists } from '../formats/lists.ts';
import { CliError, status } from '../output/cli-error.ts';
import { defineCommand } from '../subcommand.ts';
import { parseHistoryPoint, readPastFiles } from './history-at.ts';

export const exportTree = defineCommand({
  name: 'export',
  argumentNames: ['path'],
  flags: [
    {
      name: 'format',
      valuePlaceholder: 'format',
      description: 'json, yaml, env or consul',
      shownDefault: 'json',
    },
    {
      name: 'lists',
      valuePlaceholder: null,
      description: 'in JSON and YAML, print a directory whose names are 0 to n as a list',
    },
    atFlag,
    {
      ...prefixFlag,
      description: 'with --format consul, export every file whose path starts with <path>',
    },
  ],
  summary: 'print a directory as JSON, YAML or .env',
  help: `Prints the files below the directory <path>, as of one revision, in a form that "doozer import" reads back byte for byte.
Directories become nested objects or, in a .env file, name parts that are joined with "__". Every value is a string.
A directory whose names are 0 to n is printed as an object, with a warning, or with --lists as a list.
The consul format is that of "consul kv export". It has whole paths, so import it into "/" or <path>. --at reads the files
from the history, as "doozer history --at" does.

A binary value is written as {"$base64": TEXT} in JSON, with the tag !!binary in YAML, and as base64 followed by
"# doozer:base64" in a .env file. A warning names the values in a .env file that a shell or dotenv would misread.

Files with a lease, such as locks, are omitted, because importing them would make them permanent. An export of / omits
/ctl. Exit status 1 if <path> does not exist. After any other failure the output is incomplete, and the status is 2.
"doozer import" rejects such output, because the first and last lines of YAML are markers. In a .env file of over 32 KiB,
the markers are the variables DOOZER_EXPORT_START and DOOZER_EXPORT_END.`,
  examples: [
    'doozer export /config >config.json',
    'doozer export /config --format yaml --lists',
    'doozer export /config/web --format env >.env',
  ],
  run: async (context, [given = '']) => {
    const { connect, flags, printNotice, terminal } = context;
    const name = parseFormatName(flags.format ?? 'json', printers);
    if (flags.prefix && name !== 'consul')
      throw new CliError('doozer: --prefix needs --format consul', status.usage);
    const [printsLists, isNested] = [flags.lists, name === 'json' || name === 'yaml'];
    if (printsLists && !isNested)
      throw new CliError('doozer: --lists needs --format json or yaml', status.usage);
    const path = flags.prefix ? parsePrefixArgument(given) : parsePathArgument(given);
    const at = flags.at === null ? null : parseHistoryPoint(path, flags.at, printNotice);
    const client = await connect();
    const files = await (at === null
      ? selectCurrentFiles(client, path, flags.prefix)
      : selectPastFiles(client, path, flags.prefix, at));
    if (files === null) throw new CliError(await describeMissingPath(context, path), status.not);
    const nameStart = name === 'consul' ? 1 : directoryPrefix(path).length;
    let leased = 0;
    async function* entries(all: Files): AsyncGenerator<DocumentEntry> {
      for await (const file of all) {
        if (file.path === path && name !== 'consul')
          throw new CliError(`Error: ${path} is a file; export its directory, or use "doozer cat"`);
        if (file.lease === 0) yield { name: file.path.slice(nameStart), body: file.body };
        else leased++;
      }
    }
    const print = await printers[name]();
    const warn = (warning: string): void => printNotice(`doozer: warning: ${warning}`);
    const arranged = isNested
      ? arrangeLists(entries(files), { path, printsLists }, warn)
      : entries(files);
    const bytes = await writeBuffered(terminal, print(arranged, warn));
    if (leased > 0) warn(`omitted ${formatFileCount(leased)} with a lease`);
    const bytesMax = name === 'yaml' ? limits.importYamlBytesMax : limits.importBytesMax;
    if (bytes > bytesMax) {
      warn(
        `"doozer import" reads at most ${bytesMax} bytes; export the subdirectories one at a time`,
      );
    }
  },
});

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
