// Implements the `ttl` of `Namespace.count`: a new counter gets a lease of its own, which is not kept alive.
import { ClusterError, type ErrorCode, fileLeaseWindow } from '../../base/index.ts';
import { type OperationOf, put, toDecision, when } from '../data/transaction.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted } from '../types.ts';
import type { ClientLeases } from './leases.ts';

export type CountDeps = { readonly requests: Requests; readonly leases: ClientLeases };

export type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

/** The behaviour version that added the `expiringCount` request. */
const expiringCountVersion = 7;
const grantsMax = 3;

const hasCode = (error: unknown, code: ErrorCode): boolean =>
  error instanceof ClusterError && error.code === code;

export function countExpiring(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { requests } = deps;
  return requests.pendingWork.track(async () => {
    if (requests.deps.connections.behaviourVersion >= expiringCountVersion) {
      const request = { ...given.request, kind: 'expiringCount', lengthMs: given.ttlMs } as const;
      try {
        return await requests.send(given.action, request, options);
      } catch (error) {
        // The client has switched to a node that has not applied the upgrade yet.
        if (!hasCode(error, 'ERR_UNKNOWN_VERB')) throw error;
      }
    }
    return countInSteps(deps, given, options);
  });
}

/** Uses only requests that every release has. Exactly one of them counts. */
async function countInSteps(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  for (let grantCount = 1; ; grantCount++) {
    const { succeeded, results } = await countIfExists(deps, given, [], options);
    if (succeeded) return results[0] as Counted;
    try {
      return await createOrCount(deps, given, options);
    } catch (error) {
      // A short lease can expire before it is used, as during an election.
      if (!hasCode(error, 'ERR_NO_LEASE') || grantCount === grantsMax) throw error;
    }
  }
}

function createOrCount(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { request } = given;
  // Normalises -0, like the cluster.
  const value = request.delta + 0;
  return withCounterLease(deps, given, options, async (lease) => {
    const create = put(request.path, String(value), { guard: request.rev, lease });
    const { succeeded, results, revision } = await countIfExists(deps, given, [create], options);
    const result = succeeded ? (results[0] as Counted) : { value, revision };
    return { isLeaseUsed: !succeeded, result };
  });
}

/** Grants a lease for the counter, and revokes it unless `write` has used it. */
export async function withCounterLease<Result>(
  { leases, requests }: CountDeps,
  { action, ttlMs }: ExpiringCount,
  options: CallOptions,
  write: (lease: number) => Promise<{ readonly isLeaseUsed: boolean; readonly result: Result }>,
): Promise<Result> {
  // The leader ends a single-file lease that has no file, so a client that dies leaks none.
  const grant = { kind: 'grant', lengthMs: ttlMs, window: fileLeaseWindow } as const;
  const { lease } = await requests.send(action, grant, options);
  const revoke = () => leases.release(lease, options).catch(() => undefined);
  try {
    const { isLeaseUsed, result } = await write(lease);
    if (!isLeaseUsed) await revoke();
    return result;
  } catch (error) {
    // After an unknown outcome, revoking could delete a counter that other clients have added to.
    if (error instanceof ClusterError && error.effect === 'none') await revoke();
    throw error;
  }
}

async function countIfExists(
  { requests }: CountDeps,
  { action, request }: ExpiringCount,
  ifFalse: readonly OperationOf<'set'>[],
  options: CallOptions,
) {
  const branches = { compares: [when.exists(request.path)], ifTrue: [request], ifFalse };
  return toDecision(
    action,
    branches,
    await requests.send(action, { kind: 'transact', ...branches }, options),
  );
}
