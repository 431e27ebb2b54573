// Serves the requests of `Job.trigger`. The caller holds the schedule's lock, so no other run overlaps.
import { formatTrigger, type RunResult, type Trigger } from '../../../core/locks/index.ts';
import { put, when } from '../../data/index.ts';
import type { Holder } from '../../locks/index.ts';
import type { Runner } from '../runner.ts';
import type { PendingTrigger, Presence } from './presence.ts';

type ManualRunDeps = { readonly runner: Runner; readonly presence: Presence };

/** Tells the callers of runs that an earlier holder has started, and has left without a result. */
export async function closeLostTriggers(deps: ManualRunDeps, holder: Holder): Promise<void> {
  for (;;) {
    const pending = deps.presence.findTrigger('started');
    if (pending === undefined) return;
    await replace(deps, holder, pending, { phase: 'lost' });
  }
}

/** Calls `run` for the oldest request, and returns false if there is none. No request is run twice. */
export async function serveTrigger(
  deps: ManualRunDeps,
  holder: Holder,
  run: () => Promise<RunResult>,
): Promise<boolean> {
  const { presence, runner } = deps;
  const pending = presence.findTrigger('requested');
  const { processId } = presence;
  if (pending === undefined || processId === null || runner.stopped.aborted) return false;
  if (!(await replace(deps, holder, pending, { phase: 'started', processId }))) return true;
  const { lease, path } = pending.file;
  const text = formatTrigger({ phase: 'ended', result: await run() });
  // The result is true even if the lock was lost meanwhile.
  await runner.deps.client.transact({
    compares: [when.lease(path, '=', lease)],
    ifTrue: [put(path, text, { lease })],
  });
  return true;
}

/** Returns false if the request has changed, or the lock is lost. */
async function replace(
  { presence, runner }: ManualRunDeps,
  { entry }: Holder,
  pending: PendingTrigger,
  trigger: Trigger,
): Promise<boolean> {
  const { lease, path, revision } = pending.file;
  const { succeeded } = await runner.deps.client.transact(
    {
      compares: [when.changed(path, '=', revision)],
      ifTrue: [put(path, formatTrigger(trigger), { lease })],
    },
    { guard: entry.guard },
  );
  presence.dismiss(pending);
  return succeeded;
}
