// `doozer backup get` and `put`: read files from a backup without restoring a cluster, and write
// missing ones back.

import { ClusterError, formatWallTime, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import {
  compileGlob,
  controlDirectory,
  type Glob,
  isBelow,
  parsePath,
} from '../../../core/paths/index.ts';
import type { StoredFile } from '../../../server/backup/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withErrorPath } from '../../kit/output/errors.ts';
import { bytesField, type Json, jsonLine } from '../../kit/output/output.ts';
import {
  parseRestorePoint,
  rejectAmbiguousRevision,
  withUnixTimeHint,
} from '../../kit/times/restore-point.ts';
import { type BackupAction, readBackup } from './action.ts';
import type { ExportedFile } from './exported-files.ts';

export const get: BackupAction = async (context, [url = '', text = '']) => {
  const glob = compileGlob(text);
  if (glob === null)
    throw invalidInput(`invalid path or glob "${text}": expected one such as /config/**`);
  const { options, isJson, printNotice, terminal } = context;
  const { at = null, cluster = null } = options;
  const target = parseRestorePoint(at, printNotice, invalidInput);
  rejectAmbiguousRevision(text, at);
  const restored = await withUnixTimeHint(target, readBackup(context, url, cluster, target));
  const { state, values, wallMs } = restored;
  const { walkRestoredFiles } = await import('../../../server/backup/index.ts');
  const moment = `${formatWallTime(wallMs)}, revision ${state.revision}`;
  const format = (file: StoredFile) => (isJson ? jsonLine(fileToJson(file)) : `${file.path}\n`);
  let count = 0;
  try {
    for await (const files of walkRestoredFiles(restored, glob)) {
      count += files.length;
      if (glob.exactPath === null || isJson) await terminal.write(files.map(format).join(''));
      else for (const { body } of files) await terminal.write(body);
    }
  } finally {
    await values.close();
  }
  printNotice(
    count > 0 ? `as of ${moment}` : `no file matched ${text} as of ${moment}${hint(glob)}`,
  );
  return count > 0 ? status.done : status.not;
};

const hint = ({ exactPath }: Glob): string =>
  exactPath === null ? '' : `; to list a directory, use ${exactPath === '/' ? '' : exactPath}/**`;

const invalidInput = (reason: string): CliError => new CliError(`doozer: ${reason}`, status.failed);

const fileToJson = ({ body, ...file }: StoredFile): Json => ({
  ...file,
  ...bytesField('body', body),
});

/** The number of files that are written concurrently. */
const concurrentPutsMax = 64;

export const put: BackupAction = async (context) => {
  const input = await context.terminal.readInput(limits.backupPutBytesMax);
  const { parseExportedFiles } = await import('./exported-files.ts');
  const files = parseExportedFiles(input);
  if (files.length === 0)
    throw invalidInput('standard input lists no files, so nothing was written');
  const client = await context.connect();
  let isComplete = true;
  for (let at = 0; at < files.length; at += concurrentPutsMax) {
    const some = files.slice(at, at + concurrentPutsMax);
    const done = await Promise.all(some.map((file) => putIfMissing(client, file)));
    const lines = done.map(({ path, outcome, revision }) =>
      context.isJson ? jsonLine({ path, outcome, revision }) : `${outcome} ${path}\n`,
    );
    await context.terminal.write(lines.join(''));
    for (const { error } of done) {
      if (error !== null) context.printNotice(error);
      isComplete &&= error === null;
    }
  }
  return isComplete ? status.done : status.failed;
};

/**
 * The result of writing one file. The outcome is `kept` if it was skipped because the path exists,
 * and `left` if it was skipped because it is in /ctl or had a lease.
 */
type PutResult = {
  readonly path: string;
  readonly outcome: 'put' | 'kept' | 'left' | 'failed';
  readonly revision: number;
  readonly error: ClusterError | null;
};

async function putIfMissing(
  client: Client,
  { path, body, lease }: ExportedFile,
): Promise<PutResult> {
  const result = { path, revision: 0, error: null };
  const at = parsePath(path);
  if (lease !== 0 || (at !== null && isBelow(at, controlDirectory)))
    return { ...result, outcome: 'left' };
  try {
    return {
      ...result,
      outcome: 'put',
      revision: await client.set(path, body, { ifAbsent: true }),
    };
  } catch (error) {
    if (!(error instanceof ClusterError) || error.retry !== 'never') throw error;
    if (error.code === 'ERR_REV_MISMATCH') return { ...result, outcome: 'kept' };
    return { ...result, outcome: 'failed', error: withErrorPath(path, error) as ClusterError };
  }
}
