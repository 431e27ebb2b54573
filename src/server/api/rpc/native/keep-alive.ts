import { ClusterError, type ErrorBoundary, limits } from '../../../../base/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { LeaseWaiter } from '../../../node/index.ts';
import type { Answerer } from '../common/client-connection.ts';
import { Pending } from '../common/pending.ts';

/** Renews leases, or only reads their remaining time. The caller has checked the permission. */
export function keepAlive(
  answerer: Answerer<NativeRequest>,
  request: Extract<NativeRequest, { readonly kind: 'keepAlive' }>,
  sink: { readonly answer: (reply: NativeReply, pinBytes: number) => void },
): void {
  const { tag, leases, renew } = request;
  const { keepAliveLeasesMax: most } = limits;
  if (leases.length > most) {
    const words = `Cannot keep ${leases.length} leases alive at once: the limit is ${most}`;
    return answerer.refuse(request, new ClusterError('ERR_TOO_LARGE', words));
  }
  if (leases.length === 0) return sink.answer({ kind: 'leases', tag, leftMs: [] }, 0);
  const pending = new Pending<NativeRequest>(answerer, request, 'none');
  const waiter: LeaseWaiter & ErrorBoundary = {
    left: (leftMs) =>
      pending.finish(() => {
        // Round down, so that the remaining time is never overstated.
        const whole = leftMs.map((left) => Math.max(0, Math.floor(left)));
        sink.answer({ kind: 'leases', tag, leftMs: whole }, 0);
      }),
    failed: (error) => pending.failed(error),
    threw: (error) => pending.threw(error),
  };
  try {
    answerer.client.node.keepAlive(leases, renew, waiter);
  } catch (error) {
    pending.threw(error);
  }
}
