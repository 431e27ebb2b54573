import { ClusterError } from '../../base/index.ts';
import type { CallDeps } from '../transport/call.ts';
import { withTimeout } from '../transport/with-timeout.ts';
import type { EventOptions, WaitOptions } from '../types.ts';

/** Like `withTimeout`, but says in `isHeld` whether a holder or the cluster caused the timeout. */
export async function withQueueTimeout<T>(
  { clock, connections }: CallDeps,
  action: string,
  options: WaitOptions,
  acquire: (bounds: EventOptions) => Promise<T>,
): Promise<T> {
  let isHeld = false;
  const recordReason = (error: unknown): never => {
    isHeld = error instanceof ClusterError && error.isHeld === true;
    throw error;
  };
  try {
    return await withTimeout(clock, action, options, (bounds) =>
      acquire(bounds).catch(recordReason),
    );
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_TIMEOUT') throw error;
    const cause = isHeld ? null : connections.lastFailure;
    const reason = isHeld
      ? 'another client holds it'
      : (cause?.message ?? 'the cluster did not respond in time');
    const explained = new ClusterError('ERR_TIMEOUT', `${error.message}; ${reason}`, {
      ...(cause && { cause }),
      effect: error.effect,
    });
    throw Object.assign(explained, { isHeld });
  }
}
