import { randomBytes } from 'node:crypto';
import { limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { ClientPermissions } from '../../rpc/index.ts';

const ticketBytes = 16;

/**
 * Short-lived, single-use tickets with which an authenticated page opens its stream. They are
 * needed because some browsers send no credentials with a WebSocket request.
 */
export class TicketStore {
  readonly #clock: Clock;
  /** The permissions and expiry of each ticket, oldest first. */
  readonly #issuedTickets = new Map<
    string,
    { readonly permissions: ClientPermissions; readonly expiresAtMs: number }
  >();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  issueSingleUseTicket(permissions: ClientPermissions): string {
    const ticket = randomBytes(ticketBytes).toString('base64url');
    this.#issuedTickets.set(ticket, {
      permissions,
      expiresAtMs: this.#clock.now() + limits.webTicketMs,
    });
    if (this.#issuedTickets.size > limits.webTicketsMax) {
      for (const oldest of this.#issuedTickets.keys()) {
        this.#issuedTickets.delete(oldest);
        break;
      }
    }
    return ticket;
  }

  /** Consumes a ticket and returns its permissions, or `null` if it is unknown or expired. */
  redeem(ticket: string): ClientPermissions | null {
    const issued = this.#issuedTickets.get(ticket);
    this.#issuedTickets.delete(ticket);
    return issued !== undefined && this.#clock.now() <= issued.expiresAtMs
      ? issued.permissions
      : null;
  }
}
