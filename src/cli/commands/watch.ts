import { ClusterError } from '../../base/index.ts';
import { oldestRevision } from '../../client/index.ts';
import { CliError, status } from '../cli-error.ts';
import { isFlagOn } from '../go-flags.ts';
import { parsePrefixArgument, warnIfRelative } from '../path-argument.ts';
import { reconnectHelp, withReachabilityReports } from '../reachable.ts';
import { formatRecord, globAndRecordHelp, recordJson } from '../records.ts';
import { prefixFlag, revisionFlag } from '../shared-flags.ts';
import type { Subcommand } from '../subcommand.ts';
import { runForChange } from '../watch-program.ts';

export const watch: Subcommand = {
  name: 'watch',
  args: ['glob', '[program...]'],
  hasProgram: true,
  usage: '<glob> [-- <program> [args]]',
  flags: [revisionFlag, prefixFlag],
  summary: 'print changes as they happen, or run a program for each',
  help: `Prints a record for every change to a file that matches <glob>, from the current revision until it is interrupted.
If the connected node fails, the command continues on another one without missing or repeating a record.
${reconnectHelp}

With --revision, starts at that revision, which may be anywhere in the retained history. The command fails with TOO_LATE if a
revision has been compacted, which can also happen while no node is reachable. Standard error then shows the last
revision printed and the oldest one available. Read the current state again, and watch from there.

With a program, runs it once for each later change instead of printing a record: one at a time, in order, and also after
a run has failed. A signal is passed to the running program and ends the watch, and a second signal kills the program.
Its environment contains:
  DOOZER_WATCH_PATH      the path of the file
  DOOZER_WATCH_EVENT     set or del
  DOOZER_WATCH_REVISION  the revision of the change
  DOOZER_WATCH_VALUE     the new body, if it is text of at most 64 KiB
  DOOZER_URI             the cluster

${globAndRecordHelp}`,
  examples: ["doozer watch '/config/**'", "doozer watch '/config/nginx/**' -- nginx -s reload"],
  run: async (context, [given = '', separator, ...program]) => {
    const { connect, flags, note, print, revision, terminal } = context;
    if (separator !== undefined && (separator !== '--' || program.length === 0)) {
      const line =
        'doozer: watch takes one glob, in quotes; to run a program, use: doozer watch GLOB -- PROGRAM';
      throw new CliError(line, status.usage);
    }
    const isPrefix = isFlagOn(flags, 'prefix');
    const glob = isPrefix ? `${parsePrefixArgument(given)}**` : given;
    warnIfRelative({ note }, glob);
    const client = await connect();
    // The change at the current revision has already happened. Only the plain form repeats it.
    const from = revision ?? (await client.rev()) + (isPrefix || program.length > 0 ? 1 : 0);
    let last: number | null = null;
    try {
      return await withReachabilityReports({ client, note }, async () => {
        for await (const event of client.watch(glob, { from, signal: terminal.interrupted })) {
          if (program.length === 0) await print(formatRecord(event), recordJson(event));
          else if (event.kind !== 'nop') {
            const exit = await runForChange(context, program, event);
            if (exit !== null) return exit;
          }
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
