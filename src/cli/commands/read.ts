// Commands that read from the cluster: `get`, `stat`, `rev` and `self`.
import type { FileContent } from '../../client/index.ts';
import { writtenByField, writtenByText } from '../../protocol/native/index.ts';
import { Complaint, status } from '../complaint.ts';
import { errorAt } from '../errors.ts';
import { bytesField } from '../output.ts';
import { canBe, notePath, slashHint } from '../path-argument.ts';
import { byHelp } from '../records.ts';
import type { Verb } from '../verb.ts';

export const get: Verb = {
  name: 'get',
  args: ['path', '[more...]'],
  usage: '<path>...',
  summary: 'print files',
  help: `Prints the body of the file at <path>, byte for byte, and nothing else.
A missing file prints nothing.

Of several paths the bodies follow each other with nothing between them, in the order of the paths, all as of one
revision. The first one that cannot be read ends it, with its path in the error.

With -json, a line for each: {"path": PATH, "revision": REV, "created": REV, "lease": ID, "body": TEXT}. A body that is
no UTF-8 is in "bodyBase64" instead. Of a missing file all numbers are 0, and "body" is null.
${byHelp}`,
  run: async ({ connect, isJson, note, print }, paths) => {
    const late = paths.length > 1 ? paths.find((path) => path.startsWith('-')) : undefined;
    if (late !== undefined) {
      const line = `doozer: "${late}" is no path; options stand before the first argument`;
      throw new Complaint(line, status.usage);
    }
    for (const path of paths) notePath({ note }, path);
    const client = await connect();
    // Read multiple paths at one revision, so that the output is a consistent snapshot.
    const at = paths.length === 1 ? {} : { revision: await client.rev() };
    for (const path of paths) {
      const read = canBe(path) ? client.get(path, at) : Promise.resolve(null);
      const file = await read.catch((error: unknown) => {
        throw paths.length === 1 ? error : errorAt(path, error);
      });
      const body = file?.body ?? new Uint8Array(0);
      if (isJson || body.length > 0) await print(body, describe(path, file));
    }
  },
};

function describe(path: string, file: FileContent | null) {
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

export const stat: Verb = {
  name: 'stat',
  args: ['path'],
  summary: 'print what is at a path',
  help: `Prints the revision and the length of the file at <path>, or for a directory the letter d and how
many names it holds. Status 2 when there is neither. On a terminal a second line says who wrote the file, and when.

With -json: {"path": PATH, "kind": "file", "revision": REV, "size": LEN, "created": REV, "lease": ID}, where the
file was made by revision "created" and goes with no lease when that is 0; or {"path": PATH, "kind": "directory",
"count": COUNT}.
${byHelp}`,
  run: async ({ connect, print, terminal }, [path = '']) => {
    const client = await connect();
    const found = canBe(path) ? await client.stat(path) : null;
    if (found === null) {
      throw new Complaint(`No such file or directory: ${path}${slashHint(path)}`);
    }
    if (found.kind === 'directory') {
      await print(`d ${found.count}\n`, { path, ...found });
      return;
    }
    const { by, ...file } = found;
    const line = `${file.revision} ${file.size}\n`;
    // Scripts parse the one-line format, so the writer is shown only on a terminal.
    const author = by && terminal.isForPeople === true ? `by ${writtenByText(by)}\n` : '';
    await print(`${line}${author}`, { path, ...file, ...writtenByField(by) });
  },
};

export const rev: Verb = {
  name: 'rev',
  args: [],
  summary: 'print the current revision',
  help: 'Prints how many operations the cluster has taken. With -json: {"revision": REV}.',
  run: async ({ connect, print }) => {
    const client = await connect();
    const revision = await client.rev();
    await print(`${revision}\n`, { revision });
  },
};

export const self: Verb = {
  name: 'self',
  args: [],
  summary: 'print the id of the node that answers',
  help: `Prints the id of the node this command is connected to, without a line feed.
With -json: {"node": ID}.`,
  run: async ({ connect, print }) => {
    const client = await connect();
    const node = await client.self();
    await print(node, { node });
  },
};
