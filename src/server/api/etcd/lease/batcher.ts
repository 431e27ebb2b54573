import { type ClusterError, type LeaseId, limits } from '../../../../base/index.ts';
import type { LeaseWaiter } from '../../../node/index.ts';
import type { ServiceContext } from '../context.ts';

type QueuedKeepAlive = { readonly leases: readonly LeaseId[]; readonly waiter: LeaseWaiter };

/**
 * Combines the renewals, or the queries, of all clients in one event loop iteration into few
 * keep-alives of the node. etcd clients send one message per lease.
 */
export class KeepAliveBatcher {
  readonly #context: ServiceContext;
  readonly isRenewal: boolean;
  #requests: QueuedKeepAlive[] = [];
  #leaseCount = 0;

  constructor(context: ServiceContext, isRenewal: boolean) {
    this.#context = context;
    this.isRenewal = isRenewal;
  }

  /** Takes at most `limits.keepAliveLeasesMax` leases. The waiter must not throw. */
  add(leases: readonly LeaseId[], waiter: LeaseWaiter): void {
    if (leases.length === 0) return waiter.onRemainingMs([]);
    if (this.#leaseCount + leases.length > limits.keepAliveLeasesMax) this.#flush();
    if (this.#leaseCount === 0) this.#context.clock.soon(() => this.#flush());
    this.#requests.push({ leases, waiter });
    this.#leaseCount += leases.length;
  }

  #flush(): void {
    const requests = this.#requests;
    if (requests.length === 0) return;
    this.#requests = [];
    this.#leaseCount = 0;
    const all = requests.flatMap(({ leases }) => leases);
    this.#context.node.keepAlive(all, this.isRenewal, {
      waitsForLeader: true,
      onRemainingMs: (leftMs) => {
        let at = 0;
        for (const { leases, waiter } of requests) {
          waiter.onRemainingMs(leftMs.slice(at, at + leases.length));
          at += leases.length;
        }
      },
      onFailed: (error: ClusterError) => {
        for (const { waiter } of requests) waiter.onFailed(error);
      },
    });
  }
}
