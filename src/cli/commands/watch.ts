import { ClusterError } from '../../base/index.ts';
import { oldestRevision } from '../../client/index.ts';
import { status } from '../cli-error.ts';
import { warnIfRelative } from '../path-argument.ts';
import { reconnectHelp, withReachabilityReports } from '../reachable.ts';
import { formatRecord, globAndRecordHelp, recordJson } from '../records.ts';
import { revisionFlag } from '../shared-flags.ts';
import type { Subcommand } from '../subcommand.ts';

export const watch: Subcommand = {
  name: 'watch',
  args: ['glob'],
  flags: [revisionFlag],
  summary: 'print changes as they happen',
  help: `Prints a record for every change to a file that matches <glob>, from the current revision until it is interrupted.
If the connected node fails, the command continues on another one without missing or repeating a record.
${reconnectHelp}

With --revision, starts at that revision, which may be anywhere in the retained history. The command fails with TOO_LATE if a
revision has been compacted, which can also happen while no node is reachable. Standard error then shows the last
revision printed and the oldest one available. Read the current state again, and watch from there.

${globAndRecordHelp}`,
  run: async ({ connect, note, print, revision, terminal }, [glob = '']) => {
    warnIfRelative({ note }, glob);
    const client = await connect();
    const from = revision ?? (await client.rev());
    let last: number | null = null;
    try {
      return await withReachabilityReports({ client, note }, async () => {
        for await (const event of client.watch(glob, { from, signal: terminal.interrupted })) {
          await print(formatRecord(event), recordJson(event));
          last = event.revision;
        }
        return status.interrupted;
      });
    } catch (error) {
      if (last !== null && error instanceof ClusterError && error.code === 'ERR_COMPACTED') {
        const oldest = oldestRevision(error);
        const left = oldest === null ? '' : `; the oldest available revision is ${oldest}`;
        note(`doozer: changes after revision ${last} have been compacted${left}`);
      }
      throw error;
    }
  },
};
