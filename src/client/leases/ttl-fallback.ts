// Builds a time to live from a lease, for a cluster below behaviour version 9. It takes up to five
// requests, lasts at most 24 h, and counts towards the limit on leases.
import { ClusterError, fileLeaseWindow, getErrorCode, limits, noLease } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { NativeFile } from '../../protocol/native/index.ts';
import type { SetOptions } from '../arguments/write-arguments.ts';
import type { ClientComponents } from '../components.ts';
import { warnOfPermanentCounter, warnOfUnrepairedCounter } from '../data/permanent-counters.ts';
import { type Compare, type OperationOf, put, toDecision, when } from '../data/transaction.ts';
import type { Requests } from '../transport/requests.ts';
import type { CallOptions, Counted, CountedInWindow, FileStat } from '../types.ts';
import type { ClientLeases } from './leases.ts';

const needsUpgradeError = (action: string, what: string): ClusterError =>
  new ClusterError(
    'ERR_UNKNOWN_VERB',
    `${action}: ${what} needs release 0.11.0 on all nodes, and then "doozer finish-upgrade"`,
  );

const isUnknownVerb = (error: unknown): boolean =>
  error instanceof ClusterError && error.code === 'ERR_UNKNOWN_VERB' && error.effect === 'none';

/** Rethrows the error of a call that has no fallback, with advice if the cluster did not know its time to live. */
export function rethrowWithUpgradeAdvice(action: string, error: unknown): never {
  throw isUnknownVerb(error) ? needsUpgradeError(action, 'a ttl in this call') : error;
}

/** Returns the result of `write`, or of `withLease` if the cluster has rejected its time to live as unknown. */
export function orWithLease<Result>(
  { pendingWork }: Requests,
  { action, ttlMs }: { readonly action: string; readonly ttlMs: number },
  write: () => Promise<Result>,
  withLease: () => Promise<Result>,
): Promise<Result> {
  return pendingWork.track(() =>
    write().catch((error: unknown) => {
      if (!isUnknownVerb(error)) throw error;
      if (ttlMs <= limits.leaseLengthMsMax) return withLease();
      throw needsUpgradeError(action, 'a ttl above "24h"');
    }),
  );
}

export type ExpiringWrite = {
  readonly action: string;
  readonly path: string;
  /** The path in the whole tree. */
  readonly absolute: string;
  readonly bytes: Uint8Array;
  readonly guard: number;
  readonly ifRevision: number | null;
  readonly ttlMs: number;
};

type FileClient = {
  stat(path: string, options: CallOptions): Promise<FileStat | null>;
  set(path: string, body: Uint8Array, options: SetOptions): Promise<number>;
};

/**
 * Returns the length of the lease of a file that is being refreshed. Later writes renew that lease
 * instead of accumulating new ones, even from other processes. The odd millisecond tells it from the
 * lease of a running program, which would keep the file alive or delete it on exit.
 */
const toRefreshedLengthMs = (ttlMs: number): number =>
  ttlMs < limits.leaseLengthMsMax ? ttlMs + 1 : ttlMs - 1;

export async function setWithLease(
  client: FileClient,
  { leases, requests, sendFenced }: CountDeps,
  { absolute: path, bytes, guard, ifRevision, path: given, ttlMs }: ExpiringWrite,
  options: CallOptions,
): Promise<number> {
  const { clock } = requests.deps;
  const condition = ifRevision === null ? { guard } : { ifRevision };
  const write = (lease: number) => client.set(given, bytes, { ...options, ...condition, lease });
  // A conditional write may fail, and must then not have extended the file's life.
  const isConditional = ifRevision !== null || guard !== -1 || sendFenced !== null;
  // A client may have permission to write a file but not to read it.
  const file = isConditional
    ? null
    : await client.stat(given, options).catch((error: unknown) => {
        if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return null;
        throw error;
      });
  const previous = file?.kind === 'file' ? file.lease : 0;
  const lengthMs = previous === 0 ? ttlMs : toRefreshedLengthMs(ttlMs);
  const writeWith = (id: number): Promise<number> => {
    const stopRenewing = startRenewing(leases, clock, id, lengthMs);
    return write(id).finally(stopRenewing);
  };
  if (previous !== 0 && (await tryRenew(leases, clock, { id: previous, lengthMs, path }, options)))
    return writeWith(previous);
  const { id } = await leases.grant(lengthMs, { ...options, keep: false });
  try {
    return await writeWith(id);
  } catch (error) {
    // If revoking fails too, the unused lease simply expires.
    if (error instanceof ClusterError && error.effect === 'none')
      await leases.revoke(id, options).catch(() => null);
    throw error;
  }
}

