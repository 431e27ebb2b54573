import { assert, type ClusterError, limits } from '../../../../base/index.ts';
import {
  isEtcdMirror,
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
import { Reservation } from '../../rpc/index.ts';
import type { EtcdCall, RequestReceiver } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { mirrorKeepAliveError } from '../errors.ts';
import { etcdEstimates } from '../flow/estimates.ts';
import { type ServiceFactory, stream, unary } from '../handler.ts';
import { KeepAliveBatcher } from './batcher.ts';
import {
  type ConfirmedLease,
  confirmLeases,
  findAnyLease,
  findLease,
  mayChangeLease,
  maySeeLease,
} from './lookup.ts';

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
      // An etcd user is checked when the command is applied.
      if (call.client.scope === null || call.client.scope.userAccess) return revoke();
      const refusal = getOwnerRefusal(call);
      if (refusal !== null) return call.fail(refusal);
      call.afterReadBarrier(() => {
        const lease = findAnyLease(context, id);
        if (lease === null) return call.fail(etcdErrors.leaseNotFound);
        if (!mayChangeLease(call, lease)) return call.fail(call.permissionError);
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
          readKeys(call, lease, (keys) => call.respond({ ...response, keys }));
        });
      if (wantsKeys) call.afterReadBarrier(query);
      else query();
    }),

    unary(methods.leaseLeases, (call) => {
      const refusal = call.client.getRefusal('read');
      if (refusal !== null) return call.fail(refusal);
      const list = (): void => {
        const header = context.header();
        call.runScanInSlices(scanLeases(call, context.node.view()), (leases) =>
          leases === null ? call.fail(call.permissionError) : call.respond({ header, leases }),
        );
      };
      call.afterReadBarrier(() =>
        call.reserveResult(context.etcdState().leases.size * etcdEstimates.listedItem, list),
      );
    }),
  ];
};

const getOwnerRefusal = ({ client }: EtcdCall<never>): ClusterError | null =>
  client.getRefusal(client.scope?.mayOwnEtcdLeases === true ? 'read' : 'write');

function readKeys(call: EtcdCall<never>, lease: Lease, done: (keys: string[]) => void): void {
  const read = (): void =>
    call.runScanInSlices(scanKeys(call, lease), (keys) =>
      keys === null ? call.fail(call.permissionError) : done(keys),
    );
  call.reserveResult(lease.files.size * etcdEstimates.listedItem, read);
}

/** Returns the keys of a lease, or `null` if the client may not read one of them. */
function* scanKeys(call: EtcdCall<never>, { files }: Lease): Scan<string[] | null> {
  const keys: string[] = [];
  for (const { key } of files.etcdFiles) {
    if (!call.mayRead(key, '')) return null;
    keys.push(key);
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

/** Returns `null` for an etcd user that may not read the keys of all leases. */
function* scanLeases(
  call: EtcdCall<never>,
  { etcd, leases }: TreeState,
): Scan<LeaseReference[] | null> {
  const visible: LeaseReference[] = [];
  for (const link of etcd?.leases ?? []) {
    const lease = leases.get(leaseKey(link.lease));
    if (lease !== undefined && maySeeLease(call, lease)) {
      if (call.client.scope?.userAccess?.mayAccessLease('read', lease) === false) return null;
      visible.push(link);
    }
    yield 1;
  }
  return visible;
}

/** The renewals that the estimate of a stream includes. They need no reservation. */
const includedRenewals = 16;

/**
 * Handles the requests of one LeaseKeepAlive call, and responds in their order. One batch is in
 * flight at a time, and the requests that arrive meanwhile form the next.
 */
class KeepAliveStream implements RequestReceiver<LeaseReference> {
  readonly #context: ServiceContext;
  readonly #call: EtcdCall<Init<LeaseKeepAliveResponse>>;
  readonly #batcher: KeepAliveBatcher;
  readonly #waitingIds: bigint[] = [];
  readonly #renewalMemory: Reservation;
  #inFlightCount = 0;
  #isHalfClosed = false;

  constructor(
    context: ServiceContext,
    call: EtcdCall<Init<LeaseKeepAliveResponse>>,
    batcher: KeepAliveBatcher,
  ) {
    this.#context = context;
    this.#call = call;
    this.#batcher = batcher;
    this.#renewalMemory = new Reservation(call.client.memory.streams);
    call.onDrain = () => this.#sendNextBatch();
    call.onEnd(() => this.#renewalMemory.release());
  }

  get isFull(): boolean {
    const { length } = this.#waitingIds;
    return (
      length >=
      (this.#call.client.memory.streams.isShareOrPoolFull
        ? includedRenewals
        : limits.keepAliveLeasesMax)
    );
  }

  message({ id }: LeaseReference): void {
    this.#waitingIds.push(id);
    this.#updateRenewalMemory();
    this.#sendNextBatch();
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#sendNextBatch();
  }

  #sendNextBatch(): void {
    const call = this.#call;
    if (this.#inFlightCount > 0) return;
    if (this.#waitingIds.length === 0) return this.#isHalfClosed ? call.finish() : undefined;
    if (!call.hasCapacity()) return;
    const refusal = getOwnerRefusal(call);
    if (refusal !== null) return call.fail(refusal);
    // The client would believe that it holds a lease that etcd lets expire.
    if (isEtcdMirror(this.#context.node.view())) return call.fail(mirrorKeepAliveError);
    const ids = this.#waitingIds.splice(0, limits.keepAliveLeasesMax);
    // The revision is taken first. A client may assume that the lease was alive at that revision.
    const header = this.#context.header();
    this.#inFlightCount = ids.length;
    confirmLeases(this.#context, call, this.#batcher, ids, (leases) => {
      for (const [i, id] of ids.entries()) call.send({ header, id, ttl: this.#toTtl(leases[i]) });
      this.#inFlightCount = 0;
      this.#updateRenewalMemory();
      this.#sendNextBatch();
    });
    call.updateRequestFlow();
  }

  #updateRenewalMemory(): void {
    const count = this.#waitingIds.length + this.#inFlightCount - includedRenewals;
    this.#renewalMemory.setBytes(Math.max(0, count) * etcdEstimates.renewal);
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
