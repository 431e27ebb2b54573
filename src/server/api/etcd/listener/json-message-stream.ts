import type { IncomingMessage, ServerResponse } from 'node:http';
import { limits } from '../../../../base/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import {
  decodeJson,
  type EtcdError,
  encodeJson,
  encodeJsonError,
  encodeJsonStreamError,
  etcdErrors,
  grpcCodes,
  JsonSplitter,
  MessageError,
  type Method,
  type ResponsePart,
  splitJson,
  toHttpStatus,
} from '../../../../protocol/etcd/index.ts';
import { parseTimeoutMs } from '../../../../protocol/http2/index.ts';
import { discardBody } from '../../http/index.ts';
import type { PartialFrame } from '../../rpc/index.ts';
import type { CallDispatcher, CallInput, MessageStream } from '../index.ts';

export type JsonMessageStreamDeps = {
  readonly dispatcher: CallDispatcher;
  /** Tracks the request message that is being received. */
  readonly partialFrame: PartialFrame;
  /** These two enforce the budget for unsent bytes. */
  readonly beforeWrite: () => void;
  readonly afterWrite: () => void;
  /** Runs a task, and closes the connection if it throws. */
  readonly runGuarded: (task: () => void) => void;
};

const json = 'application/json';

const truncated: EtcdError = {
  code: grpcCodes.invalidArgument,
  message: 'the request body ends inside a JSON object',
};

/** Returns a header that carries gRPC metadata, or `undefined`. */
const metadata = ({ headers }: IncomingMessage, name: string): string | undefined =>
  headers[`grpc-metadata-${name}`]?.toString();

export const extractToken = (request: IncomingMessage): string =>
  metadata(request, 'token') ?? request.headers.authorization ?? '';

export function sendError(
  response: ServerResponse,
  error: EtcdError,
  status = toHttpStatus(error),
): void {
  discardBody(response.req);
  sendText(response, status, encodeJsonError(error), json);
}

/** Opens the call of one HTTP request, decodes its body and encodes its responses. */
export class JsonMessageStream implements MessageStream {
  readonly method: Method;
  readonly token: string;
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly #deps: JsonMessageStreamDeps;
  readonly #response: ServerResponse;
  /** `null` if the body is a single message. */
  readonly #splitter: JsonSplitter | null;
  #chunks: Buffer[] = [];
  #bodyBytes = 0;
  #call: CallInput | null = null;
  #isInsideMessage = false;
  #isEnded = false;

  constructor(deps: JsonMessageStreamDeps, method: Method, response: ServerResponse) {
    const request = response.req;
    this.method = method;
    this.token = extractToken(request);
    this.requiresLeader = metadata(request, 'hasleader') === 'true';
    this.timeoutMs = parseTimeoutMs(request.headers['grpc-timeout']?.toString() ?? '');
    this.#deps = deps;
    this.#response = response;
    this.#splitter = method.streamsRequests ? new JsonSplitter() : null;
  }

