// Implements `Namespace.countInWindow`: like a count with a `ttl`, but a permanent counter expires too.
import { getErrorCode, noLease } from '../../base/index.ts';
import type { NativeFile } from '../../protocol/native/index.ts';
import { put, toDecision, when } from '../data/transaction.ts';
import type { CallOptions, Counted, CountedInWindow } from '../types.ts';
import {
  type CountDeps,
  countExpiring,
  type ExpiringCount,
  withCounterLease,
} from './expiring-count.ts';
import { warnOfPermanentCounter } from './permanent-counters.ts';

/** Only other kinds of write can defeat a repair, because a competing repair does its work. */
const repairsMax = 3;

type Counter = Pick<NativeFile, 'body' | 'lease' | 'revision'>;

export function countInWindow(
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<CountedInWindow> {
  const { leases, requests } = deps;
  const { action, request, ttlMs } = given;
  const { path } = request;
  const read = async (): Promise<Counter | null> => {
    const reply = await requests.read(action, { kind: 'get', path }, options);
    return reply.revision === 0 ? null : reply;
  };
  return requests.pendingWork.track(async () => {
    let counter = await read();
    for (let repairs = 0; counter?.lease === noLease && repairs < repairsMax; repairs++) {
      const counted = await tryRepairAndCount(deps, given, counter, options);
      if (counted !== null) return { ...counted, leftMs: ttlMs };
      counter = await read();
    }
    if (counter?.lease === noLease)
      warnOfPermanentCounter(
        path,
        'other writes keep changing it; use "countInWindow" for those too',
      );
    const [{ revision, value }, leftMs] = await Promise.all([
      countExpiring(deps, given, options),
      // A failed query must not hide that the count took effect.
      counter === null || counter.lease === noLease
        ? null
        : leases.renewOrQueryRemainingMs(action, counter.lease, false, options).catch(() => null),
    ]);
    return { value, revision, leftMs: leftMs === null ? ttlMs : Math.ceil(leftMs) };
  });
}

/** Attaches `counter` to a new lease and counts, atomically. Returns `null` if it has changed. */
async function tryRepairAndCount(
  deps: CountDeps,
  given: ExpiringCount,
  counter: Counter,
  options: CallOptions,
): Promise<Counted | null> {
  const { action, request } = given;
  try {
    return await withCounterLease(deps, given, options, async (lease) => {
      const branches = {
        compares: [when.changed(request.path, '=', counter.revision)],
        ifTrue: [put(request.path, counter.body, { lease }), request],
        ifFalse: [],
      };
      const transaction = { kind: 'transact', ...branches } as const;
      const reply = await (deps.sendFenced?.(action, transaction, options) ??
        deps.requests.send(action, transaction, options));
      const { results, succeeded } = toDecision(action, branches, reply);
      return { isLeaseUsed: succeeded, result: succeeded ? (results[1] as Counted) : null };
    });
  } catch (error) {
    // A short lease can expire before it is used, as during an election.
    if (getErrorCode(error) === 'ERR_NO_LEASE') return null;
    throw error;
  }
}
