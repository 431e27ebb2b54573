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

type ReadEntries = (directory: string) => Iterator<DirectoryEntry> | AsyncIterator<DirectoryEntry>;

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
    // A walk needs no request for each directory, but cannot stop at a depth.
    const read: ReadEntries =
      options.depth === undefined && top.stat.kind === 'directory'
        ? await readWholeTree(snapshot, top.path)
        : (directory) => readDirectory(snapshot, directory);
    const depth = options.depth ?? Number.POSITIVE_INFINITY;
    for await (const [branch, entry] of walkBranches(read, top, depth)) {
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

/** Reads the metadata of every file below `top`, and derives the directories from their paths. */
async function readWholeTree(
  { client, revision }: TreeAtRevision,
  top: string,
): Promise<ReadEntries> {
  type Directory = {
    readonly stat: { kind: 'directory'; count: number };
    readonly entries: DirectoryEntry[];
  };
  const createDirectory = (): Directory => ({ stat: { kind: 'directory', count: 0 }, entries: [] });
  const directoryByPath = new Map([[top, createDirectory()]]);
  const add = (path: string, stat: FileStat): void => {
    const slash = path.lastIndexOf('/');
    const parentPath = path.slice(0, slash) || '/';
    let parent = directoryByPath.get(parentPath);
    if (parent === undefined) {
      parent = createDirectory();
      directoryByPath.set(parentPath, parent);
      add(parentPath, parent.stat);
    }
    parent.stat.count = parent.entries.push({ name: path.slice(slash + 1), path, stat });
  };
  for await (const file of client.walk(`${directoryPrefix(top)}**`, { revision })) {
    const { body, by = null, created, lease, leftMs } = file;
    const stat = {
      kind: 'file',
      revision: file.revision,
      size: body.length,
      created,
      lease,
      by,
    } as const;
    add(file.path, leftMs === undefined ? stat : { ...stat, leftMs });
  }
  return (directory) => (directoryByPath.get(directory)?.entries ?? []).values();
}

/** Yields the entries below `top`, each with the lines that are drawn before its name. */
async function* walkBranches(
  read: ReadEntries,
  top: DirectoryEntry,
  depth: number,
): AsyncGenerator<readonly [string, DirectoryEntry]> {
  const open = async ({ path }: DirectoryEntry, indent: string) => {
    const entries = read(path);
    return { entries, indent, next: await entries.next() };
  };
  const levels = top.stat.kind === 'file' || depth === 0 ? [] : [await open(top, '')];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    if (level.next.done === true) {
      levels.pop();
      continue;
    }
    const entry = level.next.value;
    level.next = await level.entries.next();
    const isLast = level.next.done === true;
    yield [`${level.indent}${isLast ? '└── ' : '├── '}`, entry];
    if (entry.stat.kind === 'directory' && levels.length < depth)
      levels.push(await open(entry, `${level.indent}${isLast ? '    ' : '│   '}`));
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
