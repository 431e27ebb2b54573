// `doozer backup get`: reads files from a backup without restoring a cluster.

import { formatWallTime, getLeftMs, isExpiry } from '../../../base/index.ts';
import { compileGlob, type Glob } from '../../../core/paths/index.ts';
import { getExpiryTime } from '../../../core/tree/index.ts';
import type { RestoredState, StoredFile } from '../../../server/backup/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { bytesField, type Json, jsonLine } from '../../kit/output/output.ts';
import {
  parseRestorePoint,
  rejectAmbiguousRevision,
  withUnixTimeHint,
} from '../../kit/times/restore-point.ts';
import { type BackupAction, readBackup } from './action.ts';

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
  const format = (file: StoredFile) =>
    isJson ? jsonLine(fileToJson(file, restored)) : `${file.path}\n`;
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

function fileToJson({ body, ...file }: StoredFile, { state, wallMs }: RestoredState): Json {
  const { lineage } = state;
  // `backup put` needs to know on whose clock an expiry is, and its date for any other clock.
  const expiry = isExpiry(file.lease) &&
    lineage !== null && {
      expiresAt: new Date(wallMs + getLeftMs(file.lease, getExpiryTime(state))).toISOString(),
      clusterId: lineage.clusterId,
      epoch: lineage.epoch,
    };
  return { ...file, ...expiry, ...bytesField('body', body) };
}
