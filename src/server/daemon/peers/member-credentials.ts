// Members without a configured secret identify themselves in the headers of their upgrade requests.
//
// A proof shows that the sender knows the secret of `PeerRecord`. A member that has missed a change of
// that secret presents a ticket instead. Each node sends tickets only to the peer addresses that it
// dials, so the return of one shows that the sender listens at such an address.
import { createHmac, randomUUID, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { limits } from '../../../base/index.ts';

export type MemberCredentialsDeps = {
  /** Returns the advertised address of this node. */
  readonly getAddress: () => string;
  readonly getSecret: () => string | null;
  readonly listNodeAddresses: () => readonly string[];
};

export type ConnectionRole = 'peer' | 'client';

const proofHeader = 'doozer-proof';
const ticketHeader = 'doozer-ticket';
const issuedTicketHeader = 'doozer-issued-ticket';
const issuerHeader = 'doozer-issuer';

/** An address may contain characters that a header cannot. */
const encode = (address: string): string =>
  Buffer.from(address.toLowerCase()).toString('base64url');

/** The signature covers the recipient, so it is useless at a former member's address. */
const sign = (key: string, recipient: string): string =>
  `${recipient}.${createHmac('sha256', key).update(recipient).digest('hex')}`;

const parseRecipient = (value: unknown): string | undefined =>
  typeof value === 'string' ? /^([\w-]+)\.[\da-f]{64}$/.exec(value)?.[1] : undefined;

/** Returns the encoded address that `value` was signed for, if its signature is valid. */
function verify(key: string | null, value: unknown): string | undefined {
  const recipient = parseRecipient(value);
  if (key === null || recipient === undefined) return undefined;
  const isValid = timingSafeEqual(Buffer.from(sign(key, recipient)), Buffer.from(String(value)));
  return isValid ? recipient : undefined;
}

export class MemberCredentials {
  readonly #deps: MemberCredentialsDeps;
  readonly #processKey = randomUUID();
  readonly #ticketByIssuer = new Map<string, string>();

  constructor(deps: MemberCredentialsDeps) {
    this.#deps = deps;
  }

  createHeaders(address: string, role: ConnectionRole): Record<string, string> {
    const [recipient, secret] = [encode(address), this.#deps.getSecret()];
    const ticket = this.#ticketByIssuer.get(recipient);
    return {
      ...(secret !== null && { [proofHeader]: sign(secret, recipient) }),
      ...(ticket !== undefined && { [ticketHeader]: ticket }),
      ...(role === 'peer' && {
        [issuerHeader]: encode(this.#deps.getAddress()),
        [issuedTicketHeader]: sign(this.#ticketKey, recipient),
      }),
    };
  }

  /** Retains the ticket of even a rejected request, because both ends may reject each other's proofs. */
  collectTicket({
    [issuerHeader]: issuer,
    [issuedTicketHeader]: ticket,
  }: IncomingHttpHeaders): void {
    const listed = this.#deps.listNodeAddresses().map(encode);
    const recipient = parseRecipient(ticket);
    if (typeof issuer !== 'string' || !listed.includes(issuer)) return;
    if (recipient === undefined || recipient.length > 4 * limits.addressLengthMax) return;
    for (const known of this.#ticketByIssuer.keys())
      if (!listed.includes(known)) this.#ticketByIssuer.delete(known);
    this.#ticketByIssuer.set(issuer, String(ticket));
  }

  isFromMember(headers: IncomingHttpHeaders, role: ConnectionRole): boolean {
    const { getAddress, getSecret, listNodeAddresses } = this.#deps;
    const address = getAddress();
    if (!(proofHeader in headers || ticketHeader in headers)) return false;
    const holder = verify(this.#ticketKey, headers[ticketHeader]);
    // This node would accept the same peer on the link that it has dialled.
    if (holder !== undefined && role === 'peer') return true;
    const recipient = verify(getSecret(), headers[proofHeader]);
    return [address, ...listNodeAddresses()]
      .map(encode)
      .some((at) => at === holder || at === recipient);
  }

  /** Enabling authentication voids the earlier tickets. */
  get #ticketKey(): string {
    return `${this.#processKey} ${this.#deps.getSecret()}`;
  }
}
