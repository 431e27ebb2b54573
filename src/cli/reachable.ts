import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import { durationText } from './arguments/durations.ts';
import type { CommandContext } from './subcommand.ts';

/** The interval and the timeout of the reachability check. */
const everyMs = 5000;

type ReachabilityOptions = {
  readonly client: Pick<Client, 'open'>;
  readonly printNotice: CommandContext['printNotice'];
  readonly intervalMs?: number;
};

/** Help text for `wait` and `watch`. */
export const reconnectHelp = `If no node is reachable, it keeps retrying, and reports the outage after a few seconds and the recovery on standard error.`;

/**
 * Reports when the cluster becomes unreachable and when it recovers, until `signal` aborts. A watch
 * reconnects silently, so an outage would otherwise look like a period without changes.
 */
export async function reportReachability(
  plan: ReachabilityOptions,
  signal: AbortSignal,
): Promise<void> {
  const { client, intervalMs: pauseMs = everyMs, printNotice } = plan;
  let isUnreachable = false;
  while (!signal.aborted) {
    await sleep(pauseMs, null, { signal, ref: false }).catch(() => null);
    if (signal.aborted) return;
    const failure = await client.open({ timeoutMs: pauseMs, signal }).then(
      () => null,
      (error: unknown) => error,
    );
    if (signal.aborted || (failure !== null) === isUnreachable) continue;
    isUnreachable = failure !== null;
    if (!isUnreachable) printNotice('doozer: reconnected to the cluster');
    else {
      const reason = failure instanceof ClusterError ? failure.message : String(failure);
      printNotice(
        `doozer: no node has responded for ${durationText(pauseMs)} (${reason}); retrying`,
      );
    }
  }
}

/** Runs `work` while reporting outages. */
export async function withReachabilityReports<T>(
  plan: ReachabilityOptions,
  work: () => Promise<T>,
): Promise<T> {
  const done = new AbortController();
  const reporting = reportReachability(plan, done.signal);
  try {
    return await work();
  } finally {
    done.abort();
    await reporting;
  }
}
