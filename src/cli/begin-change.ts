import { type ChangePurpose, changeNonceLimit, createChangeNonce } from '../base/index.ts';
import type { Client } from '../client/index.ts';

/** Makes the client's later writes one change, whose id records `purpose`. */
export function beginChange(client: Client, purpose: ChangePurpose): void {
  const random = Math.floor(Math.random() * changeNonceLimit);
  client.admin.beginChange({ nonce: createChangeNonce(purpose, random) });
}
