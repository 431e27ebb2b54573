import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import { durationText } from './durations.ts';
import type { VerbContext } from './verb.ts';

/** The interval and the timeout of the reachability check. */
const everyMs = 5000;

type Plan = {
  readonly client: Pick<Client, 'open'>;
  readonly note: VerbContext['note'];
  readonly everyMs?: number;
};

/** Help text for `wait` and `watch`. */
export const goesOnHelp = `If no node is reachable, it keeps retrying, and reports the outage after a few seconds and the recovery on standard error.`;

/**
 * Reports when the cluster becomes unreachable and when it recovers, until `signal` aborts. A watch
 * reconnects silently, so an outage would otherwise look like a period without changes.
 */
export async function noteWhetherReachable(plan: Plan, signal: AbortSignal): Promise<void> {
  const { client, everyMs: pauseMs = everyMs, note } = plan;
  let isAway = false;
  while (!signal.aborted) {
    await sleep(pauseMs, null, { signal, ref: false }).catch(() => null);
    if (signal.aborted) return;
    const why = await client.open({ timeoutMs: pauseMs, signal }).then(
      () => null,
      (error: unknown) => error,
    );
    if (signal.aborted || (why !== null) === isAway) continue;
    isAway = why !== null;
    if (!isAway) note('doozer: reconnected to the cluster');
    else {
      const reason = why instanceof ClusterError ? why.message : String(why);
      note(`doozer: no node has responded for ${durationText(pauseMs)} (${reason}); retrying`);
    }
  }
}

/** Runs `work` while reporting outages. */
export async function whileNoting<T>(plan: Plan, work: () => Promise<T>): Promise<T> {
  const done = new AbortController();
  const noting = noteWhetherReachable(plan, done.signal);
  try {
    return await work();
  } finally {
    done.abort();
    await noting;
  }
}
