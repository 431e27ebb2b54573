import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type InternalErrors, limits, sanitiseProgramName } from '../../../../base/index.ts';
import type { Method } from '../../../../protocol/etcd/index.ts';
import {
  type ConnectionUsage,
  PartialFrame,
  type PartialFrameBudget,
  type UnsentBudget,
} from '../../rpc/index.ts';
import type { CallDispatcher } from '../index.ts';
import { JsonMessageStream, type JsonMessageStreamDeps } from './json-message-stream.ts';

export type JsonTransportDeps = {
  readonly errors: InternalErrors;
  readonly unsentBudget: UnsentBudget;
  readonly partialFrameBudget: PartialFrameBudget;
};

/** Serves the JSON gateway on one socket. Pipelined requests run one at a time, in order. */
export class JsonTransport {
  readonly #deps: JsonTransportDeps;
  readonly #socket: Socket;
  readonly #streamDeps: JsonMessageStreamDeps;
  /** The call of the first stream is running. */
  readonly #queue: JsonMessageStream[] = [];
  /** This connection's share of `unsentBudget.usedBytes`. */
  #unsentBytes = 0;
  #program = '';
  #requestCount = 0;
  #isEnding = false;

  constructor(deps: JsonTransportDeps, socket: Socket, dispatcher: CallDispatcher) {
    this.#deps = deps;
    this.#socket = socket;
    const dropConnection = () => void socket.destroy();
    this.#streamDeps = {
      dispatcher,
      partialFrame: new PartialFrame(deps.partialFrameBudget, {
        isPaused: () => socket.isPaused(),
        dropConnection,
      }),
      beforeWrite: () => {
        const { unsentBudget } = deps;
        if (this.#unsentBytes > 0 && unsentBudget.usedBytes > 2 * unsentBudget.bytesMax)
          dropConnection();
      },
      afterWrite: () => this.#updateUnsentBudget(),
      runGuarded: (task) => deps.errors.runCatching('etcd', 'JSON gateway', task, dropConnection),
    };
  }

  get usage(): ConnectionUsage {
    const client = this.#streamDeps.dispatcher.latestClient;
    const requestCount = this.#requestCount;
    const unsentBytes = this.#socket.writableLength;
    return {
      protocol: 'etcd-json',
      client,
      program: this.#program,
      requestCount,
      unsentBytes,
    };
  }

  get isIdle(): boolean {
    return this.#streamDeps.dispatcher.isIdle && this.#socket.writableLength === 0;
  }

  enqueue(method: Method, response: ServerResponse): void {
    if (this.#queue.length >= limits.httpPipelinedMax) return void this.#socket.destroy();
    this.#requestCount += 1;
    this.#program ||= sanitiseProgramName(response.req.headers['user-agent'] ?? '');
    const stream = new JsonMessageStream(this.#streamDeps, method, response);
    this.#queue.push(stream);
    response.once('finish', () => this.#startNext());
    if (this.#queue.length === 1) stream.start();
  }

  onDrained(): void {
    this.#updateUnsentBudget();
  }

  stopReadingRequests(): void {
    this.#streamDeps.dispatcher.rejectNewCalls();
  }

  end(): void {
    this.#isEnding = true;
    this.#streamDeps.dispatcher.endAllCalls();
    if (this.#queue.length === 0) this.#socket.end();
  }

  onClosed(): void {
    this.#queue.length = 0;
    this.#streamDeps.dispatcher.close();
    this.#streamDeps.partialFrame.close();
    this.#updateUnsentBudget();
  }

  #startNext(): void {
    this.#queue.shift();
    this.#updateUnsentBudget();
    const [next] = this.#queue;
    if (next !== undefined) this.#streamDeps.runGuarded(() => next.start());
    else if (this.#isEnding) this.#socket.end();
  }

  #updateUnsentBudget(): void {
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const bytes = writableNeedDrain && !destroyed ? writableLength : 0;
    this.#deps.unsentBudget.usedBytes += bytes - this.#unsentBytes;
    this.#unsentBytes = bytes;
  }
}
