// Implements the `ttl` of `Namespace.count`: a new counter gets a lease of its own, which is not kept alive.
import { ClusterError, fileLeaseWindow } from '../../base/index.ts';
import type { ClientComponents } from '../components.ts';
import { type Compare, type OperationOf, put, toDecision, when } from '../data/transaction.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted } from '../types.ts';

export type CountDeps = Pick<ClientComponents, 'leases' | 'requests' | 'sendFenced'>;

export type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

export function countExpiring(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { requests, sendFenced } = deps;
  if (sendFenced !== null)
    return requests.pendingWork.track(() => countFenced(deps, sendFenced, given, options));
  const request = { ...given.request, kind: 'expiringCount', lengthMs: given.ttlMs } as const;
  return requests.send(given.action, request, options);
}

/** A transaction cannot grant a lease, so a new counter takes three requests. */
async function countFenced(
  deps: CountDeps,
  send: Requests['send'],
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> {
  const { action, request } = given;
  const countIf = async (compare: Compare, ...before: OperationOf<'set'>[]) => {
    const branches = { compares: [compare], ifTrue: [...before, request], ifFalse: [] };
    const reply = await send(action, { kind: 'transact', ...branches }, options);
    return (toDecision(action, branches, reply).results.at(-1) ?? null) as Counted | null;
  };
  for (;;) {
    const counted =
      (await countIf(when.exists(request.path))) ??
      (await withCounterLease(deps, given, options, async (lease) => {
        const result = await countIf(when.absent(request.path), put(request.path, '0', { lease }));
        return { isLeaseUsed: result !== null, result };
      }));
    if (counted !== null) return counted;
  }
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
