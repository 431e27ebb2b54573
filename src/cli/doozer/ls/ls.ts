// Commands that list directories: `ls` and `tree`.
import type { Client, FileStat } from '../../../client/index.ts';
import { directoryPrefix, formatFileCount } from '../../../operations/files/listing.ts';
import { formatWrittenBy } from '../../../protocol/native/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatExpiry, statJson } from '../../kit/output/records.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import type { Action, CommandContext } from '../subcommand.ts';

/** The number of entries whose metadata is requested concurrently. */
const concurrentStatsMax = 64;

type DirectoryEntry = { readonly name: string; readonly path: string; readonly stat: FileStat };
type TreeAtRevision = { readonly client: Client; readonly revision: number };

type LsOptions = { readonly long?: boolean };

export const ls: Action<LsOptions> = (context, [path = '/']) =>
  printListing(context, path, async function* (snapshot, top) {
    for await (const entry of top.stat.kind === 'file'
      ? [top]
      : readDirectory(snapshot, top.path)) {
      yield context.isJson
        ? formatJson(entry)
        : `${context.options.long ? formatLong(entry) : formatName(entry)}\n`;
    }
  });

type TreeOptions = { readonly depth?: number };

export const tree: Action<TreeOptions> = (context, [path = '/']) =>
  printListing(context, path, async function* (snapshot, top) {
    const { options, isJson } = context;
    yield isJson ? formatJson(top) : `${top.path}\n`;
    let files = top.stat.kind === 'file' ? 1 : 0;
    const depth = options.depth ?? Number.POSITIVE_INFINITY;
    for await (const [branch, entry] of walkBranches(snapshot, top, '', depth)) {
      if (entry.stat.kind === 'file') files++;
      yield isJson ? formatJson(entry) : `${branch}${formatName(entry)}\n`;
    }
    if (!isJson) yield `\n${formatFileCount(files)}\n`;
  });

async function printListing(
  context: CommandContext,
  given: string,
  format: (snapshot: TreeAtRevision, top: DirectoryEntry) => AsyncIterable<string>,
): Promise<number> {
  const { connect, printNotice, terminal } = context;
  const path = parsePathArgument(given);
  const client = await connect();
  const revision = await client.revision();
  const stat = await client.stat(path, { revision });
  if (stat === null) {
    printNotice(await describeMissingPath(context, path));
    return status.not;
  }
  await writeBuffered(terminal, format({ client, revision }, { name: path, path, stat }));
  return status.done;
}

async function* readDirectory(
  { client, revision }: TreeAtRevision,
  directory: string,
): AsyncGenerator<DirectoryEntry> {
  const names: string[] = [];
  const readEntry = async (name: string): Promise<DirectoryEntry[]> => {
    const path = `${directoryPrefix(directory)}${name}`;
    const stat = await client.stat(path, { revision });
    return stat === null ? [] : [{ name, path, stat }];
  };
  const flush = async () => (await Promise.all(names.splice(0).map(readEntry))).flat();
  for await (const name of client.list(directory, { revision })) {
    if (names.push(name) >= concurrentStatsMax) yield* await flush();
  }
  yield* await flush();
}

/** Yields the entries below `parent`, each with the lines that are drawn before its name. */
async function* walkBranches(
  snapshot: TreeAtRevision,
  parent: DirectoryEntry,
  indent: string,
  depth: number,
): AsyncGenerator<readonly [string, DirectoryEntry]> {
  if (parent.stat.kind === 'file' || depth === 0) return;
  const entries = readDirectory(snapshot, parent.path);
  for (let next = await entries.next(); next.done !== true;) {
    const entry = next.value;
    next = await entries.next();
    yield [`${indent}${next.done ? '└── ' : '├── '}`, entry];
    yield* walkBranches(snapshot, entry, `${indent}${next.done ? '    ' : '│   '}`, depth - 1);
  }
}

const formatName = ({ name, stat }: DirectoryEntry): string =>
  stat.kind === 'file' ? name : `${name}/`;

function formatLong(entry: DirectoryEntry): string {
  const { stat } = entry;
  const numbers = stat.kind === 'file' ? [stat.revision, stat.size] : ['-', stat.count];
  const author = stat.kind === 'file' && stat.by ? formatWrittenBy(stat.by) : '';
  const columns = numbers.map((number) => String(number).padStart(8));
  const details = [author, stat.kind === 'file' && formatExpiry(stat)].filter(Boolean);
  return [...columns, formatName(entry).padEnd(24), ...details].join('  ').trimEnd();
}

function formatJson({ path, stat }: DirectoryEntry): string {
  return jsonLine(stat.kind === 'file' ? statJson(path, stat) : { path, ...stat });
}
