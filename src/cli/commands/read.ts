// Commands that read from the cluster: `cat`, `get`, `stat`, `rev` and `self`.

import type { FileContent } from '../../client/index.ts';
import { formatWrittenBy, writtenByField } from '../../protocol/native/index.ts';
import type { Flag } from '../arguments/flags.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import {
  parseFileArgument,
  parsePathArgument,
  parsePrefixArgument,
  slashHint,
} from '../arguments/path-argument.ts';
import { prefixFlag } from '../arguments/shared-flags.ts';
import { writeBuffered } from '../files/buffered-output.ts';
import { walkPrefix } from '../files/listing.ts';
import { adviseOnMissingPath, describeMissingPath, warnIfEtcdKey } from '../files/missing-path.ts';
import { CliError, status } from '../output/cli-error.ts';
import { withErrorPath } from '../output/errors.ts';
import { bytesField, jsonLine } from '../output/output.ts';
import { byHelp } from '../output/records.ts';
import { type CommandContext, defineCommand, type Subcommand } from '../subcommand.ts';

const atRevisionFlag = {
  name: 'rev',
  aliases: ['revision'],
  valuePlaceholder: 'rev',
  description: 'read the files as they were at this revision',
  parse: parseWholeFlag,
} as const satisfies Flag;

const fileJsonHelp = `With --json, each line is {"path": PATH, "revision": REV, "created": REV, "lease": ID, "body": TEXT}. A body that is not
UTF-8 is in "bodyBase64" instead.`;

export const cat = defineCommand({
  name: 'cat',
  argumentNames: ['path', '[more...]'],
  usage: '<path>...',
  flags: [atRevisionFlag],
  summary: 'print files',
  help: `Prints the body of each file, byte for byte and all as of one revision. On a terminal, each body ends with a newline.
A missing file is reported on standard error, and the exit status is then 1.

${fileJsonHelp}
${byHelp}`,
  examples: ['doozer cat /config/colour', 'doozer cat /config/logo >logo.png'],
  run: async (context, given) => {
    const { printNotice, print, terminal } = context;
    let exit: number = status.done;
    for await (const [path, file] of readFiles(context, given.map(parsePathArgument))) {
      if (file === null) {
        printNotice(await describeMissingPath(context, path));
        exit = status.not;
        continue;
      }
      const isOpenLine =
        terminal.isOutputTty === true && file.body.length > 0 && file.body.at(-1) !== 0x0a;
      await print(
        isOpenLine ? Buffer.concat([file.body, newline]) : file.body,
        fileToJson(path, file),
      );
    }
    return exit;
  },
});

const getFlags = [
  prefixFlag,
  { name: 'keys-only', valuePlaceholder: null, description: 'print only the paths' },
  {
    name: 'print-value-only',
    valuePlaceholder: null,
    description: 'with --prefix, print only the bodies',
  },
  {
    ...atRevisionFlag,
    aliases: ['revision', 'r'],
    // As in the original doozer, -1 is the current revision.
    parse: (text: string, spelling: string) => (text === '-1' ? 0 : parseWholeFlag(text, spelling)),
  },
] as const satisfies Flag[];

export const get = defineCommand({
  name: 'get',
  argumentNames: ['path', '[more...]'],
  usage: '<path>...',
  flags: getFlags,
  summary: 'print files, or all files with a prefix, ignoring missing ones',
  help: `Prints the body of the file at <path>, byte for byte, and nothing else. A missing file prints nothing, but an invalid path is
an error.

With several paths, prints the bodies in order without separators, all as of one revision. The command stops at the
first path that cannot be read, and names it in the error.

With --prefix, prints the path and the body of each matching file, each followed by a newline, as etcdctl does. Files in
/ctl are omitted unless the prefix is there.

${fileJsonHelp} For a missing file, all numbers are 0 and "body" is null.
${byHelp}`,
  examples: ['doozer get --prefix /config/', 'doozer get --prefix /config/ --keys-only'],
  run: async (context, paths) => {
    const { flags, isJson, print, terminal } = context;
    if (flags.prefix) {
      await writeBuffered(terminal, formatPrefixes(context, paths.map(parsePrefixArgument)));
      return;
    }
    for (const path of paths) if (path !== '/') parseFileArgument(path);
    for await (const [path, file] of readFiles(context, paths)) {
      if (file === null) await warnIfEtcdKey(context, path);
      const plain = file && (flags['keys-only'] ? `${path}\n` : file.body);
      if (isJson || plain?.length) await print(plain ?? '', fileToJson(path, file));
    }
  },
});

