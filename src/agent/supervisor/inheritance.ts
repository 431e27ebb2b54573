// Finds what earlier supervisors of a run have left behind.
import type { StoredPhase } from '../run-state/index.ts';
import type { RunRecord } from './record.ts';

/** Returns true if this process was started to replace a supervisor that died. */
export const isSuccessor = (): boolean => process.env['DOOZER_RUN_SECOND'] !== undefined;

/**
 * Returns the stored phase. A record of a release up to 0.6.0 has none, but its state shows whether
 * the data may lack its final save.
 */
export function toInheritedPhase(record: RunRecord | null, boot: string): StoredPhase | null {
  if (record === null) return null;
  return (
    record.phase ?? {
      boot,
      kind: 'standby',
      goal: null,
      tenure: null,
      owesSave: ['running', 'waiting', 'stopping'].includes(record.state),
      saveToken: null,
      stopRequestedAtMs: null,
    }
  );
}
