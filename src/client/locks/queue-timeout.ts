import { ClusterError } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { EventOptions, WaitOptions } from '../common/index.ts';
import { Call, type CallDeps, cleanupMs, withTimeout } from '../transport/index.ts';

export type QueueBounds = EventOptions & {
  /** Called when the cluster reports an entry that the caller must wait for. */
  readonly onBlocked?: () => void;
};

/** Like `withTimeout`, but says in `isHeld` whether a holder or the cluster caused the timeout. */
export async function withQueueTimeout<T>(
  deps: CallDeps,
  action: string,
  options: WaitOptions,
  acquire: (bounds: QueueBounds) => Promise<T>,
): Promise<T> {
  let wasBlocked = false;
  const onBlocked = (): void => {
    wasBlocked = true;
  };
  let isWorking = Promise.resolve(false);
  // A waiter receives no event in either case, so only a new request can detect an outage.
  const onTimeout = (): void => {
    if (options.signal?.aborted !== true) isWorking = hasMajority(deps);
  };
  try {
    return await withTimeout(deps.clock, action, options, ({ signal }) => {
      onAbort(signal, onTimeout);
      return acquire({ ...(signal && { signal }), onBlocked }).finally(() =>
        offAbort(signal, onTimeout),
      );
    });
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_TIMEOUT') throw error;
    if (!(await isWorking)) {
      const cause = deps.connections.lastFailure;
      throw explain(error, cause?.message ?? 'the cluster does not respond', false, cause);
    }
    throw wasBlocked
      ? explain(error, 'another client holds it', true)
      : explain(error, 'that was too short to join the queue', undefined);
  }
}

/** Returns true if a linearizable read succeeds in the time that the waiter has to leave the queue. */
function hasMajority(deps: CallDeps): Promise<boolean> {
  const request = { kind: 'rev' } as const;
  const plan = { errorPrefix: '', request, timeoutMs: cleanupMs, isPatient: true };
  return new Call(deps, plan).start().then(
    () => true,
    () => false,
  );
}

const explain = (
  { effect, message }: ClusterError,
  reason: string,
  isHeld: boolean | undefined,
  cause: ClusterError | null = null,
): ClusterError =>
  Object.assign(
    new ClusterError('ERR_TIMEOUT', `${message}; ${reason}`, { effect, ...(cause && { cause }) }),
    isHeld !== undefined && { isHeld },
  );
