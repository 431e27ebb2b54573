import { type ClusterError, type LeaseId, limits } from '../../../../base/index.ts';
import type { LeaseWaiter } from '../../../node/index.ts';
import type { ServiceContext } from '../context.ts';

type Request = { readonly leases: readonly LeaseId[]; readonly waiter: LeaseWaiter };

/**
 * Combines the renewals, or the queries, of all clients in one event loop iteration into few
 * keep-alives of the node. etcd clients send one message per lease.
 */
export class KeepAliveBatcher {
  readonly #context: ServiceContext;
  readonly #renews: boolean;
  #requests: Request[] = [];
  #leases = 0;

  constructor(context: ServiceContext, renews: boolean) {
    this.#context = context;
    this.#renews = renews;
  }

  /** Takes at most `limits.keepAliveLeasesMax` leases. The waiter must not throw. */
  add(leases: readonly LeaseId[], waiter: LeaseWaiter): void {
    if (leases.length === 0) return waiter.left([]);
    if (this.#leases + leases.length > limits.keepAliveLeasesMax) this.#flush();
    if (this.#leases === 0) this.#context.clock.soon(() => this.#flush());
    this.#requests.push({ leases, waiter });
    this.#leases += leases.length;
  }

  #flush(): void {
    const requests = this.#requests;
    if (requests.length === 0) return;
    this.#requests = [];
    this.#leases = 0;
    const all = requests.flatMap(({ leases }) => leases);
    this.#context.node.keepAlive(all, this.#renews, {
      left: (leftMs) => {
        let at = 0;
        for (const { leases, waiter } of requests) {
          waiter.left(leftMs.slice(at, at + leases.length));
          at += leases.length;
        }
      },
      failed: (error: ClusterError) => {
        for (const { waiter } of requests) waiter.failed(error);
      },
    });
  }
}
