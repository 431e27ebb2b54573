import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { sanitiseProgramName } from '../../../../base/index.ts';
import type { Method } from '../../../../protocol/etcd/index.ts';
import type { ConnectionUsage, Server } from '../../rpc/index.ts';
import type { CallDispatcher } from '../index.ts';
import { JsonMessageStream, type JsonMessageStreamDeps } from './json-message-stream.ts';

/** Serves the JSON gateway on one socket. */
export class JsonTransport {
  readonly #socket: Socket;
  readonly #streamDeps: JsonMessageStreamDeps;
  #clientProgramName = '';
  #requestCount = 0;

  constructor(
    { errors, scheduler }: Pick<Server, 'errors' | 'scheduler'>,
    socket: Socket,
    dispatcher: CallDispatcher,
  ) {
    this.#socket = socket;
    const dropConnection = () => void socket.destroy();
    this.#streamDeps = {
      dispatcher,
      scheduler,
      runGuarded: (task) => errors.runCatching('etcd', 'JSON gateway', task, dropConnection),
    };
  }

  get usage(): ConnectionUsage {
    const client = this.#streamDeps.dispatcher.latestClient;
    const requestCount = this.#requestCount;
    const unsentBytes = this.#socket.writableLength;
    return {
      protocol: 'etcd-json',
      client,
      program: this.#clientProgramName,
      requestCount,
      unsentBytes,
    };
  }

  get isIdle(): boolean {
    return this.#streamDeps.dispatcher.hasOnlyLongLivedCalls && this.#socket.writableLength === 0;
  }

  startCall(method: Method, response: ServerResponse): void {
    this.#requestCount += 1;
    this.#clientProgramName ||= sanitiseProgramName(response.req.headers['user-agent'] ?? '');
    new JsonMessageStream(this.#streamDeps, method, response).start();
  }

  stopReadingRequests(): void {
    this.#streamDeps.dispatcher.rejectNewCalls();
  }

  end(): void {
    this.#streamDeps.dispatcher.endAllCalls();
    this.#socket.end();
  }

  onClosed(): void {
    this.#streamDeps.dispatcher.close();
  }
}
