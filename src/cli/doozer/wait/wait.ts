import { durationText, signalAfter } from '../../kit/arguments/durations.ts';
import { checkGlobArgument, rejectDirectory } from '../../kit/arguments/path-argument.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { formatRecord, recordJson } from '../../kit/output/records.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { untilAvailable, withReachabilityReports } from '../reachable.ts';
import type { Action } from '../subcommand.ts';

export const wait: Action = async (context, [glob = '']) => {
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
};
