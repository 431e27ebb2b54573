import { leaseId, truncateForMessage } from '../../../base/index.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { mediaTypes, send } from './response.ts';
import { withoutSession } from './write.ts';

/** Handles DELETE /v1/leases/ID, which ends the lease and deletes its files. */
export async function revokeLease({ response, session }: Exchange, id: string): Promise<void> {
  if (!/^[1-9][0-9]{0,14}$/.test(id)) {
    const detail = `Invalid lease id "${truncateForMessage(id)}": expected a positive integer of up to 15 digits`;
    throw new Problem('ERR_BAD_ARGUMENT', detail);
  }
  const [tag, lease] = [session.nextTag(), leaseId(Number(id))];
  const { revision } = await session.request({ kind: 'revoke', tag, lease, ...withoutSession });
  send(response, 200, mediaTypes.json, `${JSON.stringify({ lease, revision })}\n`);
}
