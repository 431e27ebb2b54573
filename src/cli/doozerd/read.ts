// `doozerd read`, which shows the data of a stopped node, or of a copy that a node has set aside.
import {
  ClusterError,
  escapeControls,
  formatShellCommand,
  formatWallTime,
  isExpiry,
} from '../../base/index.ts';
import { compileGlob, type Glob } from '../../core/paths/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import {
  type LastWrite,
  listLastWrites,
  readDataDirectory,
  readIdentity,
  walkStoredData,
} from '../../server/daemon/index.ts';
import { bytesField, jsonLine } from '../kit/output/output.ts';
import { commandUsageError, type DoozerdAction, type DoozerdContext } from './command.ts';

type ReadOptions = { readonly json?: boolean; readonly limit?: string };

const readStatus = { done: 0, noMatch: 1, failed: 2 } as const;
const defaultLimit = 50;

export const runRead: DoozerdAction<ReadOptions> = async (context) => {
  const { args, command, options, terminal } = context;
  const [directory, text, extra] = args;
  if (!directory) throw commandUsageError(command, 'a directory is required');
  if (extra !== undefined) throw commandUsageError(command, `unexpected argument "${extra}"`);
  const glob = text === undefined ? undefined : compileGlob(text);
  if (glob === null)
    throw commandUsageError(
      command,
      `invalid path or glob "${text}": expected one such as /config/**`,
    );
  const { limit = `${defaultLimit}` } = options;
  if (!/^\d+$/.test(limit))
    throw commandUsageError(command, `--limit needs a number, or 0 for all, not "${limit}"`);
  if (glob !== undefined && options.limit !== undefined)
    throw commandUsageError(command, '--limit is for the list of writes, so omit it or the path');
  try {
    return await readDataDirectory(directory, (disk) =>
      glob === undefined
        ? printWrites(context, disk, Number(limit))
        : printFiles(context, disk, glob),
    );
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const what = error.code === 'ERR_LOCKED' ? `a node is running on "${directory}": ` : '';
    terminal.printError(`doozerd: ${what}${error.message}`);
    return readStatus.failed;
  }
};

async function printWrites(
  { args: [directory = ''], options, terminal }: DoozerdContext<ReadOptions>,
  disk: Disk,
  limit: number,
): Promise<number> {
  const all = await listLastWrites(disk);
  const shown = all.slice(-limit);
  await terminal.write(shown.map(options.json ? writeToJson : formatWrite).join(''));
  const count =
    shown.length < all.length
      ? `the last ${shown.length} of ${all.length} paths; --limit 0 lists all`
      : `${all.length} ${all.length === 1 ? 'path' : 'paths'}`;
  const read = formatShellCommand(['doozerd', 'read', directory, 'PATH']);
  terminal.printError(
    `doozerd: ${count}. The cluster may have the earlier writes, and the last may not have been acknowledged. To print a value: ${read}`,
  );
  return readStatus.done;
}

const formatWrite = ({ kind, path, revision, wallMs }: LastWrite): string =>
  `${revision}\t${wallMs === null ? '-' : formatWallTime(wallMs)}\t${kind}\t${escapeControls(path)}\n`;

const writeToJson = ({ wallMs, ...write }: LastWrite): string =>
  jsonLine({ ...write, time: wallMs === null ? null : new Date(wallMs).toISOString() });

async function printFiles(
  { args: [, text], options, terminal }: DoozerdContext<ReadOptions>,
  disk: Disk,
  glob: Glob,
): Promise<number> {
  let status: number = readStatus.noMatch;
  // `doozer backup put` needs to know on whose clock an expiry is.
  const clusterId = (await readIdentity(disk))?.lineage?.clusterId ?? null;
  for await (const files of walkStoredData(disk, glob)) {
    if (status === readStatus.noMatch && files.length > 0) status = readStatus.done;
    const lines: string[] = [];
    for (const { body, ...file } of files) {
      if (body === null) {
        terminal.printError(`doozerd: the value of ${escapeControls(file.path)} is damaged`);
        status = readStatus.failed;
      } else if (options.json)
        lines.push(
          jsonLine({
            ...file,
            ...(isExpiry(file.lease) && clusterId !== null && { clusterId }),
            ...bytesField('body', body),
          }),
        );
      else if (glob.exactPath === null) lines.push(`${escapeControls(file.path)}\n`);
      else await terminal.write(body);
    }
    await terminal.write(lines.join(''));
  }
  if (status === readStatus.noMatch)
    terminal.printError(`doozerd: no file matches ${text}; to list a directory, add /**`);
  return status;
}
