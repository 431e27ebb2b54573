import { ClusterError, type ErrorBoundary, limits } from '../../../../base/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { LeaseWaiter } from '../../../node/index.ts';
import type { Responder } from '../common/client-connection.ts';
import { PendingRequest } from '../common/pending-requests.ts';

/** Renews leases, or only reads their remaining time. The caller has checked the permission. */
export function keepAlive(
  responder: Responder<NativeRequest>,
  request: Extract<NativeRequest, { readonly kind: 'keepAlive' }>,
  sink: { readonly sendReply: (reply: NativeReply, pinBytes: number) => void },
): void {
  const { tag, leases, renew } = request;
  const { keepAliveLeasesMax: leasesMax } = limits;
  if (leases.length > leasesMax) {
    const message = `Cannot keep ${leases.length} leases alive at once: the limit is ${leasesMax}`;
    return responder.onError(request, new ClusterError('ERR_TOO_LARGE', message));
  }
  if (leases.length === 0) return sink.sendReply({ kind: 'leases', tag, leftMs: [] }, 0);
  const pending = new PendingRequest<NativeRequest>(responder, request, 'none');
  const waiter: LeaseWaiter & ErrorBoundary = {
    onRemainingMs: (leftMs) =>
      pending.finish(() => {
        // Round down, so that the remaining time is never overstated.
        const whole = leftMs.map((left) => Math.max(0, Math.floor(left)));
        sink.sendReply({ kind: 'leases', tag, leftMs: whole }, 0);
      }),
    onFailed: (error) => pending.onFailed(error),
    onException: (error) => pending.onException(error),
  };
  try {
    responder.client.node.keepAlive(leases, renew, waiter);
  } catch (error) {
    pending.onException(error);
  }
}
