import { type BackupCondition, evaluateBackup } from '../../core/health/index.ts';
import type { NodeHealth } from '../../protocol/native/index.ts';

/** The state of the backup, as far as this node has verified it. */
export type BackupFacts = {
  /** `elsewhere` means that only other members have a backup store. Only `current` is healthy. */
  readonly status: BackupCondition | 'none' | 'elsewhere' | 'replica';
  readonly problem: string | null;
  /** `null` if this node has no backup store. */
  readonly details: {
    readonly store: string;
    readonly isEncrypted: boolean;
    /** The age of the latest stored change, and of the last test restore. `null` if unknown. */
    readonly ageMs: number | null;
    readonly testedAgoMs: number | null;
    readonly behindMs: number;
  } | null;
};

export function toBackupFacts(
  { backup, clockMs, replica }: Pick<NodeHealth, 'backup' | 'clockMs' | 'replica'>,
  anyMemberHasStore: boolean,
): BackupFacts {
  if (backup === null) {
    const status = anyMemberHasStore ? 'elsewhere' : 'none';
    return { status: replica === null ? status : 'replica', problem: null, details: null };
  }
  const toAge = (atMs: number | null): number | null =>
    atMs === null || clockMs === null ? null : Math.max(0, clockMs - atMs);
  return {
    status: evaluateBackup(backup),
    problem: backup.trouble ?? backup.proofTrouble,
    details: {
      store: backup.store,
      isEncrypted: backup.keyFingerprint !== null,
      ageMs: toAge(backup.newestMs),
      testedAgoMs: toAge(backup.provedMs),
      behindMs: backup.behindMs,
    },
  };
}
