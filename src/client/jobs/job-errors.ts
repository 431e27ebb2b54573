// How `share`, `schedule` and `once` treat errors.
import { backoffMs, errorMessage, getErrorCode, limits, type Prng } from '../../base/index.ts';
import { maskSecrets } from '../../core/secrets/index.ts';
import { isTemporary } from '../transport/index.ts';

/** A full cluster must not end all workers of a job at once. */
export const isSurvivable = (error: unknown): boolean =>
  isTemporary(error) || ['ERR_QUOTA_EXCEEDED', 'ERR_DISK_FULL'].includes(getErrorCode(error) ?? '');

/** After an outage, the delay stays well below a lease, so that the shards stay where they are. */
export function retryDelayMs(failures: number, error: unknown, prng: Prng): number {
  const spanMs = isTemporary(error)
    ? backoffMs(failures, 50, 500)
    : backoffMs(failures, 200, 30_000);
  return spanMs / 2 + prng.below(spanMs / 2);
}

/** Returns the text that a job stores. Whoever may read the job sees it. */
export const describeFailure = (error: unknown): string =>
  maskSecrets('', errorMessage(error), limits.jobErrorLengthMax).toWellFormed();
