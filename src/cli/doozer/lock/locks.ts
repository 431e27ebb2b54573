import {
  ClusterError,
  decodeUtf8,
  sanitiseProgramName,
  truncateForMessage,
} from '../../../base/index.ts';
import type { WalkedFile } from '../../../client/index.ts';
import { compileGlob, pathSyntaxHint } from '../../../core/paths/index.ts';
import { DamagedFile } from '../../../operations/files/damaged.ts';
import { findLocks } from '../../../operations/locks/find-locks.ts';
import { findPrograms } from '../../../operations/locks/lock-programs.ts';
import { formatClient, writtenByField } from '../../../protocol/native/index.ts';
import { status } from '../../kit/output/cli-error.ts';
import { bytesField } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import type { Action } from '../subcommand.ts';
import { resolveHoldDirectory } from './hold.ts';
import { formatRuns, formatSharedJob, toJobJson } from './job-tables.ts';

export const locks: Action = async ({ connect, isJson, printNotice, print, terminal }, [name]) => {
  const directory = name === undefined ? '/lock' : parseSelection(name);
  const client = await connect();
  const nowMs = Date.now();
  const { entries, jobs } = await findLocks(client, directory, nowMs);
  // Scripts parse the columns of a piped table.
  const programs = isJson || terminal.isOutputTty ? await findPrograms(client, entries) : null;
  const programByPath = programs?.programByPath;
  const rows = [['PATH', 'STATE', 'FOR', 'PROCESS', 'BY', ...(programByPath ? ['PROGRAM'] : [])]];
  for (const { file, isHeld } of entries) {
    const program = programByPath?.get(file.path);
    if (isJson) {
      const value =
        file instanceof DamagedFile ? { unreadable: true } : bytesField('value', file.body);
      await print('', {
        path: file.path,
        held: isHeld,
        ...value,
        ...writtenByField(file.by),
        ...(program && { program }),
      });
    } else rows.push([...toRow(file, isHeld), ...(programByPath ? [program ?? '-'] : [])]);
  }
  const shared = jobs.flatMap(({ share }) => share ?? []);
  const runs = jobs.flatMap((job) => (job.share === null ? [job.status] : []));
  for (const { path, shards, workers } of shared) {
    const summary = `shards: ${shards.length}, workers: ${workers.length}`;
    rows.push([path, 'shared', '-', summary, '-', ...(programByPath ? ['-'] : [])]);
  }
  const tables = [
    ...(rows.length > 1 ? [formatTable(rows)] : []),
    ...shared.flatMap((job) => formatSharedJob(job, job.path === directory, nowMs)),
    ...(runs.length > 0 ? [formatRuns(runs)] : []),
  ];
  if (isJson) for (const job of jobs) await print('', toJobJson(job));
  else if (tables.length > 0) await print(tables.join('\n'), null);
  if (programs?.shortfall) printNotice(`doozer: warning: ${programs.shortfall}`);
  if (entries.length > 0 || shared.some(({ workers }) => workers.length > 0)) return status.done;
  const advice = directory === '/' ? '' : '; "doozer locks /" lists all locks and elections';
  if (jobs.length === 0) printNotice(`doozer: no locks are held below ${directory}${advice}`);
  return status.not;
};

/** Returns the path or glob that a name selects. @throws ERR_BAD_GLOB */
function parseSelection(name: string): string {
  const selection = resolveHoldDirectory(name, '/lock').replace(/(?<=.)\/$/, '');
  if (compileGlob(selection) !== null) return selection;
  throw new ClusterError(
    'ERR_BAD_GLOB',
    `Invalid lock name ${JSON.stringify(truncateForMessage(name))}: give a name such as "deploy", a path or a glob; ${pathSyntaxHint}`,
  );
}

function toRow({ body, by, path }: WalkedFile, isHeld: boolean): string[] {
  return [
    path,
    isHeld ? 'held' : 'waits',
    formatElapsed(by ? Date.now() - by.time : null),
    sanitiseProgramName(decodeUtf8(body)) || '-',
    !by ? '-' : formatClient(by),
  ];
}
