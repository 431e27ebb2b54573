// The files with which the processes of a schedule announce themselves, and take requests for a run.
// All have a lease or a ttl, and no run depends on them.
import { parseRecord } from '../../base/index.ts';
import { isRunResult, type RunResult } from './schedule.ts';

/** A directory in that of the job. */
export const processesDirectoryName = '.processes';
/** The file contains the name of a process, and exists while that is connected. */
export const processSuffix = '.process';
/** The file outlasts that by `limits.jobAbsenceMs`, so no clock is needed to tell how long a process is gone. */
export const recentProcessSuffix = `.recent${processSuffix}`;
export const triggerSuffix = '.trigger';

/** A request for a manual run. Its file is on the caller's lease, then on that of the lock, and then has a ttl. */
type Trigger =
  | { readonly phase: 'requested' | 'started' }
  | { readonly phase: 'ended'; readonly result: RunResult };

export const formatTrigger = (trigger: Trigger): string => JSON.stringify(trigger);

/** Returns `null` for a damaged file. */
export function parseTrigger(text: string): Trigger | null {
  const { phase, result } = parseRecord(text) ?? {};
  if (phase === 'requested' || phase === 'started') return { phase };
  return phase === 'ended' && isRunResult(result) ? { phase, result } : null;
}

/** Returns false for a copy of such a file, which has no lease. */
export const isConnectedProcess = ({
  path,
  lease = 0,
}: {
  path: string;
  lease?: number;
}): boolean => lease !== 0 && path.endsWith(processSuffix) && !path.endsWith(recentProcessSuffix);
