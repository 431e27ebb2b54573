import type { ServerResponse } from 'node:http';
import type { Scan } from '../../../../core/tree/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import {
  type EtcdError,
  etcdErrors,
  type Method,
  type ResponsePart,
  splitJson,
  toHttpStatus,
} from '../../../../protocol/etcd/index.ts';
import { discardBody } from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import type { CallDispatcher, CallInput, MessageStream } from '../index.ts';
import { readCallMetadata, sendJsonError } from './json-http.ts';
import { encodeErrorLine, JsonFramer } from './json-lines.ts';
import { JsonRequestReader } from './json-request-reader.ts';

export type JsonMessageStreamDeps = {
  readonly dispatcher: CallDispatcher;
  readonly scheduler: Server['scheduler'];
  /** Runs a task, and closes the connection if it throws. */
  readonly runGuarded: (task: () => void) => void;
};

const json = 'application/json';

export function sendError(response: ServerResponse, error: EtcdError): void {
  discardBody(response.req);
  sendJsonError(response, error);
}

/** Opens the call of one HTTP request, and encodes its responses. */
export class JsonMessageStream implements MessageStream {
  readonly method: Method;
  readonly token: string;
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly #deps: JsonMessageStreamDeps;
  readonly #response: ServerResponse;
  #reader: JsonRequestReader | null = null;
  #call: CallInput | null = null;
  readonly #framer: JsonFramer;
  #isEnded = false;

  constructor(deps: JsonMessageStreamDeps, method: Method, response: ServerResponse) {
    const { token, requiresLeader, timeoutMs } = readCallMetadata(response.req);
    this.method = method;
    this.token = token;
    this.requiresLeader = requiresLeader;
    this.timeoutMs = timeoutMs;
    this.#deps = deps;
    this.#framer = new JsonFramer(method);
    this.#response = response;
  }

  start(): void {
    const response = this.#response;
    const request = response.req;
    const messageBytesMax = this.#deps.dispatcher.context.messageBytesMax.json;
    const announcedBytes = Number(request.headers['content-length'] ?? 0);
    if (!this.method.streamsRequests && announcedBytes > messageBytesMax) {
      return this.#reject(etcdErrors.requestTooLarge);
    }
    // The call is authorised before its body is read.
    const call = this.#deps.dispatcher.openCall(this);
    this.#call = call;
    if (this.#isEnded) return;
    if (request.headers.expect !== undefined) response.writeContinue();
    const { runGuarded, scheduler } = this.#deps;
    this.#reader = new JsonRequestReader({
      request,
      method: this.method,
      messageBytesMax,
      call,
      scheduler,
      runGuarded,
      onInvalid: (error) => this.#reject(error),
    });
    response.on('drain', () => call.drain());
  }

  hasCapacity(): boolean {
    return !this.#response.writableNeedDrain;
  }

  send(message: unknown): void {
    if (this.#isEnded) return;
    this.#runWriteTaskGuarded(() => {
      const body = this.#framer.frameMessage(message);
      if (!this.method.streamsResponses)
        return sendText(this.#response, 200, body.toString(), json);
      this.#writeHeadOnce(200);
      // Clients parse each chunk as one message.
      this.#response.write(body);
    });
  }

  splitResponse(message: unknown): Scan<Iterable<ResponsePart>> {
    return splitJson(this.method.response, message);
  }

  sendPart(bytes: Uint8Array, isLast: boolean): void {
    this.#runWriteTaskGuarded(() => {
      this.#writeHeadOnce(200);
      for (const part of this.#framer.framePart(bytes, isLast)) this.#response.write(part);
    });
  }

  setRequestsPaused(isPaused: boolean): void {
    this.#reader?.setPaused(isPaused);
  }

  end(error: EtcdError | null): void {
    const response = this.#response;
    if (!this.#markEnded() || response.writableEnded) return;
    if (this.#framer.isInsideMessage) return void response.destroy();
    this.#runWriteTaskGuarded(() => {
      if (error !== null && !this.method.streamsResponses) return sendError(response, error);
      discardBody(response.req);
      this.#writeHeadOnce(error === null ? 200 : toHttpStatus(error));
      response.end(error === null ? '' : encodeErrorLine(error));
    });
  }

  /** Fails the call because of an invalid body. */
  #reject(error: EtcdError): void {
    if (this.#response.headersSent) this.end(error);
    else if (this.#markEnded()) sendError(this.#response, error);
    this.#call?.cancel(error);
  }

  /** Marks the call as ended. Returns false if it had ended before. */
  #markEnded(): boolean {
    if (this.#isEnded) return false;
    this.#isEnded = true;
    this.#reader?.stop();
    this.#response.req.resume();
    return true;
  }

  #writeHeadOnce(status: number): void {
    if (this.#response.headersSent) return;
    this.#response.writeHead(status, { 'content-type': json, 'cache-control': 'no-store' });
  }

  #runWriteTaskGuarded(task: () => void): void {
    if (!this.#response.req.socket.destroyed) this.#deps.runGuarded(task);
  }
}
