import {
  ClusterError,
  decodeUtf8,
  sanitiseProgramName,
  truncateForMessage,
} from '../../../base/index.ts';
import type { WalkedFile } from '../../../client/index.ts';
import { formatShards } from '../../../core/locks/index.ts';
import { compileGlob, pathSyntaxHint } from '../../../core/paths/index.ts';
import { type FoundEntry, findLocks } from '../../../operations/locks/find-locks.ts';
import { findPrograms } from '../../../operations/locks/lock-programs.ts';
import { formatClient, writtenByField } from '../../../protocol/native/index.ts';
import { status } from '../../kit/output/cli-error.ts';
import { bytesField } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import type { Action } from '../subcommand.ts';
import { resolveHoldDirectory } from './hold.ts';

export const locks: Action = async ({ connect, isJson, printNotice, print, terminal }, [name]) => {
  const directory = name === undefined ? '/lock' : parseSelection(name);
  const client = await connect();
  const entries = await findLocks(client, directory);
  // Scripts parse the columns of a piped table.
  const programs = isJson || terminal.isOutputTty ? await findPrograms(client, entries) : null;
  const programByPath = programs?.programByPath;
  const rows = [['PATH', 'STATE', 'FOR', 'PROCESS', 'BY', ...(programByPath ? ['PROGRAM'] : [])]];
  const jobTables: string[] = [];
  for (const { file, isHeld, share } of entries) {
    const program = programByPath?.get(file.path);
    if (share !== undefined) {
      const { count, path, unowned } = share;
      const workers = share.workers.map(({ name, shards }) => ({ name, shards }));
      if (isJson) await print('', { path, held: true, shards: count, workers, unowned });
      const summary = `shards: ${count}, workers: ${workers.length}`;
      rows.push([path, 'shared', '-', summary, '-', ...(programByPath ? ['-'] : [])]);
      jobTables.push(formatShare(share));
    } else if (isJson) {
      const value = bytesField('value', file.body);
      await print('', {
        path: file.path,
        held: isHeld,
        ...value,
        ...writtenByField(file.by),
        ...(program && { program }),
      });
    } else rows.push([...toRow(file, isHeld), ...(programByPath ? [program ?? '-'] : [])]);
  }
  if (entries.length === 0) {
    const advice = directory === '/' ? '' : '; "doozer locks /" lists all locks and elections';
    printNotice(`doozer: no locks are held below ${directory}${advice}`);
    return status.not;
  }
  if (!isJson) await print([formatTable(rows), ...jobTables].join('\n'), null);
  if (programs?.shortfall) printNotice(`doozer: warning: ${programs.shortfall}`);
  return status.done;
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

function formatShare({ path, unowned, workers }: NonNullable<FoundEntry['share']>): string {
  return formatTable([
    [`WORKER OF ${path}`, 'SHARDS'],
    ...workers.map(({ name, shards }) => [sanitiseProgramName(name), formatShards(shards)]),
    ['(no owner)', formatShards(unowned)],
  ]);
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
