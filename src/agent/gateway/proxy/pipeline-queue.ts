import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';

type ConnectionQueue = { readonly response: ServerResponse; readonly next: (() => void)[] };

/**
 * Serves pipelined requests one at a time per connection, so that pipelining gives a client no
 * advantage.
 */
export class PipelineQueue {
  readonly #queues = new Map<Duplex, ConnectionQueue>();

  /** Returns the response in progress on the connection. */
  current(socket: Duplex): ServerResponse | undefined {
    return this.#queues.get(socket)?.response;
  }

  /** Calls `handle` when all earlier requests on the connection have finished. */
  enqueue(socket: Duplex, response: ServerResponse, handle: () => void): void {
    const queue = this.#queues.get(socket);
    if (queue === undefined) this.#start(socket, response, [], handle);
    else if (queue.next.length >= limits.proxyPipelinedMax) socket.destroy();
    else queue.next.push(() => this.#start(socket, response, queue.next, handle));
  }

  #start(
    socket: Duplex,
    response: ServerResponse,
    next: ConnectionQueue['next'],
    handle: () => void,
  ): void {
    this.#queues.set(socket, { response, next });
    response.once('close', () => {
      this.#queues.delete(socket);
      if (!socket.destroyed) next.shift()?.();
    });
    handle();
  }
}
