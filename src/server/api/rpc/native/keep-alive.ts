import { ClusterError, type ErrorBoundary, type LeaseId, limits } from '../../../../base/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { LeaseWaiter } from '../../../node/index.ts';
import type { Responder } from '../common/client-connection.ts';
import { PendingRequest } from '../common/pending-requests.ts';

/** Renews the leases of one connection, or only reads their remaining time. */
export class KeepAliveHandler {
  readonly #responder: Responder<NativeRequest>;
  readonly #sendReply: (reply: NativeReply) => void;
  readonly #onRenewed: (lease: LeaseId) => void;
  readonly #pendingRequests = new Set<PendingRequest<NativeRequest>>();

  constructor(
    responder: Responder<NativeRequest>,
    sendReply: (reply: NativeReply) => void,
    onRenewed: (lease: LeaseId) => void,
  ) {
    this.#onRenewed = onRenewed;
    this.#responder = responder;
    this.#sendReply = sendReply;
  }

  /** True if the next keep-alive is admitted without waiting for memory. */
  get mayNextSkipMemoryWait(): boolean {
    return this.#pendingRequests.size < limits.urgentKeepAlivesMax;
  }

  /** The caller has checked the permission. */
  handle(request: Extract<NativeRequest, { readonly kind: 'keepAlive' }>): void {
    const responder = this.#responder;
    const { tag, leases, renew } = request;
    const { keepAliveLeasesMax: leasesMax } = limits;
    if (leases.length > leasesMax) {
      const message = `Cannot keep ${leases.length} leases alive at once: the limit is ${leasesMax}`;
      return responder.onError(request, new ClusterError('ERR_TOO_LARGE', message));
    }
    if (leases.length === 0) return this.#sendReply({ kind: 'leases', tag, leftMs: [] });
    const pending = new PendingRequest<NativeRequest>(responder, request, 'none');
    this.#pendingRequests.add(pending);
    const takePending = (): PendingRequest<NativeRequest> => {
      this.#pendingRequests.delete(pending);
      return pending;
    };
    const waiter: LeaseWaiter & ErrorBoundary = {
      onRemainingMs: (leftMs) =>
        takePending().finish(() => {
          // Round down, so that the remaining time is never overstated.
          const whole = leftMs.map((left) => Math.max(0, Math.floor(left)));
          if (renew)
            for (const [i, lease] of leases.entries()) if (whole[i]) this.#onRenewed(lease);
          this.#sendReply({ kind: 'leases', tag, leftMs: whole });
        }),
      onFailed: (error) => takePending().onFailed(error),
      onException: (error) => takePending().onException(error),
    };
    try {
      responder.client.node.keepAlive(leases, renew, waiter);
    } catch (error) {
      takePending().onException(error);
    }
  }
}
