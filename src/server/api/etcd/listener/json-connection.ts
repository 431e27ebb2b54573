import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type InternalErrors, limits, programName } from '../../../../base/index.ts';
import type { Method } from '../../../../protocol/etcd/index.ts';
import {
  type ConnectionUsage,
  PartialFrame,
  type PartialFrameBudget,
  type UnsentBudget,
} from '../../rpc/index.ts';
import type { EtcdConnection } from '../index.ts';
import { JsonCall, type JsonCallDeps } from './json-call.ts';

export type JsonConnectionDeps = {
  readonly errors: InternalErrors;
  readonly unsent: UnsentBudget;
  readonly unfinished: PartialFrameBudget;
};

/** A connection of the JSON gateway. Pipelined requests run one at a time, in order. */
export class JsonConnection {
  readonly #deps: JsonConnectionDeps;
  readonly #socket: Socket;
  readonly #callDeps: JsonCallDeps;
  /** The first call is running. */
  readonly #queue: JsonCall[] = [];
  /** This connection's share of `unsent.bytes`. */
  #unsentBytes = 0;
  #program = '';
  #requestCount = 0;
  #isEnding = false;

  constructor(deps: JsonConnectionDeps, socket: Socket, etcd: EtcdConnection) {
    this.#deps = deps;
    this.#socket = socket;
    const drop = () => void socket.destroy();
    this.#callDeps = {
      etcd,
      partial: new PartialFrame(deps.unfinished, { paused: () => socket.isPaused(), drop }),
      beforeWrite: () => {
        const { unsent } = deps;
        if (this.#unsentBytes > 0 && unsent.bytes > 2 * unsent.bytesMax) drop();
      },
      afterWrite: () => this.#countUnsent(),
      guard: (task) => deps.errors.guard('etcd', 'JSON gateway', task, drop),
    };
  }

  get use(): ConnectionUsage {
    const { client } = this.#callDeps.etcd;
    const requests = this.#requestCount;
    const unsentBytes = this.#socket.writableLength;
    return { protocol: 'etcd-json', client, program: this.#program, requests, unsentBytes };
  }

  get idle(): boolean {
    return this.#callDeps.etcd.idle && this.#socket.writableLength === 0;
  }

  enqueue(method: Method, response: ServerResponse): void {
    if (this.#queue.length >= limits.httpPipelinedMax) return void this.#socket.destroy();
    this.#requestCount += 1;
    this.#program ||= programName(response.req.headers['user-agent'] ?? '');
    const call = new JsonCall(this.#callDeps, method, response);
    this.#queue.push(call);
    response.once('finish', () => this.#startNext());
    if (this.#queue.length === 1) call.start();
  }

  drained(): void {
    this.#countUnsent();
  }

  quiesce(): void {
    this.#callDeps.etcd.quiesce();
  }

  end(): void {
    this.#isEnding = true;
    this.#callDeps.etcd.end();
    if (this.#queue.length === 0) this.#socket.end();
  }

  closed(): void {
    this.#queue.length = 0;
    this.#callDeps.etcd.closed();
    this.#callDeps.partial.close();
    this.#countUnsent();
  }

  #startNext(): void {
    this.#queue.shift();
    this.#countUnsent();
    const [next] = this.#queue;
    if (next !== undefined) this.#callDeps.guard(() => next.start());
    else if (this.#isEnding) this.#socket.end();
  }

  #countUnsent(): void {
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const bytes = writableNeedDrain && !destroyed ? writableLength : 0;
    this.#deps.unsent.bytes += bytes - this.#unsentBytes;
    this.#unsentBytes = bytes;
  }
}