const newline = Buffer.from('\n');

/** Reads several paths at one revision, so that the output is a consistent snapshot. */
async function* readFiles(
  { connect, flags }: CommandContext<[typeof atRevisionFlag]>,
  paths: readonly string[],
): AsyncGenerator<readonly [string, FileContent | null]> {
  const client = await connect();
  const revision = flags.rev || (paths.length === 1 ? null : await client.revision());
  for (const path of paths) {
    const read = client.get(path, revision === null ? {} : { revision });
    const file = await read.catch((error: unknown) => {
      throw paths.length === 1 ? error : withErrorPath(path, error);
    });
    yield [path, file];
  }
}

async function* formatPrefixes(
  context: CommandContext<typeof getFlags>,
  prefixes: readonly string[],
): AsyncGenerator<string | Uint8Array> {
  const { connect, flags, isJson } = context;
  const client = await connect();
  const revision = flags.rev || (await client.revision());
  for (const prefix of prefixes) {
    let isEmpty = true;
    for await (const file of walkPrefix(client, prefix, { revision })) {
      isEmpty = false;
      if (isJson) yield jsonLine(fileToJson(file.path, file));
      if (!isJson && !flags['print-value-only']) yield `${file.path}\n`;
      if (!isJson && !flags['keys-only']) yield* [file.body, newline];
    }
    if (isEmpty) await warnIfEtcdKey(context, prefix);
  }
}

function fileToJson(path: string, file: FileContent | null) {
  const { body, by, created, lease, revision } = file ?? noFile;
  return {
    path,
    revision,
    created,
    lease,
    ...(body === null ? { body } : bytesField('body', body)),
    ...writtenByField(by),
  };
}

const noFile = { revision: 0, created: 0, lease: 0, body: null, by: null } as const;

export const stat: Subcommand = {
  name: 'stat',
  argumentNames: ['path'],
  summary: 'print the metadata of a file or directory',
  examples: ['doozer stat /config/colour --json'],
  help: `Prints the revision and length of the file at <path> or, for a directory, the letter d and the number of entries.
Exit status 2 if <path> does not exist. On a terminal, a second line shows which client wrote the file, and when.

With --json, a file is {"path": PATH, "kind": "file", "revision": REV, "size": LEN, "created": REV, "lease": ID}, where
"created" is the revision that created it and "lease" is 0 if it has none. A directory is {"path": PATH,
"kind": "directory", "count": COUNT}.
${byHelp}`,
  run: async (context, [path = '']) => {
    const { connect, print, terminal } = context;
    const client = await connect();
    const entry = path.startsWith('/') ? await client.stat(path) : null;
    if (entry === null) {
      const advice = (await adviseOnMissingPath(context, path)) || slashHint(path);
      throw new CliError(`No such file or directory: ${path}${advice}`);
    }
    if (entry.kind === 'directory') {
      await print(`d ${entry.count}\n`, { path, ...entry });
      return;
    }
    const { by, ...file } = entry;
    const line = `${file.revision} ${file.size}\n`;
    // Scripts parse the one-line format, so the writer is shown only on a terminal.
    const author = by && terminal.isOutputTty === true ? `by ${formatWrittenBy(by)}\n` : '';
    await print(`${line}${author}`, { path, ...file, ...writtenByField(by) });
  },
};

export const rev: Subcommand = {
  name: 'rev',
  argumentNames: [],
  summary: 'print the current revision',
  help: 'Prints the current revision, which counts the cluster\'s operations. With --json: {"revision": REV}.',
  run: async ({ connect, print }) => {
    const client = await connect();
    const revision = await client.revision();
    await print(`${revision}\n`, { revision });
  },
};

export const self: Subcommand = {
  name: 'self',
  argumentNames: [],
  summary: 'print the id of the connected node',
  help: `Prints the id of the node that this command is connected to, without a newline.
With --json: {"node": ID}.`,
  run: async ({ connect, print }) => {
    const client = await connect();
    const node = await client.self();
    await print(node, { node });
  },
};