  start(): void {
    const response = this.#response;
    const request = response.req;
    const announcedBytes = Number(request.headers['content-length'] ?? 0);
    if (this.#splitter === null && announcedBytes > limits.etcdJsonBytesMax) {
      return this.#reject(etcdErrors.requestTooLarge);
    }
    // The call is authorised before its body is read.
    const call = this.#deps.dispatcher.openCall(this);
    this.#call = call;
    if (this.#isEnded) return;
    if (request.headers.expect !== undefined) response.writeContinue();
    request.on('data', (chunk: Buffer) =>
      this.#runInputTaskGuarded(() => this.#onData(call, chunk)),
    );
    request.once('end', () => this.#runInputTaskGuarded(() => this.#onBodyEnd(call)));
    response.on('drain', () => call.drain());
  }

  hasCapacity(): boolean {
    return !this.#response.writableNeedDrain;
  }

  send(message: unknown): void {
    if (this.#isEnded) return;
    this.#runWriteTaskGuarded(() => {
      const text = encodeJson(this.method.response, message as never);
      if (!this.method.streamsResponses) return sendText(this.#response, 200, text, json);
      this.#writeHeadOnce(200);
      // Clients parse each chunk as one message.
      this.#response.write(`{"result":${text}}\n`);
    });
  }

  splitResponse(message: unknown): Scan<Iterable<ResponsePart>> {
    return splitJson(this.method.response, message);
  }

  sendPart(bytes: Uint8Array, isLast: boolean): void {
    const response = this.#response;
    const { streamsResponses } = this.method;
    this.#runWriteTaskGuarded(() => {
      this.#writeHeadOnce(200);
      if (streamsResponses && !this.#isInsideMessage) response.write('{"result":');
      response.write(bytes);
      if (streamsResponses && isLast) response.write('}\n');
      this.#isInsideMessage = !isLast;
    });
  }

  setRequestsPaused(isPaused: boolean): void {
    if (isPaused) this.#response.req.pause();
    else this.#response.req.resume();
  }

  end(error: EtcdError | null): void {
    const response = this.#response;
    if (!this.#markEnded() || response.writableEnded) return;
    if (this.#isInsideMessage) return void response.destroy();
    this.#runWriteTaskGuarded(() => {
      if (error !== null && !this.method.streamsResponses) return sendError(response, error);
      discardBody(response.req);
      this.#writeHeadOnce(error === null ? 200 : toHttpStatus(error));
      response.end(error === null ? '' : `${encodeJsonStreamError(error)}\n`);
    });
  }

  #onData(call: CallInput, chunk: Buffer): void {
    const splitter = this.#splitter;
    if (splitter === null) {
      this.#bodyBytes += chunk.length;
      if (this.#bodyBytes > limits.etcdJsonBytesMax)
        return this.#reject(etcdErrors.requestTooLarge);
      this.#chunks.push(chunk);
      return this.#deps.partialFrame.setBufferedBytes(this.#bodyBytes, false);
    }
    const objects = splitter.pushAndTakeObjects(chunk);
    this.#deps.partialFrame.setBufferedBytes(splitter.pendingBytes, objects.length > 0);
    for (const object of objects) this.#deliver(call, object);
  }

  #onBodyEnd(call: CallInput): void {
    if (this.#splitter === null) {
      const body = Buffer.concat(this.#chunks);
      this.#releaseBody();
      this.#deliver(call, body);
    } else if (this.#splitter.pendingBytes > 0) {
      return this.#reject(truncated);
    }
    call.halfClose();
  }

  #deliver(call: CallInput, bytes: Uint8Array): void {
    if (this.#isEnded) return;
    // A watch or a lock may wait indefinitely. Node restores the idle timeout after the response.
    this.#response.req.socket.setTimeout(0);
    call.message(decodeJson(this.method.request, bytes));
  }

  #runInputTaskGuarded(task: () => void): void {
    if (this.#isEnded || this.#response.req.socket.destroyed) return;
    this.#deps.runGuarded(() => {
      try {
        task();
      } catch (error) {
        if (!(error instanceof MessageError)) throw error;
        this.#reject(error);
      }
    });
  }

  /** Fails the call because of an invalid body. */
  #reject(error: EtcdError): void {
    if (this.#response.headersSent) this.end(error);
    else if (this.#markEnded()) sendError(this.#response, error);
    this.#call?.cancel();
  }

  /** Marks the call as ended. Returns false if it had ended before. */
  #markEnded(): boolean {
    if (this.#isEnded) return false;
    this.#isEnded = true;
    this.#releaseBody();
    this.#response.req.resume();
    return true;
  }

  #releaseBody(): void {
    this.#chunks = [];
    this.#deps.partialFrame.setBufferedBytes(0, false);
  }

  #writeHeadOnce(status: number): void {
    if (this.#response.headersSent) return;
    this.#response.writeHead(status, { 'content-type': json, 'cache-control': 'no-store' });
  }

  #runWriteTaskGuarded(task: () => void): void {
    this.#deps.beforeWrite();
    if (this.#response.req.socket.destroyed) return;
    this.#deps.runGuarded(task);
    this.#deps.afterWrite();
  }
}
