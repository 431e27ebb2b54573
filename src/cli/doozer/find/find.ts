import { ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { writtenByField } from '../../../protocol/native/index.ts';
import { checkPathArgument } from '../../kit/arguments/path-argument.ts';
import { type Json, jsonLine } from '../../kit/output/output.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import type { Action } from '../subcommand.ts';

/** The number of lines that are buffered for one write. */
const linesPerWrite = 256;

export const find: Action = async (context, [path = '']) => {
  const { connect, isJson, printNotice, revision, terminal } = context;
  const client = await connect();
  const at = revision ?? (await client.revision());
  const lines: string[] = [];
  const print = async (): Promise<void> => {
    if (lines.length > 0) await terminal.write(lines.splice(0).join(''));
  };
  let count = 0;
  // No progress line is needed when the list itself goes to the terminal.
  const screen = terminal.isOutputTty === true ? {} : terminal;
  try {
    await withProgress(screen, async (show) => {
      for await (const entry of walkTree(client, path, at)) {
        lines.push(isJson ? jsonLine(entry) : `${entry.path}\n`);
        count++;
        if (lines.length >= linesPerWrite) await print();
        show(() => `${count} found`);
      }
    });
    await print();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    await print();
    if (count > 0) printNotice(`doozer: the list is incomplete: it ends after ${count} lines`);
    // As in the legacy client, a missing path gives an empty list.
    if (error.code !== 'ERR_NO_ENTRY' || count > 0) throw error;
    printNotice(error);
    await warnIfEtcdKey(context, path);
  }
};

type TreeEntry = { readonly path: string; readonly [key: string]: Json };

/**
 * Yields `path` and everything below it. Directories are not stored, so they are derived from the
 * file paths.
 */
async function* walkTree(
  client: Client,
  path: string,
  revision: number,
): AsyncGenerator<TreeEntry> {
  const entry = await client.stat(checkPathArgument(path), { revision });
  if (entry === null) throw new ClusterError('ERR_NO_ENTRY', `"${path}" does not exist`);
  if (entry.kind === 'file') {
    const { by, kind, revision: last, size } = entry;
    return yield { path, kind, revision: last, size, ...writtenByField(by) };
  }
  yield { path, kind: 'directory' };
  const directoryPath = path === '/' ? '' : path;
  let previousPath = '';
  for await (const file of client.walk(`${directoryPath}/**`, { revision })) {
    const directories = file.path.split('/').slice(0, -1);
    for (let depth = directoryPath.split('/').length; depth < directories.length; depth++) {
      const directory = directories.slice(0, depth + 1).join('/');
      // The walk is depth-first, so a directory is new unless it contains the previous file.
      if (!previousPath.startsWith(`${directory}/`)) yield { path: directory, kind: 'directory' };
    }
    previousPath = file.path;
    const { body, by, path: at, revision: last } = file;
    yield { path: at, kind: 'file', revision: last, size: body.length, ...writtenByField(by) };
  }
}
