import { limits } from '../../../../base/index.ts';
import { isFromEarlierEpoch } from '../../../../core/tree/index.ts';
import {
  etcdErrors,
  type Init,
  type LeaseKeepAliveResponse,
  type LeaseReference,
} from '../../../../protocol/etcd/index.ts';
import type { Call, Receiver } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import type { KeepAliveBatcher } from './batcher.ts';
import { confirmLeases, type LiveLease } from './lookup.ts';

/**
 * Handles the requests of one LeaseKeepAlive call, and responds in their order. One batch is in
 * flight at a time, and the requests that arrive meanwhile form the next.
 */
export class KeepAliveStream implements Receiver<LeaseReference> {
  readonly #context: ServiceContext;
  readonly #call: Call<Init<LeaseKeepAliveResponse>>;
  readonly #batcher: KeepAliveBatcher;
  readonly #waiting: bigint[] = [];
  #isBusy = false;
  #isHalfClosed = false;

  constructor(
    context: ServiceContext,
    call: Call<Init<LeaseKeepAliveResponse>>,
    batcher: KeepAliveBatcher,
  ) {
    this.#context = context;
    this.#call = call;
    this.#batcher = batcher;
    call.onDrain = () => this.#continue();
  }

  message({ id }: LeaseReference): void {
    // A client may renew every lease of the cluster at once, but has no reason to send more.
    if (this.#waiting.push(id) > limits.leasesMax) this.#call.fail(etcdErrors.tooManyRequests);
    else this.#continue();
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#continue();
  }

  #continue(): void {
    const call = this.#call;
    if (this.#isBusy) return;
    if (this.#waiting.length === 0) return this.#isHalfClosed ? call.finish() : undefined;
    if (!call.hasCapacity()) return;
    const refusal = call.client.getRefusal('write');
    if (refusal !== null) return call.fail(refusal);
    const ids = this.#waiting.splice(0, limits.keepAliveLeasesMax);
    // The revision is taken first. A client may assume that the lease was alive at that revision.
    const header = this.#context.header();
    this.#isBusy = true;
    confirmLeases(this.#context, call, this.#batcher, ids, (leases) => {
      for (const [i, id] of ids.entries()) call.send({ header, id, ttl: this.#toTtl(leases[i]) });
      this.#isBusy = false;
      this.#continue();
    });
  }

  #toTtl(live: LiveLease | null | undefined): number {
    if (!live) return 0;
    const { lease, leftMs } = live;
    // A lease of an earlier epoch is not renewed, and the client must be able to tell.
    if (isFromEarlierEpoch(this.#context.node.view(), lease.id)) {
      return Math.floor(Math.min(leftMs, lease.lengthMs - 1) / 1000);
    }
    // The leader rounds down, so a full renewal can be reported a millisecond short.
    return Math.floor((leftMs + 1) / 1000);
  }
}
