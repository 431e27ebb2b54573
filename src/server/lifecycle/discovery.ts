// The discovery loop: an empty node searches for its cluster until it has joined one or may
// bootstrap one.
import { ClusterError, limits, type NodeId } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import { askOnly } from './ask.ts';
import { Awaited } from './patience.ts';
import type { BootClaim, LifeParts, Return } from './types.ts';

export type FoundingPermission = {
  /**
   * Returns true while the permission is valid. Check it immediately before use, because the
   * process may have been paused.
   */
  readonly isGood: () => boolean;
  /** The boot cluster that granted the permission. The receiver must close the client. */
  readonly boot?: BootClaim;
  /** Set if the cluster exists in the backup store. It is then restored instead of bootstrapped. */
  readonly back?: Return;
};

export type Newcomer = {
  readonly life: LifeParts;
  readonly nodeId: NodeId;
  /** Tries for a limited time to attach through these nodes. @throws ERR_UNREACHABLE */
  readonly attach: (through: readonly string[]) => Promise<void>;
  /**
   * Returns true if the node has received cluster data in the meantime, which means that a cluster
   * has added it.
   */
  readonly belongs: () => boolean;
  readonly mayFound: () => boolean;
  /**
   * Searches the backup store for the cluster. Resolves to `null` if the store has no record of it.
   */
  readonly lookForBackup: () => Promise<Return | Verdict | null>;
};

/** The result of querying one address. */
export type Answer =
  | {
      readonly kind: 'home';
      readonly nodeId: NodeId;
      readonly belongs: boolean;
      readonly seeds: readonly string[];
    }
  | { readonly kind: 'failed'; readonly error: ClusterError };

/** The next step, derived from the responses. */
export type Verdict =
  | { readonly kind: 'attach'; readonly through: readonly string[] }
  /**
   * `isWrong` means that the wait cannot end without operator action. `isSilent` means that the
   * awaited nodes are unresponsive and may be permanently gone.
   */
  | {
      readonly kind: 'wait';
      readonly why: string;
      readonly isWrong: boolean;
      readonly isSilent?: true;
    };

/**
 * The result of one discovery round. `again` means that its information may be stale and the round
 * must be repeated.
 */
export type Look =
  | Verdict
  | { readonly kind: 'belongs' | 'again' }
  | { readonly kind: 'found'; readonly permission: FoundingPermission };

export const wait = (why: string, isWrong = false): Verdict => ({ kind: 'wait', why, isWrong });

const askWithinMs = 1500;
const lookAgainMs = 250;
/** Grace period for nodes that are merely slow to start. */
const silentMs = 10_000;

/**
 * Polls until the node may bootstrap a cluster, or has joined one (returns `null`).
 *
 * @throws ERR_WRONG_CLUSTER if the data directory belongs to another cluster; ERR_CANCELLED if the
 * signal aborts.
 */
export async function discover(
  { life, attach, lookForBackup }: Newcomer,
  look: () => Promise<Look>,
  signal: AbortSignal,
): Promise<FoundingPermission | null> {
  const { clock } = life.world;
  const awaited = new Awaited(clock, life.logger);
  let backupAtMs = clock.now() + silentMs;
  for (;;) {
    let seen = await look();
    let pauseMs = lookAgainMs;
    if (seen.kind === 'found') {
      const back = await lookForBackup();
      if (back === null) return seen.permission;
      if ('restored' in back) return { ...seen.permission, back };
      seen = back;
      pauseMs = limits.backupLookMs;
    } else if (seen.kind === 'wait' && seen.isSilent && clock.now() >= backupAtMs) {
      // The backup store also records the cluster's current address, and can tell the operator how
      // to restore it.
      const back = await lookForBackup();
      if (back !== null && !('restored' in back)) {
        seen = back;
        pauseMs = limits.backupLookMs;
      } else backupAtMs = clock.now() + limits.backupLookMs;
    }
    switch (seen.kind) {
      case 'belongs':
        return null;
      case 'attach': {
        const why = await attempt(() => attach(seen.through), signal);
        if (why === null) return null;
        awaited.tell(why, false);
        break;
      }
      case 'wait':
        awaited.tell(seen.why, seen.isWrong);
        break;
      case 'again':
    }
    await pause(clock, pauseMs, signal);
    throwIfAborted(signal);
  }
}

/** Runs `action`. Returns `null` on success, or the error message if the failure is retryable. */
export async function attempt(
  act: () => Promise<void>,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    await act();
    return null;
  } catch (error) {
    const mayPass = error instanceof ClusterError && error.code === 'ERR_UNREACHABLE';
    if (signal.aborted || !mayPass) throw error;
    return error.message;
  }
}

export function throwIfAborted(signal: AbortSignal): void {
  if (!signal.aborted) return;
  throw new ClusterError('ERR_CANCELLED', 'Cannot wait for a cluster: cancelled', {
    cause: signal.reason,
  });
}

/** Asks the nodes at all `addresses` at once to which cluster they belong, as they say themselves. */
export async function askAll(
  { life, nodeId }: Pick<Newcomer, 'life' | 'nodeId'>,
  addresses: Iterable<string>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Answer>> {
  const timeoutMs = askWithinMs;
  const asked = [...new Set(addresses)].map(async (address): Promise<[string, Answer]> => {
    try {
      const home = await askOnly(life, nodeId, address, timeoutMs, signal, (client) =>
        client.home({ timeoutMs, signal }),
      );
      return [address, { kind: 'home', ...home }];
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return [address, { kind: 'failed', error }];
    }
  });
  return new Map(await Promise.all(asked));
}
