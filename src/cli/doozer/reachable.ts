import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, isMismatch } from '../../base/index.ts';
import { type Client, isTemporary } from '../../client/index.ts';
import { durationText } from '../kit/arguments/durations.ts';
import type { CommandContext } from './subcommand.ts';

/** The interval and the timeout of the reachability check. */
const everyMs = 5000;

/** The delay between attempts, for the errors that come at once. */
const retryDelayMs = 500;

type ReachabilityOptions = {
  readonly client: Pick<Client, 'open'>;
  readonly printNotice: CommandContext['printNotice'];
  readonly intervalMs?: number;
};

/**
 * Connects and runs `begin`, and repeats both while the cluster is unavailable, until `signal` aborts.
 * At boot, a command may start before the nodes, or before they have a majority.
 */
export async function untilAvailable<T>(
  { connect, printNotice }: Pick<CommandContext, 'connect' | 'printNotice'>,
  signal: AbortSignal,
  begin: (client: Client) => Promise<T>,
  mayRepeat: (error: ClusterError) => boolean = () => true,
): Promise<T> {
  for (let hasFailed = false; ; hasFailed = true) {
    try {
      const result = await begin(await connect(signal));
      if (hasFailed) printNotice('doozer: the cluster is available');
      return result;
    } catch (error) {
      if (signal.aborted || !isOutage(error) || !mayRepeat(error)) throw error;
      if (!hasFailed)
        printNotice(`doozer: the cluster is unavailable (${error.message}); retrying`);
      await sleep(retryDelayMs, null, { signal });
    }
  }
}

function isOutage(error: unknown): error is ClusterError {
  if (!(error instanceof ClusterError)) return false;
  const { code, message } = error;
  // A waiter's lease expires in a long outage, whereas its file is deleted only on purpose.
  if (code === 'ERR_LOCK_LOST') return message.endsWith('its lease is lost');
  // A slow node, or a proxy whose node is not up yet, can look like one with other settings.
  if (isMismatch(message))
    return /no response to the secret|may delay a wrong secret|during the TLS handshake/.test(
      message,
    );
  return isTemporary(error) && !message.includes('not a valid cluster name');
}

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
