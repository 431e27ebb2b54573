// Serves the requests of `Job.trigger`.
import { formatTrigger, type RunResult } from '../../../core/locks/index.ts';
import { put, when } from '../../data/index.ts';
import type { Holder } from '../../locks/index.ts';
import type { Runner } from '../runner.ts';
import type { Presence } from './presence.ts';

/** How long a result waits for its caller, who deletes it. */
const resultMs = 300_000;

/**
 * Calls `run` for the oldest request, and returns false if there is none. The caller holds the schedule's lock, so no
 * other run overlaps. The request moves to the lock's lease first, so it is never run twice, and ends with the lock.
 */
export async function serveTrigger(
  { presence, runner }: { readonly runner: Runner; readonly presence: Presence },
  { entry: { guard, lease } }: Holder,
  run: () => Promise<RunResult>,
): Promise<boolean> {
  const { client } = runner.deps;
  const request = presence.oldestRequest;
  if (request === undefined || runner.stopped.aborted) return false;
  const { path, revision } = request;
  const claim = await client.transact({
    compares: [guard, when.changed(path, '=', revision)],
    ifTrue: [put(path, formatTrigger({ phase: 'started' }), { lease: lease.id })],
  });
  // If only the guard has failed, the watch will not report the request again.
  if (claim.succeeded || (await client.read(path)).file?.revision !== revision)
    presence.dismiss(request);
  if (!claim.succeeded) return true;
  const text = formatTrigger({ phase: 'ended', result: await run() });
  const compares = [when.lease(path, '=', lease.id)];
  // Without this write, the caller reports an unknown outcome.
  await client
    .transact({ compares, ifTrue: [put(path, text, { ttlMs: resultMs })] })
    .catch(() => undefined);
  return true;
}
