import { assert, limits } from '../../../../base/index.ts';
import { etcdPathToKey } from '../../../../core/paths/index.ts';
import {
  importedLeaseOwner,
  isFromEarlierEpoch,
  type Lease,
  leaseKey,
  type Scan,
  type TreeState,
} from '../../../../core/tree/index.ts';
import {
  etcdErrors,
  type Init,
  type LeaseKeepAliveResponse,
  type LeaseReference,
  methods,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall, RequestReceiver } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, stream, unary } from '../handler.ts';
import { KeepAliveBatcher } from './batcher.ts';
import { type ConfirmedLease, confirmLeases, findLease, maySeeLease } from './lookup.ts';

/** The Lease service. */
export const leaseService: ServiceFactory = (context) => {
  const renewals = new KeepAliveBatcher(context, true);
  const queries = new KeepAliveBatcher(context, false);
  return [
    unary(methods.leaseGrant, (call, { id, ttl }) =>
      call.propose({ kind: 'grant', id, ttlSeconds: ttl }, (outcome, revision) => {
        assert(outcome.kind === 'granted', 'a grant has the outcome of a grant');
        call.respond({ header: context.header(revision), id: outcome.id, ttl: outcome.ttlSeconds });
      }),
    ),

    unary(methods.leaseRevoke, (call, { id }) => {
      const revoke = () =>
        call.propose({ kind: 'revoke', id }, (_, revision) =>
          call.respond({ header: context.header(revision) }),
        );
      if (call.client.scope === null) return revoke();
      const refusal = call.client.getRefusal('write');
      if (refusal !== null) return call.fail(refusal);
      call.afterReadBarrier(() => {
        const lease = findLease(context, call, id);
        if (lease === null) return call.fail(etcdErrors.leaseNotFound);
        if (lease.owner !== importedLeaseOwner) return revoke();
        call.runScanInSlices(scanMayDelete(call, lease), (isAllowed) =>
          isAllowed ? revoke() : call.fail(call.permissionError),
        );
      });
    }),

    stream(methods.leaseKeepAlive, (call) => new KeepAliveStream(context, call, renewals)),

    unary(methods.leaseTimeToLive, (call, { id, keys: wantsKeys }) => {
      const refusal = call.client.getRefusal('read');
      if (refusal !== null) return call.fail(refusal);
      const query = () =>
        confirmLeases(context, call, queries, [id], ([confirmed]) => {
          const header = context.header();
          // Look it up again, so that its keys are those of the header's revision.
          const lease = findLease(context, call, id);
          if (!confirmed || lease === null) return call.respond({ header, id, ttl: -1 });
          const ttl = Math.floor(confirmed.leftMs / 1000);
          const response = { header, id, ttl, grantedTtl: lease.lengthMs / 1000 };
          if (!wantsKeys) return call.respond(response);
          call.runScanInSlices(scanKeys(call, lease), (keys) =>
            keys === null ? call.fail(call.permissionError) : call.respond({ ...response, keys }),
          );
        });
      if (wantsKeys) call.afterReadBarrier(query);
      else query();
    }),

    unary(methods.leaseLeases, (call) => {
      const refusal = call.client.getRefusal('read');
      if (refusal !== null) return call.fail(refusal);
      call.afterReadBarrier(() => {
        const header = context.header();
        call.runScanInSlices(scanLeases(call, context.node.view()), (leases) =>
          call.respond({ header, leases }),
        );
      });
    }),
  ];
};

/** Returns the keys of a lease, or `null` if the client may not read one of them. */
function* scanKeys(call: EtcdCall<never>, { files }: Lease): Scan<string[] | null> {
  const keys: string[] = [];
  for (const [path] of files.entries()) {
    const key = etcdPathToKey(path);
    if (key !== null && !call.mayRead(key, '')) return null;
    if (key !== null) keys.push(key);
    yield 1;
  }
  return keys;
}

/** Returns true if the client may write all files of the lease. */
function* scanMayDelete({ client }: EtcdCall<never>, { files }: Lease): Scan<boolean> {
  for (const [path] of files.entries()) {
    if (client.scope?.checkCommand({ kind: 'delete', path, guard: -1 })) return false;
    yield 1;
  }
  return true;
}

function* scanLeases(call: EtcdCall<never>, { etcd, leases }: TreeState): Scan<LeaseReference[]> {
  const visible: LeaseReference[] = [];
  for (const link of etcd?.leases ?? []) {
    const lease = leases.get(leaseKey(link.lease));
    if (lease !== undefined && maySeeLease(call, lease)) visible.push(link);
    yield 1;
  }
  return visible;
}

/**
 * Handles the requests of one LeaseKeepAlive call, and responds in their order. One batch is in
 * flight at a time, and the requests that arrive meanwhile form the next.
 */
class KeepAliveStream implements RequestReceiver<LeaseReference> {
  readonly #context: ServiceContext;
  readonly #call: EtcdCall<Init<LeaseKeepAliveResponse>>;
  readonly #batcher: KeepAliveBatcher;
  readonly #waitingIds: bigint[] = [];
  #isBatchInFlight = false;
  #isHalfClosed = false;

  constructor(
    context: ServiceContext,
    call: EtcdCall<Init<LeaseKeepAliveResponse>>,
    batcher: KeepAliveBatcher,
  ) {
    this.#context = context;
    this.#call = call;
    this.#batcher = batcher;
    call.onDrain = () => this.#sendNextBatch();
  }

  message({ id }: LeaseReference): void {
    // A client may renew every lease of the cluster at once, but has no reason to send more.
    if (this.#waitingIds.push(id) > limits.leasesMax) this.#call.fail(etcdErrors.tooManyRequests);
    else this.#sendNextBatch();
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#sendNextBatch();
  }

  #sendNextBatch(): void {
    const call = this.#call;
    if (this.#isBatchInFlight) return;
    if (this.#waitingIds.length === 0) return this.#isHalfClosed ? call.finish() : undefined;
    if (!call.hasCapacity()) return;
    const refusal = call.client.getRefusal('write');
    if (refusal !== null) return call.fail(refusal);
    const ids = this.#waitingIds.splice(0, limits.keepAliveLeasesMax);
    // The revision is taken first. A client may assume that the lease was alive at that revision.
    const header = this.#context.header();
    this.#isBatchInFlight = true;
    confirmLeases(this.#context, call, this.#batcher, ids, (leases) => {
      for (const [i, id] of ids.entries()) call.send({ header, id, ttl: this.#toTtl(leases[i]) });
      this.#isBatchInFlight = false;
      this.#sendNextBatch();
    });
  }

  #toTtl(confirmed: ConfirmedLease | null | undefined): number {
    if (!confirmed) return 0;
    const { lease, leftMs } = confirmed;
    // A lease of an earlier epoch is not renewed, and the client must be able to tell.
    if (isFromEarlierEpoch(this.#context.node.view(), lease.id)) {
      return Math.floor(Math.min(leftMs, lease.lengthMs - 1) / 1000);
    }
    // The leader rounds down, so a full renewal can be reported a millisecond short.
    return Math.floor((leftMs + 1) / 1000);
  }
}
