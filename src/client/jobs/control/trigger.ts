// Asks the processes of a schedule for a manual run. The request is on the caller's lease, so it ends with the caller
// unless a process has started it.
import { ClusterError, rethrowAsPartial } from '../../../base/index.ts';
import { type JobResult, toJobResult } from '../../../core/jobs/index.ts';
import {
  formatTrigger,
  isConnectedProcess,
  parseTrigger,
  processesDirectoryName,
  triggerSuffix,
} from '../../../core/locks/index.ts';
import type { EventOptions } from '../../common/index.ts';
import { del, type KnownFile, streamChanges, when } from '../../data/index.ts';
import { childPath } from '../../locks/index.ts';
import type { JobDeps } from '../types.ts';

/** Outlasts a change of the leader, and the throttled timers of a browser's hidden tab. */
const requestLeaseMs = 90_000;

export async function requestRun(
  { client }: JobDeps,
  action: string,
  jobPath: string,
  bounds: EventOptions,
): Promise<JobResult> {
  const directory = childPath(jobPath, processesDirectoryName);
  const lease = await client.grant(requestLeaseMs, bounds);
  const path = childPath(directory, `${lease.id}${triggerSuffix}`);
  const signal = AbortSignal.any([lease.lost, ...(bounds.signal ? [bounds.signal] : [])]);
  const unknownOutcome = (reason: string): ClusterError =>
    new ClusterError(
      'ERR_OUTCOME_UNKNOWN',
      `${action}: ${reason}, so the work may or may not be done; check it before you run the job again`,
    );

  /** Returns `null` while the request is open. */
  async function evaluate(files: ReadonlyMap<string, KnownFile>): Promise<JobResult | null> {
    const file = files.get(path);
    const trigger = file && parseTrigger(file.text());
    if (!(file && trigger))
      throw unknownOutcome('its process was lost during the run, or its request was deleted');
    if (trigger.phase === 'ended') {
      // The file would also expire.
      await client.transact({ ifTrue: [del(path)] }, bounds).catch(() => undefined);
      return toJobResult(trigger.result);
    }
    if (trigger.phase === 'started' || files.values().some(isConnectedProcess)) return null;
    const compares = [when.changed(path, '=', file.revision)];
    const withdrawal = client.transact({ compares, ifTrue: [del(path)] }, bounds);
    if (!(await withdrawal.catch(rethrowAsPartial)).succeeded) return null;
    throw new ClusterError(
      'ERR_NO_ENTRY',
      `${action}: its last process has stopped; start its program`,
    );
  }

  async function* followFiles(): AsyncGenerator<ReadonlyMap<string, KnownFile>> {
    let files = new Map<string, KnownFile>();
    const glob = childPath(directory, '*');
    try {
      for await (const changes of streamChanges(
        client,
        glob,
        { signal },
        client.waitForOutageEnd,
      )) {
        for (const change of changes) {
          if (change.kind === 'all') files = new Map(change.files.map((file) => [file.path, file]));
          else if (change.kind === 'set') files.set(change.path, change);
          else files.delete(change.path);
        }
        yield files;
      }
    } catch (error) {
      rethrowAsPartial(error);
    }
  }

  try {
    await client.set(path, formatTrigger({ phase: 'requested' }), { ...bounds, lease });
    for await (const files of followFiles()) {
      const result = await evaluate(files);
      if (result !== null) return result;
    }
    if (bounds.signal?.aborted !== true) throw unknownOutcome('this client has lost its lease');
    throw new ClusterError('ERR_CANCELLED', `${action}: cancelled`, {
      cause: bounds.signal.reason,
    });
  } finally {
    // A failed release is retried in the background.
    await lease.release().catch(() => undefined);
  }
}
