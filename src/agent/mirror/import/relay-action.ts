import { noSession } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import {
  decodeReply,
  type EtcdAction,
  isMirrorAction,
  noAuthorship,
  operatorName,
  type Reply,
} from '../../../core/tree/index.ts';
import { encodeEnvelope, nilOrigin } from '../../../protocol/index.ts';

/** Proposes a command of the etcd API over the native protocol, as the operator. Does not retry. */
export async function relayEtcdAction(client: Client, action: EtcdAction): Promise<Reply | null> {
  const session = { session: noSession, seq: 0, ackedBelow: 0 };
  const command = { kind: 'etcd', action } as const;
  // Only a write with an author gets a time, which the lag and the history of a mirror need.
  const by = isMirrorAction(action) ? { name: operatorName, address: '' } : null;
  const bytes = encodeEnvelope({ origin: nilOrigin, ...session, ...noAuthorship, by, command });
  return decodeReply(await client.admin.relay(bytes));
}
