import type { LastStart, Tenure } from '../../agent/supervisor/index.ts';
import type { Lineage } from '../../base/index.ts';
import { put, when } from '../../client/index.ts';
import { describeThisProcess } from '../hold.ts';
import type { CommandContext } from '../subcommand.ts';
import { withTemporaryClient } from './cluster-state.ts';

/**
 * Reads and writes the cluster's record of which machine started the run last, and therefore has
 * its latest data.
 */
export const createLastStart =
  (context: CommandContext, name: string) =>
  (turn: Tenure): LastStart => {
    const path = `/run/${name}/data`;
    return {
      read: () =>
        withTemporaryClient(context, async (client) => {
          const file = await client.get(path);
          return file && recordId((await client.members()).lineage, file.revision);
        }),
      write: () =>
        withTemporaryClient(context, async (client) => {
          const { DOOZER_LOCK_PATH: lock = '' } = turn.env;
          const done = await client.transact({
            compares: [when.created(lock, '=', turn.token)],
            ifTrue: [put(path, describeThisProcess())],
          });
          if (!done.succeeded) throw new Error(`the lock of ${name} was lost`);
          return recordId((await client.members()).lineage, done.results[0].revision);
        }),
    };
  };

/**
 * Identifies a record uniquely. A restored backup can repeat a revision, but it also starts a new
 * epoch.
 */
const recordId = (lineage: Lineage | null, revision: number): string =>
  [lineage?.clusterId ?? '', lineage?.epochId ?? '', revision].join(' ');
