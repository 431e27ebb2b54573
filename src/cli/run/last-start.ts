import type { LastStart, Turn } from '../../agent/supervisor/index.ts';
import type { Lineage } from '../../base/index.ts';
import { put, when } from '../../client/index.ts';
import { whoAmI } from '../hold.ts';
import type { VerbContext } from '../verb.ts';
import { quickly } from './others.ts';

/**
 * Reads and writes the cluster's record of which machine started the run last, and therefore has
 * its latest data.
 */
export const lastStartOf =
  (context: VerbContext, name: string) =>
  (turn: Turn): LastStart => {
    const path = `/run/${name}/data`;
    return {
      read: () =>
        quickly(context, async (client) => {
          const file = await client.get(path);
          return file && noteOf((await client.members()).lineage, file.revision);
        }),
      write: () =>
        quickly(context, async (client) => {
          const { DOOZER_LOCK_PATH: lock = '' } = turn.env;
          const done = await client.transact({
            compares: [when.created(lock, '=', turn.token)],
            ifTrue: [put(path, whoAmI())],
          });
          if (!done.succeeded) throw new Error(`the lock of ${name} was lost`);
          return noteOf((await client.members()).lineage, done.results[0].revision);
        }),
    };
  };

/**
 * Identifies a record uniquely. A restored backup can repeat a revision, but it also starts a new
 * epoch.
 */
const noteOf = (lineage: Lineage | null, revision: number): string =>
  [lineage?.clusterId ?? '', lineage?.epochId ?? '', revision].join(' ');
