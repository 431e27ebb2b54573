// Finds what earlier supervisors of a run have left behind.
import type { KeptView, StoredPhase } from '../run-state/index.ts';
import type { RunRecord } from './record.ts';

/** Returns true if this process was started to replace a supervisor that died. */
export const isSuccessor = (): boolean => process.env['DOOZER_RUN_SECOND'] !== undefined;

/**
 * Returns the stored phase. Releases up to 0.6.0 stored none, so theirs is derived from the state that
 * they showed. `token` is that of the lock that this process may resume, or 0 without a lock.
 */
export function toInheritedPhase(
  record: RunRecord | null,
  boot: string,
  token: number | null,
  kept: readonly KeptView[],
): StoredPhase | null {
  if (record === null) return null;
  if (record.phase !== undefined) return record.phase;
  const owesSave = ['running', 'waiting', 'stopping'].includes(record.state);
  const isFinalSaveBegun = kept.some(
    ({ problem }) => problem === 'the final save has not finished',
  );
  // In the other states, a load may have been interrupted.
  const hasStarted = record.state === 'running' || isFinalSaveBegun;
  const saveToken = isSuccessor() && hasStarted ? token : null;
  return {
    boot,
    kind: 'standby',
    goal: null,
    tenure: null,
    owesSave,
    saveToken,
    stopRequestedAtMs: null,
  };
}
