import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';

type Turn = { readonly response: ServerResponse; readonly next: (() => void)[] };

/**
 * Serves pipelined requests one at a time per connection, so that pipelining gives a client no
 * advantage.
 */
export class Turns {
  readonly #turns = new Map<Duplex, Turn>();

  /** Returns the response in progress on the connection. */
  at(socket: Duplex): ServerResponse | undefined {
    return this.#turns.get(socket)?.response;
  }

  /** Calls `handle` when all earlier requests on the connection have finished. */
  take(socket: Duplex, response: ServerResponse, go: () => void): void {
    const turn = this.#turns.get(socket);
    if (turn === undefined) this.#begin(socket, response, [], go);
    else if (turn.next.length >= limits.proxyPipelinedMax) socket.destroy();
    else turn.next.push(() => this.#begin(socket, response, turn.next, go));
  }

  #begin(socket: Duplex, response: ServerResponse, next: Turn['next'], go: () => void): void {
    this.#turns.set(socket, { response, next });
    response.once('close', () => {
      this.#turns.delete(socket);
      if (!socket.destroyed) next.shift()?.();
    });
    go();
  }
}
