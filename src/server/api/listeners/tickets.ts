import { randomBytes } from 'node:crypto';
import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { Rights } from '../rpc/index.ts';

const ticketBytes = 16;

/**
 * What a page shows when it opens its stream: not all browsers send a password with a WebSocket. Whoever was admitted
 * may have one; it is good once, and not for long.
 */
export class Tickets {
  readonly #clock: Clock;
  /** Whose each is, and until when it is good, the oldest first. */
  readonly #issued = new Map<string, { readonly rights: Rights; readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  issue(rights: Rights): string {
    const ticket = randomBytes(ticketBytes).toString('base64url');
    this.#issued.set(ticket, { rights, untilMs: this.#clock.now() + limits.webTicketMs });
    if (this.#issued.size > limits.webTicketsMax) {
      for (const oldest of this.#issued.keys()) {
        this.#issued.delete(oldest);
        break;
      }
    }
    return ticket;
  }

  /** Whose it is, once; `null`: it is not good. */
  redeem(ticket: string): Rights | null {
    const issued = this.#issued.get(ticket);
    this.#issued.delete(ticket);
    return issued !== undefined && this.#clock.now() <= issued.untilMs ? issued.rights : null;
  }
}
