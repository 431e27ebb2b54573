// Commands that list directories: `ls` and `tree`.

import type { Client, FileStat } from '../../client/index.ts';
import { formatWrittenBy, writtenByField } from '../../protocol/native/index.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import { parsePathArgument } from '../arguments/path-argument.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { directoryPrefix, formatFileCount } from '../files/listing.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import { status } from '../output/cli-error.ts';
import { jsonLine } from '../output/output.ts';
import { byHelp } from '../output/records.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

/** The number of entries whose metadata is requested concurrently. */
const concurrentStatsMax = 64;

type DirectoryEntry = { readonly name: string; readonly path: string; readonly stat: FileStat };
type TreeAtRevision = { readonly client: Client; readonly revision: number };

export const ls = defineCommand({
  name: 'ls',
  argumentNames: ['[path]'],
  flags: [
    {
      name: 'long',
      aliases: ['l'],
      valuePlaceholder: null,
      description: "also print each file's revision, size and author",
    },
  ],
  summary: 'list a directory',
  help: `Prints the names in the directory <path> (default /), one per line, in byte order and all as of one revision. The name
of a directory ends with a slash. Exit status 1 if <path> does not exist.

With --long, a line has the revision, the size in bytes, the name and, if known, the client that wrote the file and
when. A directory has "-" and its number of entries. With --json, each line is as for "doozer stat".
${byHelp}`,
  examples: ['doozer ls /config', 'doozer ls -l /config'],
  run: (context, [path = '/']) =>
    printListing(context, path, async function* (snapshot, top) {
      for await (const entry of top.stat.kind === 'file'
        ? [top]
        : readDirectory(snapshot, top.path)) {
        yield context.isJson
          ? formatJson(entry)
          : `${context.flags.long ? formatLong(entry) : formatName(entry)}\n`;
      }
    }),
});

export const tree = defineCommand({
  name: 'tree',
  argumentNames: ['[path]'],
  flags: [
    {
      name: 'depth',
      aliases: ['L'],
      valuePlaceholder: 'count',
      description: 'show only this many levels',
      parse: parseWholeFlag,
    },
  ],
  summary: 'draw a directory tree',
  help: `Draws <path> (default /) and everything below it, as of one revision. Exit status 1 if <path> does not exist. With
--json, each line is as for "doozer stat". For a plain list of paths, use "doozer find".`,
  examples: ['doozer tree /config', 'doozer tree --depth 2'],
  run: (context, [path = '/']) =>
    printListing(context, path, async function* (snapshot, top) {
      const { flags, isJson } = context;
      yield isJson ? formatJson(top) : `${top.path}\n`;
      let files = top.stat.kind === 'file' ? 1 : 0;
      const depth = flags.depth ?? Number.POSITIVE_INFINITY;
      for await (const [branch, entry] of walkBranches(snapshot, top, '', depth)) {
        if (entry.stat.kind === 'file') files++;
        yield isJson ? formatJson(entry) : `${branch}${formatName(entry)}\n`;
      }
      if (!isJson) yield `\n${formatFileCount(files)}\n`;
    }),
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
  for (let next = await entries.next(); next.done !== true; ) {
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
  return [...columns, formatName(entry).padEnd(24), author].join('  ').trimEnd();
}

function formatJson({ path, stat }: DirectoryEntry): string {
  if (stat.kind === 'directory') return jsonLine({ path, ...stat });
  const { by, ...file } = stat;
  return jsonLine({ path, ...file, ...writtenByField(by) });
}
