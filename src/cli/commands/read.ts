// Commands that read from the cluster: `get`, `stat`, `rev` and `self`.
import type { FileContent } from '../../client/index.ts';
import { formatWrittenBy, writtenByField } from '../../protocol/native/index.ts';
import { CliError } from '../cli-error.ts';
import { withErrorPath } from '../errors.ts';
import { bytesField } from '../output.ts';
import { isAbsolutePath, slashHint, warnIfInvalidPath } from '../path-argument.ts';
import { byHelp } from '../records.ts';
import type { Subcommand } from '../subcommand.ts';

export const get: Subcommand = {
  name: 'get',
  args: ['path', '[more...]'],
  usage: '<path>...',
  summary: 'print files',
  examples: ['doozer get /config/colour', 'doozer get /config/colour /config/size --json'],
  help: `Prints the body of the file at <path>, byte for byte, and nothing else. A missing file prints nothing.

With several paths, prints the bodies in order without separators, all as of one revision. The command stops at the
first path that cannot be read, and names it in the error.

With --json, each line is {"path": PATH, "revision": REV, "created": REV, "lease": ID, "body": TEXT}. A body that is not
UTF-8 is in "bodyBase64" instead. For a missing file, all numbers are 0 and "body" is null.
${byHelp}`,
  run: async ({ connect, isJson, note, print }, paths) => {
    for (const path of paths) warnIfInvalidPath({ note }, path);
    const client = await connect();
    // Read multiple paths at one revision, so that the output is a consistent snapshot.
    const at = paths.length === 1 ? {} : { revision: await client.rev() };
    for (const path of paths) {
      const read = isAbsolutePath(path) ? client.get(path, at) : Promise.resolve(null);
      const file = await read.catch((error: unknown) => {
        throw paths.length === 1 ? error : withErrorPath(path, error);
      });
      const body = file?.body ?? new Uint8Array(0);
      if (isJson || body.length > 0) await print(body, fileToJson(path, file));
    }
  },
};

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
  args: ['path'],
  summary: 'print the metadata of a file or directory',
  examples: ['doozer stat /config/colour --json'],
  help: `Prints the revision and length of the file at <path> or, for a directory, the letter d and the number of entries.
Exit status 2 if <path> does not exist. On a terminal, a second line shows which client wrote the file, and when.

With --json, a file is {"path": PATH, "kind": "file", "revision": REV, "size": LEN, "created": REV, "lease": ID}, where
"created" is the revision that created it and "lease" is 0 if it has none. A directory is {"path": PATH,
"kind": "directory", "count": COUNT}.
${byHelp}`,
  run: async ({ connect, print, terminal }, [path = '']) => {
    const client = await connect();
    const entry = isAbsolutePath(path) ? await client.stat(path) : null;
    if (entry === null) {
      throw new CliError(`No such file or directory: ${path}${slashHint(path)}`);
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
  args: [],
  summary: 'print the current revision',
  help: 'Prints the current revision, which counts the cluster\'s operations. With --json: {"revision": REV}.',
  run: async ({ connect, print }) => {
    const client = await connect();
    const revision = await client.rev();
    await print(`${revision}\n`, { revision });
  },
};

export const self: Subcommand = {
  name: 'self',
  args: [],
  summary: 'print the id of the connected node',
  help: `Prints the id of the node that this command is connected to, without a newline.
With --json: {"node": ID}.`,
  run: async ({ connect, print }) => {
    const client = await connect();
    const node = await client.self();
    await print(node, { node });
  },
};
