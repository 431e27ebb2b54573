import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';

type Turn = { readonly response: ServerResponse; readonly next: (() => void)[] };

/** A client that sends its next request before it has the answer to the last waits its turn: it gets no more than others. */
export class Turns {
  readonly #turns = new Map<Duplex, Turn>();

  /** What is being answered on the connection. */
  at(socket: Duplex): ServerResponse | undefined {
    return this.#turns.get(socket)?.response;
  }

  /** Calls `go` when all earlier requests of the connection were answered. */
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
