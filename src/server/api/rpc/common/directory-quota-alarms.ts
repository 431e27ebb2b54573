import { limits } from '../../../../base/index.ts';
import {
  type Alarm,
  getQuotaLevel,
  type QuotaLevel,
  sortFullestFirst,
} from '../../../../core/health/index.ts';
import type { DirectoryQuota } from '../../../../core/tree/index.ts';

export const directoryQuotaAlarmNames = ['directory-quota-low', 'directory-quota-full'] as const;

type AlarmLevel = Exclude<QuotaLevel, 'ok'>;

/** `detail` names the directories. */
export type DirectoryQuotaAlarm = Alarm & { readonly detail: string };

const causeByLevel = {
  low: `a directory uses over ${limits.capacityAlarmPercent} % of its quota`,
  full: 'a directory has reached its quota: writes that add to it are rejected',
};

const next =
  'list the quotas: `doozer quota`; delete files in that directory, or raise its quota: `doozer quota PATH --files COUNT --bytes SIZE`';

const pathsShownMax = 3;

/** Reports the directories near their quotas. A level lasts a while, so that a directory at a threshold does not fill the log. */
export class DirectoryQuotaAlarms {
  /** When each quota was last at each level. A quota with new maximums has a new key. */
  #seenAtMsByQuota = new Map<string, Record<AlarmLevel, number>>();

  check(quotas: readonly DirectoryQuota[], nowMs: number): DirectoryQuotaAlarm[] {
    const earlier = this.#seenAtMsByQuota;
    this.#seenAtMsByQuota = new Map();
    const quotasByLevel: Record<AlarmLevel, DirectoryQuota[]> = { low: [], full: [] };
    for (const quota of quotas) {
      const key = `${quota.filesMax} ${quota.bytesMax} ${quota.path}`;
      const seenAtMs = earlier.get(key) ?? { low: -Infinity, full: -Infinity };
      const level = getQuotaLevel(quota);
      if (level !== 'ok') seenAtMs[level] = nowMs;
      const held = (['full', 'low'] as const).find(
        (one) => nowMs - seenAtMs[one] < limits.directoryQuotaAlarmHoldMs,
      );
      if (held === undefined) continue;
      this.#seenAtMsByQuota.set(key, seenAtMs);
      quotasByLevel[held].push(quota);
    }
    return (['low', 'full'] as const).flatMap((level) => toAlarms(level, quotasByLevel[level]));
  }
}

function toAlarms(level: AlarmLevel, quotas: readonly DirectoryQuota[]): DirectoryQuotaAlarm[] {
  if (quotas.length === 0) return [];
  const shown = sortFullestFirst(quotas).slice(0, pathsShownMax);
  const paths = shown.map(({ path }) => path).sort();
  const others = quotas.length > shown.length ? ` and ${quotas.length - shown.length} more` : '';
  const detail = `affected: ${paths.join(', ')}${others}`;
  return [{ name: `directory-quota-${level}`, cause: causeByLevel[level], next, detail }];
}
