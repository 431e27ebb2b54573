import { durationText, signalAfter } from '../arguments/durations.ts';
import { checkGlobArgument, rejectDirectory } from '../arguments/path-argument.ts';
import { revisionFlag, timeoutFlag } from '../arguments/shared-flags.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { CliError } from '../output/cli-error.ts';
import { formatRecord, globAndRecordHelp, recordJson } from '../output/records.ts';
import { reconnectHelp, untilAvailable, withReachabilityReports } from '../reachable.ts';
import { defineCommand } from '../subcommand.ts';

export const wait = defineCommand({
  name: 'wait',
  argumentNames: ['glob'],
  flags: [revisionFlag, timeoutFlag],
  summary: 'wait for one change',
  examples: ["doozer wait '/config/**' --timeout 30s"],
  help: `Prints one record for the first change to a file that matches <glob>, at the current revision or later. With --revision, starts
at that revision, which may be anywhere in the retained history. With --timeout, gives up after that time with exit status 2.

If the connected node fails, the command continues on another one.
${reconnectHelp}

${globAndRecordHelp}`,
  run: async (context, [glob = '']) => {
    const { connect, printNotice, print, revision, terminal, timeoutMs } = context;
    checkGlobArgument(glob);
    // The timeout includes connecting, because the user expects it to bound the whole command.
    const deadline = timeoutMs > 0 ? signalAfter(timeoutMs) : null;
    const signal = AbortSignal.any([terminal.interrupted, ...(deadline ? [deadline] : [])]);
    let isWatched = false;
    try {
      const from = await untilAvailable(
        context,
        signal,
        async (client) => revision ?? client.revision({ signal }),
      );
      const client = await connect();
      isWatched = true;
      await rejectDirectory(client, glob, signal);
      await warnIfEtcdKey(context, glob);
      const wait = () => client.wait(glob, from, { signal });
      const event = await withReachabilityReports({ client, printNotice }, wait);
      await print(formatRecord(event), recordJson(event));
    } catch (error) {
      if (deadline?.aborted !== true) throw error;
      const what = isWatched ? 'nothing changed' : 'the cluster did not respond';
      throw new CliError(`Error: wait timeout: ${what} within ${durationText(timeoutMs)}`);
    }
  },
});