/** Renews the lease until the returned function is called. A write may wait for longer than its `ttl`, as for an account's rate. */
function startRenewing(
  leases: ClientLeases,
  clock: Clock,
  id: number,
  lengthMs: number,
): () => void {
  let controller: AbortController | null = null;
  const renew = (): void => {
    controller ??= new AbortController();
    const { signal } = controller;
    const scheduleNext = (): void => {
      if (!signal.aborted) timer = clock.after(lengthMs / 3, renew);
    };
    // If the lease is lost, the write reports it.
    leases.renewOrQueryRemainingMs('', id, true, { signal }).then(scheduleNext, scheduleNext);
  };
  let timer = clock.after(lengthMs / 3, renew);
  return () => {
    timer.cancel();
    controller?.abort();
  };
}

/** Renews the lease if it has this length and only this file. Returns true if it then has its full length. */
async function tryRenew(
  leases: ClientLeases,
  clock: Clock,
  { id, lengthMs, path }: { readonly id: number; readonly lengthMs: number; readonly path: string },
  options: CallOptions,
): Promise<boolean> {
  const report = await leases.getReport(id, options);
  if (report?.lengthMs !== lengthMs || report.paths.join('\n') !== path) return false;
  const sentAtMs = clock.now();
  const action = `Cannot renew the lease of ${path}`;
  const leftMs = await leases.renewOrQueryRemainingMs(action, id, true, options);
  // A lease from before a restore is not extended. Clocks may differ by a millisecond.
  return leftMs !== null && leftMs + (clock.now() - sentAtMs) >= lengthMs - 1;
}

type CountDeps = Pick<ClientComponents, 'leases' | 'requests' | 'sendFenced'>;

type ExpiringCount = {
  readonly action: string;
  /** Its path is in the whole tree. */
  readonly request: OperationOf<'count'>;
  readonly ttlMs: number;
};

export const countWithLease = (
  deps: CountDeps,
  given: ExpiringCount,
  options: CallOptions,
): Promise<Counted> =>
  checkExpiryDuring(deps.requests, given.request.path, options, () =>
    countExpiring(deps, given, options),
  );

function countExpiring(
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
async function withCounterLease<Result>(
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

/** A client is `done` once it has warned, or if it may not read its counters. */
const stateByClient = new WeakMap<Requests, 'checking' | 'done'>();

/**
 * Returns the result of `count`, and warns if the counter at `path` is permanent. The response to a
 * count does not show that, so a local read is sent along with it. A client checks one count at a
 * time, so that the reads cannot fill its queue.
 */
async function checkExpiryDuring(
  requests: Requests,
  path: string,
  options: CallOptions,
  count: () => Promise<Counted>,
): Promise<Counted> {
  if (stateByClient.has(requests)) return count();
  const isPermanent = async (): Promise<boolean> => {
    const freshness = () => ({ rev: null, least: requests.highestSeenRevision });
    try {
      const overrides = { freshness, isIncidental: true };
      const { lease, what } = await requests.send('', { kind: 'stat', path }, options, overrides);
      return what === 'file' && lease === noLease;
    } catch (error) {
      if (getErrorCode(error) === 'ERR_ACCESS_DENIED') stateByClient.set(requests, 'done');
      return false;
    }
  };
  stateByClient.set(requests, 'checking');
  let wasPermanent = false;
  void isPermanent().then((result) => {
    wasPermanent = result;
  });
  try {
    const counted = await count();
    // The first read may have been stale.
    if (wasPermanent && (await isPermanent())) {
      stateByClient.set(requests, 'done');
      warnOfUnrepairedCounter(path);
    }
    return counted;
  } finally {
    if (stateByClient.get(requests) === 'checking') stateByClient.delete(requests);
  }
}

/** Only other kinds of write can defeat a repair, because a competing repair does its work. */
const repairsMax = 3;

type Counter = Pick<NativeFile, 'body' | 'lease' | 'revision'>;

export function countInWindowWithLease(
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
